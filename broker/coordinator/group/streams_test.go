package group

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/coordinator/internal/streams"
	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
)

// streamsHarness runs group g. Subtopology 0 reads topic a and has a store; 1 reads b.
type streamsHarness struct {
	*consumerHarness
	config StreamsConfig
}

func newStreamsHarness(t *testing.T) *streamsHarness {
	h := &streamsHarness{newConsumerHarness(t), defaultStreamsConfig("")}
	h.config.AssignmentIntervalMs, h.config.InitialRebalanceDelayMs = 0, 0
	h.setTopic("changelog", uuid.UUID{1}, 4)
	h.env.Streams = func(string) StreamsConfig { return h.config }
	h.reload()
	return h
}

type streamThread struct {
	id, process string
	instance    *string
	epoch       int32
	owned       streams.Set
}

func (c *streamThread) request() *StreamsHeartbeatRequest {
	req := &kmsg.StreamsGroupHeartbeatRequest{
		Version: 1, Group: "g", MemberID: c.id, MemberEpoch: c.epoch, InstanceID: c.instance, ProcessID: new(or(c.process, c.id)),
		RebalanceTimeoutMillis: 20_000, UserEndpoint: &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: c.id},
		ActiveTasks: c.owned.IDs(streams.Active), StandbyTasks: c.owned.IDs(streams.Standby), WarmupTasks: []kmsg.TaskIDs{},
	}
	if c.epoch == joinEpoch {
		req.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []logrecord.Subtopology{
			{SubtopologyID: "0", SourceTopics: []string{topicA}, StateChangelogTopics: []kmsg.TopicInfo{{Topic: "changelog"}}},
			{SubtopologyID: "1", SourceTopics: []string{topicB}},
		}}
	}
	return &StreamsHeartbeatRequest{StreamsGroupHeartbeatRequest: req}
}

func (c *streamThread) accept(resp *kmsg.StreamsGroupHeartbeatResponse) {
	if c.epoch = resp.MemberEpoch; resp.ActiveTasks != nil {
		c.owned = streams.SetOf(resp.ActiveTasks, resp.StandbyTasks, resp.WarmupTasks)
	}
}

func (h *streamsHarness) send(req *StreamsHeartbeatRequest) *kmsg.StreamsGroupHeartbeatResponse {
	h.t.Helper()
	if refusal := req.Refusal(); refusal != nil {
		return refusal
	}
	result, e := h.m.StreamsHeartbeat(h.nowMs, req)
	if h.apply(e); h.refuses(e) {
		return streamsRefusal(kerr.CoordinatorNotAvailable)
	}
	return result.Response
}

// beat checks the epoch, the active tasks and the status codes, written as "3: 0[0 1] !5".
func (h *streamsHarness) beat(c *streamThread, want string) *kmsg.StreamsGroupHeartbeatResponse {
	h.t.Helper()
	resp := h.send(c.request())
	h.wantCode(resp.ErrorCode, nil)
	c.accept(resp)
	got := fmt.Sprintf("%d:", c.epoch)
	for _, ids := range c.owned.IDs(streams.Active) {
		got += fmt.Sprintf(" %s%v", ids.SubtopologyID, ids.Partitions)
	}
	for _, s := range resp.Status {
		got += fmt.Sprint(" !", s.StatusCode)
	}
	if got != want {
		h.t.Fatalf("member %s got %q, want %q", c.id, got, want)
	}
	return resp
}

const allTasks = " 0[0 1 2 3] 1[0 1]"

func TestStreams_DelaysAndTimeouts(t *testing.T) {
	h := newStreamsHarness(t)
	h.config = defaultStreamsConfig("")
	a, b := &streamThread{id: "a"}, &streamThread{id: "b"}
	h.beat(a, "1: !5")
	h.sleep(3_000)
	h.wantGroup("streams Reconciling 1")
	h.beat(a, "2:"+allTasks)
	h.beat(b, "2: !5")
	h.sleep(1_000)
	h.beat(a, "2: 0[0 1] 1[0]")
	h.reload()
	h.sleep(20_000)
	h.beat(b, "4:"+allTasks)
	h.setTopic(topicB, idB, 0)
	h.sleep(1_000)
	h.beat(b, "4: !1")
	h.beat(b, "5: !1")
	h.wantGroup("streams NotReady 1")
	h.wantCode(h.deleteGroup("g"), kerr.NonEmptyGroup)
	h.wantCode(h.joined(h.join(who{})).ErrorCode, kerr.InconsistentGroupProtocol)
	h.sleep(45_000)
	h.wantCauses(memberJoined, memberJoined, revocationTimedOut, topologyTopicsChanged, sessionTimedOut)
	h.wantCode(h.deleteGroup("g"), nil)
	h.wantGroup("none")
}

func TestStreams_CommitsAreFencedByTask(t *testing.T) {
	h := newStreamsHarness(t)
	a, b := &streamThread{id: "a"}, &streamThread{id: "b"}
	commitAt := func(id string, epoch, partition int32) error {
		_, err := h.commitOffset(commit{w: who{id: id}, generation: epoch, partition: partition})
		return err
	}
	h.beat(a, "2:"+allTasks)
	h.beat(b, "3:")
	h.beat(a, "2: 0[0 1] 1[0]")
	h.beat(a, "3: 0[0 1] 1[0]")
	h.beat(b, "3: 0[2 3] 1[1]")
	h.mustCommit(commit{w: who{id: "a"}, generation: 2, partition: 1})
	h.wantErr(commitAt("a", 2, 2), kerr.StaleMemberEpoch)
	h.wantErr(commitAt("b", 2, 2), kerr.StaleMemberEpoch)
	h.wantErr(commitAt("b", 4, 2), kerr.StaleMemberEpoch)
	h.wantErr(commitAt("c", 3, 2), kerr.UnknownMemberID)
}

func TestStreams_RefusedJoinLeavesNothing(t *testing.T) {
	type request = StreamsHeartbeatRequest
	first := func(r *request) *logrecord.Subtopology { return &r.Topology.Subtopologies[0] }
	for want, edit := range map[string]func(*request){
		"ClientTags has more": func(r *request) { r.ClientTags = make([]kmsg.StreamsGroupHeartbeatRequestClientTag, maxClientTags+1) },
		"duplicate entry":     func(r *request) { r.TaskOffsets = make([]kmsg.TaskOffset, 2) },
		"offsets exceed": func(r *request) {
			r.TaskEndOffsets = []kmsg.TaskOffset{{SubtopologyID: strings.Repeat("x", maxTaskOffsetBytes)}}
		},
		"1000 subtopologies": func(r *request) { r.Topology.Subtopologies = make([]logrecord.Subtopology, streams.MaxSubtopologies+1) },
		"10000 topics":       func(r *request) { first(r).SourceTopics = make([]string, streams.MaxTopics) },
		"100000 tasks": func(r *request) {
			first(r).RepartitionSourceTopics = []kmsg.TopicInfo{{Topic: "r", NumPartitions: 1 << 30}}
		},
		"negative":   func(r *request) { first(r).RepartitionSourceTopics = []kmsg.TopicInfo{{Topic: "r", NumPartitions: -1}} },
		"never used": func(r *request) { first(r).RepartitionSourceTopics = []kmsg.TopicInfo{{Topic: "r"}} },
		"out of range": func(r *request) {
			first(r).CopartitionGroups = []logrecord.CopartitionGroup{{SourceTopics: []int16{1}}}
		},
		"must not be negative": func(r *request) { r.Topology.Epoch = -1 },
		"defined twice":        func(r *request) { first(r).SubtopologyID = "1" },
	} {
		h, req := newStreamsHarness(t), (&streamThread{id: "a"}).request()
		edit(req)
		if resp := h.send(req); resp.ErrorCode == 0 || !strings.Contains(*resp.ErrorMessage, want) {
			t.Errorf("want %q, got %+v", want, resp)
		}
		h.wantGroup("none")
	}
}

func TestStreams_LostAssignmentIsSentAgainAfterTheDelay(t *testing.T) {
	h, a := newStreamsHarness(t), &streamThread{id: "a"}
	h.beat(a, "2:"+allTasks)
	a.owned, h.config.StandbyReplicas, h.config.AssignmentIntervalMs = nil, 1, 1_000
	h.beat(a, "2:")
	h.sleep(1_000)
	req := a.request()
	req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = nil, nil, nil
	if first, second := h.send(req), h.send(req); len(first.ActiveTasks) != 2 || second.ActiveTasks != nil {
		t.Errorf("got %v and then %v, want the assignment once", first.ActiveTasks, second.ActiveTasks)
	}
}

func TestStreams_MaxSize(t *testing.T) {
	h := newStreamsHarness(t)
	h.config.MaxSize = 1
	h.beat(&streamThread{id: "a"}, "2:"+allTasks)
	h.wantCode(h.send((&streamThread{id: "b"}).request()).ErrorCode, kerr.GroupMaxSizeReached)
	h.beat(&streamThread{id: "a"}, "2:"+allTasks)
}

func TestStreams_TopologyDescription(t *testing.T) {
	h, a := newStreamsHarness(t), &streamThread{id: "a"}
	const asked, notAsked, withDescription = true, false, true
	check := func(requested bool, status int8) {
		t.Helper()
		resp, d := h.beat(a, "2:"+allTasks), h.m.DescribeStreamsGroup("g", withDescription)
		if resp.TopologyDescriptionRequired != requested || d.TopologyDescriptionStatus != status {
			t.Fatalf("requested: %v, status %d", resp.TopologyDescriptionRequired, d.TopologyDescriptionStatus)
		}
	}
	push := func(member string, epoch int32, name string, nodeType int8) int16 {
		req := &kmsg.StreamsGroupTopologyDescriptionUpdateRequest{Group: "g", MemberID: member, TopologyEpoch: epoch}
		req.TopologyDescription.Subtopologies = []kmsg.TopologyDescriptionSubtopology{{Nodes: []kmsg.TopologyDescriptionNode{{Name: name, NodeType: nodeType}}}}
		return h.m.UpdateTopologyDescription(req).ErrorCode
	}
	check(notAsked, descriptionNotStored)
	h.config.KeepDescriptions = true
	check(asked, descriptionNotStored)
	h.wantCode(push("b", 0, "n", sourceNode), kerr.UnknownMemberID)
	h.wantCode(push("a", 1, "n", sourceNode), kerr.InvalidRequest)
	h.wantCode(push("a", 0, "n", 9), kerr.InvalidRequest)
	check(notAsked, descriptionNotStored)
	h.sleep(descriptionRetryMs)
	check(asked, descriptionNotStored)
	h.wantCode(push("a", 0, "n", sourceNode), nil)
	h.sleep(descriptionRetryMs)
	check(notAsked, descriptionAvailable)
	h.reload()
	check(asked, descriptionNotStored)
	h.wantCode(push("a", 0, strings.Repeat("n", maxDescriptionBytes), sourceNode), kerr.StreamsTopologyDescriptionUpdateFailed)
	many := &kmsg.StreamsGroupTopologyDescriptionUpdateRequest{Group: "g", MemberID: "a"}
	node := kmsg.TopologyDescriptionNode{Name: strings.Repeat("n", 1024), NodeType: sourceNode}
	many.TopologyDescription.Subtopologies = []kmsg.TopologyDescriptionSubtopology{{
		Nodes: slices.Repeat([]kmsg.TopologyDescriptionNode{node}, maxDescriptionBytes/1024),
	}}
	h.wantCode(h.m.UpdateTopologyDescription(many).ErrorCode, kerr.StreamsTopologyDescriptionUpdateFailed)
	h.sleep(descriptionRetryMs)
	check(notAsked, descriptionNotStored)
}
