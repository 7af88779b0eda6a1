package cursor

// The comparison of the log's end with the source. Either log may have been restored from a backup. It then
// has no producers, and an empty batch in the place of each marker and each aborted batch.

import (
	"bytes"

	"sluice/protocol/record"
)

// match says how a batch of the source relates to the log.
type match int8

const (
	different match = iota
	same
	// withoutMarker is a transaction that the log has only as a backup keeps it. The source may have ended
	// it otherwise, as a forced stop does, and no marker would change the log's records.
	withoutMarker
)

// compare checks a batch that the log should have: its last one with records, or an empty one after that.
func (c *Cursor) compare(b record.Batch, r Response) {
	switch m := c.match(b); {
	case m == same:
		c.checked = b.NextOffset()
		if c.checked == c.log.End {
			c.step = copying
		}
	case m == withoutMarker && c.replaceable(r.Start) && r.End >= c.log.End: // a shorter source may lack the commit
		c.copyAgain()
	case m == withoutMarker:
		c.diverge("the source has a transaction at offset %d and the copy has none, as after a restore from a backup", max(c.checked, b.BaseOffset()))
	default:
		c.diverge("the source has other records than the copy at offset %d", max(c.checked, b.BaseOffset()))
	}
}

func (c *Cursor) match(theirs record.Batch) match {
	ours := c.log.Last
	switch {
	case theirs.NextOffset() > c.log.End:
		return different
	case ours == nil: // retention has left nothing to compare, or the driver has no doubt about the remote part
		return same
	case theirs.BaseOffset() > ours.LastOffset():
		return c.matchEmpty(theirs)
	case ours.IsControl() && c.mayBeRestored(theirs) && theirs.Count() == 0 && theirs.MaxTimestamp() == ours.MaxTimestamp():
		return same
	case theirs.NextOffset() > ours.NextOffset() || !agree(ours, theirs):
		return different
	case ours.ProducerID() == theirs.ProducerID() || c.mayBeRestored(theirs):
		return same
	case !c.mayBeRestored(ours):
		return different
	case theirs.IsTransactional():
		return withoutMarker
	}
	return same
}

// matchEmpty takes a batch at whose offsets the log has no records.
func (c *Cursor) matchEmpty(theirs record.Batch) match {
	switch {
	case theirs.Count() == 0:
		return same
	case !c.mayBeRestored(c.log.Last) || !theirs.IsTransactional():
		return different
	case theirs.IsControl():
		return same
	}
	return withoutMarker
}

// mayBeRestored is false while the log has an open transaction, which a restored source would never commit.
func (c *Cursor) mayBeRestored(b record.Batch) bool {
	return b.ProducerID() == record.NoProducerID && len(c.open) == 0
}

// agree reports whether two batches can be the same one, after compaction on either side.
func agree(ours, theirs record.Batch) bool {
	if ours.BaseOffset() == theirs.BaseOffset() && ours.CRC() == theirs.CRC() {
		return true
	}
	if ours.IsControl() != theirs.IsControl() {
		return false
	}
	kept := map[int64]record.Record{}
	for r, err := range ours.Records(maxComparedBytes) {
		if err != nil {
			return false
		}
		kept[r.Offset] = record.Record{TimestampMs: r.TimestampMs, Key: bytes.Clone(r.Key), Value: bytes.Clone(r.Value)}
	}
	// Compaction keeps a batch's bounds. A source that makes its batches for each response does not.
	alike := ours.BaseOffset() == theirs.BaseOffset() && ours.LastOffset() == theirs.LastOffset()
	for r, err := range theirs.Records(maxComparedBytes) {
		k, both := kept[r.Offset]
		if err != nil || both && (k.TimestampMs != r.TimestampMs || !bytes.Equal(k.Key, r.Key) || !bytes.Equal(k.Value, r.Value)) {
			return false
		}
		alike = alike || both
	}
	return alike
}
