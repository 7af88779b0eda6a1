//go:build !linux

package serve

// CoarsenTimers does nothing outside Linux.
func CoarsenTimers() error { return nil }
