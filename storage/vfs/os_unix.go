//go:build linux || darwin || freebsd

package vfs

import (
	"errors"
	"math"
	"os"

	"golang.org/x/sys/unix"
)

var (
	spaceErrors     = []error{unix.ENOSPC, unix.EDQUOT}
	transientErrors = []error{unix.EMFILE, unix.ENFILE, ErrInUse}
)

// MaxOpenFiles returns the process's descriptor limit, which includes connections.
func MaxOpenFiles() int {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		return math.MaxInt32
	}
	return int(min(limit.Cur, math.MaxInt32))
}

// These systems have no sharing rules, so an open file delays nothing.
func whenShared(op func() error) error { return op() }
func whenClosed(op func() error) error { return op() }

func removeAll(name string) error { return os.RemoveAll(name) }

// control runs op with the descriptor of f, which stays open meanwhile even if another goroutine closes f.
func control(f *os.File, op func(fd int) error) error {
	conn, err := f.SyscallConn()
	if err != nil {
		return err
	}
	var opErr error
	if err := conn.Control(func(fd uintptr) {
		opErr = retryInterrupted(func() error { return op(int(fd)) })
	}); err != nil {
		return os.ErrClosed // the only possible cause; package os does not export that error
	}
	return opErr
}

func retryInterrupted(op func() error) error {
	for {
		if err := op(); !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}

func syncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	err = syncNames(d)
	if errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ENOTSUP) {
		err = nil // some network and user-space file systems cannot sync a directory
	}
	return errors.Join(err, d.Close())
}
