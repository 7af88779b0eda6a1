package group

import (
	"cmp"
	"testing"

	"sluice/broker/coordinator/machine"
	"sluice/protocol/logrecord"
)

func TestTarget_IsLoggedForNewMembersAndChanges(t *testing.T) {
	h := newConsumerHarness(t)
	h.beat(onA("x"), "2: a0 a1 a2 a3")
	h.beat(&consumer{id: "y", topics: []string{"missing"}}, "3:")
	if got := h.recordsOfType(logrecord.KeyConsumerTargetAssignment); got != 2 {
		t.Errorf("%d records, want one for each member", got)
	}
}

func TestAssignmentOrder_PutsStaticMembersFirst(t *testing.T) {
	static := func(id, instanceID string) *consumerMember {
		return &consumerMember{id: id, InstanceID: &instanceID}
	}
	ordered := []*consumerMember{static("z", "1"), static("y", "2"), {id: "a"}, {id: "b"}}
	for i, a := range ordered {
		for j, b := range ordered {
			if got := assignmentOrder(a, b); got != cmp.Compare(i, j) {
				t.Errorf("%s against %s: %d", a.id, b.id, got)
			}
		}
	}
}

func TestAssignorInput_ListsEachSubscriptionOnceWithItsExistingTopics(t *testing.T) {
	h := newConsumerHarness(t)
	for _, id := range []string{"x", "y"} {
		h.beatAt(consumer{id: id, topics: []string{topicA, "missing"}}, joinEpoch, nil)
	}
	g := h.m.consumer("g")
	got := g.assignorInput([]*consumerMember{g.members["x"], g.members["y"]}, h.topics).Subscriptions
	if len(got) != 1 || len(got[0]) != 1 || got[0][0].ID != idA {
		t.Errorf("got %v", got)
	}
}

func TestAssignorName_IsTheFirstConfiguredUnlessRequested(t *testing.T) {
	for _, configured := range [][]string{{"uniform", "range"}, {"range", "uniform"}} {
		if got := newConsumerGroup("g").assignorName(&ConsumerConfig{Assignors: configured}); got != configured[0] {
			t.Errorf("of %q: %s", configured, got)
		}
	}
}

func TestAdvanceEpoch_DeletesTheTopicsRecordOfAnOlderKafkaOnce(t *testing.T) {
	h := newConsumerHarness(t)
	h.beat(onA("x"), "2: a0 a1 a2 a3")
	key := logrecord.GroupStateKey{Type: logrecord.KeyConsumerGroupTopics, Group: "g"}
	noTopicsEncoded := []byte{1, 0}
	h.apply(machine.Effects{Records: []machine.Record{&stateRecord{key, &logrecord.ConsumerGroupTopics{Encoded: noTopicsEncoded}}}})
	h.beat(onA("y"), "3:")
	h.beat(onA("z"), "4:")
	if got := h.recordsOfType(key.Type); got != 2 {
		t.Errorf("%d records, want the value and one tombstone", got)
	}
}
