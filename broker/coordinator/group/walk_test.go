package group

import (
	"fmt"
	"maps"
	"testing"

	"sluice/broker/coordinator/machine"
)

func TestWalk(t *testing.T) {
	h := newHarness(t)
	h.stable(who{group: "b", client: "A"}, who{group: "b", client: "B"})
	h.mustCommit(commit{w: who{group: "a"}, generation: -1, topic: topicB, offset: 3})
	h.mustCommit(commit{w: who{group: "a"}, generation: -1, partition: 1, offset: 2})
	h.mustCommit(commit{w: who{group: "a"}, generation: -1, offset: 1})
	var groups, commits string
	for s := range h.m.Summaries() {
		groups += fmt.Sprintf("%s %s %d; ", s.Group, s.State, s.Members)
	}
	for c := range h.m.Commits() {
		commits += fmt.Sprintf("%s %s-%d %d; ", c.Group, c.Topic, c.Partition, c.Offset)
	}
	if want := "a Empty 0; b Stable 2; "; groups != want {
		t.Errorf("groups %s, want %s", groups, want)
	}
	if want := "a a-0 1; a a-1 2; a b-0 3; "; commits != want {
		t.Errorf("commits %s, want %s", commits, want)
	}
	for range h.m.Summaries() {
		break
	}
	for range h.m.Commits() {
		break
	}
}

func TestOffsetVersions_FollowOnlyMoves(t *testing.T) {
	h := newHarness(t)
	replay := func(group string, partition int32, c *committedOffset) (changed bool) {
		before := h.m.OffsetsVersion()
		h.m.Replay(0, machine.NoProducer, &offsetRecord{group: group, topic: topicA, partition: partition, offset: c})
		return h.m.OffsetsVersion() != before
	}
	for i, step := range []struct {
		partition int32
		offset    *committedOffset // nil removes it
		changed   bool
		movedAtMs int64 // of partition 0
	}{
		{partition: 0, offset: &committedOffset{offset: 1, committedAtMs: 10, offsetDetails: new(offsetDetails)}, changed: true, movedAtMs: 10},
		{partition: 0, offset: &committedOffset{offset: 1, committedAtMs: 20, offsetDetails: new(offsetDetails)}, changed: false, movedAtMs: 10},
		{partition: 0, offset: &committedOffset{offset: 2, committedAtMs: 30, offsetDetails: new(offsetDetails)}, changed: true, movedAtMs: 30},
		{partition: 1, offset: &committedOffset{offset: 2, committedAtMs: 40, offsetDetails: new(offsetDetails)}, changed: true, movedAtMs: 30},
		{partition: 1, offset: nil, changed: true, movedAtMs: 30},
		{partition: 1, offset: nil, changed: false, movedAtMs: 30},
	} {
		if changed := replay("g", step.partition, step.offset); changed != step.changed {
			t.Errorf("step %d: changed is %v", i, changed)
		}
		if got := maps.Collect(h.m.OffsetVersions())["g"]; got != h.m.OffsetsVersion() {
			t.Errorf("step %d: the group has version %d", i, got)
		}
		for p := range h.m.ProgressOf("g") {
			if p.Partition == 0 && p.MovedAtMs != step.movedAtMs || p.HasMembers {
				t.Errorf("step %d: %+v", i, p)
			}
		}
	}
	if !replay("g", 0, nil) || len(maps.Collect(h.m.OffsetVersions())) > 0 {
		t.Error("the group outlasts its offsets")
	}
	delete(h.m.groups, "g") // the harness's log does not have it
}
