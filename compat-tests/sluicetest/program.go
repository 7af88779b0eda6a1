package sluicetest

import (
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"
)

// Program is a process of a client in any language, which a test may kill, pause and start again.
type Program struct {
	// Name is what messages call it.
	Name string
	// Dir is its working directory, Command its command line, Env what is added to the environment.
	Dir     string
	Command []string
	Env     []string
	// Stdin and Stdout, if set, connect the process to the test. Output then has only its standard error.
	Stdin, Stdout *os.File

	t      testing.TB
	cmd    *exec.Cmd
	out    *tail
	done   chan struct{}
	paused bool
}

// StartProgram is NewProgram and Launch.
func StartProgram(t testing.TB, p Program) *Program {
	t.Helper()
	started := NewProgram(t, p)
	started.Launch()
	return started
}

// NewProgram prepares a process, which Launch starts. It is killed when the test ends, and its last output is logged when the test has failed.
func NewProgram(t testing.TB, p Program) *Program {
	t.Helper()
	p.t, p.out = t, &tail{limit: 64 << 10}
	p.done = make(chan struct{})
	close(p.done) // it does not run yet
	t.Cleanup(func() {
		p.Kill()
		if t.Failed() {
			t.Logf("the last output of %s:\n%s", p.Name, p.out)
		}
	})
	return &p
}

// Launch starts the process, again after it has ended.
func (p *Program) Launch() {
	p.t.Helper()
	p.cmd = exec.Command(p.Command[0], p.Command[1:]...)
	p.cmd.Dir, p.cmd.Env = p.Dir, append(os.Environ(), p.Env...)
	p.cmd.Stdout, p.cmd.Stderr = p.out, p.out
	if p.Stdin != nil {
		p.cmd.Stdin = p.Stdin
	}
	if p.Stdout != nil {
		p.cmd.Stdout = p.Stdout
	}
	p.cmd.WaitDelay = time.Second // a child of it may keep the output open
	if err := p.cmd.Start(); err != nil {
		p.t.Fatalf("start %s: %v", p.Name, err)
	}
	p.done, p.paused = make(chan struct{}), false
	go func(cmd *exec.Cmd, done chan struct{}) {
		_ = cmd.Wait() // how it ended is in its ProcessState
		close(done)
	}(p.cmd, p.done)
}

// Kill ends the process as kill -9 does, paused or not, and waits until it is gone. One that has ended is left as it is.
func (p *Program) Kill() {
	if p.Running() {
		_ = p.cmd.Process.Kill() // it may have ended by itself since
	}
	<-p.done
}

// Pause stops the process from running, and Resume lets it go on, as if the machine had stood still meanwhile.
func (p *Program) Pause() {
	p.t.Helper()
	p.signal(syscall.SIGSTOP)
	awaitStandstill(p.t, p.cmd.Process.Pid)
	p.paused = true
}

// Resume ends a Pause.
func (p *Program) Resume() { p.signal(syscall.SIGCONT); p.paused = false }

// Paused says whether the process has been paused and not resumed since.
func (p *Program) Paused() bool { return p.paused }

func (p *Program) signal(s os.Signal) {
	if p.Running() {
		_ = p.cmd.Process.Signal(s) // it may have ended by itself since
	}
}

// Running says whether the process is there.
func (p *Program) Running() bool {
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}

// Terminate asks the process to end with SIGTERM and returns its exit code, or kills it and fails the test after the limit.
func (p *Program) Terminate(limit time.Duration) int {
	p.t.Helper()
	p.signal(syscall.SIGTERM)
	return p.Wait(limit)
}

// Wait waits until the process ends by itself and returns its exit code, or kills it and fails the test after the limit.
func (p *Program) Wait(limit time.Duration) int {
	p.t.Helper()
	select {
	case <-p.done:
	case <-time.After(limit):
		p.t.Errorf("%s was still there after %v", p.Name, limit)
		p.Kill()
	}
	return p.cmd.ProcessState.ExitCode()
}

// PID is the process's id.
func (p *Program) PID() int { return p.cmd.Process.Pid }

// Output is the last of what the process has printed.
func (p *Program) Output() string { return p.out.String() }

// Java is the command line of a Java program with a small heap, quick to start.
func Java(classpath, class string, args ...string) []string {
	return append(JavaWith(nil, classpath, class), args...)
}

// JavaWith is Java with more options for the virtual machine, which win over those.
func JavaWith(options []string, classpath, class string) []string {
	command := append([]string{"java", "-Xmx320m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
		"-Dorg.slf4j.simpleLogger.showDateTime=true"}, options...)
	return append(command, "-cp", classpath, class)
}
