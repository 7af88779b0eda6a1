package compact

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"syscall"
	"testing"

	"sluice/protocol/record"
	"sluice/storage/partlog"
	"sluice/storage/segment"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

const spillName = partition + "/00000000000000000000.keys.deleted"

// withEitherMap runs a test with an offset map that holds all of the 20 keys of chaos, and with one
// that needs a spill file.
func withEitherMap(t *testing.T, test func(t *testing.T, mapBytes int64)) {
	t.Run("in memory", func(t *testing.T) { test(t, 1<<20) })
	t.Run("spilled", func(t *testing.T) { test(t, 16*entryBytes) })
}

// spillBytes returns the size of the spill file, or -1 if there is none.
func (w *world) spillBytes() int64 {
	info, err := w.fs.Stat(spillName)
	if err != nil {
		return -1
	}
	return info.Size()
}

func (w *world) expectNoTemporaryFile() {
	w.t.Helper()
	if w.spillBytes() >= 0 {
		w.t.Fatal("the spill file is left")
	}
}

// writeTwice writes each key twice in random order, as records of about 100 bytes, and closes the segment.
func (w *world) writeTwice(keys int) {
	w.t.Helper()
	value := bytes.Repeat([]byte{'v'}, 85)
	for numbers := range slices.Chunk(rand.New(rand.NewPCG(1, 1)).Perm(2*keys), min(500, w.config.SegmentBytes/400)) {
		b := record.NewBuilder(record.Unattributed())
		for _, n := range numbers {
			b.Add(record.Record{TimestampMs: w.nowMs, Key: strconv.AppendInt(nil, int64(n%keys), 10), Value: value})
		}
		batch, err := b.Build()
		if err != nil {
			w.t.Fatal(err)
		}
		w.add(batch, record.Client)
	}
	w.roll()
}

// cleanWatched compacts the log, and calls watch after each of the cleaner's reads and writes.
func (w *world) cleanWatched(watch func(bytes int)) error {
	cleaner := &Cleaner{BufferBytes: 1000, Pace: func(bytes int) error {
		watch(bytes)
		return nil
	}}
	to, stats, err := cleaner.Clean(w.task(w.candidate()))
	if err == nil {
		w.cleanedTo, w.stats = to, stats
	}
	return err
}

// The size of the map has no effect on the log, through any history of transactions and tombstones.
func TestSpill_LeavesWhatALargeMapDoes(t *testing.T) {
	for seed := range uint64(40) {
		large, tiny := newWorld(t, vfs.NewMem()), newWorld(t, vfs.NewMem())
		tiny.mapBytes = int64(1+seed%10) * entryBytes
		for round := range uint64(6) {
			for _, w := range []*world{large, tiny} {
				w.chaos(rand.New(rand.NewPCG(seed, round)), 40)
				w.clean()
			}
			if tiny.cleanedTo != large.cleanedTo || !bytes.Equal(slices.Concat(tiny.batches(0)...), slices.Concat(large.batches(0)...)) {
				t.Fatalf("seed %d, round %d: the logs differ; they are clean to %d and %d", seed, round, tiny.cleanedTo, large.cleanedTo)
			}
			tiny.expectNoTemporaryFile()
		}
	}
}

// With 10 or 200 times the keys that fit the map, the cleaner writes less than the log has. Pace counts
// every byte of the segments and of the spill file.
func TestSpill_WritesLessThanTheLog(t *testing.T) {
	for _, keys := range []int{900, 18_000} {
		w := newWorld(t, vfs.NewMem())
		w.config.SegmentBytes, w.mapBytes = 64<<10, 100*entryBytes
		w.writeTwice(keys)
		logBytes := w.log.SizeBytes()
		var paced, spilled int64
		err := w.cleanWatched(func(bytes int) {
			paced += int64(bytes)
			spilled = max(spilled, w.spillBytes())
		})
		want(t, "error, end and records", []any{err, w.cleanedTo, w.stats.KeptRecords}, []any{nil, 2 * keys, keys})
		spilled += int64(keys) * survivorBytes
		if written := spilled + w.stats.WrittenBytes; written > logBytes {
			t.Errorf("%d keys: wrote %d bytes for a log of %d", keys, written, logBytes)
		}
		want(t, "paced bytes", paced, 2*logBytes+w.stats.WrittenBytes+2*spilled)
		want(t, "utilization", w.stats.MapUtilization, 0.9)
	}
}

// However often they are written, as many keys as the map holds need no file.
func TestSpill_NoFileWhileTheKeysFit(t *testing.T) {
	for keys, spills := range map[int]bool{90: false, 91: true} {
		w := newWorld(t, vfs.NewMem())
		w.mapBytes = 100 * entryBytes
		w.writeTwice(keys)
		spilled := false
		err := w.cleanWatched(func(int) { spilled = spilled || w.spillBytes() >= 0 })
		want(t, keys, []any{err, spilled, w.stats.KeptRecords}, []any{nil, spills, keys})
	}
}

// A pass can end inside a batch. Both parts of that batch must reach a later spill file, each once.
func TestSpill_AfterAPass(t *testing.T) {
	w := newWorld(t, vfs.NewMem())
	w.put("a", "1", "b", "1", "c", "1", "d", "1", "e", "1", "a", "2")
	w.put("f", "1", "g", "1", "h", "1", "b", "2")
	w.roll()
	w.mapBytes, w.disk.free = tinyMapBytes, noRoom
	w.clean()
	want(t, "the end of the pass", w.cleanedTo, 4)
	w.disk.free = nil
	var spilled int64
	want(t, "error", w.cleanWatched(func(int) { spilled = max(spilled, w.spillBytes()) }), nil)
	want(t, "entries", spilled/entryBytes, 10)
	w.expect("2:c=1 3:d=1 4:e=1 5:a=2 6:f=1 7:g=1 8:h=1 9:b=2")
}

// One run spans at most 2^32 offsets, and a log that was compacted before can span more.
func TestSpill_OffsetsFarApart(t *testing.T) {
	w := newWorld(t, vfs.NewMem())
	for i, key := range []string{"a", "b", "a", "c"} {
		b, err := record.NewBuilder(record.Unattributed()).Add(record.Record{Key: []byte(key), Value: []byte("v")}).Build()
		want(t, "building", err, nil)
		b.SetBaseOffset(int64(i) * math.MaxUint32)
		_, err = w.log.AppendAsFollower(b, w.nowMs)
		want(t, "appending", err, nil)
	}
	w.roll()
	w.clean()
	w.expect("4294967295:b=v 8589934590:a=v 12884901885:c=v")
}

// The file leaves free what the rewrite may need, and half of the rest. Otherwise the cleaner makes one
// pass, and removes the file before that pass writes.
func TestSpill_NeedsRoom(t *testing.T) {
	const keys, needed = 10, 10 * entryBytes
	for name, c := range map[string]struct {
		spare, cleanedTo int64
	}{
		"just enough":            {2 * needed, keys},
		"none for the last run":  {2*needed - 1, 4},
		"none for the first run": {0, 4},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, vfs.NewMem())
			for key := range keys {
				w.put(fmt.Sprint(key), "v")
			}
			w.roll()
			logBytes := w.log.SizeBytes()
			w.mapBytes, w.disk.free = tinyMapBytes, func() int64 { return logBytes + c.spare - max(w.spillBytes(), 0) }
			fileAtTheEnd := false
			err := w.cleanWatched(func(int) { fileAtTheEnd = w.spillBytes() >= 0 })
			want(t, "error, end and file", []any{err, w.cleanedTo, fileAtTheEnd}, []any{nil, c.cleanedTo, c.cleanedTo == keys})
		})
	}
}

// A quota can end before the free space that the disk reports, and that space can be unknown.
func TestSpill_DiskBecomesFull_MakesAPass(t *testing.T) {
	for _, full := range []bool{true, false} {
		faults := errorfs.Wrap(vfs.NewMem(), nil)
		w := newWorld(t, faults)
		w.put("a", "1", "a", "2", "b", "1", "c", "1", "d", "1", "e", "1")
		w.roll()
		w.mapBytes, w.disk.free = tinyMapBytes, func() int64 { return -1 }
		faults.SetInject(func(op errorfs.Op, name string, _ int) error {
			if full && name == spillName && op == errorfs.OpWrite {
				return syscall.ENOSPC
			}
			return nil
		})
		w.clean()
		want(t, full, w.cleanedTo, map[bool]int{true: 5, false: 6}[full])
		w.expect("1:a=2 2:b=1 3:c=1 4:d=1 5:e=1")
	}
}

// A bit that changes in the file, at any time, removes no key's latest record.
func TestSpill_DamagedFile_LosesNothing(t *testing.T) {
	noticed := 0
	for at, reached := 1, true; reached; at++ {
		w := newWorld(t, vfs.NewMem())
		w.config.SegmentBytes, w.mapBytes = 1000, tinyMapBytes
		w.writeTwice(12)
		paces := 0
		err := w.cleanWatched(func(int) {
			paces++
			if paces == at && w.spillBytes() > 0 {
				w.damageSpill(w.spillBytes() - 4*entryBytes)
			}
		})
		if errors.Is(err, errSpillChanged) {
			noticed++
		} else if err != nil {
			t.Fatal(err)
		}
		w.check(w.log, w.cleanedTo)
		w.clean()
		w.check(w.log, w.cleanedTo)
		reached = paces >= at
	}
	if noticed == 0 {
		t.Error("no damage was noticed")
	}
}

// damageSpill changes one bit in every 4 bytes of the spill file, from a position on.
func (w *world) damageSpill(position int64) {
	f, err := w.fs.OpenFile(spillName, os.O_RDWR, 0)
	if err != nil {
		w.t.Fatal(err)
	}
	defer f.Close()
	content := make([]byte, w.spillBytes()-position)
	want(w.t, "reading", vfs.ReadFull(f, content, position), nil)
	for i := 0; i < len(content); i += 4 {
		content[i] ^= 8
	}
	_, err = f.WriteAt(content, position)
	want(w.t, "writing", err, nil)
}

// Opening the log again after a full disk removes the file under a running compaction.
func TestSpill_Removal(t *testing.T) {
	for cause, reported := range map[error]bool{os.ErrNotExist: false, syscall.EIO: true} {
		faults := errorfs.Wrap(vfs.NewMem(), nil)
		w := newWorld(t, faults)
		w.mapBytes = tinyMapBytes
		w.writeTwice(5)
		faults.SetInject(func(op errorfs.Op, name string, _ int) error {
			if name == spillName && op == errorfs.OpRemove {
				return cause
			}
			return nil
		})
		want(t, cause, w.cleanWatched(func(int) {}) != nil, reported)
	}
}

// spillOf returns a file with runs of so many distinct keys, and the largest I/O since the last call.
func spillOf(t *testing.T, runs, keys int) (f *spillFile, largest func() int) {
	most := 0
	f = &spillFile{cleaning: newWorld(t, vfs.NewMem()).log.StartCleaning(), pace: func(bytes int) error {
		most = max(most, bytes)
		return nil
	}}
	for r := range runs {
		m := newOffsetMap(2*keys, keys)
		for offset := r * keys; offset < (r+1)*keys; offset++ {
			m.put(fmt.Append(nil, offset), int64(offset))
		}
		want(t, "appending", f.append(m), nil)
	}
	return f, func() int {
		defer func() { most = 0 }()
		return most
	}
}

func TestSpill_BuffersFollowTheMemory(t *testing.T) {
	const runs = 2 // each has a buffer for reading and one for writing
	for memoryBytes, bufferBytes := range map[int64]int{0: minSpillBufferBytes, 4 * 4096: 4096, 1 << 30: maxSpillBufferBytes} {
		f, largest := spillOf(t, runs, 40_000)
		want(t, "the largest write of a run", largest(), maxSpillBufferBytes)
		want(t, "merging", merge(f, memoryBytes), nil)
		want(t, memoryBytes, largest(), bufferBytes)
	}
}

func TestSurvivors_LoadsOneRunAtATime(t *testing.T) {
	f, _ := spillOf(t, 3, 10)
	want(t, "merging", merge(f, 0), nil)
	s := &survivors{file: f, unread: f.runs}
	b, err := record.NewBuilder(record.Unattributed()).Add(record.Record{}).Build()
	want(t, "building", err, nil)
	for offset := range int64(30) {
		b.SetBaseOffset(offset)
		want(t, offset, []any{s.prepare(b), s.batch, len(s.loaded)}, []any{nil, []int64{offset}, 10})
	}
}

// Another key may share the first half of a key's hash.
func TestMerge_ComparesTheWholeHash(t *testing.T) {
	f, _ := spillOf(t, 0, 0)
	for first, entries := range [][]mapEntry{{{7, 1, 1}}, {{7, 2, 1}}, {{7, 1, 1}}} {
		want(t, "appending", f.append(&offsetMap{table: entries, count: 1, first: int64(first)}), nil)
	}
	want(t, "merging", merge(f, 0), nil)
	want(t, "survivors", []int{f.runs[0].count, f.runs[1].count, f.runs[2].count}, "[0 1 1]")
}

// The checksum of such a batch is right. No segment may be rewritten by an index that lacks its records.
func TestIndex_UnreadableRecords_AreUncleanable(t *testing.T) {
	w := newWorld(t, vfs.NewMem())
	b, err := record.NewBuilder(record.Unattributed()).Add(record.Record{Key: []byte("a")}).Build()
	want(t, "building", err, nil)
	b[record.HeaderBytes] = 0x7e // the record's length
	const crcAt, attributesAt = 17, 21
	binary.BigEndian.PutUint32(b[crcAt:], crc32.Checksum(b[attributesAt:], crc32.MakeTable(crc32.Castagnoli)))
	_, err = w.log.AppendAsFollower(b, w.nowMs)
	want(t, "appending", err, nil)
	w.roll()
	_, _, err = (&Cleaner{Pace: unpaced, in: make([]byte, minBufferBytes)}).index(w.log.StartCleaning(), nil, w.task(w.candidate()))
	want(t, err, errors.As(err, new(*Uncleanable)), true)
}

// With cleanup.policy=compact,delete, retention can delete the oldest segment during every compaction.
func TestClean_RetentionDuringIndexing_GoesOn(t *testing.T) {
	withEitherMap(t, func(t *testing.T, mapBytes int64) {
		w := newWorld(t, vfs.NewMem())
		w.mapBytes = mapBytes
		w.put("old", "1")
		w.roll()
		w.clean()
		w.writeTwice(20)
		err := w.cleanWatched(func(int) { want(t, "deleting", w.deleteBelow(1), nil) })
		want(t, "error, end and records", []any{err, w.cleanedTo, len(records(t, w.batches(1)))}, "[<nil> 41 20]")
	})
}

// Retention renames a segment before the log stops listing it and its aborted transactions. The later
// transactions of their producer must not count as aborted.
func TestClean_AbortInADeletedSegment_HidesNoCommit(t *testing.T) {
	w := newWorld(t, vfs.NewMem())
	w.mapBytes = tinyMapBytes
	w.send(7, true, 0, "a", "aborted")
	w.end(7, false)
	w.roll()
	w.send(7, true, 0, "a", "committed")
	w.end(7, true)
	w.put("b", "1", "c", "1", "d", "1", "e", "1", "f", "1")
	w.roll()
	segments, _ := w.log.Closed()
	want(t, "deleting", segments[0].MarkDeleted(segment.FailIfMissing), nil)
	w.clean()
	want(t, "records", describeRecords(records(t, w.batches(2))), "2:a=committed 4:b=1 5:c=1 6:d=1 7:e=1 8:f=1")
}

// Retention deletes a random part of the log at a random read. No record above it is lost.
func TestSpill_RetentionAtAnyTime_Model(t *testing.T) {
	for seed := range uint64(100) {
		r := rand.New(rand.NewPCG(seed, 5))
		w, whole := newWorld(t, vfs.NewMem()), newWorld(t, vfs.NewMem())
		w.mapBytes = tinyMapBytes
		for _, w := range []*world{w, whole} {
			w.chaos(rand.New(rand.NewPCG(seed, 6)), 30)
			w.clean()
			w.chaos(rand.New(rand.NewPCG(seed, 7)), 30)
		}
		whole.clean()
		below, pacesLeft := r.Int64N(w.log.LastStableOffset(w.highWatermark())+1), 1+r.IntN(100)
		err := w.cleanWatched(func(int) {
			pacesLeft--
			if pacesLeft == 0 {
				want(t, "deleting", w.deleteBelow(below), nil)
			}
		})
		if err != nil && !errors.Is(err, partlog.ErrChanged) {
			t.Fatalf("seed %d: %v", seed, err)
		}
		left := records(t, w.batches(below))
		for _, kept := range records(t, whole.batches(below)) {
			if !slices.ContainsFunc(left, func(r record.Record) bool { return r.Offset == kept.Offset }) {
				t.Fatalf("seed %d: offset %d is lost after a deletion below %d", seed, kept.Offset, below)
			}
		}
	}
}
