package tier

import (
	"context"
	"errors"
	"maps"
	"slices"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/layout"
	"sluice/protocol/logrecord"
	"sluice/protocol/record"
	"sluice/protocol/topicpartition"
)

// maxPurged is how many segments one task deletes, so that partitions take turns.
const maxPurged = 200

// responsible reports whether this broker is the one that deletes the partition's segments, and may now.
func (v *situation) responsible() bool { return v.loaded && !v.held && (v.leads || v.orphaned) }

// obsolete returns the segments that this broker deletes after their grace period.
func (v *situation) obsolete() []*catalog.Segment {
	switch {
	case !v.responsible():
		return nil
	case v.orphaned:
		return v.Orphans(v.Remote)
	}
	return v.Obsolete()
}

// erasable returns the segments whose objects this broker should delete.
func (s *Service) erasable(v *situation) (segments []*catalog.Segment) {
	if !v.responsible() {
		return nil
	}
	for _, c := range v.Remote.Changing {
		if v.Erasable(c) {
			segments = append(segments, c)
		}
	}
	if len(segments) > 0 && s.o.KeepObjects != nil && s.o.KeepObjects() {
		return nil
	}
	return segments
}

// deletionDue reports whether purge has something to do.
func (s *Service) deletionDue(p *tracked, v *situation) bool {
	g := s.countGrace(p, v)
	return v.responsible() && (g.due || len(g.released)+len(s.erasable(v)) > 0)
}

// purge is the task that deletes a partition's obsolete segments.
func (s *Service) purge(p *tracked) (progress bool, err error) {
	progress, err = s.deleteObsolete(p)
	return progress && err == nil, err
}

// DeleteError returns the error of a deletion that is being retried, or nil. Unlike Partitions, it covers
// deleted topics too.
func (s *Service) DeleteError() error {
	s.mu.Lock()
	partitions := slices.SortedFunc(maps.Values(s.partitions), func(a, b *tracked) int { return a.key.Compare(b.key) })
	s.mu.Unlock()
	for _, p := range partitions {
		if err := s.deletions.Err(p); err != nil {
			return err
		}
	}
	return nil
}

// deleteObsolete deletes in this order:
//
//  1. Store the count of the grace period. A failure stops no deletion, because a full store must be able to
//     delete; it only lets a restart prolong the period.
//  2. Record the log start offset, so that neither a restart nor a restore looks for the deleted records.
//  3. Mark the segments whose period is over as being deleted, and read back which of them are: an upload may
//     have finished.
//  4. Delete the objects.
//  5. Mark the segments as deleted. After a failure before that, a later task repeats step 4.
func (s *Service) deleteObsolete(p *tracked) (progress bool, err error) {
	if err := s.CheckOwner(s.ctx); err != nil {
		return false, err
	}
	v := s.observe(p)
	if err := s.loadGrace(p, &v); err != nil {
		return false, err
	}
	v = s.observe(p)
	obsolete := s.countGrace(p, &v).released
	saveErr := s.saveGrace(p)
	if len(obsolete) > 0 {
		s.o.Replicas.SaveLogStartOffsets()
		s.markStart(p.key, v.LogStartOffset)
		if err := s.mark(s.ctx, obsolete[:min(len(obsolete), maxPurged)], catalog.Deleting); err != nil {
			return false, err
		}
		v = s.observe(p)
	}
	var erased []*catalog.Segment
	erasable := s.erasable(&v)
	for _, c := range erasable[:min(len(erasable), maxPurged)] {
		ctx, cancel := s.withTimeout(s.ctx)
		err = layout.Delete(ctx, s.o.Store, c)
		cancel()
		if err != nil {
			break
		}
		erased = append(erased, c)
	}
	s.counts.deletions.Add(int64(len(erased)))
	return len(obsolete)+len(erased) > 0, errors.Join(err, saveErr, s.mark(s.ctx, erased, catalog.Deleted))
}

// markStart ignores a failure, because a full store must be able to delete. Without the mark, a survey
// reports damage until the next state is stored.
func (s *Service) markStart(k topicpartition.Key, offset int64) {
	if offset == 0 { // also for a partition that no longer exists
		return
	}
	ctx, cancel := s.withTimeout(s.ctx)
	defer cancel()
	_ = backup.MarkStart(ctx, s.o.Store, Generation(s.o.Image()), k, offset)
}

// mark moves segments of one partition to a state.
func (s *Service) mark(ctx context.Context, segments []*catalog.Segment, to catalog.State) error {
	if len(segments) == 0 {
		return nil
	}
	records := make([]logrecord.RemoteRecord, len(segments))
	for i, c := range segments {
		records[i] = c.Transition(to, int32(s.o.NodeID), s.o.Clock.NowMs())
	}
	return s.replay.append(ctx, segments[0].Key, records...)
}

// Retire begins the deletion of the segments that lie within offsets which a log has discarded on purpose
// before a leader epoch. They get no grace period, in which they would pass for lost records. Retry it
// after an error.
func (s *Service) Retire(ctx context.Context, k topicpartition.Key, from, to int64, before record.LeaderEpoch) error {
	for { // a mark has no effect on an upload that finishes meanwhile
		remote, err := s.currentRemote(ctx, k)
		if err != nil {
			return err
		}
		cut := toRetire(remote, from, to, before)
		if len(cut) == 0 {
			return nil
		}
		if err := s.mark(ctx, cut[:min(len(cut), maxPurged)], catalog.Deleting); err != nil {
			return err
		}
	}
}

// toRetire spares a segment that has other offsets too, because it may be their only copy.
func toRetire(remote *catalog.Partition, from, to int64, before record.LeaderEpoch) []*catalog.Segment {
	return slices.DeleteFunc(remote.All(), func(c *catalog.Segment) bool {
		// Without the epoch, a late call would delete the records that have taken those offsets.
		return c.State >= catalog.Deleting || c.StartOffset < from || c.EndOffset > to || c.LastEpoch() >= before
	})
}

// Disown records segments that the catalog lacks as abandoned uploads, so that they are deleted. It is
// for a cluster that was put back to a state from before their upload. Retry it after an error.
func (s *Service) Disown(ctx context.Context, segments []*catalog.Segment) error {
	if err := s.catchUp(ctx); err != nil {
		return err
	}
	for _, c := range segments {
		remote, loaded := s.replay.lookup(c.Key)
		if !loaded {
			return errNotLoaded
		}
		if remote.Find(c) != nil {
			continue
		}
		unfinished := *c
		unfinished.MetadataOffset = s.o.Image().Offset()
		unfinished.State = catalog.Copying
		// Without this record, the segment would stay as long as the records that take its offsets.
		abandonment := unfinished.Transition(catalog.Deleting, int32(s.o.NodeID), s.o.Clock.NowMs())
		if err := s.replay.append(ctx, c.Key, unfinished.Announcement(), abandonment); err != nil {
			return err
		}
	}
	return nil
}
