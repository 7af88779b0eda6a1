package compare

import (
	"errors"
	"hash/crc64"

	"sluice/protocol/record"
	"sluice/storage/batchscan"
)

// Page is one replica's response to a read_committed fetch.
type Page struct {
	Batches []byte // the last may be partial
	// Aborted holds the first offsets of each producer's aborted transactions, in ascending order.
	Aborted map[record.ProducerID][]int64

	LogStartOffset, LastStableOffset, HighWatermark int64
}

// entry is a record with a key that a read_committed consumer gets.
type entry struct {
	offset    int64
	key       uint64 // a hash; a collision can hide a difference, but not invent one
	tombstone bool
}

// maxEntries limits the entries that are decoded at a time. A compressed batch can hold millions.
const maxEntries = 1 << 16

var (
	keyTable = crc64.MakeTable(crc64.ECMA)

	errDamaged = errors.New("a batch is damaged")
)

// visit calls f with each whole batch until it returns false. aborted is set for the records of an aborted
// transaction. visit stops with errDamaged at a damaged batch.
func (p Page) visit(f func(b record.Batch, aborted bool) bool) error {
	ended := map[record.ProducerID]int{} // how many of each producer's aborted transactions have ended
	for rest := p.Batches; len(rest) > 0; {
		b, after, err := record.Split(rest)
		if corrupt, ok := errors.AsType[*record.Corrupt](err); ok && corrupt.Incomplete {
			break
		}
		// Damage is the scrubber's to repair. Reported as a difference, it would get the wrong repair.
		if err != nil || !b.ValidCRC() {
			return errDamaged
		}
		firsts := p.Aborted[b.ProducerID()][ended[b.ProducerID()]:]
		inAborted := b.IsTransactional() && len(firsts) > 0 && firsts[0] <= b.LastOffset()
		if inAborted && isAbortMarker(b) {
			ended[b.ProducerID()]++
		}
		if !f(b, inAborted && !b.IsControl()) {
			break
		}
		rest = after
	}
	return nil
}

// entries returns the page's entries from offset on, and the offset at which the next page begins.
func (p Page) entries(filter *record.Filter, offset int64) (found []entry, next int64, err error) {
	next = offset
	var unreadable error
	err = p.visit(func(b record.Batch, aborted bool) bool {
		next = max(next, b.NextOffset())
		if aborted || b.IsControl() {
			return true
		}
		unreadable = filter.Each(b, func(v record.View) bool {
			if v.Offset >= offset && v.Key != nil {
				found = append(found, entry{v.Offset, crc64.Checksum(v.Key, keyTable), !v.HasValue})
			}
			return len(found) < maxEntries
		})
		return unreadable == nil && len(found) < maxEntries
	})
	if err := errors.Join(err, unreadable); err != nil {
		return nil, 0, err
	}
	if len(found) == maxEntries {
		next = found[maxEntries-1].offset + 1
	}
	return found, next, nil
}

// WithoutAborted returns the page's batches, with a placeholder for each aborted one. A damaged batch and those
// after it stay as they are.
func (p Page) WithoutAborted() (batches []byte) {
	visited := 0
	_ = p.visit(func(b record.Batch, aborted bool) bool {
		visited += len(b)
		if aborted {
			b = batchscan.Spanning(b.BaseOffset(), b.LastOffsetDelta(), b.LeaderEpoch())
		}
		batches = append(batches, b...)
		return true
	})
	return append(batches, p.Batches[visited:]...)
}

func isAbortMarker(b record.Batch) bool {
	if !b.IsControl() {
		return false
	}
	for r, err := range b.Records(0) {
		if err != nil {
			return false
		}
		control, _ := record.ParseControl(r) // nil after an error
		marker, ok := control.(record.EndTxnMarker)
		return ok && !marker.Commit
	}
	return false
}
