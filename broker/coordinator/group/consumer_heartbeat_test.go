package group

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/protocol/uuid"
)

func TestConsumer_OnlyAJoinCreatesTheGroup(t *testing.T) {
	h := newConsumerHarness(t)
	h.beatAt(*onA("x"), 1, kerr.GroupIDNotFound)
	h.classicOwner()
	h.beatAt(*onA("x"), 1, kerr.GroupIDNotFound)
	h.wantGroup("classic Stable 1")
}

func TestConsumer_RepeatsTheAssignmentOnlyForAFullRequest(t *testing.T) {
	type request = *ConsumerHeartbeatRequest
	h := newConsumerHarness(t)
	x, _ := h.pair()
	for name, c := range map[string]struct {
		omit func(request)
		want bool
	}{
		"the regex":        {omit: func(r request) { r.SubscribedTopicRegex = nil }, want: true},
		"the topic names":  {omit: func(r request) { r.SubscribedTopicNames = nil }, want: true},
		"the subscription": {omit: func(r request) { r.SubscribedTopicNames, r.SubscribedTopicRegex = nil, nil }, want: false},
		"the partitions":   {omit: func(r request) { r.Topics = nil }, want: false},
		"the timeout":      {omit: func(r request) { r.RebalanceTimeoutMillis = unchangedTimeout }, want: false},
	} {
		req := x.request()
		c.omit(req)
		if resp := h.send(req); resp.ErrorCode != 0 || (resp.Assignment != nil) != c.want {
			t.Errorf("without %s: %+v", name, resp)
		}
	}
}

func TestConsumer_SendsANewAssignmentToAShortRequest(t *testing.T) {
	h := newConsumerHarness(t)
	x := onA("x")
	h.beat(x, "2: a0 a1 a2 a3")
	h.setTopic(topicA, idA, 5)
	if resp := h.send(x.shortRequest()); resp.Assignment == nil {
		t.Errorf("%+v", resp)
	}
}

func TestConsumer_ReturnsSoonOnlyAfterANewRegex(t *testing.T) {
	h := newConsumerHarness(t)
	x := onA("x")
	wantInterval := func(wantMs int32) {
		t.Helper()
		resp := h.send(x.request())
		if resp.HeartbeatIntervalMillis != wantMs {
			t.Fatalf("the interval is %d ms, want %d", resp.HeartbeatIntervalMillis, wantMs)
		}
		x.accept(resp)
	}
	wantInterval(h.group.HeartbeatIntervalMs)
	x.regex = "b"
	wantInterval(regexHeartbeatMs)
	wantInterval(h.group.HeartbeatIntervalMs)
}

func TestConsumer_AResolvedRegexTakesEffectAtOnce(t *testing.T) {
	h := newConsumerHarness(t)
	x, y := &consumer{id: "x", regex: "b"}, &consumer{id: "y", regex: "b"}
	h.beat(x, "1:")
	h.wantCauses(regexMatchesChanged)
	h.beat(y, "3: b1")
	h.wantCauses(memberJoined)
	y.regex = ""
	h.beat(y, "3:")
	h.wantCauses(subscriptionChanged)
}

// A JoinGroup does not say which topics its sender may see.
func TestConsumer_AClassicJoinDoesNotResolveRegexes(t *testing.T) {
	h := newConsumerHarness(t)
	h.beat(&consumer{id: "x", regex: "b."}, "1:")
	h.drain()
	h.setTopic("bc", uuid.UUID{0xc}, 1)
	h.join(who{old: true})
	h.wantCauses(memberJoined)
}

// A deleted topic has no name, which must not match an empty name in the subscription.
func TestConsumer_RevokesADeletedTopicBeforeTheNextAssignment(t *testing.T) {
	h := newConsumerHarness(t)
	h.group.AssignmentIntervalMs = 1000
	x := &consumer{id: "x", topics: []string{"", topicA}}
	h.beat(x, "2: a0 a1 a2 a3")
	h.setTopic(topicA, idA, 0)
	x.topics = []string{"", topicB}
	h.beat(x, "2:")
}

func TestConsumer_CommitsAPartitionThatItIsRevoking(t *testing.T) {
	h := newConsumerHarness(t)
	x, _ := h.pair()
	x.topics = []string{topicB}
	h.beat(x, "3:")
	h.mustCommit(commit{w: who{id: "x"}, generation: 2, partition: 0})
}

func TestDescribeConsumerGroup_NamesEachMembersProtocol(t *testing.T) {
	h := newConsumerHarness(t)
	h.classicOwner()
	h.beat(onA("x"), "2:")
	var got []int8
	for _, m := range h.m.DescribeConsumerGroup("g").Members {
		got = append(got, m.MemberType)
	}
	if !slices.Equal(got, []int8{classicMemberType, consumerMemberType}) {
		t.Errorf("the member types are %v", got)
	}
}
