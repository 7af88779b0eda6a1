package replica

import (
	"testing"

	"sluice/storage/vfs"
)

func TestCheckpoint_IdlePartitionsAllocateNothing(t *testing.T) {
	allocations := func(partitions int) float64 {
		w := newWorld(t, vfs.NewMem())
		w.apply(topicRecords("t", topicID(1), partitions)...)
		idle := testing.AllocsPerRun(5, func() { w.set.checkpointer.writeAll(highWatermarks) })
		last := w.get("t", int32(partitions-1))
		w.append(last, "a")
		if w.set.checkpointer.writeAll(highWatermarks); w.set.checkpointer.written(highWatermarks, last) != 1 {
			t.Error("a new high watermark was not written")
		}
		return idle
	}
	if one, many := allocations(1), allocations(200); many > one {
		t.Errorf("%v allocations with one idle partition, %v with many", one, many)
	}
}

func TestWatch_SkipsOnlyWhileNothingMoves(t *testing.T) {
	w := newWorld(t, vfs.NewMem())
	w.apply(topicRecords("t", topicID(1), 1)...)
	var first, second Watch
	for round := range 3 {
		if first.Idle(w.set) || second.Idle(w.set) {
			t.Fatalf("round %d: a move went unnoticed", round)
		}
		skipped := 0
		for first.Idle(w.set) {
			skipped++
		}
		if skipped != maxIdleTurns {
			t.Errorf("round %d: %d turns were skipped", round, skipped)
		}
		w.append(w.get("t", 0), "a")
	}
}
