package logcopy

// How one partition's copy is brought up to date.
//
// Usually the records that follow the copy are appended to it. That is correct only if compaction has not
// touched them: it may have removed a tombstone, whose key would then come back. Otherwise, and when the
// copy has become much larger than the log, a new copy is made from the log's start.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"sluice/protocol/record"
)

const (
	// maxGrowth is how many times larger than its log a copy may be. A new copy thus costs less than half
	// of what it frees.
	maxGrowth = 2
	// maxPause is how long an unfinished copy may wait to be continued. Like any consumer, it misses the
	// tombstones that are written and removed while it lasts.
	maxPause = 10 * time.Minute
)

var (
	// ErrLost means that a partition lacks records that its copy has. The copy stays as it is.
	ErrLost = errors.New("the partition has lost records that its backup has")
	// errOutdated means that a copy cannot be continued.
	errOutdated = errors.New("the log has changed too much since the last read")
)

// draft is the work on a partition that no stored state names yet.
type draft struct {
	stored Copy // what the newest state had when the work began
	best   Copy // the newest usable copy: stored, a continuation of it, or a finished replacement

	// next is a replacement that has not reached the log's end, or nil. It is not usable, because it lacks
	// the keys whose older records compaction has removed. Replicas compact at different times, so it is
	// read in one leader epoch.
	next        *Copy
	leaderEpoch record.LeaderEpoch // in which next began
	pausedAt    time.Duration      // when the last round left next
}

// renewal is one round's work on a partition.
type renewal struct {
	*Source
	*Round
	*draft
	present Listing
}

func (r *renewal) run(ctx context.Context) error {
	if r.next != nil && (r.leaderEpoch != r.LeaderEpoch || r.Clock.Elapsed()-r.pausedAt > maxPause || !r.intact(*r.next)) {
		r.next = nil
	}
	if r.next == nil {
		switch err := r.extend(ctx); {
		case errors.Is(err, ErrLost) && r.OnLoss == Replace:
			r.best = Copy{}
		case !errors.Is(err, errOutdated):
			return err
		}
		start, err := r.logStartOffset(ctx)
		if err != nil {
			return err
		}
		r.next, r.leaderEpoch = &Copy{StartOffset: start, EndOffset: start}, r.LeaderEpoch
	}
	return r.replace(ctx)
}

func (r *renewal) intact(c Copy) bool { return !slices.ContainsFunc(c.Parts, r.present.Lacks) }

// extend appends to the best copy, or returns errOutdated.
func (r *renewal) extend(ctx context.Context) error {
	switch {
	case len(r.best.Parts) == 0:
		return errOutdated
	case r.intact(r.best) && (r.LogBytes < 0 || r.best.Bytes() <= maxGrowth*r.LogBytes):
		return r.read(ctx, &r.best, true)
	}
	// A log that has lost its records is small too.
	if _, err := r.fetch(ctx, r.best.EndOffset, r.best.LeaderEpoch()); err != nil {
		return err
	}
	return errOutdated
}

// replace continues the replacement, and makes it the best copy once it is finished.
func (r *renewal) replace(ctx context.Context) error {
	before := r.next.EndOffset
	err := r.read(ctx, r.next, false)
	if err == nil && len(r.best.Parts) > 0 && r.next.EndOffset < r.best.EndOffset {
		err = errors.New("the leader's last stable offset is still below the end of the last copy")
	}
	switch {
	case err == nil:
		r.best, r.next = *r.next, nil
	case errors.Is(err, errOutdated):
		r.next = nil
	case r.next.EndOffset > before:
		r.pausedAt = r.Clock.Elapsed()
	}
	return err
}

// read appends the log's records to a copy, which is valid after an error too.
//
// With onlyDense, it returns errOutdated at the first sign of compaction, and may stop anywhere. Without,
// it reads until a response reaches its own last stable offset: compaction may have removed a record for
// the sake of any record below that.
func (r *renewal) read(ctx context.Context, c *Copy, onlyDense bool) error {
	var batches []byte // those between the copy's end and offset
	offset, lastEpoch, until := c.EndOffset, c.LeaderEpoch(), int64(-1)
	for {
		fetched, err := r.fetch(ctx, offset, lastEpoch)
		if err != nil {
			return err
		}
		if until < 0 || !onlyDense {
			until = fetched.LastStableOffset
		}
		from := offset
		for b, err := range committedBatches(fetched.RecordBatches, fetched.AbortedTransactions, from) {
			if err == nil && onlyDense && !b.dense {
				err = errOutdated
			}
			if err == nil && len(batches)+len(b.Batch) > partBytes {
				err = r.add(ctx, c, batches)
				batches = nil
			}
			if err != nil {
				return err
			}
			batches = append(batches, b.Batch...)
			offset, lastEpoch = b.NextOffset(), b.LeaderEpoch()
		}
		switch {
		case offset >= until:
			err := r.add(ctx, c, batches)
			c.trim(fetched.LogStartOffset)
			return err
		case offset == from:
			return fmt.Errorf("the leader returns no records between the offsets %d and %d", offset, until)
		}
	}
}

// add stores batches as the copy's last part. It merges them with the parts before that are not at least
// twice as large, or a partition that grows slowly would get an object in every round.
func (r *renewal) add(ctx context.Context, c *Copy, batches []byte) error {
	if len(batches) == 0 {
		return nil
	}
	kept := c.Parts
	for len(kept) > 0 {
		last := kept[len(kept)-1]
		if last.Bytes >= 2*int64(len(batches)) || last.Bytes+int64(len(batches)) > partBytes {
			break
		}
		earlier, err := last.Read(ctx, r.Store)
		if errors.Is(err, ErrDamaged) {
			return errors.Join(errOutdated, err)
		}
		if err != nil {
			return err
		}
		batches, kept = append(earlier, batches...), kept[:len(kept)-1]
	}
	if err := r.Pace(ctx, int64(len(batches))); err != nil {
		return err
	}
	part, err := put(ctx, r.Store, dirOf(r.Key, r.Prefix), batches)
	if err != nil {
		return err
	}
	c.Parts, c.EndOffset = append(slices.Clip(kept), part), part.EndOffset
	return nil
}
