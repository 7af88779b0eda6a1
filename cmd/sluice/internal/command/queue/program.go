package queue

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"

	"sluice/client/queue"
)

// `sluice queue work` runs a program for each job. No shell is involved, and a job reaches the program
// only through standard input and variables whose names start with SLUICE_JOB_. A program is safe for
// concurrent use if its writers are.

// rejectCode is the exit code that dead-letters a job: EX_DATAERR of sysexits.h. Crashes and
// interpreters do not produce it by accident, as they do 1 and 2.
const rejectCode = 65

// pipeGrace is how long a pipe stays open for processes that the program has left behind.
const pipeGrace = time.Second

// program is a program with its arguments.
type program struct {
	Args           []string // the program first
	Stdout, Stderr io.Writer
}

// Check fails if the program does not exist or is not executable.
func (c program) Check() error {
	_, err := exec.LookPath(c.Args[0])
	return err
}

// Run runs the program for a job. Exit code 0 accepts the job, RejectCode rejects it, and any other
// end retries it. Run fails only if the program cannot be started. When ctx is done, Run kills the
// program, on Unix with its process group.
func (c program) Run(ctx context.Context, job queue.Job) (queue.Outcome, error) {
	cmd := exec.CommandContext(ctx, c.Args[0], c.Args[1:]...)
	cmd.Env = environment(os.Environ(), job)
	cmd.Stdin = bytes.NewReader(job.Value)
	cmd.Stdout = c.Stdout
	cmd.Stderr = c.Stderr
	cmd.WaitDelay = pipeGrace
	isolate(cmd)
	err := cmd.Run()
	if cmd.ProcessState == nil {
		return queue.Outcome{}, fmt.Errorf("cannot run %s: %w", c.Args[0], err)
	}
	outcome := queue.Outcome{Verdict: queue.Retry, Reason: cmd.ProcessState.String()}
	switch cmd.ProcessState.ExitCode() {
	case 0:
		outcome.Verdict = queue.Accept
	case rejectCode:
		outcome.Verdict = queue.Reject
	}
	return outcome, nil
}
