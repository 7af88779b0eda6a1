// Package child runs a command as if its caller were not there: with its streams, signals and exit status.
package child

// The child process of `sluice run`, which should behave as if the user's shell had started it.

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"syscall"

	"sluice/cmd/sluice/internal/cli/exit"
)

// The exit codes of a POSIX shell.
const (
	exitNotExecutable = 126
	exitNoCommand     = 127
	exitBySignal      = 128 // plus the signal's number
)

func New(args []string) *exec.Cmd {
	child := exec.Command(args[0], args[1:]...)
	if errors.Is(child.Err, exec.ErrDot) { // a shell accepts a relative PATH too, such as node_modules/.bin
		child.Err = nil
	}
	child.Stdin = os.Stdin
	child.Stdout = os.Stdout
	child.Stderr = os.Stderr
	child.SysProcAttr = endWithParent()
	return child
}

// Run passes signals on until the child has ended, so the broker serves it during its shutdown too.
// The child's status is no error.
func Run(child *exec.Cmd) error {
	signals := make(chan os.Signal, len(childSignals))
	for _, s := range childSignals {
		if !signal.Ignored(s) { // as under nohup; with a handler here, the child would no longer ignore it
			signal.Notify(signals, s)
		}
	}
	defer close(signals)
	defer signal.Stop(signals)

	runtime.LockOSThread() // to endWithParent, the parent is this thread
	defer runtime.UnlockOSThread()
	if err := child.Start(); err != nil {
		code := exitNotExecutable
		if errors.Is(err, exec.ErrNotFound) || errors.Is(err, fs.ErrNotExist) {
			code = exitNoCommand
		}
		return exit.With(code, fmt.Errorf("cannot run the command: %w", err))
	}
	go func() {
		for s := range signals {
			passOn(s, child.Process)
		}
	}()
	if err := child.Wait(); !errors.As(err, new(*exec.ExitError)) {
		return err
	}
	return nil
}

// ExitLike gives this process the status of a child that has ended.
func ExitLike(child *os.ProcessState) error {
	if child.Success() {
		return nil
	}
	status := child.Sys().(syscall.WaitStatus)
	if !status.Signaled() {
		return exit.Silently(child.ExitCode())
	}
	code := exitBySignal + int(status.Signal())
	switch status.Signal() {
	case syscall.SIGINT:
		interruptSelf() // a shell ends its script or loop only if a program has died of the signal
		return exit.Silently(code)
	case syscall.SIGPIPE:
		return exit.Silently(code)
	}
	return exit.With(code, fmt.Errorf("the command has ended by a %v", child))
}
