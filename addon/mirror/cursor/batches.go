package cursor

import (
	"errors"
	"iter"
	"math"
	"slices"

	"sluice/addon/mirror/status"
	"sluice/protocol/record"
	"sluice/storage/batchscan"
)

const (
	// maxHole limits the offsets that the source can lack in one place. Each 2³¹ of them cost a segment.
	maxHole = 1 << 44
	// maxComparedBytes limits the decompressed size of a batch whose records are compared.
	maxComparedBytes = 256 << 20
)

// Response is the source's response to Fetch.
type Response struct {
	Batches []byte
	// Start is the source's log start offset, or -1 if it does not tell. End is its high watermark.
	Start, End int64
	SentMs     int64 // the source has responded no earlier
}

// Fetched takes the response to Fetch. It returns the batches to append, which may share the memory of the
// response. A cursor that halts may still return some.
func (c *Cursor) Fetched(r Response) []byte {
	c.SourceEnd = r.End
	if !c.Begun {
		c.Begun = true
		c.CaughtUpMs = r.SentMs
		c.beginFirstCopy(r.End)
		c.Changed = true
	}
	switch c.step {
	case probing:
		return c.probed(r)
	case auditSource:
		c.auditedSource(r)
		return nil
	}
	return c.consume(r)
}

// consume takes the batches of a response until the cursor halts or needs another request.
func (c *Cursor) consume(r Response) []byte {
	var out output
	for len(r.Batches) > 0 && (c.step == checkBatch || c.step == copying) {
		b, rest, err := record.Split(r.Batches)
		if corrupt, ok := errors.AsType[*record.Corrupt](err); ok && corrupt.Incomplete {
			break // the response ends there
		}
		if err != nil || b.LastOffsetDelta() < 0 {
			c.halt(status.Unreadable.Because("the source's batch at offset %d is damaged, or has a format from before Kafka 0.11", c.Next().At))
			break
		}
		c.take(&out, b, r)
		r.Batches = rest
	}
	if c.step == checkBatch && r.End < c.log.End { // a new leader's rises within moments
		c.Condition = status.Starting.Because("the source's high watermark is %d, below the end of the copy", r.End)
	}
	if c.step == copying {
		c.finish(&out, r)
	}
	return out.bytes
}

// wholeBatches yields the batches before the first one that is cut off or damaged.
func wholeBatches(batches []byte) iter.Seq[record.Batch] {
	return func(yield func(record.Batch) bool) {
		b, rest, err := record.Split(batches)
		for err == nil && yield(b) {
			b, rest, err = record.Split(rest)
		}
	}
}

// take considers the batch with which the rest of a response begins.
func (c *Cursor) take(out *output, b record.Batch, r Response) {
	if b.NextOffset() <= c.Next().At { // a broker may begin earlier than it was asked to
		return
	}
	if c.step == checkBatch && b.BaseOffset() < c.log.End { // otherwise compaction has removed the rest
		c.compare(b, r)
		return
	}
	c.step = copying
	empty := b.Count() == 0
	afterHole := (empty || b.BaseOffset() > c.log.End) && !c.inGap()
	holdsOwnMarker := empty && b.BaseOffset() < c.OwnMarkersEnd
	switch {
	case b.BaseOffset() < c.log.End && !holdsOwnMarker:
		c.diverge("the source's batch at offset %d reaches beyond the copy's", b.BaseOffset())
	case c.rules.Checksums && !b.ValidCRC(): // the log would refuse it together with the intact batches before it
		c.halt(status.Unreadable.Because("the source's batch at offset %d has a wrong checksum", b.BaseOffset()))
	case c.missesDeletes(b, r.SentMs):
		c.haltForDeletes(r.Start)
	case afterHole && len(c.doubtful(r.SentMs)) > 0:
		c.beginProbe(r)
	case holdsOwnMarker || empty && len(c.abortable(nil)) > 0: // it may be all that is left of a marker
		c.fill(out, b.NextOffset(), r)
	default:
		c.add(out, b, r)
	}
}

// add takes a batch, after the hole before it.
func (c *Cursor) add(out *output, b record.Batch, r Response) {
	c.fill(out, b.BaseOffset(), r)
	if c.step == halted {
		return
	}
	if t := c.open[b.ProducerID()]; t != nil && t.lost && b.IsControl() && commits(b) {
		c.refuseCommit(out, t, r.SentMs)
		return
	}
	c.enter(b.LeaderEpoch(), b.BaseOffset())
	c.track(b, r.SentMs)
	out.addFetched(r.Batches, len(b))
	c.log.End = b.NextOffset()
}

// inGap reports whether the log ends before records that the copy leaves out.
func (c *Cursor) inGap() bool { return c.next(c.log.End) > c.log.End }

// missesDeletes reports whether a batch shows compaction that may also have dropped tombstones that the copy
// needs, and the operator has not accepted that.
func (c *Cursor) missesDeletes(b record.Batch, nowMs int64) bool {
	compacted := b.BaseOffset() > c.next(c.log.End) || b.Count() <= b.LastOffsetDelta()
	hasKeys := c.log.End > c.Start
	late := c.log.DeleteRetentionMs >= 0 && nowMs-c.CaughtUpMs > c.log.DeleteRetentionMs
	return compacted && hasKeys && late && !slices.Contains(c.rules.Accepted, c.missedDeletes().Loss)
}

var outdated = status.Starting.Because("the copy may lack tombstones or transaction markers, so the mirror copies the partition again")

// haltForDeletes asks for a new copy or, where that cannot replace the log, for the operator.
func (c *Cursor) haltForDeletes(sourceStart int64) {
	// A first copy that is too slow would begin again for ever.
	if !c.replaceable(sourceStart) || c.log.End < c.FirstEnd {
		c.halt(c.missedDeletes())
		return
	}
	c.copyAgain()
}

// replaceable is false if the log may have records that a new copy would lack, or the reverse.
func (c *Cursor) replaceable(sourceStart int64) bool {
	return c.log.OnlyCompacted && sourceStart == 0 && c.log.Start == 0 && c.rules.StartMs == 0
}

func (c *Cursor) copyAgain() {
	c.Outdated = true
	c.Changed = true
	c.halt(outdated)
}

func (c *Cursor) missedDeletes() status.Condition {
	return status.Stale.Because("the copy has been behind for longer than delete.retention.ms, so it may keep keys that the source has deleted").
		Losing(c.rules.Partition, c.CaughtUpMs)
}

// fill extends the log to an offset with batches that clients skip, or halts.
func (c *Cursor) fill(out *output, to int64, r Response) {
	if to-c.log.End > maxHole || to < c.log.End {
		c.halt(status.Unreadable.Because("the source continues at offset %d, too far after %d", to, c.log.End))
		return
	}
	if to == c.log.End {
		return
	}
	if c.inGap() { // it may have held their markers
		for _, t := range c.open {
			t.lost = true
		}
	}
	c.abortLost(out, to, r)
	for c.log.End < to {
		b := batchscan.Spanning(c.log.End, int32(min(to-c.log.End-1, math.MaxInt32)), record.NoLeaderEpoch)
		out.addOwn(b)
		c.log.End = b.NextOffset()
	}
}

// enter notes the source's epoch of the batches from an offset on.
func (c *Cursor) enter(epoch record.LeaderEpoch, offset int64) {
	epoch = max(epoch, record.NoLeaderEpoch)
	if c.EpochBefore(math.MaxInt64) != epoch {
		c.Epochs = appendBounded(c.Epochs, status.Epoch{Epoch: int32(epoch), Offset: offset}, maxEpochs)
		c.Changed = true
	}
}

// Expect follows Fetched, with the epoch of the source's leader. A log that has caught up notes that epoch for
// its next batch. The driver then stores all idle partitions of a topic at once, instead of each one with its
// first record. A batch with another epoch corrects the entry.
func (c *Cursor) Expect(epoch record.LeaderEpoch) {
	// Only once, or a source whose batches lack their leader's epoch would cause two writes for each.
	if c.expected || c.step != copying || c.log.End != c.SourceEnd || epoch <= c.EpochBefore(math.MaxInt64) {
		return
	}
	c.expected = true
	c.enter(epoch, c.log.End)
}

// finish follows the last batch of a response.
func (c *Cursor) finish(out *output, r Response) {
	sentMs := r.SentMs
	if next := c.next(c.log.End); next > c.log.End && next >= c.SourceEnd { // no batch will say where the hole ends
		c.enter(record.NoLeaderEpoch, c.log.End)
		c.fill(out, next, r)
	}
	if c.step == halted {
		return
	}
	c.noteStart(r.Start)
	c.continueAudit(r)
	if c.step != copying {
		return
	}
	c.Condition = status.Condition{State: status.Running}
	if c.log.End >= c.goal.end {
		c.CaughtUpMs = max(c.CaughtUpMs, c.goal.atMs)
		c.goal.end, c.goal.atMs = c.SourceEnd, sentMs
	}
	if c.log.End >= c.SourceEnd {
		c.CaughtUpMs = sentMs
	}
}

// output collects batches. While they follow each other in the response, it copies none.
type output struct {
	bytes []byte
	run   []byte // the response from the first batch on, while bytes is its prefix
}

// addFetched adds the batch with which from begins.
func (o *output) addFetched(from []byte, size int) {
	if o.bytes == nil {
		o.run = from
	}
	if len(o.run) == len(o.bytes)+len(from) {
		o.bytes = o.run[:len(o.bytes)+size]
		return
	}
	o.addOwn(from[:size])
}

func (o *output) addOwn(b []byte) {
	if o.run != nil {
		o.bytes = append(make([]byte, 0, len(o.run)+len(b)), o.bytes...)
		o.run = nil
	}
	o.bytes = append(o.bytes, b...)
}
