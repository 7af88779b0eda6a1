//go:build amd64 || arm64

package vfs_test

import (
	"errors"
	"os"
	"runtime"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"sluice/storage/vfs"
)

// failCall makes a system call fail on the caller's thread, which ends with its goroutine.
func failCall(t *testing.T, trap uint32, errno unix.Errno) {
	runtime.LockOSThread()
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the call's number
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: trap, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ERRNO | uint32(errno)},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	check(t, unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0))
	if _, _, errno := unix.Syscall(unix.SYS_PRCTL, unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, uintptr(unsafe.Pointer(&program))); errno != 0 {
		t.Fatal(errno)
	}
}

// An error takes the log directory offline, so a sandbox that lacks the call must not cause one.
func TestWriteBack_FailsOnlyForTheDisk(t *testing.T) {
	for errno, want := range map[unix.Errno]error{unix.ENOSYS: nil, unix.EPERM: nil, unix.EIO: unix.EIO} {
		t.Run(errno.Error(), func(t *testing.T) {
			f, err := vfs.OS().OpenFile(t.TempDir()+"/segment", os.O_RDWR|os.O_CREATE, 0o644)
			check(t, err)
			defer f.Close()
			failCall(t, unix.SYS_SYNC_FILE_RANGE, errno)
			if err := f.WriteBack(); !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
		})
	}
}
