//go:build unix

package queue

import (
	"os/exec"
	"syscall"
)

// isolate gives the program its own process group, so that the terminal's Ctrl-C does not reach it.
func isolate(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
}
