// Package vfs is the storage packages' only access to the disk. OS is the real file system; Mem is
// an in-memory one that simulates crashes. Package errorfs injects failures into either. All are
// safe for concurrent use.
//
// Rules that hold for every implementation and every caller:
//
//   - Names are slash paths, also on Windows.
//   - Errors are those of package os: a *fs.PathError that matches fs.ErrNotExist and the like.
//   - Bytes are durable after the file's Sync. Creations, renames and removals are durable after the
//     directory's SyncDir. Before that, a power failure may keep, lose or tear them.
//   - A removed file stays readable through open handles. Windows refuses to remove or rename an
//     open file or its directory, so portable callers close it first. Another program may have it
//     open too, so they also expect ErrInUse.
//   - Names that differ only in case may be the same name.
package vfs

import (
	"errors"
	"io"
	"io/fs"
)

// ErrLocked is wrapped by Lock's error if another process, or another holder in this one, has the lock.
var ErrLocked = errors.New("locked by another process")

// FS is a file system.
type FS interface {
	// Open opens a file for reading.
	Open(name string) (File, error)
	// OpenFile opens a file with the os.O_* flags and WriteThrough; O_APPEND is refused, as files are written at offsets.
	OpenFile(name string, flag int, perm fs.FileMode) (File, error)
	// MkdirAll creates a directory and its missing parents; an existing directory is not an error.
	MkdirAll(dir string, perm fs.FileMode) error
	// Remove removes a file or an empty directory.
	Remove(name string) error
	// RemoveAll removes name and everything below it; a name that does not exist is not an error.
	RemoveAll(name string) error
	// Rename atomically renames a file or directory, replacing a file of the new name.
	Rename(oldName, newName string) error
	// Stat describes a file or a directory.
	Stat(name string) (fs.FileInfo, error)
	// SetModified sets a file's modification time, in Unix milliseconds. A crash may undo it.
	SetModified(name string, atMs int64) error
	// ReadDir lists a directory, sorted by name.
	ReadDir(dir string) ([]fs.DirEntry, error)
	// SyncDir makes the names in dir durable. It does nothing where the system cannot do that.
	SyncDir(dir string) error
	// Lock creates the file if it is missing and locks it until the result is closed or the process
	// ends. The error wraps ErrLocked when the lock is taken.
	Lock(name string) (io.Closer, error)
	// Usage returns the size of the volume that holds dir and the bytes that this process may still
	// write to it; -1 where unknown.
	Usage(dir string) (totalBytes, freeBytes int64, err error)
}

// File is an open file. ReadAt and WriteAt are safe for concurrent use. Files of OS also implement
// syscall.Conn, for sendfile.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	// Name is the name that the file was opened with.
	Name() string
	// Size is the length in bytes.
	Size() (int64, error)
	// Truncate cuts the file, or extends it with zeros, to size bytes.
	Truncate(size int64) error
	// Reserve preallocates length bytes at offset without changing the size. The space stays
	// allocated, even after a crash, until Truncate to the current size. Support is optional: false
	// means that nothing was reserved.
	Reserve(offset, length int64) bool
	// WriteBack returns once the written bytes have left for the disk, so that a later Sync is short. It
	// makes nothing durable, and support is optional. Its error is that of a Sync, which will not repeat it.
	WriteBack() error
	// Sync makes the bytes and the length durable, not the name.
	Sync() error
}

// ReadFull fills b from position. A short file, as after a truncation, returns io.ErrUnexpectedEOF.
func ReadFull(f io.ReaderAt, b []byte, position int64) error {
	n, err := f.ReadAt(b, position)
	switch {
	case n == len(b):
		return nil
	case err == nil || errors.Is(err, io.EOF):
		return io.ErrUnexpectedEOF
	}
	return err
}
