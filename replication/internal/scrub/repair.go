package scrub

import (
	"context"
	"errors"
	"math"
	"slices"

	"sluice/internal/batchscan"
	"sluice/protocol/record"
	"sluice/storage/partlog"
	"sluice/storage/segment"
)

// errMisfit means that a healthy copy exists but differs in size from the damaged bytes.
var errMisfit = errors.New("the copy does not fit the damaged range")

// repair restores the quarantined ranges of the segment at base. It returns nil once none is left.
//
// Replicas hold identical batches, so a copy normally fits the damaged bytes exactly and is written
// over them. That needs no free space and repairs each range independently. A truncated file is
// rewritten instead, and a log that was compacted differently from its peers is resynchronized.
func (s *Scrubber) repair(ctx context.Context, r Replica, peers []source, base int64, inspectFirst bool) error {
	log := r.Log()
	remaining := func() []segment.Damage { return log.Extent(base).Segment.Quarantined() }
	if inspectFirst && len(remaining()) > 0 {
		if err := s.inspect(ctx, r, log.Extent(base)); err != nil {
			return err
		}
	}
	c := copier{log: log, scanner: &s.scanner, sources: peers, gaps: r.Compacted(base)}
	var patched, misfit bool
	var failure error
	e := log.Extent(base)
	for _, d := range e.Segment.Quarantined() {
		err := c.patch(ctx, e, d)
		// A log can have gaps for other reasons. A copy with gaps that fits exactly has the same.
		if errors.Is(err, errBadBatches) && !c.gaps && c.withGaps().patch(ctx, e, d) == nil {
			err = nil
		}
		switch {
		case err == nil:
			patched = true
		case errors.Is(err, errMisfit):
			misfit = true
		default:
			failure = err
		}
	}
	if patched {
		failure = errors.Join(failure, s.inspect(ctx, r, log.Extent(base)))
	}
	switch {
	case failure != nil || len(remaining()) == 0:
		return failure
	case misfit:
		return s.replace(ctx, r, c, base)
	}
	return errDamaged
}

func (c copier) withGaps() copier {
	c.gaps = true
	return c
}

// patch overwrites a damaged range with its copy. It reads the copy twice, so that it writes
// nothing before the whole range is verified and yet holds only one response in memory.
func (c copier) patch(ctx context.Context, e partlog.Extent, d segment.Damage) error {
	for _, write := range []bool{false, true} {
		position := d.Position
		err := c.copy(ctx, d.FirstOffset, d.EndOffset, func(batches []byte) error {
			at := position
			if position += int64(len(batches)); !write || position > d.EndPosition {
				return nil
			}
			return e.Patch(batches, at)
		})
		if err != nil {
			return err
		}
		if position != d.EndPosition || d.Bytes() == 0 {
			return errMisfit
		}
	}
	return nil
}

// replace repairs the segment at base by writing new segment files.
func (s *Scrubber) replace(ctx context.Context, r Replica, c copier, base int64) error {
	if c.log.Extent(base).Active {
		if err := c.log.Roll(math.MaxInt64, s.options.Clock.NowMs()); err != nil {
			return err
		}
	}
	if err := r.ResetCleaner(); err != nil {
		return err
	}
	e := c.log.Extent(base)
	if c.gaps && e.Segment.CheckOffsets(c.log.LocalLogStartOffset(), endOfLog) != nil {
		return s.resynchronize(ctx, c)
	}
	intact := c.withGaps()
	intact.sources = []source{local(c.log)}
	return e.Rewrite(s.options.Clock.NowMs(), func(write func([]byte) error) error {
		offset := base
		for _, d := range e.Segment.Quarantined() {
			if err := intact.copy(ctx, offset, d.FirstOffset, write); err != nil {
				return err
			}
			if err := c.copy(ctx, d.FirstOffset, d.EndOffset, write); err != nil {
				return err
			}
			offset = d.EndOffset
		}
		return intact.copy(ctx, offset, e.EndOffset, write)
	})
}

// resynchronize replaces every closed segment of a compacted log with one peer's version.
//
// Copying only the damaged range would mix two states of compaction: a value or an aborted record
// from one, without the tombstone or marker that the other has already removed.
func (s *Scrubber) resynchronize(ctx context.Context, c copier) error {
	peers, err := c.sources, errNoCopy
	for i := 0; i < len(peers) && errors.Is(err, errNoCopy); i++ {
		c.pinned, c.sources = true, slices.Concat(peers[i:], peers[:i], []source{local(c.log)})
		err = s.rewriteClosed(ctx, c)
	}
	return err
}

// rewriteClosed takes the damaged segments last, so that an interrupted run is repeated.
func (s *Scrubber) rewriteClosed(ctx context.Context, c copier) error {
	closed, _ := c.log.Closed()
	for _, damaged := range []bool{false, true} {
		for _, old := range closed {
			if damaged != (len(old.Quarantined()) > 0) {
				continue
			}
			e := c.log.Extent(old.BaseOffset())
			if err := e.Rewrite(s.options.Clock.NowMs(), func(write func([]byte) error) error {
				return c.copySegment(ctx, e, write)
			}); err != nil {
				return err
			}
		}
	}
	return nil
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
