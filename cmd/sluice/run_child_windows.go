package main

import (
	"os"
	"syscall"
)

var childSignals = []os.Signal{os.Interrupt, syscall.SIGTERM}

// sentByTerminal is always true: both signals stand for events that a console sends to all its processes.
func sentByTerminal(os.Signal) bool { return true }

// interruptSelf is never called, because Windows ends every process with an exit code.
func interruptSelf() {}
