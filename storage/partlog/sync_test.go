package partlog

import (
	"syscall"
	"testing"

	"sluice/protocol/uuid"
	"sluice/storage/checkpoint"
	"sluice/storage/journal"
	"sluice/storage/segment"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// withSyncer gives a rig a Syncer whose rounds run inline, and a buffer that takes each small append.
func withSyncer(r *rig) {
	r.mem.SetRules(vfs.Rules{Reserves: true})
	r.o.TopicID = uuid.UUID{1}
	r.must(r.mem.MkdirAll(r.o.Dir, 0o755))
	r.must(checkpoint.WritePartitionMetadata(r.mem, r.o.Dir, r.o.TopicID))
	r.o.Syncer = journal.NewSyncer(journal.Options{
		FS: r.disk, Dir: "/", Limits: journal.DefaultLimits, InOrder: true, Buffers: &segment.Buffers{Bytes: 2000},
		Background: func(work func()) { work() }, SyncVolume: func(int) vfs.Volume { return nil }, Ended: func(error) {},
	}, journal.Found{})
}

// endAfter returns the log end offset that the segments alone would have after a crash.
func (r *rig) endAfter(crash vfs.CrashConfig) int64 {
	return mustOpen(r.t, Options{FS: r.mem.CrashClone(crash), Dir: "/t-0", NowMs: 1000}).LogEndOffset()
}

func TestSynced_RisesWithARoundAndFallsWithATruncation(t *testing.T) {
	r := prepared(t, withSyncer, 3)
	var told []int64
	r.OnSynced(func() { told = append(told, r.Synced()) })
	expect(t, "before the round", r.Synced(), 0)
	r.must(r.AwaitSynced())
	expect(t, "after it, and in OnSynced", []any{r.Synced(), told}, "[3 [3]]")
	r.SetSyncing(true)
	expect(t, "after a SetSyncing that changes nothing", r.Synced(), 3)
	r.must(r.TruncateTo(1))
	expect(t, "after a truncation", r.Synced(), 1)
}

func TestSynced_WithoutASyncerCoversAll(t *testing.T) {
	r := newRig(t)
	r.OnSynced(func() { t.Error("a round has run") })
	r.SetSyncing(true)
	r.add(2)
	expect(t, "Syncing, Synced and AwaitSynced", []any{r.Syncing(), r.Synced(), r.AwaitSynced()}, "[false 2 <nil>]")
}

// After a kill, the segment before the recovery point is synced again too, with its directory.
func TestSynced_AfterOpen(t *testing.T) {
	for recoveryPoint, want := range map[int64]int64{0: 0, 3: 2, 4: 2, 5: 4, 6: 6} {
		r := newRig(t, 2, 2, 2)
		r.crashed(func() {
			withSyncer(r)
			r.o.RecoveryPoint = recoveryPoint
		})
		expect(t, recoveryPoint, r.Synced(), want)
		r.must(r.AwaitSynced())
		expect(t, "after a round", r.Synced(), 6)
	}
}

func TestSetSyncing_OffWritesTheBuffer(t *testing.T) {
	r, kill := prepared(t, withSyncer, 2), vfs.CrashConfig{ProcessOnly: true}
	expect(t, "the file, while the log syncs", r.endAfter(kill), 0)
	r.SetSyncing(false)
	expect(t, "the file and Synced", []int64{r.endAfter(kill), r.Synced()}, "[2 2]")
	r.add(1)
	expect(t, "after an append", []int64{r.endAfter(kill), r.Synced()}, "[3 3]")
}

func TestSetSyncing_OnSyncsTheEarlierRecords(t *testing.T) {
	r := prepared(t, withSyncer)
	r.SetSyncing(false)
	r.add(2)
	r.SetSyncing(true)
	expect(t, "before the round", r.Synced(), 0)
	r.must(r.AwaitSynced())
	expect(t, "Synced, and the end after a power failure", []int64{r.Synced(), r.endAfter(vfs.CrashConfig{})}, "[2 2]")
}

func TestSetSyncing_AnEmptyOrClosedLogNeedsNoRound(t *testing.T) {
	for name, change := range map[string]func(*rig){"empty": func(*rig) {}, "closed": func(r *rig) { r.add(1); r.Discard() }} {
		r := prepared(t, withSyncer)
		r.OnSynced(func() { t.Errorf("%s: it is in a round", name) })
		r.SetSyncing(false)
		change(r)
		r.SetSyncing(true)
		r.o.Syncer.Start()
		expect(t, name, r.Synced(), r.LogEndOffset())
	}
}

func TestSyncing_ReplacesTheFlushesByCountAndTime(t *testing.T) {
	r := prepared(t, func(r *rig) {
		withSyncer(r)
		r.o.Config.FlushMessages, r.o.Config.FlushMs = 2, 10
	}, 2)
	expect(t, "the recovery point, and FlushDue", []any{r.RecoveryPoint(), r.FlushDue(9000)}, "[0 false]")
}

// A replay would otherwise bring the records of a deleted partition back.
func TestDiscard_LeavesTheJournal(t *testing.T) {
	r := prepared(t, withSyncer, 2)
	r.must(r.AwaitSynced())
	needed := func() bool {
		needed, err := journal.Needed(r.mem.CrashClone(vfs.CrashConfig{}), "/")
		r.must(err)
		return needed
	}
	expect(t, "a replay is needed before", needed(), true)
	r.Discard()
	expect(t, "and after", needed(), false)
}

// The buffer has made the segment preallocate space.
func TestReclaim_FailsToReleasePreallocatedSpace(t *testing.T) {
	for cause, fails := range map[error]bool{syscall.ENOSPC: false, syscall.EIO: true} {
		r := prepared(t, withSyncer, 2).failing(errorfs.OpTruncate, segment.LogSuffix, cause)
		_, err := r.Reclaim(1000, 2)
		expect(t, cause, []bool{err != nil, r.Stopped() != nil}, []bool{fails, fails})
	}
}
