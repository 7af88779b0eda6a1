package group

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/coordinator/machine"
)

// An assignee is a classic member and the assignment that its leader gives it.
type assignee struct {
	who
	assignment []byte
}

func assignmentOfA(partitions ...int32) []byte {
	return (&kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: topicA, Partitions: partitions}}}).AppendTo(nil)
}

// stableWith makes g a stable classic group, which the first member leads.
func (h *consumerHarness) stableWith(members ...assignee) {
	h.t.Helper()
	var joins []machine.Token
	for _, m := range members {
		m.old = m.instance == ""
		joins = append(joins, h.join(m.who))
	}
	h.sleep(2 * int64(h.cfg.InitialRebalanceDelayMs))
	assignments := map[string]string{}
	for i, join := range joins {
		assignments[h.joined(join).MemberID] = string(members[i].assignment)
	}
	h.sync(who{id: h.joined(joins[0]).MemberID}, 1, assignments)
	h.wantState("g", "Stable")
	h.drain()
}

func TestUpgrade_RefusesAGroupThatItCannotRepresent(t *testing.T) {
	for name, members := range map[string][]assignee{
		"another protocol type":  {{kind: "connect"}},
		"too many members":       {{}, {}, {}},
		"malformed subscription": {{metadata: []byte{0}}},
		"malformed assignment":   {{assignment: []byte{0}}},
		"user data":              {{assignment: (&kmsg.ConsumerMemberAssignment{UserData: []byte{1}}).AppendTo(nil)}},
		"a shared partition":     {{assignment: assignmentOfA(0)}, {assignment: assignmentOfA(0)}},
	} {
		t.Run(name, func(t *testing.T) {
			h := newConsumerHarness(t)
			h.group.MaxSize = 2
			h.stableWith(members...)
			h.beatAt(*onA("x"), joinEpoch, kerr.GroupIDNotFound)
			h.wantState("g", "Stable")
		})
	}
}

func TestUpgrade_ThatFailsRenewsNoSession(t *testing.T) {
	h := newConsumerHarness(t)
	h.group.MaxSize = 1
	h.classicOwner()
	h.sleep(9000)
	h.beatAt(*onA("x"), joinEpoch, kerr.GroupMaxSizeReached)
	h.sleep(1000)
	h.wantState("g", "Empty")
}

func TestUpgrade_ByAStaticMemberRebalancesOnlyAnUnfinishedAssignment(t *testing.T) {
	for name, c := range map[string]struct {
		assignment  []byte
		rebalancing bool
		want        []string
	}{
		"complete":    {assignment: assignmentOfA(0, 1, 2, 3), rebalancing: false, want: nil},
		"partial":     {assignment: assignmentOfA(0, 1), rebalancing: false, want: []string{topicsChanged}},
		"rebalancing": {assignment: assignmentOfA(0, 1, 2, 3), rebalancing: true, want: []string{memberJoined, topicsChanged}},
	} {
		t.Run(name, func(t *testing.T) {
			h := newConsumerHarness(t)
			h.stableWith(assignee{who{instance: "i"}, c.assignment})
			if c.rebalancing {
				h.join(who{old: true})
			}
			h.beatAt(*staticOnA("x", "i"), joinEpoch, nil)
			h.wantCauses(c.want...)
		})
	}
}

func TestUpgrade_ReadsTheSubscriptionOfTheSelectedProtocol(t *testing.T) {
	h := newConsumerHarness(t)
	h.stableWith(assignee{protocols: []string{"custom", "range"}}, assignee{})
	h.m.classic("g").members[0].protocols[0].metadata = []byte("custom")
	h.beatAt(*onA("x"), joinEpoch, nil)
}

func TestUpgrade_GivesNoPartitionToAMemberThatOnlyClaimsIt(t *testing.T) {
	h := newConsumerHarness(t)
	owned := []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: topicA, Partitions: []int32{0}}}
	claim := (&kmsg.ConsumerMemberMetadata{Version: 1, Topics: []string{topicA}, OwnedPartitions: owned}).AppendTo(nil)
	h.stableWith(assignee{assignment: assignmentOfA(0, 1, 2, 3)}, assignee{metadata: claim})
	h.beatAt(*onA("x"), joinEpoch, nil)
	if got := h.m.DescribeConsumerGroup("g").Members[1].Assignment.TopicPartitions; len(got) > 0 {
		t.Errorf("the second member holds %+v", got)
	}
}

func TestDowngrade_NeedsRoomForTheClassicGroup(t *testing.T) {
	for _, c := range []struct {
		maxSize, maxBatchBytes int
		want                   string
	}{
		{maxSize: 2, maxBatchBytes: 1 << 20, want: "classic PreparingRebalance 2"},
		{maxSize: 1, maxBatchBytes: 1 << 20, want: "consumer Assigning 2"},
		{maxSize: 2, maxBatchBytes: 100, want: "consumer Assigning 2"},
	} {
		h := newConsumerHarness(t)
		h.stableWith(assignee{}, assignee{})
		h.beatAt(*onA("x"), joinEpoch, nil)
		h.cfg.MaxSize = c.maxSize
		h.cfg.MaxBatchBytes = c.maxBatchBytes
		h.beatAt(*onA("x"), leaveEpoch, nil)
		h.wantGroup(c.want)
	}
}
