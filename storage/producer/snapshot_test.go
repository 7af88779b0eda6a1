package producer

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"math"
	"slices"
	"testing"

	"sluice/protocol/record"
	"sluice/storage/checkpoint"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// snapshotOf returns a snapshot with a valid checksum, whose producers were last seen at time 0.
func snapshotOf(version uint16, count int32, entries int) []byte {
	b := make([]byte, snapshotHeaderBytes+entries*snapshotEntryBytes)
	for entry := range slices.Chunk(b[snapshotHeaderBytes:], snapshotEntryBytes) {
		entry[snapshotEntryBytes-8] = 0xff // a negative offset: no transaction is open
	}
	binary.BigEndian.PutUint16(b, version)
	binary.BigEndian.PutUint32(b[snapshotCoveredAt:], uint32(count))
	binary.BigEndian.PutUint32(b[2:], crc32.Checksum(b[snapshotCoveredAt:], castagnoli))
	return b
}

func TestTable_Load_ChecksTheHeader(t *testing.T) {
	for name, test := range map[string]struct {
		snapshot []byte
		corrupt  bool
	}{
		"empty":              {snapshot: snapshotOf(1, 0, 0), corrupt: false},
		"one byte":           {snapshot: []byte{0}, corrupt: true},
		"another version":    {snapshot: snapshotOf(2, 0, 0), corrupt: true},
		"a negative count":   {snapshot: snapshotOf(1, -1, 0), corrupt: true},
		"a missing entry":    {snapshot: snapshotOf(1, 2, 1), corrupt: true},
		"the most entries":   {snapshot: snapshotOf(1, maxSnapshotEntries, maxSnapshotEntries), corrupt: false},
		"one entry too many": {snapshot: snapshotOf(1, maxSnapshotEntries+1, maxSnapshotEntries+1), corrupt: true},
	} {
		var table Table
		err := table.Load(test.snapshot, 10, 1, 1)
		if _, corrupt := errors.AsType[*CorruptSnapshot](err); corrupt != test.corrupt || len(table.Active()) > 0 {
			t.Errorf("%s: %v, with %d producers", name, err, len(table.Active()))
		}
	}
}

func TestTable_Load_NegativeOffsetsMeanNone(t *testing.T) {
	saved := tableAfter(t, "batch producer=1 txn", "marker producer=2")
	var loaded Table
	if err := loaded.Load(saved.Append(nil), 2, 0, math.MaxInt64); err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(loaded.Active(), saved.Active()) || loaded.LastStableOffset(2) != 0 {
		t.Errorf("%+v, want %+v", loaded.Active(), saved.Active())
	}
	if a, ok := loaded.producers[2].window.last(); ok {
		t.Errorf("a producer without a batch has got %+v", a)
	}
}

func TestTable_Append_HasATrailerOnlyForForgottenProducers(t *testing.T) {
	table := tableAfter(t, "batch producer=1", "batch producer=2")
	if n := len(table.Append(nil)); n != snapshotHeaderBytes+2*snapshotEntryBytes {
		t.Errorf("%d bytes for two producers", n)
	}
	table.Trim(1)
	if n := len(table.Append(nil)); n != snapshotHeaderBytes+snapshotEntryBytes+SnapshotTrailerBytes {
		t.Errorf("%d bytes after one was forgotten", n)
	}
}

func TestSnapshots_LoadLatest_ReportsDamage(t *testing.T) {
	fs := vfs.NewMem()
	s := NewSnapshots(fs, "/t", []int64{7})
	if err := errors.Join(fs.MkdirAll("/t", 0o755), checkpoint.WriteFile(fs, s.path(7), []byte("torn"))); err != nil {
		t.Fatal(err)
	}
	var damaged []int64
	s.Damaged = func(offset int64, _ error) { damaged = append(damaged, offset) }
	if ok, err := s.LoadLatest(new(Table), 7, 0, 1); ok || err != nil || !slices.Equal(damaged, []int64{7}) {
		t.Errorf("loaded: %v, %v; damaged: %v", ok, err, damaged)
	}
}

func TestSnapshots_SyncsOnlyThoseWithProducers(t *testing.T) {
	fs := vfs.NewMem()
	if err := fs.MkdirAll("/t", 0o755); err != nil {
		t.Fatal(err)
	}
	s := NewSnapshots(fs, "/t", nil)
	if offset, ok := s.Latest(); ok {
		t.Errorf("a latest snapshot at %d", offset)
	}
	if err := errors.Join(s.Take(new(Table)), s.Take(tableAfter(t, "batch producer=1"))); err != nil {
		t.Fatal(err)
	}
	if got := s.Unsynced(); !slices.Equal(got, []int64{1}) {
		t.Errorf("to sync: %v", got)
	}
}

// A failed read says nothing about the file, so the snapshot stays.
func TestSnapshots_LoadLatest_ReadFails(t *testing.T) {
	fs := errorfs.Wrap(vfs.NewMem(), nil)
	s := NewSnapshots(fs, "/t", nil)
	if err := errors.Join(fs.MkdirAll("/t", 0o755), s.Take(tableAfter(t, "batch producer=1"))); err != nil {
		t.Fatal(err)
	}
	failure := errors.New("the disk is busy")
	fs.SetInject(func(op errorfs.Op, _ string, _ int) error {
		if op == errorfs.OpRead {
			return failure
		}
		return nil
	})
	if _, err := s.LoadLatest(new(Table), 1, 0, 1); !errors.Is(err, failure) || len(s.Offsets()) != 1 {
		t.Errorf("%v, with snapshots at %v", err, s.Offsets())
	}
}

func TestTable_Load_RestoresTheWindows(t *testing.T) {
	h := &history{t: t}
	h.write(1, 0)
	h.write(2, 0, 1, 2, 3, 4, 5, 6)
	h.mark(3, 0)
	h.write(4, 0, 1)
	windows := func() (all [][]appended) {
		for _, s := range h.Active() {
			all = append(all, slices.Collect(h.producers[s.ProducerID].window.all))
		}
		return all
	}
	want := windows()
	h.reload(0) // so early that a trailer of zeros has not expired
	if got := windows(); !slices.EqualFunc(got, want, slices.Equal) || h.forgotten.any {
		t.Errorf("%v, want %v; forgotten: %+v", got, want, h.forgotten)
	}
}

func TestTable_AppendTrailer_LeavesOutTheWindowsThatDoNotFit(t *testing.T) {
	h := &history{t: t}
	h.write(1, 0, 1, 2)
	h.write(2, 0, 1, 2)
	const one, both = SnapshotTrailerBytes + 2*SnapshotBatchBytes, SnapshotTrailerBytes + 4*SnapshotBatchBytes
	for maxBytes, want := range map[int]int{one - 1: 0, one: one, both - 1: one, both: both} {
		if got := len(h.appendTrailer(nil, []record.ProducerID{1, 2}, maxBytes)); got != want {
			t.Errorf("%d bytes within %d, want %d", got, maxBytes, want)
		}
	}
}

func TestTable_Load_RestoresTheWindowsBesideForgottenProducers(t *testing.T) {
	h := &history{t: t}
	h.write(1, 0)
	h.Trim(0)
	h.write(2, 0, 1, 2)
	h.reload(0)
	if got := h.producers[2].window.count; got != 3 || !h.forgotten.any {
		t.Errorf("%d batches; forgotten: %+v", got, h.forgotten)
	}
}
