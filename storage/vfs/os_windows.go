package vfs

import (
	"errors"
	"io/fs"
	"math"
	"os"
	"syscall"

	"golang.org/x/sys/windows"
)

var transientErrors = []error{windows.ERROR_TOO_MANY_OPEN_FILES, syscall.EMFILE, syscall.ENFILE, ErrInUse}

var spaceErrors = []error{
	windows.ERROR_DISK_FULL, windows.ERROR_HANDLE_DISK_FULL,
	syscall.ENOSPC, syscall.EDQUOT, // from Mem
}

// MaxOpenFiles stands in for the process's descriptor limit, which Windows does not have.
func MaxOpenFiles() int { return math.MaxInt32 }

// removeAll removes entries one by one. os.RemoveAll uses a deletion mode that some file systems,
// including Wine's, lack.
func removeAll(name string) error {
	entries, err := os.ReadDir(name)
	if err == nil {
		for _, e := range entries {
			if err := removeAll(name + "/" + e.Name()); err != nil {
				return err
			}
		}
	}
	if err := os.Remove(name); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// syncFile calls Sync, which is FlushFileBuffers. That writes the file's metadata too, and flushes the
// drive's cache.
func syncFile(f *os.File) error { return f.Sync() }

func skipAccessTimes(*os.File) {}

// openDirect returns nil: not all drives honour FILE_FLAG_WRITE_THROUGH.
func openDirect(string, int, os.FileMode) *os.File { return nil }

// syncDir does nothing: Windows has no such call for a directory; NTFS journals names by itself.
func syncDir(string) error { return nil }

func reserve(*os.File, int64, int64) bool { return false }

func lockFile(f *os.File) error {
	conn, err := f.SyscallConn()
	if err != nil {
		return err
	}
	var lockErr error
	if err := conn.Control(func(h uintptr) {
		const flags = windows.LOCKFILE_EXCLUSIVE_LOCK | windows.LOCKFILE_FAIL_IMMEDIATELY
		lockErr = windows.LockFileEx(windows.Handle(h), flags, 0, math.MaxUint32, math.MaxUint32, new(windows.Overlapped))
	}); err != nil {
		return err
	}
	if errors.Is(lockErr, windows.ERROR_LOCK_VIOLATION) {
		return ErrLocked
	}
	return lockErr
}

func usage(dir string) (totalBytes, freeBytes int64, err error) {
	name, err := windows.UTF16PtrFromString(dir)
	if err != nil {
		return 0, 0, err
	}
	var available, total uint64
	if err := windows.GetDiskFreeSpaceEx(name, &available, &total, nil); err != nil {
		return 0, 0, err
	}
	return int64(total), int64(available), nil
}
