package vfs

import (
	"io"
	"io/fs"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A goroutine in an ordinary system call keeps its processor until the runtime's monitor notices, which
// takes up to 8 ms with a broker's timer slack. Two syncs would thus stop a broker of two cores, and
// parallel ones would begin one after another. So the calls that always wait for the disk give their
// processor up first. The runtime keeps these two functions for that use; see go.dev/issue/67401.

//go:linkname entersyscallblock runtime.entersyscallblock
func entersyscallblock()

//go:linkname exitsyscall runtime.exitsyscall
func exitsyscall()

// blockingCall makes a system call without a processor, during which the stack must not grow.
//
//go:nosplit
//go:norace
//go:uintptrescapes
func blockingCall(trap, a1, a2, a3, a4, a5 uintptr) (uintptr, unix.Errno) {
	entersyscallblock()
	result, _, errno := unix.RawSyscall6(trap, a1, a2, a3, a4, a5, 0)
	exitsyscall()
	return result, errno
}

// blockingSync calls fsync or fdatasync.
func blockingSync(f *os.File, trap uintptr) error {
	err := control(f, func(fd int) error {
		if _, errno := blockingCall(trap, uintptr(fd), 0, 0, 0, 0); errno != 0 {
			return errno
		}
		return nil
	})
	if err != nil {
		return &fs.PathError{Op: "sync", Path: f.Name(), Err: err}
	}
	return nil
}

// WriteAt uses pwritev, whose position has the same arguments on every architecture.
func (f directFile) WriteAt(b []byte, position int64) (written int, err error) {
	for err == nil && written < len(b) {
		rest := &unix.Iovec{Base: &b[written]}
		rest.SetLen(len(b) - written)
		at := uint64(position) + uint64(written)
		err = control(f.File, func(fd int) error {
			n, errno := blockingCall(unix.SYS_PWRITEV, uintptr(fd), uintptr(unsafe.Pointer(rest)), 1, uintptr(at), uintptr(at>>32))
			if errno != 0 {
				return errno
			}
			if n == 0 {
				return io.ErrShortWrite
			}
			written += int(n)
			return nil
		})
	}
	if err != nil {
		return written, &fs.PathError{Op: "write", Path: f.Name(), Err: err}
	}
	return written, nil
}
