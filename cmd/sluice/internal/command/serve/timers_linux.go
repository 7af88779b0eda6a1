package serve

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// Timer slack, in nanoseconds, is how much longer than requested Linux may let a thread sleep. A
// larger one saves the CPU that the runtime's sysmon thread spends polling (docs/develop/decisions/0011).
const (
	usualTimerSlack  = 50_000
	CoarseTimerSlack = 4_000_000 // shorter than any timeout that matters to a broker
)

// CoarsenTimers raises the timer slack of all threads, unless the parent process has chosen one.
// Later threads inherit it. It fails in a program that is built with cgo.
func CoarsenTimers() error {
	if slack, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0); err != nil || slack != usualTimerSlack {
		return err
	}
	if _, _, errno := syscall.AllThreadsSyscall(unix.SYS_PRCTL, unix.PR_SET_TIMERSLACK, CoarseTimerSlack, 0); errno != 0 {
		return errno
	}
	return nil
}
