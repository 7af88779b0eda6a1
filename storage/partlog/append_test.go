package partlog

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"strings"
	"testing"

	"sluice/protocol/record"
	"sluice/storage/segment"
	"sluice/storage/vfs/errorfs"
)

func TestAppend_SizeLimits(t *testing.T) {
	b := batchAt(t, 0, 0, 1)
	for segmentBytes, want := range map[int]string{len(b): "<nil>", len(b) - 1: "*partlog.TooLarge"} {
		limited := func(c *Config) { c.MaxMessageBytes, c.SegmentBytes = 1, segmentBytes }
		_, oversize := configured(t, limited).AppendOversize(b, 0, Client, record.Verification{}, 1000)
		_, replicated := configured(t, limited).AppendAsFollower(b, 1000)
		expect(t, segmentBytes, []string{typeOf(oversize), typeOf(replicated)}, []string{want, "<nil>"})
	}
}

func TestAppendMarker_IgnoresMaxMessageBytes(t *testing.T) {
	l := configured(t, func(c *Config) { c.MaxMessageBytes = 1 })
	_, err := l.AppendMarker(controlBatch(t, 7, record.EndTxnMarker{}), 0, 0, 1000)
	expect(t, "error", typeOf(err), "<nil>")
}

func TestAppend_KeepsALogAppendTime(t *testing.T) {
	b := batchAt(t, 0, 0, 1)
	b.SetLogAppendTime(7)
	expect(t, "time", mustAppend(t, configured(t, func(c *Config) { c.LogAppendTime = true }).Log, b, 1000).LogAppendTimeMs, 7)
}

func TestAppend_Epochs(t *testing.T) {
	for _, together := range []bool{false, true} {
		for epoch, want := range map[record.LeaderEpoch]int{record.NoLeaderEpoch: 5, 0: 0} {
			r := newRig(t, 1)
			r.AssignEpochStart(5, 1)
			_, err := r.AppendAsLeader(batchAt(t, 0, 0, 1), epoch, Client, 1000)
			if together {
				r.AssignEpochStart(5, 2)
				_, err = r.AppendTogether([]record.Batch{batchAt(t, 0, 0, 1)}, epoch, 1000)
			}
			r.must(err)
			expect(t, []any{together, epoch}, r.LatestEpoch(), want)
		}
	}
}

func TestAppendTransactional_Verification(t *testing.T) {
	r := newRig(t, 1)
	send := func(id record.ProducerID, sequence int32, v record.Verification) string {
		_, err := r.AppendTransactional(build(t, record.BuilderOptions{ProducerID: id, BaseSequence: sequence, Transactional: true}, 10, 1000), 0, Client, v, 1000)
		return typeOf(err)
	}
	verified, unverified := record.Verification{Required: true, AsOf: 1}, record.Verification{Required: true, AsOf: record.NoOffset}
	expect(t, "unverified", send(7, 0, unverified), "*producer.InvalidTxnState")
	expect(t, "verified", send(7, 0, verified), "<nil>")
	expect(t, "verified, but out of order", send(7, 2, verified), "*producer.OutOfOrderSequence")
	r.abort(7)
	expect(t, "a retry after the marker", send(7, 0, unverified), "<nil>")

	for id, attempted := range map[record.ProducerID]int32{8: 0, 9: record.NoSequence} {
		_, _, err := r.OpenTransaction(id, 0, attempted)
		r.must(err)
	}
	expect(t, "overtaking an attempt", send(8, 1, verified), "*producer.OutOfOrderSequence")
	expect(t, "after a query without a sequence", send(9, 1, verified), "<nil>")
	mustAppend(t, r.Log, build(t, record.BuilderOptions{ProducerID: 8, BaseSequence: 1}, 10, 1000), 1000) // outside a transaction
}

func TestCheckStart(t *testing.T) {
	b := build(t, record.BuilderOptions{ProducerID: 7, BaseSequence: 1}, 10, 1000)
	expect(t, "anywhere", newRig(t).CheckStart(b, record.StartAnywhere), nil)
	expect(t, "at zero", typeOf(newRig(t).CheckStart(b, record.StartAtZero)), "*producer.OutOfOrderSequence")
}

func TestAppend_FlushMessages(t *testing.T) {
	for every, want := range map[int64]int{1: 0, 2: 2} { // with 1, the caller flushes
		expect(t, every, configured(t, func(c *Config) { c.FlushMessages = every }, 2).RecoveryPoint(), want)
	}
}

func TestAppend_RemovesDeletedFilesWhenDue(t *testing.T) {
	r := newRig(t, 1, 1).deleteBelow(1)
	for _, step := range []struct{ nowMs, files int64 }{{60_999, 1}, {61_000, 0}} {
		mustAppend(t, r.Log, batchAt(t, 0, 0, 1), step.nowMs)
		expect(t, step, len(r.files(".log.deleted")), step.files)
	}
	expect(t, "the list is freed", r.removals == nil, true)
}

func TestAppend_PreparesTheRollOnce(t *testing.T) {
	r := configured(t, func(c *Config) { c.SegmentBytes = 4 * len(batchAt(t, 0, 0, 1)) })
	for _, want := range []int{0, 1, 1} {
		r.add(1)
		expect(t, r.LogEndOffset(), len(r.queued), want)
	}
	r.queued[0]()
	r.add(1)
	expect(t, "after the preparation", len(r.queued), 1)
	expect(t, "directory syncs in the roll", r.count(errorfs.OpSyncDir, "", r.roll), 0)
	r.add(1)
	expect(t, "directory syncs in an unprepared roll", r.count(errorfs.OpSyncDir, "", r.roll), 1)
}

// A quiet partition rolls by age. A sync in that append would stall all partitions of a follower's fetcher.
func TestAppend_PreparesARollByAge(t *testing.T) {
	r := configured(t, func(c *Config) { c.SegmentMs = 100 })
	appendAt := func(timestampMs int64) {
		_, err := r.AppendAsLeader(plain(t, 10, timestampMs), 0, record.Client, 1000)
		r.must(err)
	}
	appendAt(9000)
	appendAt(9049)
	expect(t, "jobs before half the age", len(r.queued), 0)
	appendAt(9050)
	expect(t, "jobs at half the age", len(r.queued), 1)
	for _, job := range r.queued {
		job()
	}
	expect(t, "directory syncs in the roll", r.count(errorfs.OpSyncDir, "", func() { appendAt(9101) }), 0)
	expect(t, "segments", len(r.list()), 2)
}

func TestAppendReplicated_Result(t *testing.T) {
	newest, short := plain(t, 10, 9000), batchAt(t, 0, 0, 1)
	newest.SetBaseOffset(5)
	newest.SetLeaderEpoch(0)
	r := newRig(t)
	fetched := slices.Concat(newest, batchAt(t, 6, 0, 1), batchAt(t, 7, 3, 1), batchAt(t, 8, 4, 1))
	info, err := r.AppendReplicated(fetched, 3, 1000)
	r.must(err)
	expect(t, "up to the fetch's epoch", []any{info.BaseOffset, info.LastOffset, info.MaxTimestampMs, info.Rolled}, "[5 7 9000 false]")

	r = configured(t, func(c *Config) { c.SegmentBytes = len(short) })
	info, err = r.AppendAsFollower(slices.Concat(newest, batchAt(t, 6, 0, 1)), 1000)
	r.must(err)
	expect(t, "two runs", []any{info.BaseOffset, info.LastOffset, info.MaxTimestampMs, info.Rolled}, "[5 6 9000 true]")
}

func TestAppendAsFollower_OffsetLimits(t *testing.T) {
	backwards := batchAt(t, 0, 0, 1)
	binary.BigEndian.PutUint32(backwards[23:], math.MaxUint32) // the last offset delta
	if _, err := newRig(t).AppendAsFollower(backwards, 1000); err == nil || !strings.Contains(err.Error(), "below the base offset") {
		t.Errorf("a negative offset delta: %v", err)
	}
	newRig(t).follow(batchAt(t, math.MaxInt64-1-math.MaxInt32, 0, 1))

	size := len(backwards)
	for _, test := range []struct {
		second                int64
		segmentBytes, batches int
	}{{1, 2 * size, 2}, {1, 2*size - 1, 1}, {math.MaxInt32, 2 * size, 2}, {math.MaxInt32 + 1, 2 * size, 1}} {
		expect(t, test, nextRun(slices.Concat(batchAt(t, 0, 0, 1), batchAt(t, test.second, 0, 1)), test.segmentBytes).bytes/size, test.batches)
	}
}

// A segment begins where the last one ends, unless its offsets would not fit.
func TestRoll_AfterAGap(t *testing.T) {
	for offset, want := range map[int64]int64{1 + math.MaxInt32: 1, 2 + math.MaxInt32: 2 + math.MaxInt32} {
		expect(t, offset, newRig(t, 1).follow(batchAt(t, offset, 0, 1)).files(segment.LogSuffix), []int64{0, want})
	}
	r := newRig(t, 1, 0)
	rolled, err := r.rollLocked(1)
	expect(t, "an empty segment at its own offset", []any{rolled, err}, "[false <nil>]")
	r.follow(batchAt(t, 1<<40, 0, 1))
	expect(t, "snapshots and removals after a segment without files", []any{r.files(segment.SnapshotSuffix), len(r.removals)}, "[[1] 0]")
}

// Recovery skips a segment below the recovery point, so no later flush may be left to sync its indexes.
func TestRoll_SyncsTheIndexesOfAFlushedSegment(t *testing.T) {
	for name, test := range map[string]struct {
		before func(*rig)
		want   int
	}{
		"unflushed":     {func(*rig) {}, 0},
		"flushed":       {func(r *rig) { r.must(r.Flush()) }, 1},
		"being flushed": {func(r *rig) { r.flushesTo = 1 }, 1},
	} {
		r := newRig(t, 1)
		test.before(r)
		expect(t, name, r.count(errorfs.OpSync, segment.TimeSuffix, r.roll), test.want)
	}
}

func TestAppendTogether_OnlyPlainBatches(t *testing.T) {
	b := batchAt(t, 0, 0, 1)
	stamped := slices.Clone(b)
	stamped.SetLogAppendTime(7)
	for name, test := range map[string]struct {
		batch  record.Batch
		change func(*Config)
		want   error
	}{
		"the largest":           {b, func(c *Config) { c.MaxMessageBytes = len(b) }, nil},
		"transactional":         {build(t, record.BuilderOptions{ProducerID: 7, Transactional: true}, 10, 1000), func(*Config) {}, ErrNotTogether},
		"control":               {controlBatch(t, -1, record.LeaderChange{}), func(*Config) {}, ErrNotTogether},
		"due a log append time": {b, func(c *Config) { c.LogAppendTime = true }, ErrNotTogether},
		"with one":              {stamped, func(*Config) {}, ErrNotTogether},
	} {
		if _, err := configured(t, test.change, 1).AppendTogether([]record.Batch{test.batch}, 0, 1000); !errors.Is(err, test.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestAge_AddsUp(t *testing.T) {
	r := newRig(t, 1)
	r.must(errors.Join(r.Age(1, 1000), r.Age(2, 1000), r.Roll(1<<62, 1000)))
	expect(t, "entries and flushes", []int{len(r.agingList()), len(r.queued)}, "[1 1]")
	r.add(1)
	r.must(r.Age(4, 1000))
	expect(t, "ages", []int64{r.AgedMs(0), r.AgedMs(1)}, "[7 4]")
}

// With a later offset, acks=all would wait for a record that may never come.
func TestAppend_ADuplicateHasTheOffsetsOfItsOriginal(t *testing.T) {
	r := newRig(t, 1)
	original := mustAppend(t, r.Log, idempotent(t, 7, 0, 1000), 1000)
	retry := mustAppend(t, r.Log, idempotent(t, 7, 0, 1000), 1000)
	expect(t, "base offset", retry.BaseOffset, original.BaseOffset)
	expect(t, "last offset", retry.LastOffset, original.LastOffset)
}

func TestAppendAsFollower_AMalformedMarkerLeavesTheLogWritable(t *testing.T) {
	r := newRig(t)
	if _, err := r.AppendAsFollower(controlBatch(t, 7, record.LeaderChange{}), 1000); err == nil {
		t.Fatal("the marker was appended")
	}
	_, err := r.AppendAsFollower(batchAt(t, 0, 0, 1), 1000)
	r.must(err)
}
