package vfs

import (
	"errors"
	"io"
	"os"
	"slices"
)

// CopyFile copies a file to a new name, syncs the copy's bytes and returns their number. The two
// files share their pages until written, in Mem and on file systems with reflinks.
func CopyFile(fsys FS, from, to string) (int64, error) {
	src, err := fsys.Open(from)
	if err != nil {
		return 0, err
	}
	defer src.Close()
	dst, err := fsys.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return 0, err
	}
	n, err := copyBytes(dst, src)
	if err == nil {
		err = dst.Sync()
	}
	return n, errors.Join(err, dst.Close())
}

func copyBytes(dst, src File) (int64, error) {
	switch src := src.(type) {
	case *memFile:
		if dst, ok := dst.(*memFile); ok {
			size, slots := src.share()
			return size, dst.change("write", true, func(int64) int64 { return size }, func(c *content) { c.size, c.slots = size, slots })
		}
	case osFile:
		if dst, ok := dst.(osFile); ok {
			return dst.ReadFrom(src.File) // copy_file_range on Linux
		}
	}
	size, err := src.Size()
	if err != nil {
		return 0, err
	}
	return io.CopyN(io.NewOffsetWriter(dst, 0), io.NewSectionReader(src, 0, size), size)
}

// share returns the file's pages, which it copies from now on before writing to them.
func (f *memFile) share() (size int64, slots []pageSlot) {
	f.fs.gate.RLock()
	defer f.fs.gate.RUnlock()
	c := f.node.content
	c.mu.Lock()
	defer c.mu.Unlock()
	c.generation = generations.Add(1)
	return c.size, slices.Clone(c.slots)
}
