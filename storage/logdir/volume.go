package logdir

import (
	"slices"

	"sluice/storage/journal"
	"sluice/storage/vfs"
)

// minVolumeSyncServing replaces journal.MinVolumeSync while clients wait for the syncs. A sync of the
// volume also waits for unrelated data, such as that of the topics that do not sync.
const minVolumeSyncServing = 256

// SetServing says whether clients use the directory, which they do not during a start or a stop.
func (d *Dir) SetServing(serving bool) { d.serving.Store(serving) }

// SyncVolumeFor syncs and returns the directory's volume, if that is the faster way to sync that
// many partitions. It returns nil if the caller must sync each file. That includes a failed sync,
// whose error may belong to another program's file.
func (d *Dir) SyncVolumeFor(partitions int) vfs.Volume {
	least := journal.MinVolumeSync
	if d.serving.Load() {
		least = minVolumeSyncServing
	}
	if d.volume == nil || partitions < least || d.volume.Sync() != nil {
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
