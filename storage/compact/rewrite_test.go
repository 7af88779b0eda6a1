package compact

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"os"
	"slices"
	"strings"
	"testing"

	"sluice/protocol/record"
	"sluice/storage/partlog"
	"sluice/storage/producer"
	"sluice/storage/segment"
	"sluice/storage/vfs"
)

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func built(t testing.TB, o record.BuilderOptions, r record.Record) record.Batch {
	b, err := record.NewBuilder(o).Add(r).Build()
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func leaderChange(t *testing.T) record.Batch {
	o := record.Unattributed()
	o.Control = true
	return built(t, o, record.ControlRecord(record.LeaderChange{}, 1))
}

func (w *world) putWithoutKey() {
	w.add(built(w.t, record.Unattributed(), record.Record{TimestampMs: w.nowMs, Value: []byte("v")}), record.Client)
}

// withOneKey returns a world whose offset map holds one key, and whose cleaner works in passes.
func withOneKey(t *testing.T) *world {
	w := newWorld(t, vfs.NewMem())
	w.mapBytes, w.disk.free = entryBytes, noRoom
	return w
}

func TestClean_WhereAFullMapStops(t *testing.T) {
	w := withOneKey(t)
	w.putWithoutKey()
	w.send(1, true, 0, "a", "1")
	w.end(1, true)
	w.put("b", "1")
	w.putWithoutKey()
	w.roll()
	w.clean()
	want(t, "after the marker", w.cleanedTo, 3)
	w.expect("1:a=1 3:b=1 4:=v")

	w = withOneKey(t)
	for _, key := range []string{"a", "b"} {
		w.put(key, "1")
		w.roll()
	}
	w.clean()
	want(t, "at a segment, which stays", []any{w.cleanedTo, w.stats.SegmentsBefore}, "[1 1]")
}

func TestClean_IndexesOnlyTheDirtySegments(t *testing.T) {
	w := newWorld(t, vfs.NewMem())
	w.put("a", "1")
	w.roll()
	w.put("b", "1", "c", "1", "d", "1")
	w.roll()
	w.cleanedTo = 3
	w.clean()
	want(t, "from inside a batch", []int64{w.cleanedTo, w.stats.IndexedBytes}, []int{4, len(w.appended[1])})
	w.clean()
	want(t, "from the end", w.stats.IndexedBytes, 0)
}

func TestClean_ReadsAndWritesByTheBuffer(t *testing.T) {
	w := newWorld(t, vfs.NewMem())
	w.config.SegmentBytes = 1 << 20
	for _, key := range []string{"a", "b"} {
		w.put(key, strings.Repeat("v", 2*minBufferBytes))
	}
	w.roll()
	var paced []int
	n := len(w.appended[0])
	c := &Cleaner{BufferBytes: n, Pace: func(bytes int) error {
		paced = append(paced, bytes/n)
		return nil
	}}
	_, _, err := c.Clean(w.task(w.candidate()))
	want(t, "two reads for the map, then a write and a read for each batch", []any{err, paced}, "[<nil> [1 1 1 1 1 1]]")
	want(t, "the buffer is kept", &resize(c.in, n)[0] == &c.in[0], true)

	w.clean() // with a buffer that is too small
	want(t, "kept records", w.stats.KeptRecords, 2)

	w.cleanedTo = 0
	failures := []error{errors.New("stopped")}
	c.Pace = func(int) error {
		err := errors.Join(failures...)
		failures = nil
		return err
	}
	_, _, err = c.Clean(w.task(w.candidate()))
	want(t, "an error while the map is built", err, "stopped")
}

// The second of three batches is damaged.
func TestClean_SaysWhereTheDamageIs(t *testing.T) {
	badRecords := func(b record.Batch) {
		b[record.HeaderBytes] = 0x7f // the first record's length
		binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[21:], crc32.MakeTable(crc32.Castagnoli)))
	}
	for _, test := range []struct {
		damage    func(record.Batch)
		cleanedTo int64
		reason    string
	}{
		{func(b record.Batch) { b[16] = 9 }, 0, "magic"},
		{func(b record.Batch) { clear(b) }, 1, "corrupt"},
		{badRecords, 0, "corrupt"},
	} {
		w := newWorld(t, vfs.NewMem())
		for range 3 {
			w.put("a", "1")
		}
		w.roll()
		closed, _ := w.log.Closed()
		w.must(closed[0].Idle())
		second := slices.Clone(w.appended[1])
		test.damage(second)
		f, err := w.fs.OpenFile(closed[0].LogPath(), os.O_RDWR, 0)
		w.must(err)
		_, err = f.WriteAt(second, int64(len(second)))
		w.must(err)
		w.cleanedTo = test.cleanedTo
		_, _, err = (&Cleaner{Pace: unpaced}).Clean(w.task(w.candidate()))
		if u, ok := errors.AsType[*Uncleanable](err); !ok || u.Position != int64(len(second)) || !strings.Contains(err.Error(), test.reason) {
			t.Errorf("%v, want %q at byte %d", err, test.reason, len(second))
		}
	}
}

func TestValidateBatch(t *testing.T) {
	b := built(t, record.Unattributed(), record.Record{})
	want(t, "a repeated offset", validateBatch(b, 1, 0) != nil, true)
	want(t, "the last offset that fits, and the next", []bool{validateBatch(b, 0, -math.MaxInt32) == nil, validateBatch(b, 0, -math.MaxInt32-1) == nil}, "[true false]")

	var c Cleaner
	size := int64(len(b))
	want(t, "growing to the file's end, and past it", []bool{c.grow(b[:20], size) == nil, c.grow(b[:20], size-1) == nil, c.grow(b[:5], 5) == nil}, "[true false false]")

	binary.BigEndian.PutUint32(b[23:], math.MaxUint32) // the last offset delta
	want(t, "a negative delta", strings.Contains(fmt.Sprint(validateBatch(b, 0, 0)), "out of order"), true)
}

func TestFailed(t *testing.T) {
	w := newWorld(t, vfs.NewMem())
	for range 2 {
		w.put("a", "1")
		w.roll()
	}
	run := w.log.StartCleaning()
	all := run.Segments(2)
	w.must(w.log.AdvanceLogStartOffset(1))
	_, err := w.log.Retain(w.nowMs, 2)
	w.must(err)
	deleted, live, content := all[0], all[1], &badBatch{err: errors.New("bad")}
	for i, test := range []struct {
		s   *segment.Segment
		err error
	}{{deleted, os.ErrPermission}, {live, os.ErrNotExist}, {nil, content}} {
		want(t, i, failed(run, test.s, test.err), test.err)
	}
	fault := run.Fault(os.ErrPermission)
	want(t, "a fault is no bad batch", bad(fault) == fault, true)
	w.must(w.log.TruncateTo(1))
	want(t, "after a truncation", failed(run, live, content), partlog.ErrChanged)
}

// Another replica has removed the records and given the marker its delete horizon. Here they remain.
func TestClean_KeepsAnExpiredMarkerThatHasRecords(t *testing.T) {
	w, other := newWorld(t, vfs.NewMem()), newWorld(t, vfs.NewMem())
	w.send(1, true, 0, "a", "1")
	other.put("x", "1")
	other.end(1, true)
	other.put("y", "1")
	other.roll()
	other.clean()
	for _, b := range other.batches(1) {
		_, err := w.log.AppendAsFollower(b, w.nowMs)
		w.must(err)
	}
	w.roll()
	w.nowMs += 10 * w.policy.DeleteRetentionMs
	w.clean()
	w.clean()
	marker := w.batches(1)[0]
	want(t, "the marker", []any{marker.HasDeleteHorizon(), marker.IsControl(), marker.Count()}, "[true true 1]")
}

// The checkpoint claims a tombstone at offset 1 as compacted.
func TestClean_FalseCheckpointAndTheLogStart(t *testing.T) {
	for start, cleanedTo := range map[int64]int{1: 1, 2: 3} {
		w := newWorld(t, vfs.NewMem())
		w.put("a", "1", "b", "")
		w.put("c", "1")
		w.roll()
		w.must(w.log.AdvanceLogStartOffset(start))
		w.cleanedTo = 2
		w.clean()
		want(t, start, w.cleanedTo, cleanedTo)
	}
}

func TestKeepEmpty(t *testing.T) {
	onlyMarkers := map[record.ProducerID]producer.LastRecord{1: {Offset: record.NoOffset, Epoch: 2}}
	w := rewriter{last: onlyMarkers}
	for _, test := range []struct {
		o    record.BuilderOptions
		want bool
	}{
		{record.BuilderOptions{ProducerID: 1, ProducerEpoch: 2, Control: true}, true},
		{record.BuilderOptions{ProducerID: 1, ProducerEpoch: 1, Control: true}, false},
		{record.BuilderOptions{ProducerID: 1, ProducerEpoch: 2}, false},
		{record.BuilderOptions{ProducerID: 9}, false},
	} {
		want(t, test.o, w.keepEmpty(built(t, test.o, record.ControlRecord(record.EndTxnMarker{}, 1))), test.want)
	}
}

func TestFlush(t *testing.T) {
	b := built(t, record.Unattributed(), record.Record{})
	writing := func(out []byte, pace func(int) error) *rewriter {
		run := newWorld(t, vfs.NewMem()).log.StartCleaning()
		cleaned, err := run.Create(0)
		if err != nil {
			t.Fatal(err)
		}
		return &rewriter{cleaner: &Cleaner{out: out, Pace: pace}, run: run, cleaned: cleaned}
	}
	for excess := range 2 {
		w := writing(append(make([]byte, 0, maxKeptBytes+excess), b...), unpaced)
		w.unsynced = syncBytes - len(b) - 1 + excess
		want(t, "the error, a freed buffer, and a sync", []any{w.flush(), w.cleaner.out == nil, w.unsynced == 0}, []any{nil, excess > 0, excess > 0})
	}

	for size, expected := range map[int]string{1: "paced", 2: "compacted segment would have more than 2147483647 bytes"} {
		w := writing(make([]byte, size), func(int) error { return errors.New("paced") })
		w.cleaned = segment.Load(segment.Options{FS: vfs.NewMem(), Handles: segment.NewHandles(1)}, segment.Files{Log: math.MaxInt32 - 1})
		want(t, "one byte below the limit", w.flush(), expected)
	}
}
