//go:build unix

package child

import (
	"os"
	"os/signal"
	"time"

	"golang.org/x/sys/unix"
)

var childSignals = []os.Signal{unix.SIGHUP, unix.SIGINT, unix.SIGQUIT, unix.SIGTERM, unix.SIGUSR1, unix.SIGUSR2}

// passOn sends a signal to the child, unless the terminal has: many programs skip their clean-up at a
// second Ctrl-C. Sending fails only if the child has ended.
func passOn(s os.Signal, child *os.Process) {
	if !sentByTerminal(s) {
		_ = child.Signal(s)
		return
	}
	// The terminal misses a child that has made a process group of its own, as timeout does.
	if group, err := unix.Getpgid(child.Pid); err == nil && group == child.Pid {
		_ = unix.Kill(-group, s.(unix.Signal))
	}
}

// sentByTerminal reports whether a key may have sent the signal to the whole process group. Go does not
// reveal the sender.
func sentByTerminal(s os.Signal) bool {
	if s != unix.SIGINT && s != unix.SIGQUIT {
		return false
	}
	terminal, err := os.Open("/dev/tty") // the standard streams may be redirected
	if err != nil {
		return false
	}
	defer terminal.Close()
	foreground, err := unix.IoctlGetInt(int(terminal.Fd()), unix.TIOCGPGRP)
	return err == nil && foreground == unix.Getpgrp()
}

// interruptSelf ends this process by SIGINT, unless it ignores that or is a container's first process,
// which no signal of its own can end.
func interruptSelf() {
	if signal.Ignored(unix.SIGINT) || os.Getpid() == 1 {
		return
	}
	if err := unix.Kill(os.Getpid(), unix.SIGINT); err == nil {
		time.Sleep(time.Second) // another thread may take the signal
	}
}
