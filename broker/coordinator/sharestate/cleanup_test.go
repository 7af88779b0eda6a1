package sharestate

import (
	"errors"
	"slices"
	"testing"

	"sluice/broker/coordinator/machine"
	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
)

func TestTopicsDeleted_RemovesOnlyTheirStateInLogOrder(t *testing.T) {
	deleted, kept := uuid.UUID{1}, uuid.UUID{2}
	m := Machine{entries: map[Key]*entry{}}
	var want []machine.Record
	for i := range int32(8) {
		key := Key{Group: "g", Topic: deleted, Partition: 8 - i}
		m.entries[key] = &entry{snapshotAt: int64(i)}
		m.entries[Key{Group: "g", Topic: kept, Partition: i}] = &entry{}
		want = append(want, snapshot(key, nil))
	}
	if got := m.TopicsDeleted(map[uuid.UUID]bool{deleted: true}).Records; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// expireAfter lets time pass, and runs the cleanup that must then be due.
func (h *harness) expireAfter(ms int64) machine.Effects {
	h.t.Helper()
	h.nowMs += ms
	effects, due := h.m.Expire(h.nowMs)
	if !due {
		h.t.Fatal("no cleanup is due")
	}
	h.append(effects.Records...)
	return effects
}

func TestExpire_RunsEachCleanupAtItsInterval(t *testing.T) {
	h := newHarness(t)
	for _, step := range []struct {
		afterMs int64
		prunes  bool
	}{{300, false}, {300, false}, {300, false}, {100, true}, {200, false}} {
		dueMs := h.nowMs + step.afterMs
		if atMs, _ := h.m.Deadline(); atMs != dueMs {
			t.Fatalf("the deadline is %d, want %d", atMs, dueMs)
		}
		if _, due := h.m.Expire(dueMs - 1); due {
			t.Fatalf("a cleanup ran before %d", dueMs)
		}
		if prunes := h.expireAfter(step.afterMs).Settled != nil; prunes != step.prunes {
			t.Fatalf("the cleanup at %d prunes: %t", dueMs, prunes)
		}
	}
}

func TestSnapshotCold_RewritesOldSnapshotsOnce(t *testing.T) {
	h := newHarness(t)
	h.do(Initialize, keyA, State{StartOffset: 7})
	createdMs := h.nowMs
	h.nowMs++
	h.do(Initialize, keyB, State{})
	h.do(Write, keyB, State{StartOffset: 1})

	wantRewritten := func(effects machine.Effects, want ...Key) {
		t.Helper()
		var got []Key
		for _, r := range effects.Records {
			got = append(got, r.(logrecord.ShareRecord).Key)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("snapshots of %v, want %v", got, want)
		}
	}
	wantRewritten(h.expireAfter(299), keyA) // that of keyB is 1 ms too young
	if s := h.do(Summarize, keyA, State{}); s.StartOffset != 7 || s.SnapshotEpoch != 1 || s.CreatedMs != createdMs || s.WrittenMs != h.nowMs {
		t.Errorf("the cold snapshot is %+v", s)
	}
	wantRewritten(h.expireAfter(300), keyB)
	wantRewritten(h.expireAfter(300)) // an idle log does not grow

	h.do(Delete, keyB, State{})
	wantRewritten(h.expireAfter(300), keyA) // it keeps the tombstone from being pruned
}

func TestSnapshotCold_LeavesASnapshotThatEndsTheLog(t *testing.T) {
	h := newHarness(t)
	h.do(Initialize, keyA, State{})
	if records := h.expireAfter(300).Records; len(records) > 0 {
		t.Errorf("wrote %+v", records)
	}
}

func TestSnapshotCold_RemovesTheStateOfDeletedTopics(t *testing.T) {
	h := newHarness(t)
	h.do(Initialize, keyA, State{})
	h.deleted[keyA.Topic] = true
	if got := h.expireAfter(300).Records; !slices.Equal(got, []machine.Record{snapshot(keyA, nil)}) {
		t.Errorf("wrote %+v", got)
	}
}

func TestPrune_KeepsEveryCurrentSnapshot(t *testing.T) {
	h := newHarness(t)
	wantPruned := func(commitErr error, want ...any) {
		t.Helper()
		if got := h.m.prune().Settled(h.nowMs, commitErr).Outside; !slices.Equal(got, want) {
			t.Fatalf("got %+v, want %+v", got, want)
		}
	}
	h.do(Initialize, keyA, State{})
	h.do(Initialize, keyB, State{})
	wantPruned(nil)
	h.do(Initialize, keyA, State{StateEpoch: 1})
	wantPruned(nil, Prune{Offset: 1})
	wantPruned(errors.New("the new snapshot was not committed"))
	h.do(Delete, keyA, State{})
	h.do(Delete, keyB, State{})
	wantPruned(nil, Prune{Offset: 5})
}
