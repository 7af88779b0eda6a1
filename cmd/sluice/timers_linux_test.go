//go:build !cgo

package main

import (
	"fmt"
	"os/exec"
	"runtime"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"sluice/cmd/sluice/internal/command/serve"
)

func init() { programs["timers"] = timers }

// timers coarsens the timers, and prints the slack of all threads.
func timers() {
	if err := serve.CoarsenTimers(); err != nil {
		fmt.Println(err)
	}
	// The runtime ends the process if the threads' results differ.
	slack, _, errno := syscall.AllThreadsSyscall(unix.SYS_PRCTL, unix.PR_GET_TIMERSLACK, 0, 0)
	fmt.Println(slack, int(errno))
}

func TestCoarsenTimers(t *testing.T) {
	for _, test := range []struct {
		name      string
		slack     uintptr // of who starts the program; 0 for the usual one
		wantSlack int
	}{
		{name: "as usual", wantSlack: serve.CoarseTimerSlack},
		{name: "chosen by who starts it", slack: 70_000, wantSlack: 70_000},
	} {
		t.Run(test.name, func(t *testing.T) {
			runtime.LockOSThread() // a process has the slack of the thread that starts it; this one ends with the test
			if err := unix.Prctl(unix.PR_SET_TIMERSLACK, test.slack, 0, 0, 0); err != nil {
				t.Fatal(err)
			}
			printed, err := exec.CommandContext(t.Context(), "timers").CombinedOutput()
			if want := fmt.Sprintln(test.wantSlack, 0); err != nil || string(printed) != want {
				t.Errorf("%v: %s\nwant %s", err, printed, want)
			}
		})
	}
}
