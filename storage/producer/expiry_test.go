package producer

import (
	"encoding/binary"
	"hash/crc32"
	"slices"
	"testing"

	"sluice/protocol/record"
)

// advance appends a producer's next batch at an offset, with a timestamp of 100.
func advance(t *testing.T, table *Table, id record.ProducerID, offset, nowMs int64) {
	t.Helper()
	o := record.BuilderOptions{BaseOffset: offset, ProducerID: id}
	if e := table.producers[id]; e != nil {
		o.BaseSequence = e.window.lastSeq() + 1
	}
	b, err := record.NewBuilder(o).Add(record.Record{Offset: offset, TimestampMs: 100}).Build()
	if err == nil {
		_, _, err = table.Advance(b, nowMs)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// expiryOf returns the first time at which a snapshot no longer has something, with an expiration of 10 ms.
func expiryOf(t *testing.T, snapshot []byte, has func(*Table) bool) (nowMs int64) {
	t.Helper()
	for ; ; nowMs++ {
		var loaded Table
		if err := loaded.Load(snapshot, 10, nowMs, 10); err != nil {
			t.Fatal(err)
		}
		if !has(&loaded) {
			return nowMs
		}
	}
}

func TestTable_Load_RestoresEachExpiry(t *testing.T) {
	var table Table
	advance(t, &table, 1, 0, 700) // forgotten
	table.Trim(0)
	advance(t, &table, 2, 1, 500) // before the gap
	advance(t, &table, 3, 3, 300)
	advance(t, &table, 3, 4, 400)
	advance(t, &table, 4, 5, 50) // with a timestamp in the future
	advance(t, &table, 5, 6, 200)
	var taken Table
	taken.TakeOver(&table)
	snapshot := taken.Append(nil)
	for id, want := range map[record.ProducerID]int64{2: 110, 3: 410, 4: 110, 5: 210} {
		if got := expiryOf(t, snapshot, func(t *Table) bool { return t.producers[id] != nil }); got != want {
			t.Errorf("producer %d expires at %d, want %d", id, got, want)
		}
	}
	if got := expiryOf(t, snapshot, func(t *Table) bool { return t.forgotten.any }); got != 710 {
		t.Errorf("the forgotten producers expire at %d, want 710", got)
	}
}

func TestTable_Load_RestoresTheExpiryOfForgottenProducersAlone(t *testing.T) {
	var table Table
	advance(t, &table, 1, 0, 700)
	table.Trim(0)
	if got := expiryOf(t, table.Append(nil), func(t *Table) bool { return t.forgotten.any }); got != 710 {
		t.Errorf("they expire at %d, want 710", got)
	}
}

// Release 0.8 ignores a trailer unless whole batches follow it, and gives each batch to the producer in its first field.
func TestTable_Append_TimesPassForBatchesOfNoProducer(t *testing.T) {
	var timed, untimed Table
	for offset := range int64(12) {
		advance(t, &timed, record.ProducerID(offset/2), offset, 500)
		advance(t, &untimed, record.ProducerID(offset/2), offset, 100)
		if offset == 0 {
			continue // without older batches, only the times need a trailer
		}
		with, without := timed.Append(nil)[snapshotCoveredAt:], untimed.Append(nil)[snapshotCoveredAt:]
		times := with[len(without):]
		if !slices.Equal(with[:len(without)], without) || len(times)%SnapshotBatchBytes != 0 || int64At(times, 0) >= 0 {
			t.Errorf("after offset %d: %x, and without times %x", offset, with, without)
		}
	}
}

func TestTable_AppendTrailer_PrefersTheTimes(t *testing.T) {
	var table Table
	advance(t, &table, 1, 0, 500)
	advance(t, &table, 1, 1, 500)
	const one, both = SnapshotTrailerBytes + SnapshotBatchBytes, SnapshotTrailerBytes + 2*SnapshotBatchBytes
	for maxBytes, want := range map[int][2]bool{one - 1: {false, false}, one: {true, false}, both - 1: {true, false}, both: {true, true}} {
		r := parseTrailer(table.appendTrailer(nil, []record.ProducerID{1}, maxBytes))
		if got := [2]bool{len(r.times) > 0, len(r.older) > 0}; got != want {
			t.Errorf("within %d bytes, the times and the older batch are there: %v, want %v", maxBytes, got, want)
		}
	}
	const largest = snapshotHeaderBytes + maxTimedEntries*(snapshotEntryBytes+timeBytes) + both
	if largest > maxSnapshotBytes {
		t.Errorf("a full table and its times take %d bytes", largest)
	}
}

func FuzzLoad_Trailer(f *testing.F) {
	f.Add(appendInt64s(nil, -1, 0, 0, timesMark, 5, 6, 7))
	f.Add(appendInt64s(nil, 0, 1, 2, 0, 0, 0, 0, timesMark, 5, 6, 7))
	f.Fuzz(func(t *testing.T, rest []byte) {
		b := append(snapshotOf(1, 3, 3), rest...)
		binary.BigEndian.PutUint32(b[2:], crc32.Checksum(b[snapshotCoveredAt:], castagnoli))
		if err := new(Table).Load(b, 10, 0, 1); err != nil {
			t.Errorf("what follows the entries has made the snapshot unreadable: %v", err)
		}
	})
}

func TestTable_Append_HasTheTimesIfAnyProducerNeedsThem(t *testing.T) {
	var table Table
	advance(t, &table, 1, 0, 500)
	advance(t, &table, 2, 1, 100)
	if got := expiryOf(t, table.Append(nil), func(t *Table) bool { return t.producers[1] != nil }); got != 510 {
		t.Errorf("the first producer expires at %d, want 510", got)
	}
}

// Release 0.8 expires the forgotten producers by this timestamp.
func TestTable_Trim_KeepsTheLatestTimestampOfAMarker(t *testing.T) {
	var table Table
	for id, timestampMs := range []int64{200, 100} {
		table.Apply(Update{id: record.ProducerID(id), hasProducer: true, marker: true, batch: appended{timestampMs: timestampMs}})
	}
	table.Trim(0)
	if got := table.forgotten.timestampMs; got != 200 {
		t.Errorf("the latest timestamp is %d, want 200", got)
	}
}
