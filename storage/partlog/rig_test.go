package partlog

import (
	"fmt"
	"path"
	"strings"
	"syscall"
	"testing"

	"sluice/protocol/record"
	"sluice/storage/segment"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// A rig is a small log whose file operations a test can count and fail. Its time is 1000, and its
// background work waits in queued.
type rig struct {
	*Log
	t         *testing.T
	o         Options
	mem       *vfs.Mem
	disk      *errorfs.FS
	queued    []func()
	reports   []Recovery
	sequences map[record.ProducerID]int32
}

// newRig makes a segment for each count, with that many batches of one record. The last is active.
func newRig(t *testing.T, counts ...int) *rig {
	return configured(t, func(*Config) {}, counts...)
}

func configured(t *testing.T, change func(*Config), counts ...int) *rig {
	return prepared(t, func(r *rig) { change(r.o.Config) }, counts...)
}

// prepared lets change alter the options or the disk before the log is opened.
func prepared(t *testing.T, change func(*rig), counts ...int) *rig {
	r := &rig{t: t, mem: vfs.NewMem(), sequences: map[record.ProducerID]int32{}}
	r.disk = errorfs.Wrap(r.mem, nil)
	r.o = Options{
		FS: r.disk, Dir: "/t-0", Config: DefaultConfig(), NowMs: 1000, Handles: segment.NewHandles(100),
		Background: func(work func()) { r.queued = append(r.queued, work) },
		Progress:   func(report Recovery) { r.reports = append(r.reports, report) },
	}
	change(r)
	r.Log = mustOpen(t, r.o)
	for i, count := range counts {
		if i > 0 {
			r.roll()
		}
		r.add(count)
	}
	r.queued = nil
	return r
}

func tiered(c *Config) { c.Tiered, c.LocalRetentionMs, c.LocalRetentionBytes = true, 0, -1 }

// expect compares the printed forms of two values.
func expect(t *testing.T, what, got, want any) {
	t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("%+v: %v, want %v", what, got, want)
	}
}

func typeOf(err error) string { return fmt.Sprintf("%T", err) }

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// batchAt returns a replicated batch with that many records.
func batchAt(t *testing.T, offset int64, epoch record.LeaderEpoch, records int) record.Batch {
	timestamps := make([]int64, records)
	for i := range timestamps {
		timestamps[i] = 1000
	}
	b := plain(t, 10, timestamps...)
	b.SetBaseOffset(offset)
	b.SetLeaderEpoch(epoch)
	return b
}

func (r *rig) add(count int) {
	for range count {
		mustAppend(r.t, r.Log, batchAt(r.t, 0, 0, 1), 1000)
	}
}

func (r *rig) follow(batches ...record.Batch) *rig {
	for _, b := range batches {
		_, err := r.AppendAsFollower(b, 1000)
		r.must(err)
	}
	return r
}

func (r *rig) roll() { r.must(r.Roll(1<<62, 1000)) }

func (r *rig) transact(id record.ProducerID) {
	mustAppend(r.t, r.Log, build(r.t, record.BuilderOptions{ProducerID: id, BaseSequence: r.sequences[id], Transactional: true}, 10, 1000), 1000)
	r.sequences[id]++
}

func controlBatch(t *testing.T, id record.ProducerID, c record.Control) record.Batch {
	o := record.BuilderOptions{ProducerID: id, BaseSequence: record.NoSequence, Transactional: id >= 0, Control: true}
	b, err := record.NewBuilder(o).Add(record.ControlRecord(c, 1000)).Build()
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func (r *rig) abort(id record.ProducerID) {
	_, err := r.AppendMarker(controlBatch(r.t, id, record.EndTxnMarker{}), 0, 0, 1000)
	r.must(err)
}

// compact leaves only the batches at some offsets in the closed segment at base.
func (r *rig) compact(base int64, offsets ...int64) *rig {
	r.must(r.Extent(base).Rewrite(1000, func(write func([]byte) error) error {
		for _, offset := range offsets {
			r.must(write(batchAt(r.t, offset, 0, 1)))
		}
		return nil
	}))
	return r
}

// quarantine marks batches of one record as damaged, in a segment that has only such batches.
func (r *rig) quarantine(from, to int64) *rig {
	e, size := r.Extent(from), int64(len(batchAt(r.t, 0, 0, 1)))
	base := e.Segment.BaseOffset()
	r.must(e.Quarantine([]segment.Damage{{Position: (from - base) * size, EndPosition: (to - base) * size, FirstOffset: from, EndOffset: to}}))
	return r
}

// restart closes the log, lets change alter the files or the options, and opens it as after a clean stop.
func (r *rig) restart(change func()) *rig {
	r.must(r.Close())
	r.o.CleanShutdown, r.o.RecoveryPoint, r.reports = true, r.RecoveryPoint(), nil
	if change != nil {
		change()
	}
	r.Log = mustOpen(r.t, r.o)
	return r
}

// crashed is restart, but the log is opened as after an unclean stop with nothing flushed.
func (r *rig) crashed(change func()) *rig {
	return r.restart(func() {
		r.o.CleanShutdown, r.o.RecoveryPoint = false, 0
		if change != nil {
			change()
		}
	})
}

// edit changes the content of a file.
func (r *rig) edit(base int64, suffix string, change func([]byte) []byte) {
	name := segmentPath(base, suffix)
	writeFile(r.t, r.mem, name, change(readFile(r.t, r.mem, name)))
}

func withGarbage(b []byte) []byte { return append(b, 1) }

// failing fails an operation on the files with a suffix, from now on.
func (r *rig) failing(op errorfs.Op, suffix string, err error) *rig {
	r.disk.SetInject(errorfs.FailWhen(func(o errorfs.Op, name string) bool { return o == op && strings.HasSuffix(name, suffix) }, err))
	return r
}

// count returns how often do runs an operation on the files with a suffix.
func (r *rig) count(op errorfs.Op, suffix string, do func()) (n int) {
	r.disk.SetInject(func(o errorfs.Op, name string, _ int) error {
		if o == op && strings.HasSuffix(name, suffix) {
			n++
		}
		return nil
	})
	defer r.disk.SetInject(nil)
	do()
	return n
}

// full stops the log as a full disk does.
func (r *rig) full() *rig {
	_ = r.failed("append", syscall.ENOSPC)
	return r
}

// filesIn lists the base offsets of the files with a suffix.
func (r *rig) filesIn(dir, suffix string) (bases []int64) {
	entries, _ := r.mem.ReadDir(dir)
	for _, e := range entries {
		if base, s, ok := segment.ParseFileName(path.Base(e.Name())); ok && s == suffix {
			bases = append(bases, base)
		}
	}
	return bases
}

func (r *rig) files(suffix string) []int64 { return r.filesIn("/t-0", suffix) }

func (r *rig) retain(nowMs int64) int {
	r.t.Helper()
	deleted, err := r.Retain(nowMs, r.LogEndOffset())
	r.must(err)
	return deleted
}

// deleteBelow deletes the segments below an offset. Their files wait for their removal.
func (r *rig) deleteBelow(offset int64) *rig {
	r.must(r.AdvanceLogStartOffset(offset))
	r.retain(1000)
	return r
}
