package doctor

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
)

// archiveRoot is the directory that the archive unpacks to.
const archiveRoot = "sluice-bundle/"

// archive writes a gzipped tar file. It is safe for concurrent use.
type archive struct {
	mu      sync.Mutex
	gzip    *gzip.Writer
	tar     *tar.Writer
	missing []string // "NAME: reason" for each file that could not be collected
	err     error    // of the first write that failed; nothing is written after it
}

func newArchive(w io.Writer) *archive {
	compressed := gzip.NewWriter(w)
	return &archive{gzip: compressed, tar: tar.NewWriter(compressed)}
}

// add writes a file, or records the failure to collect it.
func (a *archive) add(name string, content []byte, failure error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if failure != nil {
		a.missing = append(a.missing, fmt.Sprintf("%s: %v", name, failure))
		return
	}
	if a.err == nil {
		a.err = a.tar.WriteHeader(&tar.Header{Name: archiveRoot + name, Mode: 0o600, Size: int64(len(content)), ModTime: time.Now()})
	}
	if a.err == nil {
		_, a.err = a.tar.Write(content)
	}
}

// close must follow every add. It returns what is missing, which it also puts into the archive.
func (a *archive) close() (missing []string, err error) {
	slices.Sort(a.missing)
	if len(a.missing) > 0 {
		a.add("missing.txt", []byte(strings.Join(a.missing, "\n")+"\n"), nil)
	}
	if a.err != nil {
		return nil, a.err
	}
	return a.missing, errors.Join(a.tar.Close(), a.gzip.Close())
}

// createFile fills a new file that only the user can read, and removes it if that fails.
func createFile(path string, fill func(io.Writer) error) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if err := errors.Join(fill(file), file.Close()); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return nil
}
