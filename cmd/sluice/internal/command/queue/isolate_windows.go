package queue

import (
	"os/exec"
	"syscall"
)

// isolate gives the program its own process group, so that the console's Ctrl-C does not reach it.
func isolate(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{CreationFlags: syscall.CREATE_NEW_PROCESS_GROUP}
}
