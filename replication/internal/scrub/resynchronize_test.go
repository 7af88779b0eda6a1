package scrub

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"testing"
	"time"

	"sluice/protocol/record"
	"sluice/replication/metadata"
	"sluice/storage/batchscan"
	"sluice/storage/checkpoint"
)

// resynchronizing returns a log with a damaged segment, and a peer whose first segment has a value that a later
// one deletes.
func resynchronizing(t *testing.T) (a, b *member) {
	a, b = members(t)
	b.write(0, "deleted", "v")
	b.fill(10)
	b.write(0, "deleted", "")
	for i := range 20 {
		b.write(0, fmt.Sprint(i/2), "v") // so that the damaged segment differs from the peer's
	}
	a.follow()
	a.compact(2)
	closed, _ := a.log.Closed()
	a.edit(closed[len(closed)-1].LogPath(), cut(10))
	return a, b
}

func TestRepair_PeerRemovesATombstoneDuringTheCopy(t *testing.T) {
	a, b := resynchronizing(t)
	b.onFetch = func(offset int64) {
		if offset == 5 && len(a.swaps) > 0 {
			b.compact(2)
		}
	}
	a.run(time.Minute)
	if !maps.Equal(a.table(), b.table()) || a.resigned || a.scrubber.Stats().Repairs != 1 {
		t.Errorf("resigned %v with\n%v\n%v", a.resigned, a.table(), b.table())
	}
	if len(a.swaps) == 0 || a.swaps[0] != a.HighWatermark() {
		t.Errorf("late followers are not told of the peer's removals: %v", a.swaps)
	}
}

// The log was copied from a compacted one, so its producer snapshots know nothing of the peer's transactions, and
// even its active segment lacks a tombstone.
func TestRepair_FromALessCompactedPeer(t *testing.T) {
	a, b := members(t)
	leader := &member{node: newNode(t, 400, nil), other: b}
	b.write(0, "deleted", "v")
	b.write(1, "aborted", "v")
	for i := range 14 {
		b.write(0, fmt.Sprint(i), "v")
	}
	b.write(1, "abort", "")
	b.write(0, "deleted", "")
	b.fill(2)
	leader.follow()
	leader.must(leader.log.Roll(math.MaxInt64, 0))
	leader.compact(3)
	a.other = leader
	a.follow()
	a.other, a.compactedTo = b, a.HighWatermark()
	if _, active := a.log.Closed(); active > 17 {
		t.Fatalf("the tombstone's offset is not in the active segment, which begins at %d", active)
	}
	a.edit(logFile(0), cut(10))
	for a.scrubber.Stats().Repairs == 0 && a.now < time.Minute {
		a.now += a.scrubber.Step(t.Context())
	}
	batches, _ := a.served()
	hasAborted := slices.ContainsFunc(batches, func(b record.Batch) bool { return b.BaseOffset() == 1 })
	if hasAborted || !maps.Equal(a.table(), b.table()) {
		t.Errorf("has the aborted record: %v, in\n%v\n%v", hasAborted, a.table(), b.table())
	}
}

// librdkafka gives up after about ten fetches that return no record.
func TestRepair_LeavesNoSegmentWithoutRecords(t *testing.T) {
	a, b := members(t)
	b.write(0, "first", "v")
	for range 100 {
		b.write(0, "again", "v")
	}
	b.fill(10)
	a.follow()
	b.compact(2)
	before, _ := a.log.Closed()
	a.must(a.scrubber.resynchronize(t.Context(), &incident{replica: a}))
	a.restart(func() {})
	after, _ := a.log.Closed()
	for _, s := range after {
		if s.Size() <= record.HeaderBytes {
			t.Errorf("segment %d has no record", s.BaseOffset())
		}
	}
	if len(after) >= len(before) || !maps.Equal(a.table(), b.table()) {
		t.Errorf("%d of %d segments are left, with\n%v\n%v", len(after), len(before), a.table(), b.table())
	}
}

func TestRepair_TakesNothingFromAPeerThatIsBehind(t *testing.T) {
	a, b := resynchronizing(t)
	closed, _ := a.log.Closed()
	b.must(b.log.TruncateTo(closed[len(closed)-1].BaseOffset() - 1))
	err := a.scrubber.resynchronize(t.Context(), &incident{replica: a})
	if !errors.Is(err, errNoCopy) || len(a.swaps) > 0 {
		t.Errorf("%v, after %d segments", err, len(a.swaps))
	}
}

func TestRepair_EndsAlthoughThePeerLeaves(t *testing.T) {
	a, b := resynchronizing(t)
	for a.scrubber.Stats().Repairs == 0 {
		a.now += a.scrubber.Step(t.Context())
	}
	b.down = true
	a.run(time.Minute)
	if a.resigned || a.logged.FilterMessageSnippet("failed to verify the repaired log").Len() != 1 {
		t.Errorf("resigned %v; log: %v", a.resigned, a.logged.All())
	}
}

func TestRepair_CopiesAnUndisturbedLogOnce(t *testing.T) {
	a, _ := resynchronizing(t)
	closed, _ := a.log.Closed()
	a.run(time.Minute)
	if len(a.swaps) != len(closed) || a.resigned || a.logged.FilterMessageSnippet("failed").Len() > 0 {
		t.Errorf("%d swaps for %d segments, resigned %v; log: %v", len(a.swaps), len(closed), a.resigned, a.logged.All())
	}
}

// The peer is too far behind for a resynchronization, and has a deleted key beside the damaged batch.
func TestRepair_TakesOnlyTheDamagedBatchFromAStalePeer(t *testing.T) {
	for name, position := range map[string]int{"value": 66, "checksum": 18} {
		a, b := members(t)
		a.write(0, "precious", "v")
		a.write(0, "deleted", "v")
		a.write(0, "next", "v")
		b.follow()
		a.write(0, "deleted", "")
		a.fill(10)
		a.compact(2)
		want := a.table()
		a.outOfSync = true
		a.edit(logFile(0), flip(position))
		a.run(time.Minute)
		if stats := a.scrubber.Stats(); stats.Repairs != 1 || !maps.Equal(a.table(), want) {
			t.Errorf("damaged %s: %+v", name, stats)
		}
	}
}

// givingUp returns a replica from whose active segment `sluice repair` has removed a tombstone, and its peer.
func givingUp(t *testing.T, peerHasIt bool) (a, b *member) {
	a, b = members(t)
	b.write(0, "deleted", "v")
	b.fill(5)
	a.follow()
	placeholder := batchscan.Placeholder(6, 3)
	_, err := a.log.AppendAsFollower(placeholder, 0)
	a.must(errors.Join(err, checkpoint.WriteFile(a.fs, givenUpPath(a), []byte("6 7\n"))))
	if peerHasIt {
		b.write(0, "deleted", "")
	} else {
		b.follow()
	}
	b.fill(1)
	a.follow()
	return a, b
}

func (m *member) remembersGivenUp() bool { return len(m.scrubber.givenUp(m)) > 0 }

func TestGivenUp_IsRestoredFromAPeerThatHasIt(t *testing.T) {
	a, b := givingUp(t, true)
	b.down = true
	a.run(time.Minute)
	b.down = false
	a.run(2 * time.Minute)
	if !maps.Equal(a.table(), b.table()) || a.resigned || a.remembersGivenUp() {
		t.Errorf("resigned %v with\n%v\n%v", a.resigned, a.table(), b.table())
	}
}

func TestGivenUp_IsFinalOnceEveryReplicaLacksIt(t *testing.T) {
	a, _ := givingUp(t, false)
	a.absent = []metadata.BrokerID{3}
	for _, want := range []bool{true, false} {
		a.run(2 * time.Minute)
		if a.remembersGivenUp() != want || a.resigned || len(a.swaps) > 0 {
			t.Errorf("with %v down: remembered %v, resigned %v, %d swaps", a.absent, !want, a.resigned, len(a.swaps))
		}
		a.absent = nil
	}
}

// Taking the rest from a peer whose tombstone is damaged would bring the deleted key back.
func TestRepair_TakesNothingFromADamagedPeer(t *testing.T) {
	a, b := resynchronizing(t)
	e := b.log.Extent(11)
	at, _, err := e.Segment.Find(11)
	b.must(err)
	b.edit(e.Segment.LogPath(), flip(int(at.Position)+65))
	a.run(time.Minute)
	if len(a.swaps) > 0 || len(a.scrubber.Stats().Damaged) != 1 {
		t.Errorf("%d segments are replaced: %+v", len(a.swaps), a.scrubber.Stats())
	}
}

// The peer fails halfway through the copy, and the damage then goes away by other means.
func TestRepair_FinishesAnInterruptedCopy(t *testing.T) {
	a, b := resynchronizing(t)
	b.onFetch = func(int64) { b.down = len(a.swaps) > 1 }
	a.run(time.Minute)
	a.must(a.log.TruncateTo(a.log.Quarantined()[0].BaseOffset()))
	a.follow()
	a.run(5 * time.Minute)
	if !a.resigned {
		t.Error("a log with segments of two states may lead")
	}
	b.down, b.onFetch = false, nil
	a.run(2 * time.Minute)
	if !maps.Equal(a.table(), b.table()) || a.resigned {
		t.Errorf("resigned %v with\n%v\n%v", a.resigned, a.table(), b.table())
	}
}
