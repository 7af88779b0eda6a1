//go:build amd64 || arm64

package vfs

import (
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

// writeBack calls sync_file_range, whose arguments differ on other architectures.
func writeBack(f *os.File) error {
	err := control(f, func(fd int) error {
		_, errno := blockingCall(unix.SYS_SYNC_FILE_RANGE, uintptr(fd), 0, 0, unix.SYNC_FILE_RANGE_WRITE_AND_WAIT, 0)
		if errno == 0 || errno == unix.ENOSYS || errno == unix.EPERM { // a sandbox may refuse the call
			return nil
		}
		return errno
	})
	if err != nil {
		return dropIfFailed(f, &fs.PathError{Op: "sync", Path: f.Name(), Err: err})
	}
	return nil
}
