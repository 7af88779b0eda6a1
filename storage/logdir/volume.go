package logdir

import (
	"slices"

	"sluice/storage/vfs"
)

// minVolumeSync is the number of partitions from which one sync of the volume replaces the syncs of
// their files. For fewer, waiting for unrelated data could cost more than it saves.
const minVolumeSync = 256

// SyncVolumeFor syncs and returns the directory's volume, if that is the faster way to sync that
// many partitions. It returns nil if the caller must sync each file. That includes a failed sync,
// whose error may belong to another program's file.
func (d *Dir) SyncVolumeFor(partitions int) vfs.Volume {
	if d.volume == nil || partitions < minVolumeSync || d.volume.Sync() != nil {
		return nil
	}
	return d.volume
}

// syncTogether tries to sync partitions through the volume, and returns those that remain unsynced.
func (d *Dir) syncTogether(all []TopicPartition) []TopicPartition {
	volume := d.SyncVolumeFor(len(all))
	if volume == nil {
		return all
	}
	return slices.DeleteFunc(all, func(tp TopicPartition) bool { return volume.Holds(d.PartitionPath(tp)) })
}
