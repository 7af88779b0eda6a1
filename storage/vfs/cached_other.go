//go:build !linux

package vfs

// NeedsDisk cannot tell outside Linux.
func NeedsDisk(File, int64) bool { return false }

// DropPages does nothing outside Linux.
func DropPages(File, int64, int64) {}

// writesInPlace cannot tell outside Linux.
func writesInPlace(string) bool { return false }
