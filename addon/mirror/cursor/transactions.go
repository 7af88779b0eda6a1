package cursor

// The transactions that are open in the log. If the source removes the marker of one before it is copied, the
// producer's next commit marker would commit it here, even if it was aborted.
//
// Compaction removes a marker only after all records of its transaction, and leaves a hole or an empty batch.
// So before it passes such a place, a cursor asks whether the source still has a record of each open
// transaction. If not, the transaction was aborted, or later records have replaced all of its own. An abort
// marker in the hole is right in both cases.

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"sluice/addon/mirror/status"
	"sluice/protocol/record"
	"sluice/storage/producer"
)

// neverMs is earlier than any response, by more than any delete.retention.ms.
const neverMs = math.MinInt64 / 2

type transaction struct {
	producer         record.ProducerID
	epoch            record.ProducerEpoch
	coordinatorEpoch int32
	first            int64 // offset
	seenMs           int64 // when this cursor has last seen one of its records on the source, or neverMs
	// lost means that the source may have removed its marker. It is aborted at the next free offset, unless it
	// is continued: its producer has written on, so that it may consist of two transactions.
	lost, continued bool
}

// probe is a search of the source for records of open transactions.
type probe struct {
	held    Response // from the batch after the hole on; it is older than the search, so the result holds for it
	pending map[record.ProducerID]*transaction
	at      int64 // the offset to fetch next
}

func openIn(producers []producer.State, unproven []Unproven) map[record.ProducerID]*transaction {
	open := map[record.ProducerID]*transaction{}
	for _, p := range producers {
		if p.CurrentTxnFirstOffset < 0 {
			continue
		}
		t := &transaction{producer: p.ProducerID, epoch: p.ProducerEpoch, coordinatorEpoch: max(p.CoordinatorEpoch, 0), first: p.CurrentTxnFirstOffset, seenMs: neverMs}
		t.continued = slices.Contains(unproven, Unproven{t.first, true})
		t.lost = t.continued || slices.Contains(unproven, Unproven{t.first, false})
		open[t.producer] = t
	}
	return open
}

// track follows a batch into the log.
func (c *Cursor) track(b record.Batch, sentMs int64) {
	if !b.IsTransactional() || b.Count() == 0 {
		return
	}
	t := c.open[b.ProducerID()]
	switch {
	case b.IsControl():
		delete(c.open, b.ProducerID())
	case t == nil:
		c.open[b.ProducerID()] = &transaction{producer: b.ProducerID(), epoch: b.ProducerEpoch(), first: b.BaseOffset(), seenMs: sentMs}
	default:
		t.epoch, t.seenMs = b.ProducerEpoch(), sentMs
		if t.lost && !t.continued {
			t.continued = true
			c.noteUnproven(t)
		}
	}
}

func (c *Cursor) noteUnproven(t *transaction) {
	if entry := (Unproven{t.first, t.continued}); !slices.Contains(c.Unproven, entry) {
		c.Unproven = appendBounded(c.Unproven, entry, maxUnproven)
		c.Changed = true
	}
}

// doubtful returns the transactions whose markers the source may have removed by a time.
func (c *Cursor) doubtful(nowMs int64) map[record.ProducerID]*transaction {
	all := map[record.ProducerID]*transaction{}
	for id, t := range c.open {
		// A marker outlasts the last record of its transaction by delete.retention.ms.
		if !t.lost && nowMs-t.seenMs > max(c.log.DeleteRetentionMs, 0)/2 {
			all[id] = t
		}
	}
	return all
}

// beginProbe makes a response wait at a hole until the source has been searched.
func (c *Cursor) beginProbe(r Response) {
	r.Batches = slices.Clone(r.Batches) // otherwise it would keep the responses of other partitions in memory
	c.probe = &probe{held: r, pending: c.doubtful(r.SentMs), at: r.Start}
	c.probe.skipAhead()
	c.step = probing
}

func (p *probe) skipAhead() {
	first := int64(math.MaxInt64)
	for _, t := range p.pending {
		first = min(first, t.first)
	}
	p.at = max(p.at, first)
}

// probed takes a response to the search. At its end, it goes on with the response that has waited.
func (c *Cursor) probed(r Response) []byte {
	p := c.probe
	for b := range wholeBatches(r.Batches) {
		t := p.pending[b.ProducerID()]
		// The producer's records outside these offsets belong to its other transactions.
		if t != nil && b.Count() > 0 && t.first <= b.BaseOffset() && b.BaseOffset() < c.log.End {
			t.seenMs = max(r.SentMs, p.held.SentMs) // even if the clock has been set back
			delete(p.pending, t.producer)
		}
		p.at = max(p.at, b.NextOffset())
	}
	p.skipAhead()
	if p.at < c.log.End {
		return nil
	}
	for _, t := range p.pending {
		t.lost = true
	}
	c.probe = nil
	c.step = copying
	return c.consume(p.held)
}

// abortable returns the lost transactions that a marker can still end. Those come first whose producers write
// soonest in the batches ahead, because a hole may be too small for all.
func (c *Cursor) abortable(ahead []byte) []*transaction {
	lost := slices.DeleteFunc(slices.Collect(maps.Values(c.open)), func(t *transaction) bool { return !t.lost || t.continued })
	if len(lost) < 2 {
		return lost
	}
	next := map[record.ProducerID]int64{}
	for b := range wholeBatches(ahead) {
		next[b.ProducerID()] = cmp.Or(next[b.ProducerID()], b.NextOffset())
	}
	slices.SortFunc(lost, func(a, b *transaction) int {
		return cmp.Or(cmp.Compare(cmp.Or(next[a.producer], math.MaxInt64), cmp.Or(next[b.producer], math.MaxInt64)), cmp.Compare(a.first, b.first))
	})
	return lost
}

// abortLost spends the first offsets of a hole on abort markers. Without them, read_committed consumers would
// never pass the lost transactions, or get their records.
func (c *Cursor) abortLost(out *output, holeEnd int64, r Response) {
	for _, t := range c.abortable(r.Batches) {
		if c.log.End < holeEnd {
			c.abort(out, t, r.SentMs)
		} else {
			c.noteUnproven(t) // the next cursor may see no hole before the producer's next marker
		}
	}
}

func (c *Cursor) abort(out *output, t *transaction, nowMs int64) {
	b, _ := record.EndTxnBatch(t.producer, t.epoch, record.EndTxnMarker{CoordinatorEpoch: t.coordinatorEpoch}, nowMs) // only compression can fail
	b.SetBaseOffset(c.log.End)
	out.addOwn(b)
	delete(c.open, t.producer)
	c.log.End++
	c.OwnMarkersEnd = c.log.End
	c.Changed = true
}

// refuseCommit appends an abort marker in the place of one that would commit a lost transaction. It halts if
// that would also abort records that the source has committed.
func (c *Cursor) refuseCommit(out *output, t *transaction, nowMs int64) {
	loss := status.Stale.Because("the source may have removed the marker of the transaction from offset %d, so going on aborts it together with "+
		"the one that is committed at offset %d", t.first, c.log.End).Losing(c.rules.Partition, t.first)
	if t.continued && !slices.Contains(c.rules.Accepted, loss.Loss) {
		c.halt(loss)
		return
	}
	c.abort(out, t, nowMs)
}

func commits(marker record.Batch) bool {
	for r, err := range marker.Records(maxComparedBytes) {
		if err != nil {
			return false
		}
		kind, err := record.ParseControlType(r.Key)
		return err == nil && kind == record.ControlCommit
	}
	return false
}
