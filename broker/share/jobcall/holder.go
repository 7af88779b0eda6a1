package jobcall

import (
	"encoding/binary"
	"hash/crc32"
	"math"
	"math/rand/v2"

	"sluice/protocol/record"
)

// An offset does not identify a record: after a restore, another may have it. The low half of a
// negative Lease.Holder is therefore a mark of the record, which the receiver adds. The high half is
// random. A holder that is not negative has no mark.

const markBits = math.MaxUint32

// NewHolder returns a random holder without a mark.
func NewHolder() int64 { return (rand.Int64() | math.MinInt64) &^ markBits }

// Unmarked returns a holder as NewHolder made it.
func Unmarked(holder int64) int64 {
	if holder < 0 {
		return holder &^ markBits
	}
	return holder
}

// Marked reports whether the lease names its record by more than the offset.
func (l Lease) Marked() bool { return l.Holder != Unmarked(l.Holder) }

// For returns the lease with the mark of a record, if its holder has room for one.
func (l Lease) For(r *record.Record) Lease {
	if l.Holder < 0 {
		sum := crc32.ChecksumIEEE(binary.BigEndian.AppendUint64(nil, uint64(r.TimestampMs)))
		sum = crc32.Update(crc32.Update(sum, crc32.IEEETable, r.Key), crc32.IEEETable, r.Value)
		l.Holder = Unmarked(l.Holder) | int64(max(sum, 1))
	}
	return l
}
