package brokertest

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	addon "sluice/addon/bucket"
	"sluice/addon/bucket/objstore"
	"sluice/protocol/ext/bucket"
	"sluice/storage/vfs"
)

// A Bucket is the directory of an object store, which outlives the clusters that use it.
//
// Brokers create the directory when they start, and write to it in the background. So break it before
// the start or after Quiesce.
type Bucket struct{ Dir string }

// No test cuts the power of a bucket, and flushing its files would only slow the tests down.
func init() {
	addon.OpenStore = func(l bucket.Location, fsys vfs.FS, getenv func(string) string) (objstore.Store, error) {
		return objstore.Open(l, unflushedFS{fsys}, getenv)
	}
}

type unflushedFS struct{ vfs.FS }

func (unflushedFS) SyncDir(string) error { return nil }

func (u unflushedFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := u.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return unflushedFile{f}, nil
}

type unflushedFile struct{ vfs.File }

func (unflushedFile) Sync() error { return nil }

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
