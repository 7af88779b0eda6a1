package group

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/logrecord"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
)

// consumerHarness adds topics, a consumer group configuration and regex jobs to a harness.
type consumerHarness struct {
	*harness
	group   ConsumerConfig
	layouts map[string]TopicLayout
	topics  *Topics
}

// newConsumerHarness starts with topics a (4 partitions) and b (2).
func newConsumerHarness(t *testing.T) *consumerHarness {
	h := &consumerHarness{harness: newHarness(t), group: defaultConsumerConfig(""), layouts: map[string]TopicLayout{}, topics: noTopics}
	h.group.AssignmentIntervalMs = 0
	h.setTopic(topicA, idA, 4)
	h.setTopic(topicB, idB, 2)
	h.env = Environment{Topics: func() *Topics { return h.topics }, Consumer: func(string) ConsumerConfig { return h.group }}
	h.reload()
	return h
}

// setTopic creates or changes a topic, or deletes it if it has no partitions.
func (h *consumerHarness) setTopic(name string, id uuid.UUID, partitions int32) {
	byName, byID := maps.Clone(h.layouts), map[uuid.UUID]TopicLayout{}
	if byName[name] = (TopicLayout{name, id, partitions}); partitions == 0 {
		delete(byName, name)
	}
	for _, t := range byName {
		byID[t.ID] = t
	}
	h.layouts = byName
	h.topics = &Topics{
		Version: h.topics.Version + 1,
		ByName:  func(name string) (TopicLayout, bool) { t, ok := byName[name]; return t, ok },
		ByID:    func(id uuid.UUID) (TopicLayout, bool) { t, ok := byID[id]; return t, ok },
		Names:   slices.Values(sortedKeys(byName)),
	}
}

// drain runs the pending regex jobs and returns the causes of the rebalances since the last call.
func (h *consumerHarness) drain() (causes []string) {
	for ; len(h.outside) > 0; h.outside = h.outside[1:] {
		switch request := h.outside[0].(type) {
		case Rebalance:
			causes = append(causes, request.Cause)
		case *RegexJob:
			request.Run(func() bool { return true })
			h.apply(h.m.RegexesResolved(h.nowMs, request))
		}
	}
	return causes
}

func (h *consumerHarness) wantCauses(want ...string) {
	h.t.Helper()
	if got := h.drain(); !slices.Equal(got, want) {
		h.t.Fatalf("rebalances %q, want %q", got, want)
	}
}

// consumer is a client of group g.
type consumer struct {
	id                 string
	instance, assignor *string
	topics             []string
	regex              string
	epoch              int32
	owned              []topicpartition.Key
}

func (c *consumer) request() *ConsumerHeartbeatRequest {
	req := &kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: "g", MemberID: c.id, MemberEpoch: c.epoch, InstanceID: c.instance, ServerAssignor: c.assignor,
		RebalanceTimeoutMillis: 20_000, SubscribedTopicNames: append([]string{}, c.topics...), SubscribedTopicRegex: new(c.regex),
		Topics: ownership{},
	}
	for _, t := range groupByTopic(c.owned) {
		req.Topics = append(req.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: t.ID, Partitions: t.Partitions})
	}
	return &ConsumerHeartbeatRequest{ConsumerGroupHeartbeatRequest: req, ClientID: "client", ClientHost: "/127.0.0.1"}
}

func (h *consumerHarness) send(req *ConsumerHeartbeatRequest) *kmsg.ConsumerGroupHeartbeatResponse {
	h.t.Helper()
	if refusal := req.Refusal(h.group.Assignors); refusal != nil {
		return refusal
	}
	resp, e := h.m.ConsumerHeartbeat(h.nowMs, req)
	if h.apply(e); h.refuses(e) {
		return heartbeatError(kerr.CoordinatorNotAvailable)
	}
	return resp
}

func (c *consumer) accept(resp *kmsg.ConsumerGroupHeartbeatResponse) {
	c.epoch, c.owned = resp.MemberEpoch, nil
	for _, t := range resp.Assignment.Topics {
		for _, index := range t.Partitions {
			c.owned = append(c.owned, topicpartition.Key{TopicID: t.TopicID, Index: index})
		}
	}
}

// beat sends a heartbeat and checks the epoch and assignment, written as "3: a0 a1".
func (h *consumerHarness) beat(c *consumer, want string) {
	h.t.Helper()
	resp := h.send(c.request())
	h.wantCode(resp.ErrorCode, nil)
	c.accept(resp)
	got := fmt.Sprintf("%d:", c.epoch)
	for _, p := range c.owned {
		got += fmt.Sprintf(" %x%d", p.TopicID[0], p.Index)
	}
	if got != want {
		h.t.Fatalf("member %s got %q, want %q", c.id, got, want)
	}
}

// beatAt sends a heartbeat with another epoch and checks its error.
func (h *consumerHarness) beatAt(c consumer, epoch int32, want *kerr.Error) {
	h.t.Helper()
	if c.epoch = epoch; epoch == joinEpoch {
		c.owned = nil
	}
	h.wantCode(h.send(c.request()).ErrorCode, want)
}

func (h *consumerHarness) wantGroup(want string) {
	h.t.Helper()
	got := "none"
	for s := range h.m.Summaries() {
		got = fmt.Sprintf("%s %s %d", s.Type, s.State, s.Members)
	}
	if got != want {
		h.t.Fatalf("the group is %q, want %q", got, want)
	}
}

// recordedState prints a consumer group's records and indexes.
func recordedState(g *consumerGroup) string {
	if g == nil {
		return "no consumer group"
	}
	s := fmt.Sprintln(g.current, g.target, g.targets, g.static, g.topics, g.regexes, g.assignors, g.protocols, g.classicMembers, g.owners)
	for _, id := range sortedKeys(g.members) {
		s += fmt.Sprintf("%s %q %v\n", id, logrecord.AppendGroupStateValue(nil, &g.members[id].ConsumerMember), g.members[id].progress)
	}
	for _, regex := range sortedKeys(g.resolved) {
		s += fmt.Sprintln(regex, *g.resolved[regex])
	}
	return s
}
