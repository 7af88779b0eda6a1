package cursor

// The audit of a compacted topic's keys. Replicas compact independently. If the source's leader changes during
// the first copy, the old one may have served a value whose tombstone the new one has already removed. Later
// tombstones are newer than Progress.CaughtUpMs, which protects them.
//
//  1. Read which of the copied offsets the new leader still has.
//  2. Copy up to its end, and so every record for which it can have removed one of the others.
//  3. Read the log. A value that the source lacks, and that no later record replaces, is of a deleted key.
//
// Only the need for an audit and a bad result are stored, so a new cursor begins it again.

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"

	"sluice/addon/mirror/status"
	"sluice/protocol/record"
)

// maxAudited limits each list of an audit, and so its memory, to about 100 MB.
const maxAudited = 1 << 21

type keyAudit struct {
	from int64 // the first offset that both sides have
	at   int64 // the offset to read next, from the source in step 1 and from the log in step 3
	// kept are the offsets at which the source has records, in ascending order.
	kept []status.Range
	// goal is the source's end after step 1.
	goal int64
	// orphans has the offset of each key's last value so far, if the source lacks that value.
	orphans map[keyDigest]int64
	// uncommitted has the records of each transaction that is open at the offset at.
	uncommitted map[record.ProducerID][]keyedRecord
	waiting     int // counts those records
}

type keyDigest [16]byte

type keyedRecord struct {
	key    keyDigest
	offset int64
	orphan bool
}

// beginFirstCopy stores nothing for a partition that can need no audit, since all partitions of a topic share
// one stored record.
func (c *Cursor) beginFirstCopy(sourceEnd int64) {
	if c.log.DeleteRetentionMs >= 0 && sourceEnd > c.Start {
		c.FirstEnd, c.FirstLeader = sourceEnd, c.log.SourceLeader
	}
}

// noteLeader asks for an audit if another replica continues the first copy.
func (c *Cursor) noteLeader() {
	c.AuditBelow = min(c.AuditBelow, c.log.End)
	if c.log.End >= c.FirstEnd || c.FirstLeader == c.log.SourceLeader {
		return
	}
	if c.log.End > c.Start {
		c.AuditBelow = c.log.End
	}
	c.FirstLeader = c.log.SourceLeader
	c.Changed = true
}

// continueAudit follows a response of the copy, and begins the step of the audit that is due.
func (c *Cursor) continueAudit(r Response) {
	switch {
	case c.AuditBelow == 0:
		return
	case c.audit == nil:
		from := max(c.Start, c.log.Start, r.Start)
		c.audit = &keyAudit{from: from, at: from, orphans: map[keyDigest]int64{}, uncommitted: map[record.ProducerID][]keyedRecord{}}
		c.step = auditSource
	case c.log.End < c.audit.goal:
		return
	default:
		c.audit.at = c.audit.from
		c.step = auditLog
	}
	// A stop waits in this state. Otherwise it could finish before the audit.
	c.Condition = status.Starting.Because("the source's leader has changed during the first copy, so the mirror compares the keys")
}

// auditedSource is step 1.
func (c *Cursor) auditedSource(r Response) {
	a := c.audit
	for b := range wholeBatches(r.Batches) {
		if b.NextOffset() > a.at && a.at < c.AuditBelow {
			a.keep(b)
			a.at = b.NextOffset()
		}
	}
	switch {
	case len(a.kept) > maxAudited:
		c.endAudit(tooManyKeys)
	case a.at >= c.AuditBelow:
		a.goal = r.End
		c.step = copying
	}
}

func (a *keyAudit) keep(b record.Batch) {
	add := func(from, to int64) {
		if last := len(a.kept) - 1; last >= 0 && a.kept[last].To == from {
			a.kept[last].To = to
			return
		}
		a.kept = append(a.kept, status.Range{From: from, To: to})
	}
	if b.Count() > b.LastOffsetDelta() {
		add(b.BaseOffset(), b.NextOffset())
		return
	}
	for r, err := range b.Records(maxComparedBytes) {
		if err != nil { // the rest counts as missing, which can only make the audit fail
			return
		}
		add(r.Offset, r.Offset+1)
	}
}

func (a *keyAudit) sourceHas(offset int64) bool {
	i, _ := slices.BinarySearchFunc(a.kept, offset, func(r status.Range, offset int64) int { return cmp.Compare(r.To-1, offset) })
	return i < len(a.kept) && a.kept[i].From <= offset
}

// ReadBack takes the response to ReadLog, which is empty at the end of the log. It is step 3.
func (c *Cursor) ReadBack(batches []byte) {
	a := c.audit
	from := a.at
	for b := range wholeBatches(batches) {
		if err := a.read(b, c.AuditBelow); err != nil {
			c.endAudit("the copy's keys cannot be compared, because a batch cannot be decompressed")
			return
		}
		a.at = b.NextOffset()
	}
	switch {
	case len(a.orphans) > maxAudited || a.waiting > maxAudited:
		c.endAudit(tooManyKeys)
	case from < a.at && a.at < c.log.End:
	case len(a.orphans) > 0 && c.replaceable(c.sourceStart):
		c.copyAgain()
	case len(a.orphans) > 0:
		first := slices.Min(slices.Collect(maps.Values(a.orphans)))
		c.endAudit(fmt.Sprintf("the copy keeps keys that the source has deleted: %d, the first at offset %d", len(a.orphans), first))
	default:
		c.endAudit("")
	}
}

const tooManyKeys = "the copy may keep keys that the source has deleted, and has too many to compare"

// read counts the records of a transaction only at its commit marker, since aborted ones replace nothing.
func (a *keyAudit) read(b record.Batch, below int64) error {
	id := b.ProducerID()
	if b.IsControl() {
		if commits(b) {
			for _, r := range a.uncommitted[id] {
				a.apply(r)
			}
		}
		a.waiting -= len(a.uncommitted[id])
		delete(a.uncommitted, id)
		return nil
	}
	for r, err := range b.Records(maxComparedBytes) {
		if err != nil {
			return err
		}
		sum := sha256.Sum256(r.Key)
		audited := a.from <= r.Offset && r.Offset < below
		one := keyedRecord{keyDigest(sum[:]), r.Offset, audited && r.Key != nil && r.Value != nil && !a.sourceHas(r.Offset)}
		if b.IsTransactional() {
			a.uncommitted[id] = append(a.uncommitted[id], one)
			a.waiting++
		} else {
			a.apply(one)
		}
	}
	return nil
}

func (a *keyAudit) apply(r keyedRecord) {
	switch {
	case a.orphans[r.key] > r.offset: // a later record was committed sooner
	case r.orphan:
		a.orphans[r.key] = r.offset
	default:
		delete(a.orphans, r.key)
	}
}

// endAudit takes what the audit has found, or "".
func (c *Cursor) endAudit(finding string) {
	c.audit = nil
	c.StaleKeys = finding
	c.Changed = true
	c.step = copying
	if finding == "" {
		c.AuditBelow = 0
		return
	}
	c.judgeKeys()
}

// judgeKeys halts for the finding of an audit, unless the operator has accepted it.
func (c *Cursor) judgeKeys() {
	loss := status.Stale.Because("%s", c.StaleKeys).Losing(c.rules.Partition, c.AuditBelow)
	if !slices.Contains(c.rules.Accepted, loss.Loss) {
		c.halt(loss)
		return
	}
	c.StaleKeys, c.AuditBelow = "", 0
	c.Changed = true
}
