//go:build !linux

package main

// coarsenTimers does nothing outside Linux.
func coarsenTimers() error { return nil }
