package partlog

import (
	"errors"
	"io/fs"
	"syscall"
	"testing"

	"sluice/storage/segment"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// errSyncOnFullDisk is not transient, because the kernel may have dropped the pages.
var errSyncOnFullDisk = &fs.PathError{Op: "sync", Err: syscall.ENOSPC}

func TestFlushDue(t *testing.T) {
	r := configured(t, func(c *Config) { c.FlushMs = 10 }, 1)
	expect(t, "before and after flush.ms", []bool{r.FlushDue(1009), r.FlushDue(1010)}, "[false true]")
	r.must(r.Flush())
	expect(t, "with nothing to flush", r.FlushDue(9000), false)
}

func TestFlush_SyncsOnlyWhatChanged(t *testing.T) {
	r := newRig(t, 1)
	flush, closeLog := func() { r.must(r.Flush()) }, func() { r.must(r.Close()) }
	flush()
	expect(t, "file syncs of a second flush", r.count(errorfs.OpSync, "", flush), 0)
	r.add(1)
	expect(t, "directory syncs without a new file", r.count(errorfs.OpSyncDir, "", flush), 0)
	r.add(1)
	expect(t, "syncs of the log at a close", r.count(errorfs.OpSync, segment.LogSuffix, closeLog), 1)
	r.restart(nil)
	expect(t, "syncs at the close of an unchanged log", r.count(errorfs.OpSync, "", closeLog), 0)
	r.restart(nil).follow(batchAt(t, 3, 1, 1))
	expect(t, "directory syncs at a close with a new epoch", r.count(errorfs.OpSyncDir, "", closeLog), 1)
}

func TestFlush_IgnoresOnlyADeletedSegment(t *testing.T) {
	r := newRig(t, 1, 1)
	deleted := r.list()[0]
	r.deleteBelow(1)
	expect(t, "errors", []error{gone(fs.ErrNotExist, deleted), gone(syscall.EIO, deleted), gone(fs.ErrNotExist, r.last())}, []error{nil, syscall.EIO, fs.ErrNotExist})
	expect(t, "segments to flush", len(r.rolled), 0)
}

func TestFault_OnlyATransientOneAllowsDeletion(t *testing.T) {
	for cause, want := range map[error]bool{syscall.ENOSPC: true, syscall.EIO: false, errSyncOnFullDisk: false} {
		r := newRig(t, 1)
		fault := r.failed("append", cause)
		expect(t, "a fault is wrapped once", r.failed("close", fault) == fault, true)
		expect(t, cause, r.AdvanceLogStartOffset(1) == nil, want)
		r.Discard()
		expect(t, "closed", r.AdvanceLogStartOffset(1), ErrClosed)
	}
}

func TestClose_ClosesDeletedSegments(t *testing.T) {
	for name, closeFiles := range map[string]func(*Log){"Discard": (*Log).Discard, "CloseIdleFiles": (*Log).CloseIdleFiles} {
		r := newRig(t, 1, 1, 1)
		deleted := r.list()[0]
		r.deleteBelow(2)
		_, err := deleted.ReadLogAt(make([]byte, 1), 0)
		r.must(err)
		closeFiles(r.Log)
		expect(t, name, r.o.Handles.Open(), 0)
	}
}

// brokenVolume holds one directory, and cannot sync it.
type brokenVolume string

func (v brokenVolume) Holds(dir string) bool { return dir == string(v) }
func (brokenVolume) Sync() error             { return syscall.EIO }
func (brokenVolume) Close() error            { return nil }

func TestCloseAll_ByVolume(t *testing.T) {
	r := newRig(t, 1)
	other := mustOpen(t, Options{FS: r.mem, Dir: "/other"})
	mustAppend(t, other, batchAt(t, 0, 0, 1), 1000)
	errs := CloseAll([]*Log{r.Log, other}, brokenVolume("/t-0"))
	expect(t, "errors and recovery points", []any{typeOf(errs[0]), errs[1], r.RecoveryPoint(), other.RecoveryPoint()}, "[*partlog.Fault <nil> 0 1]")
}

func TestPurge(t *testing.T) {
	for _, suffix := range []string{".log.deleted", ".snapshot.deleted"} {
		r := newRig(t, 1, 1, 1).deleteBelow(2).failing(errorfs.OpRemove, suffix, syscall.EIO)
		expect(t, suffix, errors.Is(r.Purge(), syscall.EIO), true)
	}
	r := newRig(t, 1, 1, 1).deleteBelow(2)
	expect(t, "directory syncs", r.count(errorfs.OpSyncDir, "", func() { r.must(r.Purge()) }), 1)
}

func TestRetain_Conditions(t *testing.T) {
	byTime := func(ms int64) func(*Config) { return func(c *Config) { c.RetentionMs = ms } }
	bySize := func(c *Config) { c.RetentionBytes = int64(len(batchAt(t, 0, 0, 1))) }
	cutInside := configured(t, byTime(0)).follow(batchAt(t, 0, 0, 3))
	cutInside.must(cutInside.TruncateTo(1))
	emptied := newRig(t, 1, 1)
	emptied.mem.SetClock(func() int64 { return 1000 })
	for name, test := range map[string]struct {
		*rig
		nowMs int64
		want  int
	}{
		"at retention.ms":                {configured(t, byTime(0), 1), 1000, 0},
		"after it":                       {configured(t, byTime(0), 1), 1001, 1},
		"without the policy":             {configured(t, func(c *Config) { c.RetentionMs, c.Delete = 0, false }, 1), 1001, 0},
		"emptied by compaction":          {emptied.compact(0), 1000, 1},
		"emptied, at retention.bytes":    {configured(t, func(c *Config) { bySize(c); c.RetentionMs = -1 }, 1, 1).compact(0), 1000, 1},
		"an active segment without data": {cutInside, 9000, 0},
	} {
		expect(t, name, test.retain(test.nowMs), test.want)
	}
}

func TestRetain_WritesOnlyWhatItMust(t *testing.T) {
	for _, change := range []func(*Config){func(*Config) {}, tiered} {
		r := configured(t, change)
		r.retain(1000)
		expect(t, "files of an empty log", listDir(t, r.mem), "[]")
	}
	r := newRig(t, 1, 1, 0).deleteBelow(1)
	expect(t, "log files, and flushes", []any{r.files(segment.LogSuffix), len(r.queued)}, "[[1] 0]")
	expect(t, "segments after one of two is deleted", newRig(t, 1, 1).deleteBelow(1).Segments(), 1)

	r = newRig(t, 1, 1)
	persist := func() { r.must(r.persistEndLocked()) }
	expect(t, "directory syncs for the end, twice", []int{r.count(errorfs.OpSyncDir, "", persist), r.count(errorfs.OpSyncDir, "", persist)}, "[1 0]")
	expect(t, "directory syncs for one deletion", r.count(errorfs.OpSyncDir, "", func() { r.must(r.discardOldestLocked(r.list()[0])) }), 0)
}

// Without an append in between, the second call writes the indexes of an idle log.
func TestRetain_IdleIndexes(t *testing.T) {
	for name, test := range map[string]struct {
		calls func(*rig)
		want  bool
	}{
		"one call":  {calls: func(r *rig) { r.retain(1000) }, want: false},
		"two calls": {calls: func(r *rig) { r.retain(1000); r.retain(1000) }, want: true},
		"stopped":   {calls: func(r *rig) { r.retain(1000); r.full().retain(1000) }, want: false},
		"reclaimed": {calls: func(r *rig) { r.retain(1000); _, _ = r.Reclaim(1000, 0) }, want: false},
	} {
		r := configured(t, func(c *Config) { c.IndexIntervalBytes = 0 }, 3)
		expect(t, name, r.count(errorfs.OpWrite, "index", func() { test.calls(r) }) > 0, test.want)
	}
}

func TestRetain_TheActiveSegment(t *testing.T) {
	expired := func() *rig { return configured(t, func(c *Config) { c.RetentionMs = 0 }, 1) }
	r := expired()
	r.retain(1001)
	expect(t, "snapshots and flushes", []any{r.files(segment.SnapshotSuffix), len(r.queued)}, "[[1] 1]")
	r = expired().full()
	r.retain(1001)
	expect(t, "the same on a full disk", []any{r.files(segment.SnapshotSuffix), len(r.queued)}, "[[] 0]")

	r = expired()
	failures := 0
	r.disk.SetInject(func(op errorfs.Op, _ string, _ int) error {
		if op != errorfs.OpSyncDir || failures > 0 {
			return nil
		}
		failures++
		return errSyncOnFullDisk
	})
	deleted, err := r.Retain(1001, 1)
	expect(t, "after a failed sync", []any{deleted, typeOf(err)}, "[0 *partlog.Fault]")
}

// After an error other than a postponement, the log cannot know which names its files have.
func TestRetain_RenameFails(t *testing.T) {
	for _, test := range []struct {
		suffix string
		cause  error
		fails  bool
	}{
		{suffix: ".log.deleted", cause: vfs.ErrInUse, fails: false},
		{suffix: ".log.deleted", cause: syscall.EIO, fails: true},
		{suffix: ".snapshot.deleted", cause: syscall.EIO, fails: true},
	} {
		local, remote := newRig(t, 1, 1, 1), configured(t, tiered, 1, 1, 1)
		local.must(errors.Join(local.AdvanceLogStartOffset(2), remote.Flush()))
		remote.SetCopied(2, 0)
		for _, r := range []*rig{local, remote} {
			_, err := r.failing(errorfs.OpRename, test.suffix, test.cause).Retain(1001, 2)
			expect(t, test, []bool{err != nil, r.outdated}, []bool{test.fails, test.fails})
		}
	}
}
