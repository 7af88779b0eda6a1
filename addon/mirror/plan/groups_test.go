package plan

import (
	"maps"
	"testing"

	"sluice/addon/mirror/status"
	"sluice/protocol/topicpartition"
)

func TestGroupView_RewritesWhatADeletionTakesFromAShareGroup(t *testing.T) {
	sibling, rehearsed, other := topicpartition.Of("t", 0), topicpartition.Of("t", 1), topicpartition.Of("u", 0)
	logs := Logs{sibling: {End: 9}, rehearsed: {End: 9}, other: {End: 9}}
	source := Positions{sibling: {Offset: 1}, other: {Offset: 1}}
	local := Positions{sibling: {Offset: 1}, other: {Offset: 1}, rehearsed: {Offset: 1}}
	for share, want := range map[bool]Positions{false: {}, true: {sibling: {Offset: 1}}} {
		write, remove, after := GroupView{Share: share, Source: source, Safe: source, Local: local}.Plan(logs)
		if !maps.Equal(write, want) || len(remove) != 1 || !maps.Equal(after.Positions, source) {
			t.Errorf("share=%t: writes %v, removes %v, and leaves %v", share, write, remove, after.Positions)
		}
	}
}

func TestGroupView_KnowsFinishedRecordsOnlyAtTheLastOffset(t *testing.T) {
	at, finished := topicpartition.Of("t", 0), NewRanges([]status.Range{{From: 5, To: 6}})
	source := Positions{at: {Offset: 2, Finished: finished}}
	for last, writes := range map[int64]int{2: 0, 1: 1} {
		v := GroupView{Source: source, Safe: source, Local: Positions{at: {Offset: 2}}, Last: Positions{at: {Offset: last, Finished: finished}}}
		if write, _, _ := v.Plan(Logs{at: {End: 9}}); len(write) != writes {
			t.Errorf("after a copy at offset %d: writes %v", last, write)
		}
	}
}
