package client

// kgo converts timestamps through nanoseconds in an int64, which end in the year 2262. Later ones are
// common enough: a producer that writes microseconds makes them.

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/protocol/record"
)

const maxKgoTimestampMs = math.MaxInt64 / int64(time.Millisecond)

// CheckTimestamp refuses a timestamp that kgo's producer would change. The zero time stands for now.
func CheckTimestamp(t time.Time) error {
	if ms := t.UnixMilli(); !t.IsZero() && (ms > maxKgoTimestampMs || ms < -maxKgoTimestampMs) {
		return errors.New("the timestamp is not between the years 1678 and 2262")
	}
	return nil
}

// RepairTimestamp undoes the overflow in a record from kgo's consumer, for timestamps below 2^57 ms.
// kgo has multiplied by 2^6 * 15625 modulo 2^64, which loses only the top six bits.
func RepairTimestamp(r *kgo.Record) {
	const inverseOf15625 = 0x10fb65668c26139 // modulo 2^58
	if !r.Timestamp.IsZero() {
		r.Timestamp = time.UnixMilli(r.Timestamp.UnixNano() * inverseOf15625 >> 6)
	}
}

// restoreTimestamps is exact for any timestamp, because it has the batches from which kgo has decoded
// the records. It reads again only those whose header shows the need.
func restoreTimestamps(records []*kgo.Record, batches []byte) {
	for len(records) > 0 {
		batch, rest, err := record.Split(batches)
		if err != nil || batch.BaseOffset() > records[len(records)-1].Offset {
			return
		}
		batches = rest
		if batch.MaxTimestamp() <= maxKgoTimestampMs {
			continue
		}
		for stored, err := range batch.Records(maxDecompressedBytes) {
			at, found := slices.BinarySearchFunc(records, stored.Offset, func(r *kgo.Record, offset int64) int { return cmp.Compare(r.Offset, offset) })
			if found && err == nil {
				records[at].Timestamp = time.UnixMilli(stored.TimestampMs)
			}
		}
	}
}
