package partlog

import (
	"bytes"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"sluice/protocol/compress"
	"sluice/protocol/record"
	"sluice/storage/producer"
	"sluice/storage/segment"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

func init() {
	// The default of 100 runs is for a longer test; the flag still works.
	if f := flag.Lookup("rapid.checks"); f != nil {
		_ = f.Value.Set("40")
	}
}

// model is the expected log: its batches, oldest first. It keeps those before start, because a
// crash can restore them.
type model struct {
	batches    []record.Batch
	start, end int64
	partial    bool // earlier batches were deleted, and may still affect the producer state
}

func (m *model) clone() model {
	return model{slices.Clone(m.batches), m.start, m.end, m.partial}
}

func (m *model) append(b record.Batch) {
	m.batches = append(m.batches, slices.Clone(b))
	m.end = b.NextOffset()
}

func (m *model) truncate(offset int64) {
	if offset >= m.end {
		return
	}
	for len(m.batches) > 0 && m.batches[len(m.batches)-1].NextOffset() > offset {
		m.batches = m.batches[:len(m.batches)-1]
	}
	m.end, m.start = offset, min(m.start, offset)
}

// from lists the batches that end after an offset.
func (m *model) from(offset int64) []record.Batch {
	i := slices.IndexFunc(m.batches, func(b record.Batch) bool { return b.NextOffset() > offset })
	if i < 0 {
		return nil
	}
	return m.batches[i:]
}

// checked is a log under test with its model. It simulates a crash after a random sample of file
// operations.
type checked struct {
	t    *rapid.T
	mem  *vfs.Mem
	fs   *errorfs.FS
	log  *Log
	c    *Config
	m    model
	now  int64
	rand *rand.Rand

	// The checkpointed offsets.
	savedStart, savedRecovery int64
	flushed                   int64 // records below it survive a crash
	crashes                   []*vfs.Mem
	sequences                 map[record.ProducerID]int32
	inTxn                     map[record.ProducerID]bool
	epoch                     record.LeaderEpoch

	deferred bool     // background work is queued until an operation runs it
	tasks    []func() // the queued work
}

// The values of Options.CleanShutdown.
const afterCleanStop, afterCrash = true, false

func (k *checked) options(fs vfs.FS, clean bool) Options {
	return Options{FS: fs, Dir: "/data/topic-0", Config: k.c, LogStartOffset: k.savedStart, RecoveryPoint: k.savedRecovery, CleanShutdown: clean,
		NowMs: k.now, Handles: segment.NewHandles(4)}
}

func (k *checked) open(clean bool) {
	k.tasks = nil
	k.fs = errorfs.Wrap(k.mem, nil)
	k.fs.SetInject(func(op errorfs.Op, _ string, _ int) error {
		if op.Mutates() && k.rand.IntN(4) == 0 {
			k.crashes = append(k.crashes, k.mem.CrashClone(vfs.CrashConfig{Rand: k.rand}))
		}
		return nil
	})
	o := k.options(k.fs, clean)
	if k.deferred {
		o.Background = func(task func()) { k.tasks = append(k.tasks, task) }
	}
	l, err := Open(o)
	if err != nil {
		k.t.Fatalf("open: %v", err)
	}
	k.log = l
}

// do runs an operation whose result is after, and checks the crashes that occurred within it.
func (k *checked) do(after model, op func() error) {
	before, flushed := k.m.clone(), k.flushed
	if err := op(); err != nil {
		k.t.Fatal(err)
	}
	k.m = after
	flushed = min(flushed, after.end)
	k.crashes = append(k.crashes, k.mem.CrashClone(vfs.CrashConfig{Rand: k.rand}))
	for _, c := range k.crashes {
		k.checkCrash(c, before, after, flushed)
	}
	k.crashes = nil
}

// checkCrash opens a crashed log. It must match the model before or after the operation, except
// that unflushed batches may be missing and deleted ones may reappear.
func (k *checked) checkCrash(mem *vfs.Mem, before, after model, flushed int64) {
	l, err := Open(k.options(mem, afterCrash))
	if err != nil {
		k.t.Fatalf("open after a crash: %v", err)
	}
	defer l.Discard()
	if lost := l.Losses(); lost != nil {
		k.t.Fatalf("a crash is taken for a loss: %v", lost)
	}
	got := readAll(k.t, l)
	if err := compareCrashed(l, got, before, flushed); err != nil {
		if err2 := compareCrashed(l, got, after, flushed); err2 != nil {
			k.t.Logf("checkpoints: start %d, recovery point %d; flushed %d", k.savedStart, k.savedRecovery, flushed)
			k.t.Fatalf("after a crash, neither as before (%v) nor as after the operation (%v)", err, err2)
		}
	}
	checkState(k.t, l, model{got, l.LogStartOffset(), l.LogEndOffset(), true})
}

func compareCrashed(l *Log, got []record.Batch, want model, flushed int64) error {
	wanted := want.from(max(want.start, l.LogStartOffset()))
	if len(got) > 0 {
		wanted = want.from(got[0].BaseOffset())
	}
	if len(got) > len(wanted) {
		return fmt.Errorf("%d batches instead of %d from %d on", len(got), len(wanted), got[0].BaseOffset())
	}
	for i, b := range got {
		if !bytes.Equal(b, wanted[i]) {
			return fmt.Errorf("batch at %d is not the one at %d", b.BaseOffset(), wanted[i].BaseOffset())
		}
	}
	// Batches are only missing at the end.
	if missing := wanted[len(got):]; len(missing) > 0 && missing[0].NextOffset() <= flushed {
		return fmt.Errorf("batch at %d is missing, flushed up to %d", missing[0].BaseOffset(), flushed)
	}
	first := want.from(max(want.start, l.LogStartOffset()))
	if len(first) > 0 && len(got) > 0 && got[0].BaseOffset() > first[0].BaseOffset() {
		return fmt.Errorf("begins with %d instead of %d", got[0].BaseOffset(), first[0].BaseOffset())
	}
	return nil
}

func (k *checked) config(r *rapid.T) *Config {
	c := DefaultConfig()
	c.SegmentBytes = rapid.SampledFrom([]int{750, 2000, 1 << 20}).Draw(r, "segment.bytes")
	c.IndexIntervalBytes = rapid.SampledFrom([]int{0, 100, 4096}).Draw(r, "index.interval.bytes")
	c.SegmentIndexBytes = rapid.SampledFrom([]int{64, 1 << 20}).Draw(r, "segment.index.bytes")
	c.SegmentMs = rapid.SampledFrom([]int64{50, 1 << 40}).Draw(r, "segment.ms")
	c.RetentionMs = 200
	c.RetentionBytes = rapid.SampledFrom([]int64{-1, 1500}).Draw(r, "retention.bytes")
	c.FileDeleteDelayMs = rapid.SampledFrom([]int64{0, 100}).Draw(r, "file.delete.delay.ms")
	return c
}

func (k *checked) batch(t *rapid.T, o record.BuilderOptions) record.Batch {
	b := record.NewBuilder(o)
	for range rapid.IntRange(1, 4).Draw(t, "records") {
		at := k.now + rapid.Int64Range(-30, 30).Draw(t, "time")
		b.Add(record.Record{TimestampMs: at, Value: bytes.Repeat([]byte{'x'}, rapid.IntRange(0, 150).Draw(t, "size"))})
	}
	batch, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return batch
}

func (k *checked) leaderAppend(t *rapid.T, b record.Batch, o Origin) {
	want := slices.Clone(b)
	want.SetBaseOffset(k.m.end)
	want.SetLeaderEpoch(k.epoch)
	after := k.m.clone()
	after.append(want)
	k.do(after, func() error {
		info, err := k.log.AppendAsLeader(b, k.epoch, o, k.now)
		if err == nil && (info.BaseOffset != want.BaseOffset() || info.LastOffset != want.LastOffset() || info.Duplicate) {
			return fmt.Errorf("appended as %+v, want %d to %d", info, want.BaseOffset(), want.LastOffset())
		}
		return err
	})
}

func unattributed() record.BuilderOptions {
	return record.BuilderOptions{ProducerID: record.NoProducerID, ProducerEpoch: record.NoProducerEpoch, BaseSequence: record.NoSequence, LeaderEpoch: record.NoLeaderEpoch}
}

// save writes the checkpoint files.
func (k *checked) save() {
	k.savedStart, k.savedRecovery = k.log.LogStartOffset(), k.log.RecoveryPoint()
}

func (k *checked) reopened() {
	k.m.start, k.m.end = k.log.LogStartOffset(), k.log.LogEndOffset()
	k.m.partial = k.m.partial || k.m.start > 0
	// A producer that the log has forgotten keeps its sequence, as a client does. Otherwise it would number two
	// batches alike, and a crash can bring back the first one by restoring an earlier log start offset.
	k.inTxn = map[record.ProducerID]bool{}
	for _, s := range k.log.ActiveProducers(k.now) {
		k.sequences[s.ProducerID] = s.LastSequence + 1
		k.inTxn[s.ProducerID] = s.CurrentTxnFirstOffset >= 0
	}
}

// TestLog_Model runs random operations against a model, and checks a crash at any write.
func TestLog_Model(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		seed := rapid.Uint64().Draw(t, "seed")
		k := &checked{t: t, mem: vfs.NewMem(), now: 10_000, rand: rand.New(rand.NewPCG(seed, 1)), sequences: map[record.ProducerID]int32{}, inTxn: map[record.ProducerID]bool{}}
		k.c = k.config(t)
		k.mem.SetRules(vfs.Rules{WindowsSharing: rapid.Bool().Draw(t, "windows")})
		k.mem.SetClock(func() int64 { return k.now })
		if err := k.mem.MkdirAll("/data/topic-0", 0o755); err != nil {
			t.Fatal(err)
		}
		for _, dir := range []string{"/", "/data"} {
			if err := k.mem.SyncDir(dir); err != nil {
				t.Fatal(err)
			}
		}
		k.deferred = rapid.Bool().Draw(t, "deferred")
		k.open(afterCrash)
		t.Repeat(map[string]func(*rapid.T){
			"": func(t *rapid.T) {
				checkReads(t, k.log, k.m, k.rand)
				checkState(t, k.log, k.m)
			},
			"append": func(t *rapid.T) {
				o := unattributed()
				o.Codec = rapid.SampledFrom([]compress.Codec{compress.None, compress.None, compress.Zstd}).Draw(t, "codec")
				k.leaderAppend(t, k.batch(t, o), Client)
			},
			"append idempotent": func(t *rapid.T) {
				id := record.ProducerID(rapid.IntRange(1, 3).Draw(t, "producer"))
				o := record.BuilderOptions{ProducerID: id, BaseSequence: k.sequences[id]}
				b := k.batch(t, o)
				k.sequences[id] = b.LastSequence() + 1
				k.leaderAppend(t, b, Client)
			},
			"append in transaction": func(t *rapid.T) {
				id := record.ProducerID(rapid.IntRange(11, 13).Draw(t, "producer"))
				o := record.BuilderOptions{ProducerID: id, BaseSequence: k.sequences[id], Transactional: true}
				b := k.batch(t, o)
				k.sequences[id], k.inTxn[id] = b.LastSequence()+1, true
				k.leaderAppend(t, b, Client)
			},
			"end transaction": func(t *rapid.T) {
				id := record.ProducerID(rapid.IntRange(11, 13).Draw(t, "producer"))
				o := record.BuilderOptions{ProducerID: id, BaseSequence: record.NoSequence, Transactional: true, Control: true}
				m := record.EndTxnMarker{Commit: rapid.Bool().Draw(t, "commit"), CoordinatorEpoch: 7}
				b, err := record.NewBuilder(o).Add(record.ControlRecord(m, k.now)).Build()
				if err != nil {
					t.Fatal(err)
				}
				k.inTxn[id] = false
				if !slices.ContainsFunc(k.log.ActiveProducers(k.now), func(s producer.State) bool { return s.ProducerID == id }) {
					k.sequences[id] = 0 // after the marker, the log knows the producer and expects its first batch
				}
				k.leaderAppend(t, b, Coordinator)
			},
			"append as follower": func(t *rapid.T) {
				after := k.m.clone()
				var all []byte
				for range rapid.IntRange(1, 3).Draw(t, "batches") {
					b := k.batch(t, unattributed())
					b.SetBaseOffset(after.end + rapid.Int64Range(0, 3).Draw(t, "gap"))
					b.SetLeaderEpoch(k.epoch)
					after.append(b)
					all = append(all, b...)
				}
				k.do(after, func() error {
					_, err := k.log.AppendAsFollower(append(all, all[:rapid.IntRange(0, 60).Draw(t, "rest")]...), k.now)
					return err
				})
			},
			"new leader": func(t *rapid.T) {
				k.epoch++
				k.log.AssignEpochStart(k.epoch, k.log.LogEndOffset())
			},
			"pass time": func(t *rapid.T) { k.now += rapid.Int64Range(1, 100).Draw(t, "ms") },
			"roll": func(t *rapid.T) {
				k.do(k.m, func() error { return k.log.Roll(math.MaxInt64, k.now) })
				k.flushed = k.log.RecoveryPoint()
			},
			"flush": func(t *rapid.T) {
				k.do(k.m, k.log.Flush)
				if n := len(k.m.batches); n > 0 && k.log.RecoveryPoint() < k.m.batches[n-1].NextOffset() {
					t.Fatalf("recovery point is %d after a flush, the end %d", k.log.RecoveryPoint(), k.m.end)
				}
				k.flushed = k.log.RecoveryPoint()
			},
			"background work": func(t *rapid.T) {
				k.do(k.m, func() error {
					for _, task := range k.tasks {
						task()
					}
					k.tasks = nil
					return nil
				})
				k.flushed = max(k.flushed, k.log.RecoveryPoint())
			},
			"save checkpoints": func(t *rapid.T) { k.save() },
			"truncate": func(t *rapid.T) {
				offset := max(0, k.m.end-rapid.Int64Range(-1, 30).Draw(t, "back"))
				after := k.m.clone()
				after.truncate(offset)
				k.do(after, func() error { return k.log.TruncateTo(offset) })
				k.m.start, k.m.end = k.log.LogStartOffset(), k.log.LogEndOffset()
				k.flushed = k.log.RecoveryPoint()
				k.save()
				k.reopened()
			},
			"start over": func(t *rapid.T) {
				if rapid.IntRange(0, 4).Draw(t, "dice") > 0 {
					return
				}
				offset := k.m.end + rapid.Int64Range(0, 10).Draw(t, "forward")
				k.flushed = 0 // everything is being removed, and a crash may leave any prefix
				k.do(model{start: offset, end: offset}, func() error { return k.log.TruncateFullyAndStartAt(offset) })
				k.flushed = offset
				k.save()
				k.reopened()
			},
			"advance log start": func(t *rapid.T) {
				offset := k.m.start + rapid.Int64Range(0, k.m.end-k.m.start).Draw(t, "forward")
				if rapid.IntRange(0, 3).Draw(t, "all") > 0 {
					offset = min(offset, k.m.start+3)
				}
				after := k.m.clone()
				after.start = offset
				k.do(after, func() error { return k.log.AdvanceLogStartOffset(offset) })
			},
			"retain": func(t *rapid.T) {
				after := k.m.clone()
				k.do(after, func() error {
					_, err := k.log.Retain(k.now, k.m.end)
					after.start = k.log.LogStartOffset()
					return err
				})
				k.m.start = k.log.LogStartOffset()
				if rapid.Bool().Draw(t, "save") {
					k.save()
				}
			},
			"restart": func(t *rapid.T) {
				start, end := k.m.start, k.log.LogEndOffset()
				k.do(k.m, k.log.Close)
				k.save()
				k.open(afterCleanStop)
				if k.log.LogStartOffset() != start || k.log.LogEndOffset() > end || len(readAll(t, k.log)) != len(k.m.from(start)) {
					t.Fatalf("log from %d to %d after a restart, was %d to %d", k.log.LogStartOffset(), k.log.LogEndOffset(), start, end)
				}
				k.flushed = k.log.RecoveryPoint()
				k.reopened()
			},
			// Unlike a crash clone, the disk keeps its unsynced state for a later power failure.
			"kill": func(t *rapid.T) {
				k.save()
				k.log.Discard()
				k.do(k.m, func() error {
					k.open(afterCrash)
					return nil
				})
				k.m.start, k.m.end = k.log.LogStartOffset(), k.log.LogEndOffset()
				k.flushed = min(k.flushed, k.log.RecoveryPoint())
				k.reopened()
			},
			"crash": func(t *rapid.T) {
				k.mem = k.mem.CrashClone(vfs.CrashConfig{Rand: k.rand, ProcessOnly: rapid.Bool().Draw(t, "process only")})
				k.open(afterCrash)
				k.crashes = nil
				k.m.start, k.m.end = k.log.LogStartOffset(), k.log.LogEndOffset()
				got := readAll(t, k.log)
				k.m.batches = got
				k.flushed = min(k.flushed, k.log.RecoveryPoint())
				k.reopened()
			},
		})
	})
}
