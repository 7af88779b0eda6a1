package main

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func init() { programs["timers"] = timers }

// timers prints what a program that coarsens its timers has in the end.
func timers() {
	if err := coarsenTimers(); err != nil {
		fmt.Println(err)
	}
	slack, err := timerSlack()
	fmt.Println(os.Args[1:], slack, err, os.Getenv(reexecMarker))
}

func TestCoarsenTimers(t *testing.T) {
	for _, test := range []struct {
		name      string
		slack     uintptr // of who starts the program; 0 for the usual one
		environ   []string
		wantSlack int
	}{
		{name: "as usual", wantSlack: coarseTimerSlack},
		{name: "chosen by who starts it", slack: 70_000, wantSlack: 70_000},
		{name: "a slack that does not last", environ: []string{reexecMarker + "=1"}, wantSlack: usualTimerSlack},
	} {
		t.Run(test.name, func(t *testing.T) {
			runtime.LockOSThread() // a process has the slack of the thread that starts it; this one ends with the test
			if err := unix.Prctl(unix.PR_SET_TIMERSLACK, test.slack, 0, 0, 0); err != nil {
				t.Fatal(err)
			}
			cmd := exec.CommandContext(t.Context(), "timers", "an argument")
			cmd.Env = append(os.Environ(), test.environ...)
			printed, err := cmd.CombinedOutput()
			if want := fmt.Sprintf("[an argument] %d <nil> \n", test.wantSlack); err != nil || !strings.HasSuffix(string(printed), want) {
				t.Errorf("%v: %s\nwant %s", err, printed, want)
			}
		})
	}
}
