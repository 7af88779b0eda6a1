//go:build !linux

package vfs

// writesInPlace cannot tell outside Linux.
func writesInPlace(string) bool { return false }
