package replica

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"syscall"
	"testing"

	"sluice/internal/rate"
	"sluice/protocol/logrecord"
	"sluice/protocol/record"
	"sluice/replication/internal/removal"
	"sluice/replication/partition"
	"sluice/storage/checkpoint"
	"sluice/storage/partlog"
	"sluice/storage/segment"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

const (
	replicaWaitMs = 60_000
	boundsFile    = "/d1/t-0/" + removal.File
)

// removalWorld has the compacted partition t-0, whose replicas are on this broker and on broker 2.
type removalWorld struct{ *moveWorld }

func newRemovalWorld(t *testing.T, fsys vfs.FS, leader int32) removalWorld {
	w := removalWorld{&moveWorld{world: newWorld(t, fsys, "/d1", "/d2")}}
	w.configure()
	p := partitionRecord(topicID(1), 0, int32(self), 2)
	p.Leader, p.ISR = leader, []int32{leader}
	w.apply(&logrecord.TopicRecord{Name: "t", TopicID: topicID(1)}, p)
	return w
}

func (w removalWorld) configure() {
	w.compacted("t")
	config := *w.set.options.Broker()
	config.Cleaner.ReplicaWaitMs, config.MoveRate, config.MoveBytes = replicaWaitMs, rate.Unlimited, 300
	w.set.options.Broker = func() *BrokerConfig { return &config }
}

func (w removalWorld) restart() {
	w.world.restart()
	w.configure()
}

func (w removalWorld) elect(leader int32, isr ...int32) {
	change := logrecord.NewPartitionChangeRecord()
	change.TopicID, change.PartitionID, change.Leader, change.ISR = topicID(1), 0, leader, isr
	w.apply(change)
}

// deleteKey writes the key "deleted" at offset 0, and its tombstone at offset 21.
func (w removalWorld) deleteKey() {
	w.put(w.r(), 1, "deleted")
	w.put(w.r(), 20, "a")
	tombstone, err := record.NewBuilder(record.Unattributed()).Add(record.Record{TimestampMs: w.nowMs, Key: []byte("deleted")}).Build()
	w.must(err)
	_, err = w.r().Append(tombstone, anyone, record.Client, w.nowMs)
	w.must(err)
}

// compactAfter lets time pass, and then compacts some new records.
func (w removalWorld) compactAfter(ms int64) {
	w.nowMs += ms
	w.put(w.r(), 20, "a")
	w.must(w.set.CleanNow(w.t.Context()))
}

// expireTombstone compacts until the tombstone is gone, although broker 2 has not fetched it.
func (w removalWorld) expireTombstone() {
	w.compactAfter(0)
	w.compactAfter(replicaWaitMs)
	if w.hasTombstone() {
		w.t.Fatal("a replica that never returns keeps the tombstone")
	}
}

func (w removalWorld) hasTombstone() bool { return slices.Contains(w.scan(w.r()), "") }

func (w removalWorld) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// expectFetch checks how the leader responds to broker 2.
func (w removalWorld) expectFetch(offset int64, want string) {
	w.t.Helper()
	_, epoch := w.r().Leader()
	result, slice, err := w.r().Read(partition.ReadQuery{
		Offset: offset, MaxBytes: 1, AtLeastOne: true, LeaderEpoch: epoch, LastFetchedEpoch: record.NoLeaderEpoch, Isolation: partition.ReadLogEnd,
		Follower: &partition.FollowerFetch{Broker: 2, BrokerEpoch: partition.AnyBrokerEpoch, FetchOffset: offset, NowMs: w.nowMs},
	})
	defer slice.Close()
	got := fmt.Sprint(result.Diverging, slice.Bytes, err)
	switch {
	case errors.As(err, new(*partition.NotLeader)):
		got = "refused"
	case err == nil && slice.Bytes == 0 && result.Diverging != nil && *result.Diverging == removal.StartOver:
		got = "start over"
	case err == nil && result.Diverging == nil && (slice.Bytes > 0 || offset == w.r().LogEndOffset()):
		got = "served"
	}
	if got != want {
		w.t.Errorf("fetch at offset %d: %s, want %s", offset, got, want)
	}
}

// follow appends one record with a key at offset, as fetched from broker 2.
func (w removalWorld) follow(offset, highWatermark int64) error {
	o := record.Unattributed()
	o.BaseOffset, o.LeaderEpoch = offset, 0
	b, err := record.NewBuilder(o).Add(record.Record{TimestampMs: w.nowMs, Key: []byte("k"), Value: []byte("v")}).Build()
	w.must(err)
	_, epoch := w.r().Leader()
	_, err = w.r().AppendFetched(partition.Fetched{LeaderEpoch: epoch, FetchOffset: w.r().LogEndOffset(), Batches: b, HighWatermark: highWatermark}, w.nowMs)
	return err
}

func TestRemoval_LateFollowerStartsOver(t *testing.T) {
	w := newRemovalWorld(t, vfs.NewMem(), int32(self))
	w.deleteKey()
	w.expireTombstone()
	for range 2 {
		w.expectFetch(21, "start over")
		w.expectFetch(22, "served")
		w.expectFetch(0, "served")
		w.expectFetch(21, "served")
		w.restart()
	}
}

func TestRemoval_LeaderWaitsForAFollowerThatMakesProgress(t *testing.T) {
	w := newRemovalWorld(t, vfs.NewMem(), int32(self))
	w.deleteKey()
	for offset := range int64(4) {
		w.expectFetch(offset, "served")
		w.compactAfter(replicaWaitMs)
	}
	w.compactAfter(replicaWaitMs - 1)
	if !w.hasTombstone() {
		t.Fatal("the tombstone is gone")
	}
	w.compactAfter(1)
	w.expectFetch(3, "start over")
}

func TestRemoval_WaitSpansLeaderChangesUntilTheFollowerReturns(t *testing.T) {
	for _, returned := range []bool{false, true} {
		w := newRemovalWorld(t, vfs.NewMem(), int32(self))
		w.deleteKey()
		w.compactAfter(0)
		w.elect(-1, int32(self))
		cleanerLog{w.r()}.KeepFrom() // as a compaction does on any replica
		if returned {
			w.elect(2, 2, int32(self))
		}
		w.elect(int32(self), int32(self))
		w.compactAfter(replicaWaitMs)
		if w.hasTombstone() != returned {
			t.Errorf("the follower returned: %v, but the tombstone is kept: %v", returned, !returned)
		}
	}
}

func TestRemoval_ISRMemberKeepsItsLog(t *testing.T) {
	w := newRemovalWorld(t, vfs.NewMem(), int32(self))
	w.deleteKey()
	w.expireTombstone()
	w.elect(int32(self), int32(self), 2)
	w.expectFetch(5, "refused")
	if followers, _ := w.r().Followers(); followers[0].LogEndOffset != 5 {
		t.Errorf("the leader does not see the follower lag: %+v", followers)
	}
}

// A removal between the admission of a fetch and its read voids the fetch.
func TestRemoval_DuringARead(t *testing.T) {
	for offset, want := range map[int64]string{3: "refused", 4: "served"} {
		faults := errorfs.Wrap(vfs.NewMem(), nil)
		w := newRemovalWorld(t, faults, int32(self))
		w.deleteKey()
		w.must(cleanerLog{w.r()}.Swap(0, 1, func() error { return nil })) // records that nothing is removed
		w.restart()                                                       // so that the read opens its file
		faults.SetInject(func(_ errorfs.Op, name string, _ int) error {
			if strings.HasSuffix(name, ".log") {
				faults.SetInject(nil)
				w.must(cleanerLog{w.r()}.Swap(4, 4, func() error { return nil }))
			}
			return nil
		})
		w.expectFetch(offset, want)
	}
}

func TestRemoval_BoundsAreDurableBeforeTheSwap(t *testing.T) {
	faults := errorfs.Wrap(vfs.NewMem(), nil)
	w := newRemovalWorld(t, faults, int32(self))
	w.deleteKey()
	w.compactAfter(0)
	faults.SetInject(fullFor(removal.File))
	w.compactAfter(replicaWaitMs)
	if !w.hasTombstone() {
		t.Error("the tombstone is gone without a trace")
	}
}

// fullFor fails the writes to the files whose names contain a text.
func fullFor(text string) func(errorfs.Op, string, int) error {
	return func(op errorfs.Op, name string, _ int) error {
		if op.Mutates() && strings.Contains(name, text) {
			return syscall.ENOSPC
		}
		return nil
	}
}

func TestRemoval_SwapAfterATruncationOrDeletion(t *testing.T) {
	w := newRemovalWorld(t, vfs.NewMem(), int32(self))
	w.put(w.r(), 5, "a")
	l, swap := cleanerLog{w.r()}, func() error { return nil }
	if err := l.Swap(0, 6, swap); !errors.Is(err, partlog.ErrChanged) {
		t.Errorf("beyond the high watermark: %v", err)
	}
	w.apply(&logrecord.RemoveTopicRecord{TopicID: topicID(1)})
	wantErr[*partition.Unknown](t, l.Swap(0, 5, swap))
}

func TestRemoval_LogThatWasNeverCompactedAdmitsEveryFollower(t *testing.T) {
	for name, before := range map[string]func(removalWorld){
		"new": func(removalWorld) {},
		"moved": func(w removalWorld) {
			w.must(w.set.MoveReplica("t", 0, "/d2"))
			for w.step() {
			}
		},
		"compaction enabled later": func(w removalWorld) {
			delete(w.configs, "t")
			w.must(w.set.Close())
			w.must(w.fs.Remove(boundsFile))
			w.start()
			if _, err := w.fs.Stat(boundsFile); err == nil {
				w.t.Error("a topic that is not compacted has the file")
			}
			w.configure()
			w.set.Reconfigure()
		},
		"of release 0.5": func(w removalWorld) {
			w.must(w.fs.Remove(boundsFile))
			w.restart()
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newRemovalWorld(t, vfs.NewMem(), int32(self))
			w.put(w.r(), 1, "a")
			before(w)
			w.put(w.r(), 5, "b")
			w.restart()
			w.expectFetch(3, "served")
		})
	}
}

// Kafka or an earlier release has compacted the log, or the file is damaged.
func TestRemoval_WithoutItsFile(t *testing.T) {
	for name, harm := range map[string]func(vfs.FS) error{
		"missing": func(f vfs.FS) error { return f.Remove(boundsFile) },
		"torn":    func(f vfs.FS) error { return checkpoint.WriteFile(f, boundsFile, nil) },
		"damaged": func(f vfs.FS) error { return checkpoint.WriteFile(f, boundsFile, []byte("{")) },
	} {
		t.Run(name, func(t *testing.T) {
			w := newRemovalWorld(t, vfs.NewMem(), int32(self))
			w.deleteKey()
			w.expireTombstone()
			w.must(harm(w.fs))
			w.restart()
			w.expectFetch(w.r().HighWatermark()-1, "start over") // it may also have copied gaps from a leader
			w.expectFetch(w.r().HighWatermark(), "served")

			delete(w.configs, "t") // no longer compacted
			w.must(w.set.Close())
			w.must(harm(w.fs))
			w.start()
			w.expectFetch(w.r().cleanedTo.Load()-1, "start over")
			w.expectFetch(w.r().cleanedTo.Load(), "served")
		})
	}
}

func TestRemoval_HighWatermarkIsNotBelowTheCompactedRange(t *testing.T) {
	mem := vfs.NewMem()
	w := newRemovalWorld(t, mem, int32(self))
	w.deleteKey()
	w.expireTombstone()
	cleanedTo := w.r().cleanedTo.Load()
	w.elect(2, 2)
	w.fs = mem.CrashClone(vfs.CrashConfig{})
	w.start()
	if got := w.r().HighWatermark(); got != cleanedTo {
		t.Errorf("high watermark %d, want %d", got, cleanedTo)
	}
}

func TestRemoval_FollowerInheritsWhatItsLeaderRemoved(t *testing.T) {
	for name, test := range map[string]struct {
		offsets []int64 // the leader's high watermark is 10
		bound   int64
	}{
		"copied whole":                   {[]int64{0, 1, 2, 3, 4, 5, 6, 7, 8, 9}, 0},
		"copied with gaps":               {[]int64{0, 4, 9, 10}, 10},
		"elected before it has the rest": {[]int64{0, 4, 5}, 6},
	} {
		t.Run(name, func(t *testing.T) {
			w := newRemovalWorld(t, vfs.NewMem(), 2)
			for _, offset := range test.offsets {
				w.must(w.follow(offset, 10))
			}
			if test.bound > 0 {
				w.restart()
			}
			w.elect(int32(self), int32(self))
			w.expectFetch(max(test.bound, 1), "served")
			if test.bound > 0 {
				w.restart()
				w.expectFetch(test.bound-1, "start over")
			}
		})
	}
}

func TestRemoval_RestoredLogAdmitsNoLateFollower(t *testing.T) {
	w := newRemovalWorld(t, vfs.NewMem(), 2)
	w.must(w.follow(0, 0))
	b, err := record.NewBuilder(record.Unattributed()).Add(record.Record{Key: []byte("k")}).Build()
	w.must(err)
	b.SetBaseOffset(1)
	b.SetLeaderEpoch(0)
	_, err = w.r().AppendFetched(partition.Fetched{FetchOffset: 1, Batches: b, HighWatermark: 2, EndsBackup: true}, w.nowMs)
	w.must(err)
	w.elect(int32(self), int32(self))
	w.restart()
	w.expectFetch(1, "start over")
	w.expectFetch(2, "start over") // it may lack a marker that came after the backup's end
	w.expectFetch(0, "served")
	w.expectFetch(2, "served")

	w.elect(int32(self), int32(self), 2)
	w.elect(int32(self), int32(self))
	w.expectFetch(1, "start over")
	w.restart()
	w.expectFetch(2, "served")
}

func TestRemoval_CopyOfARestoredLogAdmitsNoLateFollower(t *testing.T) {
	w := newRemovalWorld(t, vfs.NewMem(), 2)
	for offset := range int64(2) {
		b, err := record.NewBuilder(record.Unattributed()).Add(record.Record{Key: []byte("k")}).Build()
		w.must(err)
		b.SetBaseOffset(offset)
		b.SetLeaderEpoch(0)
		_, err = w.r().AppendFetched(partition.Fetched{FetchOffset: offset, Batches: b, HighWatermark: 2, RestoredTo: 2}, w.nowMs)
		w.must(err)
		if got := w.r().removals.bounds.RestoredTo; got != offset+1 {
			t.Fatalf("restored to %d after offset %d", got, offset)
		}
	}
	w.elect(int32(self), int32(self))
	w.restart()
	w.expectFetch(2, "start over")
}

func TestRemoval_RestoredLogServesTheOtherRestoredReplicas(t *testing.T) {
	w := newRemovalWorld(t, vfs.NewMem(), int32(self))
	w.put(w.r(), 2, "a")
	w.elect(int32(self), int32(self), 2)
	w.must(w.r().saveBoundsLocked(removal.Bounds{RemovedTo: 2, CompactedTo: 2, RestoredTo: 2}))
	w.expectFetch(2, "served")
}

// The replica has only copied the gaps, so it has no cleaner checkpoint.
func TestRemoval_NoRewindIntoACopiedCompactedRange(t *testing.T) {
	w := newRemovalWorld(t, vfs.NewMem(), 2)
	w.must(w.follow(4, 5))
	w.must(w.follow(5, 6))
	for keep, want := range map[int64]error{0: ErrNotMirrored, 4: ErrRewritten, 5: ErrNotMirrored} {
		if err := w.r().CheckRewind(keep, 6); !errors.Is(err, want) {
			t.Errorf("to offset %d: %v, want %v", keep, err, want)
		}
	}
}

func TestRemoval_FollowerRecordsAGapBeforeItAppends(t *testing.T) {
	faults := errorfs.Wrap(vfs.NewMem(), nil)
	w := newRemovalWorld(t, faults, 2)
	faults.SetInject(fullFor(removal.File))
	for range 2 {
		wantErr[*partition.StorageFull](t, w.follow(4, 10))
	}
	if end := w.r().LogEndOffset(); end != 0 {
		t.Errorf("the log ends at %d", end)
	}
}

// The leader's gaps outlast a change of cleanup.policy.
func TestRemoval_TopicThatIsNoLongerCompacted(t *testing.T) {
	w := newRemovalWorld(t, vfs.NewMem(), 2)
	delete(w.configs, "t")
	w.must(w.fs.Remove(boundsFile))
	w.set.Reconfigure()
	w.must(w.follow(0, 5))
	if _, err := w.fs.Stat(boundsFile); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a log without gaps has the file: %v", err)
	}
	w.must(w.follow(4, 5))
	if s := (scrubbed{w.r()}); !s.Compacted(4) || s.Compacted(5) {
		t.Error("a repair would splice a less compacted range into the log")
	}
	w.elect(int32(self), int32(self))
	w.expectFetch(3, "start over")
}

// After an unclean election, the leader has the values that the truncated records replaced.
func TestRemoval_TruncationIntoTheCompactedRange(t *testing.T) {
	for offset, wantEnd := range map[int64]int64{9: 0, 10: 10, 12: 11} {
		w := newRemovalWorld(t, vfs.NewMem(), 2)
		for _, offset := range []int64{4, 9, 10} {
			w.must(w.follow(offset, 10))
		}
		at, err := w.r().Truncate(0, offset)
		w.must(err)
		content, err := checkpoint.ReadFile(w.fs, boundsFile, 1<<10)
		w.must(err)
		saved, err := removal.Decode(content)
		if err != nil || at.LogEndOffset != wantEnd || (saved == removal.Bounds{}) != (wantEnd == 0) {
			t.Errorf("truncation to %d: %+v; the file: %s, %v", offset, at, content, err)
		}
	}
}

// The scrubber may need the follower's copy.
func TestRemoval_DamagedLeaderLetsTheFollowerKeepItsLog(t *testing.T) {
	w := newRemovalWorld(t, vfs.NewMem(), int32(self))
	w.deleteKey()
	w.expireTombstone()
	e := w.r().log().Extent(w.r().LogEndOffset())
	w.must(e.Quarantine([]segment.Damage{{Position: 0, EndPosition: e.Size, FirstOffset: e.Segment.BaseOffset(), EndOffset: e.EndOffset}}))
	w.expectFetch(5, "refused")
	w.must(e.Quarantine(nil))
	w.expectFetch(5, "start over")
}

func TestRemoval_SurvivesAMove(t *testing.T) {
	w := newRemovalWorld(t, vfs.NewMem(), int32(self))
	w.deleteKey()
	w.expireTombstone()
	w.must(w.set.MoveReplica("t", 0, "/d2"))
	for w.step() {
	}
	if _, err := w.fs.Stat(path.Join("/d2/t-0", removal.File)); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		w.expectFetch(w.r().cleanedTo.Load()-1, "start over")
		w.restart()
	}
}

func TestRemoval_PartialLogSurvivesATruncationAtItsEnd(t *testing.T) {
	w := newRemovalWorld(t, vfs.NewMem(), 2)
	w.must(w.follow(4, 10))
	if at, err := w.r().Truncate(0, 5); err != nil || at.LogEndOffset != 5 {
		t.Errorf("%+v, %v", at, err)
	}
}

func TestRemoval_UnreadableFile(t *testing.T) {
	faults := errorfs.Wrap(vfs.NewMem(), nil)
	w := newRemovalWorld(t, faults, int32(self))
	w.must(checkpoint.WriteFile(w.fs, boundsFile, make([]byte, 2<<10)))
	if _, _, err := w.r().readBounds(); err != nil {
		t.Errorf("a file that is too long is damaged, and no fault of the disk: %v", err)
	}
	faults.SetInject(func(errorfs.Op, string, int) error { return syscall.EIO })
	_, _, err := w.r().readBounds()
	wantErr[*partlog.Fault](t, err)
}

// A fetch that began under an earlier role must not settle the bounds at that role's epoch start.
func TestRemoval_FetchThatOutlastsTheLeadership(t *testing.T) {
	w := newRemovalWorld(t, vfs.NewMem(), int32(self))
	led := w.r().role.Load()
	w.elect(2, 2)
	w.must(w.follow(4, 10))
	if verdict, err := w.r().admit(partition.FollowerFetch{Broker: 2}, led); verdict != removal.Refuse || err != nil || !w.r().removals.bounds.Partial {
		t.Errorf("verdict %d, %v, with %+v", verdict, err, w.r().removals.bounds)
	}
}

func TestRemoval_SwapWithoutRemovalVoidsNoRead(t *testing.T) {
	w := newRemovalWorld(t, vfs.NewMem(), int32(self))
	w.deleteKey()
	w.compactAfter(0)
	if begun := w.r().removals.begun.Load(); begun != 0 {
		t.Errorf("%d removals", begun)
	}
}

func TestRemoval_FileIsCreatedUntilThatSucceeds(t *testing.T) {
	faults := errorfs.Wrap(vfs.NewMem(), nil)
	w := newRemovalWorld(t, faults, int32(self))
	w.r().removals.hasFile = false
	writes := 0
	faults.SetInject(func(op errorfs.Op, name string, _ int) error {
		if op != errorfs.OpWrite || name != boundsFile {
			return nil
		}
		writes++
		if writes == 1 {
			return syscall.ENOSPC
		}
		return nil
	})
	for range 3 {
		w.r().createBoundsFile()
	}
	if _, valid, err := w.r().readBounds(); writes != 2 || !valid || err != nil {
		t.Errorf("after %d writes the file is valid: %v, %v", writes, valid, err)
	}
}
