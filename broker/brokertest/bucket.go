package brokertest

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A Bucket is the directory of an object store, which outlives the clusters that use it.
//
// Brokers create the directory when they start, and write to it in the background. So break it before
// the start or after Quiesce.
type Bucket struct{ Dir string }

// NewBucket returns a bucket whose directory does not exist yet.
func NewBucket(t *testing.T) Bucket { return Bucket{Dir: filepath.Join(t.TempDir(), "bucket")} }

// URL is the bucket as a value of broker.Config.TieredStorage.
func (b Bucket) URL() string { return "file:///" + strings.TrimPrefix(filepath.ToSlash(b.Dir), "/") }

// Objects returns the content of every object, by the path of its file.
func (b Bucket) Objects() map[string]string {
	objects := map[string]string{}
	// Reading fails for directories, and for the objects that running brokers delete meanwhile.
	_ = filepath.WalkDir(b.Dir, func(path string, _ fs.DirEntry, _ error) error {
		if content, err := os.ReadFile(path); err == nil {
			objects[path] = string(content)
		}
		return nil
	})
	return objects
}
