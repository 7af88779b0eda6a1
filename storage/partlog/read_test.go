package partlog

import (
	"errors"
	"math"
	"strings"
	"syscall"
	"testing"

	"sluice/protocol/record"
	"sluice/storage/segment"
	"sluice/storage/vfs/errorfs"
)

// The values of Read's atLeastOne.
const wholeFirstBatch, strictLimit = true, false

// sizes returns the bytes of a read and of its first batch, or the type of its error.
func (r *rig) sizes(offset int64, maxBytes int, atLeastOne bool, upTo int64) any {
	s, err := r.Read(offset, maxBytes, atLeastOne, upTo)
	if err != nil {
		return typeOf(err)
	}
	defer s.Close()
	if (s.File == nil) != (s.Bytes == 0) {
		r.t.Errorf("%d bytes in the file %v", s.Bytes, s.File)
	}
	return []int64{s.Bytes, s.FirstBatchBytes}
}

func TestRead_Bounds(t *testing.T) {
	const nothing, outOfRange = "[0 0]", "*partlog.OffsetOutOfRange"
	size, r := len(batchAt(t, 0, 0, 1)), newRig(t, 2, 2)
	expect(t, "after the end", r.sizes(5, 1000, wholeFirstBatch, 9), outOfRange)
	expect(t, "no bytes", r.sizes(0, 0, strictLimit, 9), nothing)
	expect(t, "a part of a batch", r.sizes(0, 10, strictLimit, 9), []int{10, size})
	expect(t, "at least one", r.sizes(0, 0, wholeFirstBatch, 9), []int{size, size})
	r.must(r.last().Append(batchAt(t, 4, 0, 1), 0))
	expect(t, "during an append", r.sizes(3, 1000, wholeFirstBatch, 9), []int{size, size})
	r.deleteBelow(2)
	expect(t, "before the start", r.sizes(1, 1000, wholeFirstBatch, 0), outOfRange)

	r = newRig(t).follow(batchAt(t, 0, 0, 3))
	expect(t, "a batch across the bound", r.sizes(0, 1000, wholeFirstBatch, 1), nothing)
	r.must(r.TruncateTo(1))
	expect(t, "after a truncation inside the batch", r.sizes(0, 1000, wholeFirstBatch, 9), nothing)
	r.must(r.Close())
	expect(t, "closed, at the bound", r.sizes(0, 1000, wholeFirstBatch, 0), nothing)
	expect(t, "closed", r.sizes(0, 1000, wholeFirstBatch, 1), typeOf(ErrClosed))

	expect(t, "a gap, with damage at the bound", newRig(t, 2, 2).compact(0, 0).quarantine(2, 3).sizes(1, 1000, wholeFirstBatch, 2), nothing)
}

// An append marks its batch as verified before it raises the log end offset.
func TestRead_ExcludesAVerifiedBatchBeyondTheEnd(t *testing.T) {
	r := prepared(t, func(r *rig) { r.o.Clock = func() int64 { return 1000 } }, 1)
	b := batchAt(t, 1, 0, 1)
	r.must(r.last().Append(b, 0))
	r.last().NoteVerified(int64(len(b)), 1000)
	expect(t, "sizes", r.sizes(0, 1000, wholeFirstBatch, 9), []int{len(b), len(b)})
}

// A small limit must not cost a read of the whole batch.
func TestRead_VerifiesOnlyAWholeFirstBatch(t *testing.T) {
	r, size := newRig(t, 1, 1).restart(nil), len(batchAt(t, 0, 0, 1))
	r.edit(0, segment.LogSuffix, func(b []byte) []byte { b[size-1]++; return b })
	expect(t, "a part", r.sizes(0, size-1, strictLimit, 9), []int{size - 1, size})
	expect(t, "all of it", r.sizes(0, size, strictLimit, 9), "*partlog.Fault")
}

func TestRead_QuarantinedMeanwhile(t *testing.T) {
	r := newRig(t, 2, 1).restart(nil)
	size := int64(len(batchAt(t, 0, 0, 1)))
	r.disk.SetInject(func(op errorfs.Op, name string, _ int) error {
		if op == errorfs.OpRead && name == segmentPath(0, segment.LogSuffix) {
			r.list()[0].Quarantine([]segment.Damage{{EndPosition: size, EndOffset: 1}})
		}
		return nil
	})
	expect(t, "sizes", r.sizes(0, 1000, wholeFirstBatch, 9), []int64{0, size})
}

func TestRead_Failures(t *testing.T) {
	r := newRig(t, 2, 2).deleteBelow(2)
	expect(t, "of a deleted offset", typeOf(r.readFailed("read", syscall.EIO, 0, 1)), "*partlog.OffsetOutOfRange")
	expect(t, "during a truncation", r.readFailed("read", syscall.EIO, -1, 2), nil)
	r.must(r.Close())
	expect(t, "of a closed log", r.readFailed("read", syscall.EIO, 0, 2), ErrClosed)
	_, _, err := r.OffsetForTimestamp(math.MaxInt64, 9)
	expect(t, "a search in a closed log", err, ErrClosed)

	for name, meanwhile := range map[string]func(*rig){"a deletion": func(r *rig) { r.must(r.AdvanceLogStartOffset(1)) }, "a roll": (*rig).roll} {
		r, attempts := newRig(t, 2), 0
		_, _, err := r.findByTime(9, func([]*segment.Segment) (segment.Found, bool, error) {
			attempts++
			if attempts > 1 {
				return segment.Found{}, false, nil
			}
			meanwhile(r)
			return segment.Found{}, false, syscall.EIO
		})
		expect(t, "a search during "+name, err, nil)
	}
}

func TestOffsetOfMaxTimestamp_IsTheFirst(t *testing.T) {
	for start := range int64(3) {
		r := newRig(t, 2, 2)
		r.must(r.AdvanceLogStartOffset(start))
		found, _, err := r.OffsetOfMaxTimestamp(9)
		expect(t, start, []any{found.Offset, err}, []any{start, nil})
	}
}

// emptied returns b as compaction leaves it if it removes all records.
func emptied(t *testing.T, b record.Batch) record.Batch {
	header, _, err := new(record.Filter).Apply(nil, b, record.Retention{Keep: func(record.View) bool { return false }, KeepEmpty: true})
	if err != nil {
		t.Fatal(err)
	}
	return header
}

func TestOffsetOfMaxTimestamp_IgnoresEmptyBatches(t *testing.T) {
	// Each number is a batch's timestamp, which is negated for an empty batch. A 0 begins a segment.
	for _, test := range []struct {
		log  []int64
		want int64
	}{
		{[]int64{10, -90, 30, 20}, 2},
		{[]int64{10, -90, 90}, 2},
		{[]int64{40, 0, 30, -90, 0, 20}, 0},
		{[]int64{-90, 10, 0, 30, 0, 30, -80}, 2},
		{[]int64{-90, 0, -80}, record.NoOffset},
	} {
		r := newRig(t)
		for _, timestampMs := range test.log {
			if timestampMs == 0 {
				r.roll()
				continue
			}
			b := plain(t, 10, max(timestampMs, -timestampMs))
			if timestampMs < 0 {
				b = emptied(t, b)
			}
			b.SetBaseOffset(r.LogEndOffset())
			r.follow(b)
		}
		found, ok, err := r.OffsetOfMaxTimestamp(9)
		r.must(err)
		if !ok {
			found.Offset = record.NoOffset
		}
		expect(t, test.log, found.Offset, test.want)
	}
}

func TestOffsetOfMaxTimestamp_ReadsOneSegmentOfAnOrdinaryLog(t *testing.T) {
	reads := func(segments int64) int {
		r := newRig(t)
		for i := range segments {
			r.roll()
			mustAppend(t, r.Log, plain(t, 10, 100+i), 1000)
		}
		return r.count(errorfs.OpRead, ".log", func() {
			_, _, err := r.OffsetOfMaxTimestamp(9)
			r.must(err)
		})
	}
	expect(t, "reads", reads(5), reads(1))
}

func TestSlice(t *testing.T) {
	r := newRig(t, 2, 2)
	empty := Slice{FetchOffset: 3}
	empty.Keep()
	empty.ReadFailed()
	bound, err := empty.UpperBound()
	expect(t, "an empty slice", []any{bound, err, empty.Remote() == nil}, "[3 <nil> true]")
	remote := RemoteBatches{Name: "object"}.Slice(r.Log, 0, 0)
	expect(t, "a remote slice", remote.Remote() != nil, true)

	s := keptSlice(t, r.Log)
	bound, err = s.UpperBound()
	expect(t, "a closed segment's bound", []any{bound, err}, "[2 <nil>]")
	s.Close()

	r.restart(func() { r.o.Handles = segment.NewHandlesWithPins(10, 1) })
	s = keptSlice(t, r.Log)
	s.Keep()
	expect(t, "kept twice, it has its file", s.File != nil, true)
	var reported verifier
	s.VerifyWith(&reported)
	s.ReadFailed()
	expect(t, "reported bytes", reported, s.Bytes)
}

type verifier int64

func (v *verifier) Unreadable(_, bytes int64) { *v = verifier(bytes) }

// Only a deletion and a truncation together can give a segment's name to another file.
func TestReopeningReader(t *testing.T) {
	for _, test := range []struct{ deleted, truncated bool }{
		{deleted: true, truncated: false},
		{deleted: false, truncated: true},
		{deleted: true, truncated: true},
	} {
		r := newRig(t, 2, 2)
		reader := reopeningReader{log: r.Log, segment: r.list()[0]}
		if test.deleted {
			r.deleteBelow(2)
		}
		if test.truncated {
			r.must(r.TruncateTo(3))
		}
		_, err := reader.ReadAt(make([]byte, 1), 0)
		expect(t, test, err != nil, test.deleted && test.truncated)
	}
}

func TestAbortedTransactions_Ranges(t *testing.T) {
	r := newRig(t)
	r.transact(7)
	r.transact(8)
	r.abort(8)
	r.abort(7) // at offset 3
	r.roll()
	r.transact(9)
	r.abort(9)
	r.roll()
	for _, test := range []struct {
		from, upTo int64
		want       string
	}{{-1, 1, "[{7 0}]"}, {2, 3, "[{8 1} {7 0}]"}, {3, 5, "[{7 0} {9 4}]"}} {
		got, err := r.AbortedTransactions(test.from, test.upTo)
		r.must(err)
		expect(t, test, got, test.want)
	}
	expect(t, "any from the start, and from the end", []bool{r.HasAborted(-1), r.HasAborted(6)}, "[true false]")

	r.restart(nil).failing(errorfs.OpRead, "4"+segment.TxnSuffix, syscall.EIO)
	_, below := r.AbortedTransactions(0, 4)
	_, across := r.AbortedTransactions(0, 5)
	expect(t, "only a range that needs the later index reads it", []bool{below == nil, errors.Is(across, syscall.EIO)}, "[true true]")
}

func TestRead_Ends(t *testing.T) {
	size, r := len(batchAt(t, 0, 0, 1)), newRig(t, 2, 2)
	expect(t, "at the log's end", r.sizes(4, 1000, wholeFirstBatch, 9), "[0 0]")
	expect(t, "up to a bound in a closed segment", r.sizes(0, 1000, wholeFirstBatch, 1), []int{size, size})
	r.restart(func() { r.edit(0, segment.LogSuffix, func(b []byte) []byte { return append(b, make([]byte, 100)...) }) })
	expect(t, "up to the end of a preallocated segment", r.sizes(0, size, wholeFirstBatch, 2), []int{size, size})
	_, found, err := newRig(t).OffsetOfMaxTimestamp(9)
	expect(t, "the largest timestamp of an empty log", []any{found, err}, "[false <nil>]")
}

// The first segment is unreadable, but none of these needs it.
func TestRead_SkipsEarlierSegments(t *testing.T) {
	r := newRig(t, 2, 2).restart(nil)
	_, err := r.list()[0].MaxTimestamp() // the segment keeps it
	r.must(err)
	r.disk.SetInject(errorfs.FailWhen(func(_ errorfs.Op, name string) bool { return strings.HasPrefix(name, segmentPath(0, "")) }, syscall.EIO))
	r.CloseIdleFiles()
	expect(t, "a read", r.sizes(2, 1, strictLimit, 9), []int{1, len(batchAt(t, 0, 0, 1))})
	_, _, err = r.OffsetForTimestamp(2000, 9)
	expect(t, "a search for a later time", err, nil)
	r.must(r.AdvanceLogStartOffset(2))
	_, _, byTime := r.OffsetForTimestamp(0, 9)
	_, _, largest := r.OffsetOfMaxTimestamp(9)
	_, epochs := r.epochsMatchBatches()
	expect(t, "below the log start offset", errors.Join(byTime, largest, epochs), nil)
}
