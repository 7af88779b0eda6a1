package replica

import (
	"slices"

	"go.uber.org/zap"

	"sluice/protocol/uuid"
	"sluice/replication/metadata"
	"sluice/replication/partition"
	"sluice/storage/logdir"
)

// placer decides which log directory holds a replica. Its callers hold Set.applying.
type placer struct{ set *Set }

// directoryFor picks a replica's directory: the one that holds it, the one requested by
// MoveReplica, the assigned one, or the emptiest, in that order. It returns nil if all are offline.
func (pl *placer) directoryFor(tp logdir.TopicPartition, id, assigned uuid.UUID) *directory {
	if d := pl.holder(tp, id, assigned); d != nil {
		return d
	}
	if d := pl.set.mover.takePreferred(tp); d != nil && d.offlineError() == nil {
		return d
	}
	for _, d := range pl.set.dirs {
		if d.dir.ID() == assigned && d.offlineError() == nil {
			return d
		}
	}
	return pl.emptiest()
}

// emptiest returns the online directory with the fewest replicas, preferring uncordoned ones, or
// nil.
func (pl *placer) emptiest() *directory {
	var found *directory
	foundCordoned := false
	for _, d := range pl.set.dirs {
		if d.offlineError() != nil {
			continue
		}
		cordoned := pl.set.cordoned(d)
		if found == nil || foundCordoned && !cordoned || foundCordoned == cordoned && d.planned < found.planned {
			found, foundCordoned = d, cordoned
		}
	}
	return found
}

// inOffline returns an error if the replica's log may be in an offline directory. (The id of a
// directory that failed to open is unknown.) A new or older log elsewhere must not stand in for it,
// because it could lead without the records. A replica assigned to DirectoryLost cannot lead, so it
// may be recreated.
func (pl *placer) inOffline(tp logdir.TopicPartition, id, assigned uuid.UUID) error {
	if held := pl.held(tp, id); assigned == metadata.DirectoryUnassigned || assigned == metadata.DirectoryMigrating && held || assigned == metadata.DirectoryLost && !held {
		return nil
	}
	var offline error
	for _, d := range pl.set.dirs {
		err := d.offlineError()
		if d.dir.ID() == assigned {
			return err
		}
		if offline == nil {
			offline = err
		}
	}
	return offline
}

// lost reports whether the metadata places the log in a directory that this broker lacks, and no
// other directory has it. Such a replica is recreated only if the partition has a leader. Otherwise
// the empty log could lead, and supersede the real one when its volume returns.
func (pl *placer) lost(tp logdir.TopicPartition, id, assigned uuid.UUID) bool {
	return assigned != metadata.DirectoryUnassigned && assigned != metadata.DirectoryMigrating && !pl.held(tp, id) &&
		!slices.ContainsFunc(pl.set.dirs, func(d *directory) bool { return d.dir.ID() == assigned })
}

// logLost logs the partitions that wait for a missing directory.
func (pl *placer) logLost(lost []logdir.TopicPartition) {
	if len(lost) > 0 {
		pl.set.options.Log.Warn("partitions have no leader and their log directory is missing: mount its volume, or accept the loss with `sluice cluster elect TOPIC --unclean`",
			zap.Int("partitions", len(lost)), zap.Stringer("first", lost[0]))
	}
}

// held reports whether any directory had the partition's log when it was opened.
func (pl *placer) held(tp logdir.TopicPartition, id uuid.UUID) bool {
	return slices.ContainsFunc(pl.set.dirs, func(d *directory) bool { return d.holds(tp, id) })
}

// noDirectory returns the error for a replica when all directories are offline.
func (pl *placer) noDirectory() error {
	for _, d := range pl.set.dirs {
		if err := d.offlineError(); err != nil {
			return err
		}
	}
	return &partition.StorageOffline{}
}

// holder returns the directory with an unopened log of the partition. If a crash at the end of a
// move left two, the assigned one wins and the other is marked as stray.
func (pl *placer) holder(tp logdir.TopicPartition, id, assigned uuid.UUID) *directory {
	var found *directory
	for _, d := range pl.set.dirs {
		if d.holds(tp, id) && (found == nil || d.dir.ID() == assigned) {
			found = d
		}
	}
	if pl.set.started {
		return found
	}
	if found == nil {
		return pl.promoteAssigned(tp, id, assigned)
	}
	for _, d := range pl.set.dirs {
		if d == found || !d.holds(tp, id) {
			continue
		}
		path, err := d.dir.MarkStray(tp)
		if err != nil {
			pl.set.fail(d, err)
		}
		d.forget(tp)
		pl.set.options.Log.Warn("partition found in two log directories; marked the unassigned copy as stray",
			zap.Stringer("partition", tp), zap.String("in_use", found.Path()), zap.String("path", path))
	}
	return found
}

// promoteAssigned finishes an interrupted move: it promotes a future log in the assigned directory
// when the partition has no current log.
func (pl *placer) promoteAssigned(tp logdir.TopicPartition, id, assigned uuid.UUID) *directory {
	for _, d := range pl.set.dirs {
		copied, ok := d.dir.Future(tp)
		if !ok || copied.TopicID != id || d.dir.ID() != assigned || d.offlineError() != nil {
			continue
		}
		if _, err := d.dir.PromoteFuture(tp); err != nil {
			pl.set.fail(d, err)
			return nil
		}
		d.add(tp, id)
		pl.set.options.Log.Warn("current log is missing; promoted the future log in the assigned directory",
			zap.Stringer("partition", tp), zap.String("dir", d.Path()))
		return d
	}
	return nil
}

// markStrays renames the partitions on disk that the metadata does not assign to this broker. The
// operator decides whether to delete them, unless somebody has deleted their topic.
func (pl *placer) markStrays(image *metadata.Image) {
	var deleted map[uuid.UUID]bool
	if known := pl.set.options.DeletedTopics; known != nil {
		deleted = known()
	}
	for _, d := range pl.set.dirs {
		if d.offlineError() != nil {
			continue
		}
		for _, p := range d.dir.Partitions() {
			if err := pl.repairTopicID(d, image, &p); err != nil {
				pl.set.fail(d, err)
				break
			}
			if pl.assigned(image, p) {
				continue
			}
			if p.Kind == logdir.Future {
				if err := d.dir.MarkFutureStray(p.TopicPartition); err != nil { // it may be the last copy
					pl.set.fail(d, err)
					break
				}
				pl.set.options.Log.Warn("partition is not assigned to this broker; marked its future log as stray", zap.Stringer("partition", p.TopicPartition), zap.String("dir", d.Path()))
				continue
			}
			// A restore can bring a topic back with its ID.
			if _, restored := image.TopicByID(p.TopicID); deleted[p.TopicID] && !restored {
				if err := d.dir.DeletePartition(p.TopicPartition, pl.set.options.NowMs()); err != nil {
					pl.set.fail(d, err)
					break
				}
				d.forget(p.TopicPartition)
				continue
			}
			path, err := d.dir.MarkStray(p.TopicPartition)
			if err != nil {
				pl.set.fail(d, err)
				break
			}
			d.forget(p.TopicPartition)
			d.strays[p.TopicPartition] = true
			pl.set.options.Log.Warn("partition is not assigned to this broker; marked as stray",
				zap.Stringer("partition", p.TopicPartition), zap.Stringer("topic_id", p.TopicID), zap.String("path", path))
		}
	}
}

// assigned reports whether the metadata gives a partition on the disk to this broker.
func (pl *placer) assigned(image *metadata.Image, p logdir.Partition) bool {
	t, ok := image.Topic(p.Topic)
	return ok && (t.ID == p.TopicID || p.TopicID.IsZero()) && int(p.Partition) < len(t.Partitions) &&
		slices.Contains(t.Partitions[p.Partition].Replicas, pl.set.options.NodeID)
}

// repairTopicID keeps a partition with a damaged topic id from being taken for a stray.
func (pl *placer) repairTopicID(d *directory, image *metadata.Image, p *logdir.Partition) error {
	t, ok := image.Topic(p.Topic)
	if !ok {
		return nil
	}
	repaired, err := d.dir.RepairTopicID(*p, t.ID)
	if repaired {
		pl.set.options.Log.Warn("repaired the topic id in partition.metadata", zap.String("dir", p.Path),
			zap.Stringer("found", p.TopicID), zap.Stringer("topic_id", t.ID))
		p.TopicID = t.ID
		d.add(p.TopicPartition, t.ID)
	}
	return err
}
