package scrub

import (
	"context"
	"errors"
	"math"
	"slices"

	"go.uber.org/zap"

	"sluice/protocol/record"
	"sluice/replication/internal/compare"
	"sluice/replication/partition"
	"sluice/storage/batchscan"
	"sluice/storage/partlog"
	"sluice/storage/segment"
)

// resynchronize replaces every closed segment of a compacted log with one peer's version.
//
// Copying only the damaged range would mix two states of compaction: a value or an aborted record
// from one, without the tombstone or marker that the other has already removed.
//
// It leaves out the peer's aborted records. A transaction index is built from the producer snapshot before its
// segment, which does not know a transaction whose records this log has never had.
func (s *Scrubber) resynchronize(ctx context.Context, in *incident) error {
	return s.resynchronizeFrom(ctx, in, slices.Concat(s.peersOf(in.replica, partition.ReadCommitted), remoteOf(in.replica)))
}

func (s *Scrubber) resynchronizeFrom(ctx context.Context, in *incident, peers []source) error {
	c := copier{log: in.replica.Log(), scanner: &s.scanner, gaps: true}
	// The active segment of a copied log can lack the tombstone of a value that the peer still has.
	if _, activeBaseOffset := c.log.Closed(); activeBaseOffset < in.completeFrom() {
		if err := c.log.Roll(math.MaxInt64, s.options.Clock.NowMs()); err != nil {
			return err
		}
	}
	err := errNoCopy
	for i := 0; i < len(peers) && errors.Is(err, errNoCopy); i++ {
		c.sources = peers[i : i+1]
		err = s.rewriteClosed(ctx, in, c)
	}
	return err
}

// completeFrom returns the offset from which the log has all of its records.
func (in *incident) completeFrom() (offset int64) {
	offset = in.replica.CompactedTo()
	for _, o := range in.givenUp {
		offset = max(offset, min(o.End, in.replica.Log().LogEndOffset()))
	}
	return offset
}

// rewriteClosed takes the damaged segments last, so that an interrupted run is repeated.
func (s *Scrubber) rewriteClosed(ctx context.Context, in *incident, c copier) error {
	closed, activeBaseOffset := c.log.Closed()
	// A copy that stops halfway mixes two states too. So first check that the peer is neither behind nor damaged.
	plan := newRewritePlan(closed)
	if err := c.copy(ctx, 0, activeBaseOffset, plan.note); err != nil {
		return err
	}
	groups := plan.groups(activeBaseOffset)
	in.resynchronized = true
	in.mixed = true
	for _, damaged := range []bool{false, true} {
		for _, group := range groups {
			if damaged != slices.ContainsFunc(group, isQuarantined) {
				continue
			}
			e := c.log.Extent(group[0].BaseOffset())
			for range group[1:] {
				e = e.Join()
			}
			if err := s.rewriteSegment(ctx, in.replica, c, e); err != nil {
				return err
			}
		}
	}
	in.mixed = false
	return nil
}

func isQuarantined(s *segment.Segment) bool { return len(s.Quarantined()) > 0 }

func (s *Scrubber) rewriteSegment(ctx context.Context, r Replica, c copier, e partlog.Extent) error {
	rewrite := func() error {
		return e.Rewrite(s.options.Clock.NowMs(), func(write func([]byte) error) error { return c.copySegment(ctx, e, write) })
	}
	// The peer may have removed any tombstone or marker, and a late follower of this log would miss it.
	highWatermark := r.HighWatermark()
	return r.Swap(highWatermark, highWatermark, rewrite)
}

// maxVerifications limits how long verifyResynchronized keeps a replica from being elected.
const maxVerifications = 5

// verifyResynchronized reports whether a resynchronized log can be trusted, and otherwise copies it again.
// The peer goes on compacting during the copy, so it can remove a tombstone just after it has sent the value.
func (s *Scrubber) verifyResynchronized(ctx context.Context, in *incident) (trusted bool) {
	r := in.replica
	in.verifications++
	stale, err := s.hasStaleValue(ctx, r)
	if err == nil && !stale {
		return true
	}
	if in.verifications == maxVerifications {
		s.logger(r).Warn("failed to verify the repaired log against another replica; will compare them later", zap.Error(err))
		s.queueCheck(r)
		return true
	}
	if stale {
		_ = s.resynchronize(ctx, in) // after a failure, the log is unchanged or counts as mixed
	}
	return false
}

// hasStaleValue compares the whole log with the first peer's, without the rate limit.
func (s *Scrubber) hasStaleValue(ctx context.Context, r Replica) (bool, error) {
	peers := r.Peers()
	if len(peers) == 0 {
		return false, errNoCopy
	}
	for offset := int64(0); ; {
		c, err := s.newComparison(ctx, r, peers[0], offset)
		for done := false; err == nil && !done; {
			done, err = c.step(ctx)
		}
		if err != nil {
			return false, err
		}
		var candidates []compare.Difference
		candidates, offset = c.core.Result()
		stale := slices.ContainsFunc(candidates, func(d compare.Difference) bool { return d.Side == compare.Local && !d.Open })
		if stale || offset == 0 {
			return stale, nil
		}
	}
}

// copySegment copies the offsets of e. If the peer has compacted the last one away, a placeholder
// takes its place: crash recovery would mistake the short segment for a torn one.
func (c copier) copySegment(ctx context.Context, e partlog.Extent, write func([]byte) error) error {
	next := e.Segment.BaseOffset()
	last := min(e.EndOffset-1, next+math.MaxInt32)
	err := c.copy(ctx, next, e.EndOffset, func(batches []byte) error {
		for rest := batches; len(rest) > 0; rest = rest[record.SizeOf(rest):] {
			next = record.Batch(rest).NextOffset()
		}
		if next > last+1 {
			return errors.New("the peer's offsets do not fit the segment's 32-bit index")
		}
		return write(batches)
	})
	if err != nil || next > last {
		return err
	}
	return write(batchscan.Placeholder(last, c.log.EpochForOffset(last)))
}
