package producer

// A producer expires some time after its last append. Its timestamps cannot tell when that was: those
// of a backfill are days old, and its retries would be stored twice. So each replica also notes when it
// applies a batch, and expiry counts from the later of the two times. A follower and a replay after a
// crash apply a batch later than the leader did, which only makes the state last longer.

import (
	"maps"

	"sluice/protocol/record"
)

// Advance records the log's next batch, which was appended at nowMs or earlier, and makes its end the
// table's. It is Prepare for record.Replication and Apply, and also notes that time for Expire.
func (t *Table) Advance(b record.Batch, nowMs int64) (c Completed, ended bool, err error) {
	u, _, _, err := t.Prepare(b, record.Replication, 0)
	if err != nil {
		return Completed{}, false, err
	}
	if b.BaseOffset() > t.end {
		t.gapEnd = b.BaseOffset()
	}
	t.end = b.NextOffset()
	c, ended = t.apply(u, nowMs)
	return c, ended, nil
}

// activeMs returns the time from which the expiry of e counts.
func (t *Table) activeMs(e *entry) int64 {
	// Compaction removes the last batches of expired producers, so an entry from before a gap may be
	// behind its producer. If a new replica kept it for a day, it would refuse the next sequence that long.
	if e.lastOffset() < t.gapEnd {
		return e.lastTimestampMs
	}
	return max(e.lastTimestampMs, e.appendedMs)
}

// expired is false during a transaction, however old: its marker needs the entry to end it.
func (t *Table) expired(e *entry, nowMs, expirationMs int64) bool {
	return !e.inTransaction() && nowMs-t.activeMs(e) >= expirationMs
}

// Expire forgets the producers without an open transaction whose last append and last timestamp are
// both expirationMs old or older.
func (t *Table) Expire(nowMs, expirationMs int64) {
	maps.DeleteFunc(t.producers, func(_ record.ProducerID, e *entry) bool { return t.expired(e, nowMs, expirationMs) })
	if len(t.producers) == 0 {
		t.producers = nil // a map does not return the memory of deleted keys
	}
	if nowMs-t.forgotten.activeMs >= expirationMs {
		t.forgotten = forgotten{}
	}
	maps.DeleteFunc(t.expected, func(_ record.ProducerID, x expected) bool { return nowMs-x.atMs >= expirationMs })
}
