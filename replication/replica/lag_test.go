package replica

import (
	"testing"

	"sluice/protocol/logrecord"
	"sluice/storage/vfs"
)

func TestShrink_IgnoresWallClock(t *testing.T) {
	w := newWorld(t, vfs.NewMem())
	monotonicMs := w.nowMs
	w.set.options.MonotonicMs = func() int64 { return monotonicMs }
	w.apply(&logrecord.TopicRecord{Name: "t", TopicID: topicID(1)}, partitionRecord(topicID(1), 0, 1, 2))
	w.nowMs += 3_600_000
	w.set.isr.shrink()
	if w.set.NextISRRequest() != nil {
		t.Error("a wall-clock jump shrank the ISR")
	}
	monotonicMs += 30_001
	w.set.isr.shrink()
	if w.set.NextISRRequest() == nil {
		t.Error("a lagging follower stayed in the ISR")
	}
}
