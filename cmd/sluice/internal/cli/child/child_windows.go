package child

import (
	"os"
	"syscall"
)

var childSignals = []os.Signal{os.Interrupt, syscall.SIGTERM}

// passOn has nothing to do: both signals stand for events that a console sends to all its processes.
func passOn(os.Signal, *os.Process) {}

// interruptSelf is never called, because Windows ends every process with an exit code.
func interruptSelf() {}
