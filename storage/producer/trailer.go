package producer

// Kafka ignores all that follows a snapshot's entries. Sluice writes up to three parts there. The sizes
// are in bytes:
//
//	trailer: first offset 8, highest producer id 8, latest timestamp 8
//	older:   producer id 8, last sequence 4, last offset 8, offset delta 4, timestamp 8
//	times:   timesMark 8, time of the forgotten producers 8, time of each entry 8
//
// The trailer bounds the producers that the table has forgotten early; without any, its offset is -1.
// The older batches of the windows follow it, by producer and then oldest first. The times are those
// from which expiry counts, and are left out if the timestamps imply them. They are padded to the size
// of whole older batches, so release 0.8 takes them for batches of no producer.

import (
	"encoding/binary"

	"sluice/protocol/record"
)

const (
	// SnapshotTrailerBytes is the size of the trailer, in a snapshot that has one.
	SnapshotTrailerBytes = 24
	// SnapshotBatchBytes is the size of each of the older batches that follow the trailer.
	SnapshotBatchBytes = 32

	timesMark        = int64(record.NoProducerID)
	timesHeaderBytes = 16
	timeBytes        = 8
	// maxTimedEntries leaves room for the times within maxSnapshotBytes.
	maxTimedEntries = 850_000
)

func appendInt64s(dst []byte, values ...int64) []byte {
	for _, v := range values {
		dst = binary.BigEndian.AppendUint64(dst, uint64(v))
	}
	return dst
}

// int64At returns the i-th int64 of b.
func int64At(b []byte, i int) int64 { return int64(binary.BigEndian.Uint64(b[8*i:])) }

// appendTrailer appends the three parts for the producers ids, as far as dst stays within maxBytes. A
// larger file would be read in part, and fail its checksum.
func (t *Table) appendTrailer(dst []byte, ids []record.ProducerID, maxBytes int) []byte {
	entriesEnd, f := len(dst), t.forgotten
	if !f.any {
		f.from = record.NoOffset
	}
	dst = appendInt64s(dst, f.from, int64(f.maxID), f.timestampMs)
	// The times have priority, because DuplicateBefore can search for the older batches.
	times := t.encodeTimes(ids)
	if len(dst)+len(times) > maxBytes {
		times = nil
	}
	dst = t.appendOlder(dst, ids, maxBytes-len(times))
	dst = append(dst, times...)
	if !f.any && len(dst) == entriesEnd+SnapshotTrailerBytes {
		return dst[:entriesEnd]
	}
	return dst
}

func (t *Table) appendOlder(dst []byte, ids []record.ProducerID, maxBytes int) []byte {
	for _, id := range ids {
		w := &t.producers[id].window
		if len(dst)+(int(w.count)-1)*SnapshotBatchBytes > maxBytes {
			break
		}
		last, _ := w.last()
		for a := range w.all {
			if a != last {
				dst = a.encode(appendInt64s(dst, int64(id)))
			}
		}
	}
	return dst
}

// encodeTimes returns nil if each time equals its timestamp.
func (t *Table) encodeTimes(ids []record.ProducerID) []byte {
	times := appendInt64s(nil, timesMark, t.forgotten.activeMs)
	needed := t.forgotten.activeMs > t.forgotten.timestampMs
	for _, id := range ids {
		e := t.producers[id]
		activeMs := t.activeMs(e)
		times = appendInt64s(times, activeMs)
		needed = needed || activeMs > e.lastTimestampMs
	}
	if !needed {
		return nil
	}
	padding := (SnapshotBatchBytes - len(times)%SnapshotBatchBytes) % SnapshotBatchBytes
	return append(times, make([]byte, padding)...)
}

// trailer is what follows a snapshot's entries. Load takes each entry's share from its front.
type trailer struct {
	forgotten forgotten
	older     []byte // whole batches
	times     []byte // whole times, without their header; empty if the snapshot has none
}

func parseTrailer(b []byte) (r trailer) {
	if len(b)%SnapshotBatchBytes != SnapshotTrailerBytes {
		return trailer{}
	}
	f := forgotten{any: true, from: int64At(b, 0), maxID: record.ProducerID(int64At(b, 1)), timestampMs: int64At(b, 2)}
	f.activeMs = f.timestampMs
	r.older = b[SnapshotTrailerBytes:]
	for at := 0; at < len(r.older); at += SnapshotBatchBytes {
		if rest := r.older[at:]; int64At(rest, 0) == timesMark {
			f.activeMs = max(f.activeMs, int64At(rest, 1))
			r.older, r.times = r.older[:at], rest[timesHeaderBytes:]
		}
	}
	if f.from >= 0 {
		r.forgotten = f
	}
	return r
}

// fill gives the snapshot's next entry its older batches and its time.
func (r *trailer) fill(id record.ProducerID, e *entry) {
	for len(r.older) > 0 && int64At(r.older, 0) == int64(id) {
		e.window.add(decodeAppended(r.older[8:]))
		r.older = r.older[SnapshotBatchBytes:]
	}
	if len(r.times) > 0 {
		e.appendedMs = int64At(r.times, 0)
		r.times = r.times[timeBytes:]
	}
}
