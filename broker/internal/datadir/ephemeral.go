package datadir

import (
	"path"

	"sluice/storage/segment"
	"sluice/storage/vfs"
)

// NewEphemeralFS returns the file system of an in-memory broker. Only appends to partitions fail at
// the capacity. The metadata log and checkpoints stay writable, so that topics can still be deleted.
func NewEphemeralFS(capacityBytes int64) vfs.FS {
	return vfs.NewBounded(capacityBytes, func(name string) bool {
		return path.Ext(name) != segment.LogSuffix || path.Dir(name) == metadataLogPath(memoryDir)
	})
}
