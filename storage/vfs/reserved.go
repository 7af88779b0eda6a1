package vfs

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"sync"
)

// Reserved is a file system that keeps working when the rest of the process has used up the
// descriptor limit. It holds placeholder descriptors, closes one whenever an operation fails for
// lack of a descriptor, and reopens it when that operation's descriptor is closed.
//
// Its files do not implement syscall.Conn.
type Reserved struct {
	FS

	mu           sync.Mutex
	size         int
	placeholders []io.Closer
}

// WithReserve reserves n descriptors for operations on fsys until Close.
func WithReserve(fsys FS, n int) *Reserved {
	r := &Reserved{FS: fsys, size: n}
	r.refill()
	return r
}

// Unwrap returns the underlying file system.
func (r *Reserved) Unwrap() FS { return r.FS }

// Close releases the reserve. The file system stays usable without it.
func (r *Reserved) Close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	var err error
	for _, p := range r.placeholders {
		err = errors.Join(err, p.Close())
	}
	r.size, r.placeholders = 0, nil
	return err
}

func (r *Reserved) refill() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for len(r.placeholders) < r.size {
		p, err := os.Open(os.DevNull)
		if err != nil {
			return // the next operation tries again
		}
		r.placeholders = append(r.placeholders, p)
	}
}

// retry runs op, and frees one more placeholder each time it runs out of descriptors: op may need
// several, and another goroutine may take the one that was just freed.
func (r *Reserved) retry(op func() error) error {
	defer r.refill()
	err := op()
	if !OutOfDescriptors(err) {
		return err
	}
	r.mu.Lock() // keeps refill from taking the freed descriptor back
	defer r.mu.Unlock()
	for OutOfDescriptors(err) && len(r.placeholders) > 0 {
		_ = r.placeholders[0].Close() // never written to
		r.placeholders = r.placeholders[1:]
		err = op()
	}
	return err
}

// Open implements FS.
func (r *Reserved) Open(name string) (File, error) {
	return r.open(func() (File, error) { return r.FS.Open(name) })
}

// OpenFile implements FS.
func (r *Reserved) OpenFile(name string, flag int, perm fs.FileMode) (File, error) {
	return r.open(func() (File, error) { return r.FS.OpenFile(name, flag, perm) })
}

func (r *Reserved) open(open func() (File, error)) (File, error) {
	f := reservedFile{reserve: r}
	err := r.retry(func() (err error) {
		f.File, err = open()
		return err
	})
	if err != nil {
		return nil, err
	}
	return f, nil
}

// ReadDir implements FS.
func (r *Reserved) ReadDir(dir string) (entries []fs.DirEntry, err error) {
	err = r.retry(func() (err error) {
		entries, err = r.FS.ReadDir(dir)
		return err
	})
	return entries, err
}

// SyncDir implements FS.
func (r *Reserved) SyncDir(dir string) error {
	return r.retry(func() error { return r.FS.SyncDir(dir) })
}

// RemoveAll implements FS.
func (r *Reserved) RemoveAll(name string) error {
	return r.retry(func() error { return r.FS.RemoveAll(name) })
}

type reservedFile struct {
	File
	reserve *Reserved
}

func (f reservedFile) Close() error {
	defer f.reserve.refill()
	return f.File.Close()
}
