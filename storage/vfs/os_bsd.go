//go:build darwin || freebsd

package vfs

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// syncFile calls Sync, which on darwin is F_FULLFSYNC, the only call that flushes the drive's cache.
func syncFile(f *os.File) error { return f.Sync() }

func syncNames(dir *os.File) error { return dir.Sync() }

func skipAccessTimes(*os.File) {}

// openDirect returns nil: on darwin, a write with O_DSYNC stays in the drive's cache.
func openDirect(string, int, os.FileMode) *os.File { return nil }

func reserve(*os.File, int64, int64) bool { return false }

// lockFile uses flock, which on these systems conflicts with the record locks of Java's FileChannel.
func lockFile(f *os.File) error {
	err := control(f, func(fd int) error { return unix.Flock(fd, unix.LOCK_EX|unix.LOCK_NB) })
	if errors.Is(err, unix.EWOULDBLOCK) {
		return ErrLocked
	}
	return err
}

func usage(dir string) (totalBytes, freeBytes int64, err error) {
	var s unix.Statfs_t
	if err := retryInterrupted(func() error { return unix.Statfs(dir, &s) }); err != nil {
		return 0, 0, err
	}
	return int64(s.Blocks) * int64(s.Bsize), int64(s.Bavail) * int64(s.Bsize), nil
}
