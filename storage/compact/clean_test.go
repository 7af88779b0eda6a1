package compact

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"sluice/protocol/compress"
	"sluice/protocol/record"
	"sluice/storage/partlog"
	"sluice/storage/segment"
	"sluice/storage/vfs"
)

// The newest record of each key keeps its offset, and the active segment is untouched.
func TestClean_KeepsTheNewestOfEachKey(t *testing.T) {
	w := newWorld(t, vfs.NewMem())
	w.put("a", "1", "b", "1", "a", "2")
	w.put("c", "1")
	w.roll()
	w.put("b", "2")
	w.roll()
	w.put("c", "2")
	w.clean()
	w.expect("2:a=2 3:c=1 4:b=2 5:c=2")
	if w.cleanedTo != 5 || w.stats.SegmentsBefore != 2 || w.stats.SegmentsAfter != 1 || w.stats.ReadRecords != 5 || w.stats.KeptRecords != 3 {
		t.Errorf("clean to %d: %+v", w.cleanedTo, w.stats)
	}
	w.roll()
	w.put("d", "1")
	w.clean()
	w.expect("2:a=2 4:b=2 5:c=2 6:d=1")
	w.check(w.log, w.cleanedTo)
}

// A compressed batch that loses some records keeps its codec and offsets.
func TestClean_EveryCodec_KeepsCodecAndOffsets(t *testing.T) {
	for codec := compress.None; codec <= compress.Zstd; codec++ {
		w := newWorld(t, vfs.NewMem())
		o := record.Unattributed()
		o.Codec = codec
		w.append(o, "a", "1", "b", "1", "c", "1", "a", "2", "d", "1")
		w.append(o, "c", "2", "d", "2")
		w.roll()
		w.clean()
		w.expect("1:b=1 3:a=2 5:c=2 6:d=2")
		first := w.batches(0)[0]
		if first.BaseOffset() != 0 || first.LastOffset() != 4 || first.Codec() != codec || first.Count() != 2 {
			t.Errorf("%v: batch %d to %d, %v, %d records", codec, first.BaseOffset(), first.LastOffset(), first.Codec(), first.Count())
		}
	}
}

// A tombstone gets a delete horizon at its first compaction, and is removed after that time.
func TestClean_Tombstone_StaysForItsTime(t *testing.T) {
	w := newWorld(t, vfs.NewMem())
	w.put("a", "1", "b", "1")
	w.put("a", "")
	w.put("c", "1")
	w.roll()
	w.clean()
	w.expect("1:b=1 2:a=- 3:c=1")
	b := w.batches(2)[0]
	if horizon := w.nowMs + 1000; !b.HasDeleteHorizon() || b.BaseTimestamp() != horizon || b.MaxTimestamp() != w.nowMs {
		t.Errorf("delete horizon %v at %d, want %d; timestamp %d", b.HasDeleteHorizon(), b.BaseTimestamp(), horizon, b.MaxTimestamp())
	}
	clean := func(want string) {
		t.Helper()
		w.put("x", fmt.Sprint(w.nowMs))
		w.roll()
		w.clean()
		w.expect(want)
	}
	w.nowMs += 999
	clean("1:b=1 2:a=- 3:c=1 4:x=1000999")
	w.nowMs++
	clean("1:b=1 3:c=1 5:x=1001000")
}

// As in Kafka 4.4, only the log's last batch is kept when empty. Later versions keep each round's
// last batch.
func TestClean_LastBatch_StaysEmpty(t *testing.T) {
	for followed, want := range map[bool]int64{false: 1, true: 2} {
		w := newWorld(t, vfs.NewMem())
		w.put("a", "1")
		w.put("a", "")
		w.roll()
		if followed {
			w.put("b", "1")
		}
		w.clean()
		w.nowMs += 1001
		w.clean()
		if b := w.batches(0)[0]; b.BaseOffset() != want || (b.Count() == 0) == followed {
			t.Errorf("followed by others %v: the log begins with the batch at %d, of %d records; want that at %d", followed, b.BaseOffset(), b.Count(), want)
		}
	}
}

// Aborted records are removed, and later their marker.
func TestClean_AbortedRecords_AreRemoved(t *testing.T) {
	w := newWorld(t, vfs.NewMem())
	w.put("a", "1")
	w.send(7, true, compress.None, "a", "aborted", "b", "aborted") // 1, 2
	w.send(8, true, compress.None, "b", "committed")               // 3
	w.end(7, false)                                                // 4
	w.end(8, true)                                                 // 5
	w.send(7, true, compress.None, "c", "committed")               // 6
	w.end(7, true)                                                 // 7
	w.roll()
	w.put("z", "1") // 8
	w.clean()
	w.expect("0:a=1 3:b=committed 6:c=committed 8:z=1")
	markers := func() (offsets []int64) {
		for _, b := range w.batches(0) {
			if b.IsControl() {
				offsets = append(offsets, b.BaseOffset())
			}
		}
		return offsets
	}
	if got := fmt.Sprint(markers()); got != "[4 5 7]" {
		t.Errorf("markers after the first time: %s", got)
	}
	if aborted, err := w.log.AbortedTransactions(0, 8); err != nil || len(aborted) != 1 {
		t.Errorf("aborted transactions: %v %v", aborted, err)
	}
	// In the second pass the aborted transaction has no records, so its marker gets a horizon and
	// its index entry is removed.
	w.roll()
	w.put("z", "2")
	w.clean()
	if got := fmt.Sprint(markers()); got != "[4 5 7]" {
		t.Errorf("markers after the second time: %s", got)
	}
	if aborted, err := w.log.AbortedTransactions(0, 8); err != nil || len(aborted) != 0 {
		t.Errorf("aborted transactions: %v %v", aborted, err)
	}
	if b := w.batches(4)[0]; !b.HasDeleteHorizon() {
		t.Error("the marker has no delete horizon")
	}
	w.nowMs += 1000
	w.roll()
	w.put("z", "3")
	w.clean()
	if got := fmt.Sprint(markers()); got != "[5 7]" {
		t.Errorf("markers after the third time: %s", got)
	}
}

// Nothing from the last stable offset on is compacted.
func TestClean_OpenTransaction_StopsThere(t *testing.T) {
	w := newWorld(t, vfs.NewMem())
	w.put("a", "1", "a", "2")
	w.roll()
	w.put("a", "3")
	w.send(7, true, compress.None, "a", "open")
	w.roll()
	w.put("a", "5")
	w.roll()
	w.put("z", "1")
	if c := w.candidate(); c.FirstUncleanableOffset != 2 {
		t.Errorf("%+v", c)
	}
	w.clean()
	w.expect("1:a=2 2:a=3 3:a=open 4:a=5 5:z=1")
	w.end(7, true)
	w.clean()
	w.expect("4:a=5 5:z=1")
}

// V29: an emptied batch is kept if it is the last of the log or of a producer.
func TestClean_EndOfLog_StaysReachable(t *testing.T) {
	w := newWorld(t, vfs.NewMem())
	w.send(5, false, compress.Gzip, "a", "1", "b", "1")
	w.put("a", "2", "b", "2")
	w.send(7, true, compress.None, "c", "aborted")
	w.end(7, false)
	w.roll()
	w.clean()
	w.expect("2:a=2 3:b=2")
	got := w.batches(0)
	last := got[len(got)-1]
	if !last.IsControl() || last.NextOffset() != w.log.LogEndOffset() {
		t.Errorf("the last batch ends before %d, the log before %d", last.NextOffset(), w.log.LogEndOffset())
	}
	empty := got[0]
	if empty.Count() != 0 || empty.LastOffset() != 1 || empty.BaseSequence() != 0 || empty.LastSequence() != 1 || empty.ProducerID() != 5 || len(empty) != record.HeaderBytes ||
		empty.Codec() != compress.None || empty.BaseTimestamp() != record.NoTimestamp {
		t.Errorf("what is left of the producer's last batch: %d records, to offset %d", empty.Count(), empty.LastOffset())
	}
	// The producer continues after a restart that has no snapshot and replays the log.
	if err := w.log.Close(); err != nil {
		t.Fatal(err)
	}
	w.reopen(partlog.Options{})
	w.send(5, false, compress.None, "a", "3")
}

// In transaction version 1 the marker keeps the epoch, so the aborted batch still has its producer's sequence.
func TestClean_LastAbortedBatch_StaysEmpty(t *testing.T) {
	w := newWorld(t, vfs.NewMem())
	w.send(7, true, compress.None, "a", "aborted")
	w.end(7, false)
	w.roll()
	w.put("z", "1")
	w.clean()
	if b := w.batches(0)[0]; b.IsControl() || b.Count() != 0 {
		t.Errorf("the log begins with the batch at %d, of %d records", b.BaseOffset(), b.Count())
	}
}

// expireLastMarker leaves a log that begins with an expired marker, its producer's last batch.
func expireLastMarker(w *world) (marker int64) {
	w.send(7, true, compress.None, "a", "aborted")
	w.epochs[7]++ // as in transaction version 2
	marker = w.end(7, false)
	for range 3 { // remove its records, set the horizon, pass the horizon
		w.roll()
		w.put("z", "1")
		w.clean()
		w.nowMs += 1001
	}
	return marker
}

func TestClean_LastMarker_StaysWholeUntilItsProducerExpires(t *testing.T) {
	w := newWorld(t, vfs.NewMem())
	marker := expireLastMarker(w)
	if b := w.batches(0)[0]; b.BaseOffset() != marker || b.Count() != 1 {
		t.Fatalf("the log begins with the batch at %d, of %d records", b.BaseOffset(), b.Count())
	}
	w.log.ExpireProducers(w.nowMs + 24*3_600_000)
	w.roll()
	w.put("z", "1")
	w.clean()
	if b := w.batches(0)[0]; b.BaseOffset() == marker {
		t.Error("the marker has outlasted its producer")
	}
}

// Kafka and releases up to 0.8 remove the record of such a marker, which then carries no transaction
// result. A new follower and a log replay must both accept it.
func TestClean_EmptyMarker_IsReadAgain(t *testing.T) {
	w := newWorld(t, vfs.NewMem())
	expireLastMarker(w)
	got := w.batches(0)
	empty, _, err := new(record.Filter).Apply(nil, got[0], record.Retention{Keep: func(record.View) bool { return false }, KeepEmpty: true})
	if err != nil {
		t.Fatal(err)
	}
	got[0] = empty
	err = w.log.Extent(0).Rewrite(w.nowMs, func(write func([]byte) error) error {
		return write(slices.Concat(got[:len(got)-1]...)) // the last is in the active segment
	})
	if err != nil {
		t.Fatal(err)
	}
	follower, err := partlog.Open(partlog.Options{FS: vfs.NewMem(), Dir: partition, Config: w.config, NowMs: w.nowMs})
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range got {
		if _, err := follower.AppendAsFollower(b, w.nowMs); err != nil {
			t.Errorf("a follower does not take the batch at %d: %v", b.BaseOffset(), err)
		}
	}
	follower.Discard()
	w.log.Discard()
	for _, name := range snapshots(t, w) {
		if err := w.fs.Remove(partition + "/" + name); err != nil {
			t.Fatal(err)
		}
	}
	w.reopen(partlog.Options{RecoveryPoint: w.log.LogEndOffset()})
	w.expect("3:z=1 4:z=1")
}

// snapshots lists the producer snapshots, which would let a restart skip the log replay.
func snapshots(t *testing.T, w *world) (names []string) {
	t.Helper()
	entries, err := w.fs.ReadDir(partition)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), segment.SnapshotSuffix) {
			names = append(names, e.Name())
		}
	}
	return names
}

// Without room for a spill file, a full offset map compacts as much as fits, and loses nothing after that.
func TestClean_FullMap_ContinuesLater(t *testing.T) {
	w := newWorld(t, vfs.NewMem())
	for round := range 3 {
		for key := range 40 {
			w.put(fmt.Sprint("k", key), fmt.Sprint(round))
		}
		w.roll()
	}
	w.put("z", "1")
	w.mapBytes, w.disk.free = 30*entryBytes, noRoom // 27 keys
	w.clean()
	want(t, "the end of the first pass", w.cleanedTo, 27)
	for times, before := 0, int64(-1); w.cleanedTo < 120; times++ {
		if w.cleanedTo <= before && times > 0 || times > 10 {
			t.Fatalf("no progress at %d", w.cleanedTo)
		}
		before = w.cleanedTo
		w.clean()
		w.check(w.log, w.cleanedTo)
	}
	if got := records(t, w.batches(0)); len(got) != 41 {
		t.Errorf("%d records are left, want 41: %s", len(got), describeRecords(got))
	}
}

// TestClean_Chaos_Model: transactions, codecs, tombstones, spill files, passes, restarts.
func TestClean_Chaos_Model(t *testing.T) {
	for seed := range uint64(30) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 1))
			w := newWorld(t, vfs.NewMem())
			w.config.SegmentBytes = 500 + r.IntN(4000)
			w.config.IndexIntervalBytes = r.IntN(500)
			for range 6 {
				w.chaos(r, 40)
				w.mapBytes, w.disk.free = 1<<20, nil
				if r.IntN(3) > 0 {
					w.mapBytes = int64(4+r.IntN(20)) * entryBytes
				}
				if r.IntN(2) == 0 {
					w.disk.free = noRoom
				}
				w.clean()
				w.check(w.log, w.cleanedTo)
				w.everyOffset()
				if r.IntN(3) == 0 {
					if err := w.log.Close(); err != nil {
						t.Fatal(err)
					}
					w.reopen(partlog.Options{CleanShutdown: true})
					w.check(w.log, w.cleanedTo)
				}
				if _, err := w.log.Retain(w.nowMs, w.highWatermark()); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

// everyOffset reads from each offset, including gaps, and expects the batch that covers or follows it.
func (w *world) everyOffset() {
	w.t.Helper()
	all := w.batches(0)
	for offset := int64(0); offset < w.log.LogEndOffset(); offset++ {
		for len(all) > 0 && all[0].NextOffset() <= offset {
			all = all[1:]
		}
		s, err := w.log.Read(offset, 1, true, w.log.LogEndOffset())
		if err != nil {
			w.t.Fatal(err)
		}
		header := make(record.Batch, record.HeaderBytes)
		if _, err := s.File.ReadAt(header, s.Position); err != nil {
			w.t.Fatal(err)
		}
		s.Close()
		if header.BaseOffset() != all[0].BaseOffset() {
			w.t.Fatalf("read at %d gives the batch at %d, want %d", offset, header.BaseOffset(), all[0].BaseOffset())
		}
	}
}

// A damaged batch must not get a new checksum.
func TestClean_DamagedBatch_IsUncleanable(t *testing.T) {
	mem := vfs.NewMem()
	w := newWorld(t, mem)
	w.put("a", "1")
	second := w.put("a", "2", "b", "1")
	w.roll()
	w.put("z", "1")
	f, err := mem.OpenFile(partition+"/00000000000000000000.log", os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	size, err := f.Size()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte{'!'}, size-1); err != nil {
		t.Fatal(err)
	}
	_, _, err = (&Cleaner{Pace: unpaced}).Clean(w.task(w.candidate()))
	var bad *Uncleanable
	if !errors.As(err, &bad) || bad.SegmentBaseOffset != 0 || bad.Position != int64(len(w.original(second-1))) {
		t.Fatalf("%v", err)
	}
}

func (w *world) deleteBelow(offset int64) error {
	if err := w.log.AdvanceLogStartOffset(offset); err != nil {
		return err
	}
	_, err := w.log.Retain(w.nowMs, w.highWatermark())
	return err
}

// A concurrent truncation, or the deletion of a segment that is being rewritten, aborts the compaction.
func TestClean_ConcurrentChange_Aborts(t *testing.T) {
	const indexing, rewriting = 1, 3 // each of the two closed segments takes one read
	for name, c := range map[string]struct {
		atPace int
		change func(*world) error
	}{
		"truncated":    {indexing, func(w *world) error { return w.log.TruncateTo(1) }},
		"started over": {indexing, func(w *world) error { return w.log.TruncateFullyAndStartAt(100) }},
		"deleted":      {rewriting, func(w *world) error { return w.deleteBelow(4) }},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, vfs.NewMem())
			w.put("a", "1", "a", "2")
			w.roll()
			w.put("a", "3")
			w.roll()
			w.put("a", "4")
			w.put("z", "1")
			paces := 0
			cleaner := &Cleaner{Pace: func(int) error {
				paces++
				if paces != c.atPace {
					return nil
				}
				return c.change(w)
			}}
			if _, _, err := cleaner.Clean(w.task(w.candidate())); !errors.Is(err, partlog.ErrChanged) {
				t.Fatalf("%v", err)
			}
			entries, err := w.fs.ReadDir(partition)
			if err != nil {
				t.Fatal(err)
			}
			for _, e := range entries {
				if name := e.Name(); len(name) > 8 && name[len(name)-8:] == ".cleaned" {
					t.Errorf("%s is left", name)
				}
			}
		})
	}
}

// An abort from Pace, at any point, leaves the log unchanged.
func TestClean_Stopped_LeavesTheLogAsItWas(t *testing.T) {
	withEitherMap(t, testStopped)
}

func testStopped(t *testing.T, mapBytes int64) {
	stop := errors.New("stop")
	for n := range 1000 {
		w := newWorld(t, vfs.NewMem())
		w.config.SegmentBytes, w.mapBytes = 2000, mapBytes
		w.chaos(rand.New(rand.NewPCG(7, 7)), 60)
		for id := range record.ProducerID(3) {
			w.end(id+1, true)
		}
		w.roll()
		paces := 0
		cleaner := &Cleaner{BufferBytes: 600, Pace: func(int) error {
			if paces++; paces > n {
				return stop
			}
			return nil
		}}
		_, _, err := cleaner.Clean(w.task(w.candidate()))
		w.check(w.log, 0)
		w.expectNoTemporaryFile()
		if err == nil {
			if n < 10 {
				t.Errorf("stopped only %d times", n)
			}
			return
		}
		if !errors.Is(err, stop) {
			t.Fatal(err)
		}
		// Data buffered by the aborted run must not appear in the next one.
		cleaner.Pace = unpaced
		to, _, err := cleaner.Clean(w.task(w.candidate()))
		if err != nil {
			t.Fatal(err)
		}
		w.check(w.log, to)
	}
	t.Fatal("never came to the end")
}

// A full offset map leaves the first dirty offset inside a segment. If that segment is not
// cleanable afterwards, the dirty range is negative.
func TestClean_NothingCleanable_ChangesNothing(t *testing.T) {
	w := newWorld(t, vfs.NewMem())
	w.chaos(rand.New(rand.NewPCG(1, 1)), 100)
	w.roll()
	task := w.task(Candidate{FirstDirtyOffset: 90, FirstUncleanableOffset: 0})
	to, stats, err := (&Cleaner{Pace: unpaced}).Clean(task)
	if to != 90 || stats != (Stats{}) || err != nil {
		t.Errorf("cleaned to %d, %+v, %v; want 90 and no work", to, stats, err)
	}
}
