package quorum

import "fmt"

// Raft guarantees that every leader has all committed records, but only while the voters keep what
// they have stored. A majority that is restored from a backup elects a leader without them, and
// reuses epochs and offsets for other records. This file lets a replica notice that before it
// changes its log. Only an operator can decide which of the two histories to keep.

// A Conflict proves that another replica's history contradicts this replica's committed records.
type Conflict struct {
	Reason string
}

func (c *Conflict) Error() string { return c.Reason }

// A Comparison is the leader's batch that holds a record committed here. The driver must stop, as
// for a Conflict, if its own batch at Offset differs.
type Comparison struct {
	Offset int64
	Batch  Batch
}

// committedEnd returns the end of the records known to be committed, or 0. Unlike the high
// watermark, it is known after a restart.
func (c *Core) committedEnd() int64 { return max(c.highWatermark, c.committedAtStart, 0) }

// conflict reports a Conflict to the driver, and returns it.
func (c *Core) conflict(format string, args ...any) error {
	c.ready.Conflict = &Conflict{Reason: fmt.Sprintf(format, args...)}
	return c.ready.Conflict
}

// comparisonOffset returns the offset of the last committed record, or 0 if there is none to compare.
func (c *Core) comparisonOffset() int64 {
	offset := c.committedEnd() - 1
	if !c.config.CompareCommitted || offset < max(c.log.start, 1) {
		return 0
	}
	return offset
}

// comparisonRequest fetches the one batch that contains offset. Since that offset is committed,
// the request acknowledges nothing new.
func (c *Core) comparisonRequest(offset int64) FetchRequest {
	return FetchRequest{
		Replica: c.own, Epoch: c.epoch, Offset: offset, LastFetchedEpoch: c.EpochAt(offset).Epoch,
		HighWatermark: c.highWatermark, MaxBytes: 1,
	}
}

// comparisonResponse ends a follower's comparison. A snapshot or an empty response proves nothing;
// the next fetch shows whether the leader's log is too short.
func (f *follower) comparisonResponse(c *Core, m FetchResponse) error {
	if m.Diverging != nil {
		return c.divergedBelowCommitted(min(m.Diverging.EndOffset, f.compareAt))
	}
	if len(m.Batches) > 0 {
		c.ready.Compare = &Comparison{Offset: f.compareAt, Batch: m.Batches[0]}
	}
	f.compareAt = 0
	f.resetFetchTimeout(c)
	return nil
}

func (c *Core) divergedBelowCommitted(offset int64) error {
	return c.conflict("leader %d of epoch %d diverges from this log at offset %d, below the high watermark %d", c.leaderID, c.epoch, offset, c.committedEnd())
}

// contradicted handles a response that names another leader than this replica knows for the epoch.
// A leader carries on, since a majority has elected it; the other side's replica stops.
func (c *Core) contradicted(k Known) error {
	err := fmt.Errorf("a response names leader %d of epoch %d, which contradicts leader %d of epoch %d", k.LeaderID, k.Epoch, c.leaderID, c.epoch)
	twoLeaders := k.Epoch == c.epoch && c.leaderID != NoNode
	if twoLeaders && c.role.kind() != Leader && c.committedEnd() > 0 {
		return c.conflict("%v", err)
	}
	return err
}
