package main

import (
	"errors"
	"fmt"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// Timer slack, in nanoseconds, is how much longer than requested Linux may let a thread sleep. A
// larger one saves the CPU that the runtime's sysmon thread spends polling (docs/develop/decisions/0011).
const (
	usualTimerSlack  = 50_000
	coarseTimerSlack = 4_000_000 // shorter than any timeout that matters to a broker
)

// reexecMarker prevents an exec loop on a system where the slack does not survive the exec.
const reexecMarker = "SLUICE_BEGAN_ANEW"

// coarsenTimers raises the timer slack of all threads, unless the parent process has chosen one.
// A thread can set only its own slack and sysmon starts before main, so this re-executes the program.
func coarsenTimers() error {
	if os.Getenv(reexecMarker) != "" {
		return os.Unsetenv(reexecMarker)
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if slack, err := timerSlack(); err != nil || slack != usualTimerSlack {
		return err
	}
	program, err := os.Executable()
	if err != nil {
		return err
	}
	if err := unix.Prctl(unix.PR_SET_TIMERSLACK, coarseTimerSlack, 0, 0, 0); err != nil {
		return err
	}
	return reexec(program)
}

// reexec returns only if that fails.
func reexec(program string) error {
	var files unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &files); err != nil {
		return err
	}
	err := unix.Exec(program, os.Args, append(os.Environ(), reexecMarker+"=1"))
	// Before the exec, Go restored the original soft limit on open files; raise it again.
	return fmt.Errorf("re-exec %s: %w", program, errors.Join(err, unix.Setrlimit(unix.RLIMIT_NOFILE, &files)))
}

// timerSlack returns the calling thread's timer slack in nanoseconds.
func timerSlack() (int, error) { return unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0) }
