package main

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// A shellRun is `sluice run` with a shell script, in a session of its own.
type shellRun struct {
	*exec.Cmd
	output *bufio.Reader
	first  string // the script's first line
}

// idleLoop keeps a script running, and lets its traps run soon.
const idleLoop = "while :; do sleep 0.05; done"

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// startShellRun returns once the script has printed a line. The terminal may be nil.
func startShellRun(t *testing.T, terminal io.Reader, script string) shellRun {
	// A shell's background job ignores SIGINT. With a handler here, the run does not inherit that.
	interrupts := make(chan os.Signal, 1)
	signal.Notify(interrupts, os.Interrupt)
	defer signal.Stop(interrupts)
	cmd := exec.CommandContext(t.Context(), "sluice", "run", "--", "sh", "-c", script)
	cmd.Stdin = terminal
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: terminal != nil}
	output, err := cmd.StdoutPipe()
	noError(t, err)
	noError(t, cmd.Start())
	r := shellRun{Cmd: cmd, output: bufio.NewReader(output)}
	r.first, err = r.output.ReadString('\n')
	noError(t, err)
	return r
}

// endsWith also waits for the script's end, which closes the output.
func (r shellRun) endsWith(t *testing.T, want string) {
	t.Helper()
	rest, err := io.ReadAll(r.output)
	noError(t, err)
	if got := fmt.Sprint(string(rest), r.Wait()); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRun_ServesTheCommandDuringItsShutdown(t *testing.T) {
	r := startShellRun(t, nil, `trap 'sluice wait -q && exit 9; exit 1' TERM; echo; `+idleLoop)
	noError(t, r.Process.Signal(syscall.SIGTERM))
	r.endsWith(t, "exit status 9")
}

func TestRun_DiesOfAnInterruptWithTheCommand(t *testing.T) {
	r := startShellRun(t, nil, "echo; exec sleep 600")
	noError(t, r.Process.Signal(syscall.SIGINT))
	r.endsWith(t, "signal: interrupt")
}

func TestRun_LeavesNothingWhenItIsKilled(t *testing.T) {
	r := startShellRun(t, nil, `echo "$SLUICE_BOOTSTRAP"; `+idleLoop)
	conn, err := net.Dial("tcp", strings.TrimSpace(r.first))
	noError(t, err)
	defer conn.Close()
	noError(t, r.Process.Kill())
	r.endsWith(t, "signal: killed")
	if _, err := conn.Read(make([]byte, 1)); err == nil {
		t.Error("the connection is open")
	}
}

func openTerminal(t *testing.T) (keyboard, terminal *os.File) {
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	noError(t, err)
	t.Cleanup(func() { _ = keyboard.Close() })
	noError(t, unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN)
	noError(t, err)
	terminal, err = os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|syscall.O_NOCTTY, 0)
	noError(t, err)
	t.Cleanup(func() { _ = terminal.Close() })
	return keyboard, terminal
}

func TestRun_PassesCtrlCToAnotherProcessGroup(t *testing.T) {
	keyboard, terminal := openTerminal(t)
	r := startShellRun(t, terminal, `exec setsid sh -c 'echo; exec sleep 60'`)
	_, err := keyboard.WriteString("\x03")
	noError(t, err)
	r.endsWith(t, "signal: interrupt")
}

// The terminal sends Ctrl-C to both processes. This test sends only the parent's, because the kernel may
// merge the child's with one that is passed on.
func TestRun_DoesNotRepeatCtrlC(t *testing.T) {
	keyboard, terminal := openTerminal(t)
	_, err := keyboard.WriteString("tea\n")
	noError(t, err)

	r := startShellRun(t, terminal, `read typed </dev/tty; trap 'echo again' INT; trap 'echo $typed; exit 9' TERM; echo; `+idleLoop)
	noError(t, r.Process.Signal(syscall.SIGINT))
	noError(t, r.Process.Signal(syscall.SIGTERM))
	r.endsWith(t, "tea\nexit status 9")
}
