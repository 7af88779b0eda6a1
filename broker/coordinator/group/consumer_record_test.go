package group

import (
	"maps"
	"testing"

	"sluice/protocol/logrecord"
)

// A classic member's SyncGroup and a downgrade both read its first protocol.
func TestParse_RejectsAClassicMemberWithoutAProtocol(t *testing.T) {
	r := &stateRecord{
		key:   logrecord.GroupStateKey{Type: logrecord.KeyConsumerMember, Group: "g", Item: "x"},
		value: &logrecord.ConsumerMember{Classic: new(logrecord.ClassicMember)},
	}
	value, _ := r.AppendValue(nil)
	if _, err := newHarness(t).m.Parse(r.AppendKey(nil), value); err == nil {
		t.Error("the record was accepted")
	}
}

// Older releases of Kafka do not record when each partition was assigned.
func TestSwapProgress_DatesPartitionsWithoutAnEpochByTheMembers(t *testing.T) {
	for memberEpoch, want := range map[int32]int32{7: 7, staticLeaveEpoch: 0} {
		g := newConsumerGroup("g")
		g.swapProgress("x", &logrecord.ConsumerAssignment{
			MemberEpoch:       memberEpoch,
			Assigned:          []logrecord.AssignedTopic{{ID: idA, Partitions: []int32{0}}},
			PendingRevocation: []logrecord.AssignedTopic{{ID: idB, Partitions: []int32{0}}},
		})
		m := g.members["x"]
		if !maps.Equal(m.assigned, partitionEpochs{{TopicID: idA}: want}) || !maps.Equal(m.revoking, partitionEpochs{{TopicID: idB}: want}) {
			t.Errorf("member epoch %d: %+v", memberEpoch, m.progress)
		}
	}
}
