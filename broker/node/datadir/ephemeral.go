package datadir

import (
	"math"
	"path"

	"sluice/internal/clock"
	"sluice/storage/segment"
	"sluice/storage/vfs"
)

// NewEphemeralFS returns the file system of an in-memory broker. Only appends to partitions fail at
// the capacity. The metadata log and checkpoints stay writable, so that topics can still be deleted.
// The reserve of a Disk comes on top of the capacity.
func NewEphemeralFS(capacityBytes int64) vfs.FS {
	reserveBytes := min(maxReserveBytes, capacityBytes/(reserveShare-1), math.MaxInt64-capacityBytes)
	memory := vfs.NewBounded(capacityBytes+reserveBytes, func(name string) bool {
		return path.Ext(name) != segment.LogSuffix || path.Dir(name) == MetadataLogPath(memoryDir)
	})
	memory.SetClock(clock.System().NowMs) // retention uses the time of a segment's last write
	return memory
}
