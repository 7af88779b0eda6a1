package child

import "syscall"

// endWithParent makes the kernel pass on SIGKILL, which this process cannot.
func endWithParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
