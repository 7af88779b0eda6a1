// Package cursor decides what a mirror asks of the source for one partition, and what it appends
// (docs/develop/decisions/0023-a-mirror-stamps-its-own-leader-epochs.md). It is deterministic.
//
// Invariant: every batch that a cursor returns continues the history that the log already has. A cursor
// believes that only after its own checks, so its driver makes a new one after any doubt: an error, another
// leader on either side, or a long silence.
//
// The driver repeats these steps, and the order of the last two lets any later leader check the log:
//
//  1. Send what Next asks for, and pass the response to the method that its Kind names.
//  2. Store Progress if Changed is set.
//  3. Append the batches that Fetched has returned.
package cursor

import (
	"cmp"
	"slices"

	"sluice/addon/mirror/status"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/record"
	"sluice/storage/producer"
)

// Log describes the local log when a cursor is made.
type Log struct {
	Start, End int64
	Last       record.Batch // the last batch that has records; nil if the log has none
	// Producers are those of the log.
	Producers []producer.State
	// DeleteRetentionMs is how long the source keeps tombstones, or -1 if it is not compacted.
	DeleteRetentionMs int64
	// OnlyCompacted means that the log is meant to keep the last value of each key, and no history.
	OnlyCompacted bool
	// SourceLeader differs for each leader and leader epoch of the source's partition.
	SourceLeader string
}

// Rules are what the operator and the driver ask of a cursor.
type Rules struct {
	Partition    string        // distinguishes its losses from those of all other partitions
	StartMs      int64         // as in mirror.Spec
	Accepted     []string      // IDs of losses
	FollowPurges mirror.Purges // as in mirror.Spec
	// Checksums makes the cursor verify each batch. The log does so anyway, so the driver sets it only after
	// the log has refused one.
	Checksums bool
}

// Kind is a kind of request. All but ReadLog go to the source's leader.
type Kind int8

// The kinds. Halted asks for nothing, and Cursor.Condition says why.
const (
	Halted        Kind = iota
	ListOffset         // Listed
	EndOfEpoch         // EpochEnded
	Fetch              // Fetched or OutOfRange
	DescribeTopic      // Described
	ReadLog            // ReadBack
)

// The special timestamps of ListOffset.
const (
	Latest   = -1
	Earliest = -2
)

// Request is what a cursor needs to know next. At is a timestamp, an epoch or an offset.
type Request struct {
	Kind Kind
	At   int64
}

type step int8

const (
	findEnd      step = iota // before the start time is looked up, for the case that no record is that late
	findStart                // of a copy that has not begun
	checkEpoch               // check 1 of the decision
	checkBatch               // check 2; the same response continues the copy
	copying                  // the checks have passed
	explainBelow             // a fetch was out of range: is it before the source's start?
	explainAbove             // or after its end?
	explainGap               // it is before the start: has any group lost records?
	probing                  // for the records of open transactions; see transactions.go
	auditSource              // step 1 in keys.go
	auditLog                 // step 3
	halted
)

// Cursor is the state of one partition's copy between two doubts.
type Cursor struct {
	Progress
	// Changed means that Progress must be stored before the next append. The driver clears it.
	Changed bool
	// Condition is Starting until the checks have passed, then Running. After a halt it is a failed
	// one, unless the log is Outdated.
	Condition status.Condition
	// SourceEnd is the source's high watermark in the last response, or -1.
	SourceEnd int64

	rules   Rules
	log     Log // its End advances with each batch that Fetched returns
	step    step
	checked int64        // while checking: the offset to compare next, from the last of log.Last up to log.End
	missing int64        // while explaining: the offset that was out of range
	gap     status.Range // while explaining it
	// sourceStart is the source's log start offset in the last response of the copy, or 0.
	sourceStart int64
	open        map[record.ProducerID]*transaction // at log.End
	probe       *probe                             // nil unless probing
	audit       *keyAudit                          // nil until its first step, and after its last
	expected    bool                               // Expect has noted an epoch
	// goal is an earlier SourceEnd with its time. Reaching it advances CaughtUpMs under a steady load, in
	// which the log never reaches the latest one.
	goal struct{ end, atMs int64 }
}

// New returns a cursor for a log, with the progress that the previous cursor has left.
func New(p Progress, log Log, rules Rules) *Cursor {
	c := &Cursor{Progress: p.Clone(), Condition: status.Condition{State: status.Starting}, SourceEnd: -1, rules: rules, log: log}
	// An earlier leader had stored these for batches that were never committed.
	c.Epochs = slices.DeleteFunc(c.Epochs, func(e status.Epoch) bool { return e.Offset >= log.End })
	c.Skipped = slices.DeleteFunc(c.Skipped, func(r status.Range) bool { return r.From > log.End })
	c.Changed = len(c.Epochs) != len(p.Epochs) || len(c.Skipped) != len(p.Skipped)
	if c.OwnMarkersEnd > log.End {
		c.OwnMarkersEnd = 0
		c.Changed = true
	}
	c.Begun = c.Begun || log.End > 0
	c.open = openIn(log.Producers, c.Unproven)
	c.noteLeader()
	c.begin()
	if c.StaleKeys != "" && c.step != halted {
		c.judgeKeys()
	}
	return c
}

func (c *Cursor) begin() {
	c.checked = c.log.End - 1
	if c.log.Last != nil {
		c.checked = c.log.Last.LastOffset()
	}
	switch {
	case c.Diverged != "":
		c.halt(status.Diverged.Because("%s", c.Diverged))
	case c.Outdated:
		c.halt(outdated)
	case !c.Begun && c.rules.StartMs > 0:
		c.step = findEnd
	case !c.Begun:
		c.step = findStart
	case c.checked < c.Start || c.next(c.log.End) > c.log.End:
		c.step = copying // the source has none of the log's records
	case c.checked < c.OwnMarkersEnd:
		c.step = copying // the source never had the log's last batch
	case c.EpochBefore(c.checked+1) != record.NoLeaderEpoch:
		c.step = checkEpoch
	default:
		c.step = checkBatch
	}
}

// Next returns the request whose response the cursor needs.
func (c *Cursor) Next() Request {
	switch c.step {
	case findEnd, explainAbove:
		return Request{ListOffset, Latest}
	case findStart:
		return Request{ListOffset, cmp.Or(c.rules.StartMs, Earliest)}
	case explainBelow:
		return Request{ListOffset, Earliest}
	case checkEpoch:
		return Request{EndOfEpoch, int64(c.EpochBefore(c.checked + 1))}
	case checkBatch:
		return Request{Fetch, c.checked}
	case copying:
		return Request{Fetch, c.next(c.log.End)}
	case explainGap:
		return Request{Kind: DescribeTopic}
	case probing:
		return Request{Fetch, c.probe.at}
	case auditSource:
		return Request{Fetch, c.audit.at}
	case auditLog:
		return Request{ReadLog, c.audit.at}
	}
	return Request{Kind: Halted}
}

// Listed takes the response to ListOffset, which is negative if no record is as late as the timestamp.
func (c *Cursor) Listed(offset int64) {
	switch c.step {
	case findEnd:
		c.Start = max(offset, 0)
		c.step = findStart
	case findStart:
		if offset >= 0 {
			c.Start = offset
		}
		c.step = copying
	case explainBelow:
		c.sourceStartsAt(offset)
	case explainAbove:
		c.sourceEndsAt(offset)
	}
}

func (c *Cursor) sourceStartsAt(start int64) {
	next := c.next(c.log.End)
	switch {
	case start <= c.missing:
		c.step = explainAbove
	case start < c.log.End: // the source has dropped the batch to compare, but not all of the hole after it
		c.checked = start
		c.step = checkBatch
	case start <= next: // it has dropped only what the log has
		c.step = copying
	default:
		c.gap = status.Range{From: next, To: start}
		c.step = explainGap
	}
}

func (c *Cursor) skip(gap status.Range) {
	// Consent names the end of the log, since the source's start moves on while the operator decides.
	loss := status.Gap.Because("the source has deleted offsets %s before they were copied", gap).Losing(c.rules.Partition, c.log.End)
	if !slices.Contains(c.rules.Accepted, loss.Loss) {
		c.halt(loss)
		return
	}
	if last := len(c.Skipped) - 1; last >= 0 && c.Skipped[last].To == gap.From {
		c.Skipped[last].To = gap.To
	} else {
		c.Skipped = appendBounded(c.Skipped, gap, maxSkipped)
	}
	c.Changed = true
	c.step = copying
}

func (c *Cursor) sourceEndsAt(end int64) {
	if end <= c.missing && end < c.next(c.log.End) {
		c.diverge("the source ends at offset %d, but the copy has reached %d", end, c.next(c.log.End))
		return
	}
	c.begin() // the source has changed in between, so the checks decide
}

// EpochEnded takes the response to EndOfEpoch: the first offset after that epoch, or -1 if the source
// cannot or may not say. The check of the batch then stands alone.
func (c *Cursor) EpochEnded(end int64) {
	if end >= 0 && end <= c.checked {
		c.diverge("the source has replaced its records from offset %d on, and the copy has them up to %d", end, c.checked)
		return
	}
	c.step = checkBatch
}

// OutOfRange takes that error in the response to Fetch.
func (c *Cursor) OutOfRange() {
	if !c.Begun { // retention has passed the start that was just looked up
		c.begin()
		return
	}
	if c.step == probing || c.step == auditSource { // the next response tells where the source begins now
		c.probe, c.audit = nil, nil
		c.step = copying
		return
	}
	c.missing = c.Next().At
	c.step = explainBelow
}

func (c *Cursor) diverge(format string, args ...any) {
	c.halt(status.Diverged.Because(format, args...))
	c.Diverged = c.Condition.Detail
	c.Changed = true
}

func (c *Cursor) halt(why status.Condition) {
	c.Condition = why
	c.step = halted
}
