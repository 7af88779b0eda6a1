//go:build !linux

package vfs

// NeedsDisk cannot tell outside Linux.
func NeedsDisk(File, int64) bool { return false }

// writesInPlace cannot tell outside Linux.
func writesInPlace(string) bool { return false }
