package partlog

import (
	"errors"
	"fmt"
	"syscall"
	"testing"

	"sluice/protocol/record"
	"sluice/storage/epoch"
	"sluice/storage/producer"
	"sluice/storage/segment"
	"sluice/storage/vfs/errorfs"
)

// offloaded deletes the local segments below an offset.
func (r *rig) offloaded(to int64) *rig {
	r.must(r.Flush())
	r.SetCopied(to, 0)
	_, err := r.Retain(1001, to)
	r.must(err)
	expect(r.t, "the local log start offset", r.LocalLogStartOffset(), to)
	return r
}

func TestTiered_StartsSurviveARestart(t *testing.T) {
	r := configured(t, tiered, 2, 2, 1)
	r.must(r.AdvanceLogStartOffset(1))
	r.offloaded(4)
	expect(t, "offloaded offsets", []bool{r.Offloaded(0), r.Offloaded(1)}, "[false true]")
	r.restart(func() { writeFile(t, r.mem, "/t-0/zzz", nil) })
	expect(t, "with a checkpoint that lags", r.LogStartOffset(), 1)
	for _, content := range []string{`{"log_start_offset":-1}`, `{"log_start_offset":2}`, `{"log_start_offset":2,"local_log_start_offset":4,"log_start_offset":"x"}`} {
		r.restart(func() { writeFile(t, r.mem, "/t-0/"+TieredFile, []byte(content)) })
		expect(t, content, []any{r.saved == nil, r.LogStartOffset()}, "[true 0]")
	}
}

func TestTiered_WhereAnOpenedLogStarts(t *testing.T) {
	for name, test := range map[string]struct {
		segments []int
		file     starts
		want     string // the log start offset and the local one
	}{
		"lowered from inside the first segment": {[]int{3, 1}, starts{0, 2}, "[0 2]"},
		"lowered from the log's end":            {[]int{3}, starts{0, 3}, "[0 3]"},
		"the end was lost in a crash":           {[]int{3}, starts{0, 4}, "[0 0]"},
		"an offload was interrupted":            {[]int{2, 2}, starts{0, 2}, "[0 0]"},
		"no remote part has the records below":  {[]int{3}, starts{2, 2}, "[0 0]"},
	} {
		r := configured(t, tiered, test.segments...)
		r.must(r.saveStartsLocked(test.file))
		r.restart(nil)
		expect(t, name, []int64{r.LogStartOffset(), r.LocalLogStartOffset()}, test.want)
	}
}

func TestTiered_LowerLogStartOffset(t *testing.T) {
	remote := []epoch.Entry{{Epoch: 1}, {Epoch: 2, StartOffset: 1}}
	for name, test := range map[string]struct {
		offset int64
		epochs []epoch.Entry
		want   string // the error, both start offsets and the epochs
	}{
		"lower":          {0, remote, "<nil> 0 2 [{1 0} {2 1} {3 3}]"},
		"without epochs": {0, nil, "<nil> 0 2 [{2 2} {3 3}]"},
		"the same":       {2, remote, "<nil> 2 2 [{2 2} {3 3}]"},
		"higher":         {3, remote, "<nil> 2 2 [{2 2} {3 3}]"},
		"negative":       {-1, remote, "*partlog.OffsetOutOfRange 2 2 [{2 2} {3 3}]"},
	} {
		r := configured(t, tiered).follow(batchAt(t, 0, 1, 1), batchAt(t, 1, 2, 2), batchAt(t, 3, 3, 1))
		r.must(r.AdvanceLogStartOffset(2))
		err := r.LowerLogStartOffset(test.offset, test.epochs)
		expect(t, name, fmt.Sprintf("%T %d %d %v", err, r.LogStartOffset(), r.LocalLogStartOffset(), r.Epochs()), test.want)
	}
	r := configured(t, tiered).follow(batchAt(t, 0, 1, 1), batchAt(t, 1, 2, 2))
	r.must(r.AdvanceLogStartOffset(1))
	r.must(r.LowerLogStartOffset(1, nil))
	expect(t, "a start at an epoch's first record", fmt.Sprint(r.Epochs(), r.EpochHistory()), "[{2 1}] [{1 0} {2 1}]")
	r = newRig(t, 2).deleteBelow(1)
	expect(t, "without tiering", []any{r.LowerLogStartOffset(0, nil), r.LogStartOffset()}, []any{ErrNotTiered, 1})
}

func TestTiered_KeepsTheLastEpochsOfDeletedRecords(t *testing.T) {
	for _, r := range []*rig{configured(t, tiered), newRig(t)} {
		for i := range keptEpochs + 2 {
			r.follow(batchAt(t, int64(2*i), record.LeaderEpoch(i), 2))
		}
		r.must(r.AdvanceLogStartOffset(2*keptEpochs + 3))
		expect(t, "the log's epochs", r.Epochs(), "[{33 67}]")
		if !r.config.Load().Tiered {
			expect(t, "without tiering", r.EpochHistory(), "[{33 67}]")
			continue
		}
		expect(t, "the oldest epoch", r.EpochHistory()[0], "{2 4}")
		r.restart(nil)
		expect(t, "after a restart", r.EpochHistory()[0], "{2 4}")
	}
}

func TestTiered_ATruncationOfLocalRecordsOffloadsNothing(t *testing.T) {
	r := configured(t, tiered, 2, 3).offloaded(2)
	r.must(r.TruncateTo(4))
	r.restart(nil)
	expect(t, "start offsets", []int64{r.LogStartOffset(), r.LocalLogStartOffset()}, "[0 2]")
}

func TestTiered_ATruncationBelowTheStartHidesNoLaterLoss(t *testing.T) {
	r := configured(t, tiered, 4)
	r.must(r.AdvanceLogStartOffset(3))
	r.roll() // records the start offsets
	r.must(r.TruncateTo(1))
	r.add(1)
	r.roll()
	r.add(1)
	r.must(errors.Join(r.Close(), r.mem.Remove(segmentPath(0, segment.LogSuffix))))
	if gap := MissingHead(r.mem, "/t-0", 1); gap == nil || gap.From != 1 || gap.To != 2 {
		t.Errorf("the loss of offset 1 is reported as %+v", gap)
	}
	offloaded, known := OffloadedTo(r.mem, "/t-0")
	expect(t, "offloaded to", []any{offloaded, known}, "[1 true]")
}

func TestTiered_WritesItsFileWhenNeeded(t *testing.T) {
	writes := func(r *rig, do func()) int { return r.count(errorfs.OpRename, TieredFile, do) }
	r := configured(t, tiered, 2)
	expect(t, "by retention, before any roll", writes(r, func() { r.retain(1000) }), 1)
	expect(t, "with the same content", writes(r, func() { r.must(r.saveStartsLocked(starts{})) }), 0)
	r.must(r.AdvanceLogStartOffset(1))
	expect(t, "without anything offloaded", writes(r, func() { r.retain(1000); r.roll() }), 0)

	r = configured(t, tiered)
	expect(t, "after a remote part", writes(r, func() { r.must(r.StartAfter(Head{EndOffset: 5, Producers: new(producer.Table).Append(nil)})) }), 1)

	for _, test := range []struct {
		op    errorfs.Op
		cause error
		fails bool
	}{
		{op: errorfs.OpRename, cause: syscall.ENOSPC, fails: false},
		{op: errorfs.OpRename, cause: syscall.EIO, fails: true},
		{op: errorfs.OpSync, cause: syscall.ENOSPC, fails: true},
	} {
		broken := func() *rig { return configured(t, tiered, 1).failing(test.op, "", test.cause) }
		_, err := broken().Retain(1000, 1)
		expect(t, test, []bool{err != nil, broken().Roll(1<<62, 1000) != nil}, []bool{test.fails, test.fails})
	}
}

func TestTiered_RetainRollsAndFlushes(t *testing.T) {
	flushed := func(r *rig) *rig {
		r.must(r.flushTo(r.last().BaseOffset()))
		return r
	}
	for name, test := range map[string]struct {
		*rig
		nowMs int64
		want  string // segments and flushes
	}{
		"nothing due":               {flushed(configured(t, tiered, 1, 1)), 1000, "[2 0]"},
		"an unflushed segment":      {configured(t, tiered, 1, 1), 1000, "[2 1]"},
		"the active segment is due": {flushed(configured(t, tiered, 1, 1)), 1001, "[3 1]"},
		"on a full disk":            {configured(t, tiered, 1, 1).full(), 1001, "[2 0]"},
	} {
		test.retain(test.nowMs)
		expect(t, name, []int{test.Segments(), len(test.queued)}, test.want)
	}
}

func TestTiered_WhatMayBeOffloaded(t *testing.T) {
	r := configured(t, tiered, 1, 1, 1)
	r.must(r.Flush())
	for _, test := range []struct {
		highWatermark, copiedTo int64
		full                    bool
		want                    int
	}{
		{highWatermark: 3, copiedTo: 3, full: false, want: 0},
		{highWatermark: 3, copiedTo: 3, full: true, want: 2},
		{highWatermark: 3, copiedTo: 1, full: true, want: 1},
	} {
		due, err := r.OffloadDue(1000, test.highWatermark, test.copiedTo, test.full)
		expect(t, test, []any{due, err}, []any{test.want, nil})
	}
	for to, want := range map[int64]int{3: 3, 4: 0} {
		r.SetCopied(to, 0)
		expect(t, to, r.copiedToLocked(), want)
	}
}

func TestTiered_Head(t *testing.T) {
	for start, want := range map[int64]int{0: 1, 1: 0} {
		r := configured(t, tiered)
		r.transact(7)
		r.roll()
		r.add(1)
		r.offloaded(1).must(r.AdvanceLogStartOffset(start))
		h, err := r.Head()
		var table producer.Table
		r.must(errors.Join(err, table.Load(h.Producers, 1, 1000, 1000)))
		expect(t, start, len(table.Active()), want)
	}
	r := newRig(t, 1)
	expect(t, "an empty remote part, without tiering", []any{r.StartAfter(Head{StartOffset: 5, EndOffset: 5}), r.LogStartOffset()}, "[<nil> 5]")
}

func TestTiered_AFutureTimestampKeepsNoSegmentLocal(t *testing.T) {
	r := configured(t, func(c *Config) { c.Tiered, c.LocalRetentionMs, c.LocalRetentionBytes = true, 500, -1 })
	r.mem.SetClock(func() int64 { return 1000 })
	_, err := r.AppendAsLeader(build(t, unattributed(), 40, 3000), 0, Client, 1000)
	r.must(err)
	r.roll()
	r.must(r.Flush())
	for want, nowMs := range []int64{1500, 1501} {
		due, err := r.OffloadDue(nowMs, 1, 1, false)
		expect(t, nowMs, []any{due, err}, []any{want, nil})
	}
}
