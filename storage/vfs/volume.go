package vfs

import "io"

// A Volume is a mounted file system that can be synced as a whole. That is much faster than syncing
// thousands of files, but also waits for the unflushed data of other programs.
type Volume interface {
	// Holds reports whether dir is on the volume.
	Holds(dir string) bool
	// Sync makes all bytes and names on the volume durable. It fails if any write to the volume has
	// failed since the volume was opened.
	Sync() error
	io.Closer
}

// A VolumeOpener is an FS that supports Volume.
type VolumeOpener interface {
	// OpenVolume returns the volume of dir, or nil if it cannot be synced reliably.
	OpenVolume(dir string) Volume
}
