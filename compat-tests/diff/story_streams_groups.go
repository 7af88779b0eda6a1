package diff

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

type (
	streamsHeartbeat = kmsg.StreamsGroupHeartbeatRequest
	subtopology      = kmsg.StreamsGroupHeartbeatRequestTopologySubtopology
	copartitionGroup = kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup
)

// streamThread is a member of a streams group (KIP-1071). Each side keeps its epochs and tasks.
type streamThread struct {
	group, id, process string
	instance           *string
	port               uint16 // 0 for no endpoint
	topology           []subtopology
	version            int16
}

func newStreamThread(r *Run, group string, version int16) streamThread {
	return streamThread{group: group, id: "a", process: "p", version: version,
		topology: []subtopology{{SubtopologyID: "0", SourceTopics: []string{r.name("t")}}}}
}

func (c streamThread) key() string { return c.group + " " + c.id }

// request returns a join until the member has an epoch, and then a report of its tasks.
func (c streamThread) request(s *side) *streamsHeartbeat {
	last := get[kmsg.StreamsGroupHeartbeatResponse](s, c.key())
	none := []kmsg.TaskIDs{}
	req := &streamsHeartbeat{
		Group: c.group, MemberID: c.id, MemberEpoch: last.MemberEpoch, InstanceID: c.instance, RebalanceTimeoutMillis: -1,
		ActiveTasks: append(none, last.ActiveTasks...), StandbyTasks: append(none, last.StandbyTasks...), WarmupTasks: none,
		EndpointInformationEpoch: last.EndpointInformationEpoch,
	}
	if last.MemberEpoch == 0 {
		c.join(req)
	}
	return req
}

func (c streamThread) join(req *streamsHeartbeat) {
	req.MemberEpoch, req.RebalanceTimeoutMillis, req.ProcessID, req.EndpointInformationEpoch = 0, 60_000, &c.process, -1
	req.ActiveTasks, req.StandbyTasks = req.ActiveTasks[:0], req.StandbyTasks[:0]
	req.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{Epoch: 1, Subtopologies: c.topology}
	if c.port != 0 {
		req.UserEndpoint = &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: "localhost", Port: c.port}
	}
}

func (c streamThread) accept(s *side, resp *kmsg.StreamsGroupHeartbeatResponse) {
	last, next := get[kmsg.StreamsGroupHeartbeatResponse](s, c.key()), *resp
	if next.ActiveTasks == nil {
		next.ActiveTasks, next.StandbyTasks = last.ActiveTasks, last.StandbyTasks
	}
	if resp.ErrorCode == 0 {
		s.keep(c.key(), next)
	}
}

// beat sends a heartbeat and then describes the group.
func (c streamThread) beat(r *Run, step string, edits ...func(*streamsHeartbeat)) {
	step = c.id + " " + step
	ask(r, step, c.version, func(s *side) kmsg.Request {
		req := c.request(s)
		for _, edit := range edits {
			edit(req)
		}
		return req
	}, c.accept)
	describeStreams(r, step+", then described", c.group)
}

// await sends heartbeats until a response satisfies done, for changes that are asynchronous.
func (c streamThread) await(r *Run, step string, done func(*kmsg.StreamsGroupHeartbeatResponse) bool) {
	r.until(step, func(s *side) bool {
		resp, ok := s.once("poll", c.request(s), c.version).(*kmsg.StreamsGroupHeartbeatResponse)
		if ok {
			c.accept(s, resp)
		}
		return ok && done(resp)
	})
	c.beat(r, step)
}

func hasNoStatus(resp *kmsg.StreamsGroupHeartbeatResponse) bool { return len(resp.Status) == 0 }

func withEpoch(epoch int32) func(*streamsHeartbeat) {
	return func(req *streamsHeartbeat) { req.MemberEpoch, req.Topology = epoch, nil }
}

func withoutTasks(req *streamsHeartbeat) {
	req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = nil, nil, nil
}

func describeStreams(r *Run, step, group string) {
	askSettled[*kmsg.StreamsGroupDescribeResponse](r, step, 1, same(&kmsg.StreamsGroupDescribeRequest{Groups: []string{group}}))
}

func assignTasksImmediately(r *Run, group string, more ...groupConfig) {
	assignImmediatelyAs(r, "streams", group, append(more, groupConfig{Name: "streams.initial.rebalance.delay.ms", Value: new("0")})...)
}

func streamsGroupStories() []Scenario {
	var list []Scenario
	add := func(name string, version int16, steps func(r *Run, a, b streamThread), configs ...groupConfig) {
		list = append(list, Scenario{Name: fmt.Sprintf("streams groups/%s v%d", name, version), Steps: func(r *Run) {
			r.topic(r.name("t"), 4)
			assignTasksImmediately(r, r.name("g"), configs...)
			a := newStreamThread(r, r.name("g"), version)
			b := a
			b.id, b.process = "b", "q"
			steps(r, a, b)
		}})
	}
	for _, v := range testedVersions(kmsg.StreamsGroupHeartbeat) {
		add("reconciliation", v, taskReconciliation)
		add("statuses", v, streamsStatuses, groupConfig{Name: "streams.rack.aware.assignment.tags", Value: new("zone")})
	}
	add("standbys and endpoints", 1, standbyTasks, groupConfig{Name: "streams.num.standby.replicas", Value: new("1")})
	add("static members", 1, staticStreamThreads)
	add("fencing", 1, func(r *Run, a, b streamThread) {
		splitTasks(r, a, b)
		commitAtEveryEpoch(r, a.group)
	})
	add("topologies", 1, unusableTopologies)
	add("internal topics", 1, streamsInternalTopics)
	add("administration", 1, streamsGroupAdmin)
	return list
}

// splitTasks leaves two members with half of the tasks each.
func splitTasks(r *Run, a, b streamThread) {
	a.beat(r, "starts")
	a.beat(r, "idles", withoutTasks)
	b.beat(r, "joins")
	a.beat(r, "is asked to revoke", withoutTasks)
	a.beat(r, "has not revoked", withoutTasks)
	b.beat(r, "waits")
	a.beat(r, "confirms")
	b.beat(r, "gets its half")
}

func taskReconciliation(r *Run, a, b streamThread) {
	a.beat(r, "beats in no group", withEpoch(5))
	a.beat(r, "leaves no group", withEpoch(-1))
	splitTasks(r, a, b)
	a.beat(r, "is ahead", withEpoch(10))
	a.beat(r, "is far behind", withEpoch(1))
	a.beat(r, "missed a response", withEpoch(2))
	a.beat(r, "is behind and reports nothing", withEpoch(2), withoutTasks)
	a.beat(r, "joins again", a.join)
	for _, id := range []string{"0", "9"} {
		a.beat(r, "reports an unknown task of "+id, func(req *streamsHeartbeat) {
			req.ActiveTasks = []kmsg.TaskIDs{{SubtopologyID: id, Partitions: []int32{4}}}
		})
	}
	a.beat(r, "lacks its tasks", func(req *streamsHeartbeat) { req.ActiveTasks = req.ActiveTasks[:0] })
	b.beat(r, "leaves", withEpoch(-1))
	b.beat(r, "leaves again", withEpoch(-1))
	a.beat(r, "gets everything")
	a.beat(r, "leaves", withEpoch(-1))
}

func streamsStatuses(r *Run, a, b streamThread) {
	a.beat(r, "joins without tags")
	a.beat(r, "adds a tag", func(req *streamsHeartbeat) {
		req.ClientTags = []kmsg.StreamsGroupHeartbeatRequestClientTag{{Key: "zone", Value: "1"}}
	})
	b.beat(r, "has a newer topology", func(req *streamsHeartbeat) { req.Topology.Epoch++ })
	b.beat(r, "has another topology", func(req *streamsHeartbeat) { req.Topology.Subtopologies = nil })
	b.beat(r, "has an older topology", func(req *streamsHeartbeat) { req.Topology.Epoch-- })
	b.beat(r, "requests a shutdown", withEpoch(-1), func(req *streamsHeartbeat) { req.ShutdownApplication = true })
	a.beat(r, "is told to shut down")
	a.beat(r, "leaves", withEpoch(-1))
	a.beat(r, "restarts", a.join)
}

func standbyTasks(r *Run, a, b streamThread) {
	a.port, b.port = 1, 2
	a.topology[0].StateChangelogTopics = []kmsg.TopicInfo{{Topic: r.name("changelog")}}
	a.beat(r, "joins")
	a.await(r, "has its changelog", hasNoStatus)
	splitTasks(r, a, b)
	a.beat(r, "learns the endpoints")
	b.beat(r, "leaves", withEpoch(-1))
	a.beat(r, "promotes its standbys")
}

func staticStreamThreads(r *Run, a, b streamThread) {
	a.instance, b.instance = new("z"), new("y")
	splitTasks(r, a, b)
	next := a
	next.id = "next"
	next.beat(r, "joins too early")
	a.beat(r, "leaves for a while", withEpoch(-2))
	a.beat(r, "beats after leaving", withEpoch(3))
	next.beat(r, "takes over")
	a.beat(r, "is fenced", withEpoch(3))
	next.beat(r, "leaves for good", withEpoch(-1))
	b.beat(r, "gets everything")
}

// repartitioned reads t, writes a repartition topic, and joins that with the topic small.
func repartitioned(r *Run) []subtopology {
	return []subtopology{
		{SubtopologyID: "0", SourceTopics: []string{r.name("t")}, RepartitionSinkTopics: []string{r.name("r")}},
		{
			SubtopologyID: "1", SourceTopics: []string{r.name("small")},
			RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: r.name("r"), Configs: []kmsg.TopicInfoConfig{{Key: "retention.ms", Value: "-1"}}}},
			CopartitionGroups:       []copartitionGroup{{SourceTopics: []int16{0}, RepartitionSourceTopics: []int16{0}}},
		},
	}
}

func unusableTopologies(r *Run, a, _ streamThread) {
	r.topic(r.name("small"), 2)
	for i, edit := range []func(first, second *subtopology){
		func(s, _ *subtopology) { s.SourceTopics = []string{"no-e", "no-d", "no-c", "no-b", "no-a"} },
		func(s, _ *subtopology) { s.SourceTopics = []string{"__consumer_offsets"} },
		func(s, _ *subtopology) { s.SourceTopics = []string{"not valid"} },
		func(s, _ *subtopology) { s.SourceTopicRegex = []string{".*"} },
		func(s, _ *subtopology) { s.RepartitionSinkTopics = nil },
		func(s, _ *subtopology) { s.StateChangelogTopics = []kmsg.TopicInfo{{Topic: "c", NumPartitions: 1}} },
		func(s, _ *subtopology) { s.StateChangelogTopics = []kmsg.TopicInfo{{Topic: r.name("small")}} },
		func(s, next *subtopology) {
			s.SourceTopics, s.RepartitionSourceTopics = nil, next.RepartitionSourceTopics
		},
		func(_, s *subtopology) { s.RepartitionSourceTopics[0].NumPartitions = 3 },
		func(_, s *subtopology) {
			s.SourceTopics, s.CopartitionGroups[0].SourceTopics = append(s.SourceTopics, r.name("t")), []int16{0, 1}
		},
	} {
		a.group, a.topology = nthGroup(r, i), repartitioned(r)
		edit(&a.topology[0], &a.topology[1])
		assignTasksImmediately(r, a.group)
		a.beat(r, fmt.Sprint("joins with topology ", i))
	}
}

func streamsInternalTopics(r *Run, a, b streamThread) {
	r.topic(r.name("small"), 2)
	b.group = r.name("other")
	assignTasksImmediately(r, b.group)
	a.topology = repartitioned(r)
	a.beat(r, "joins")
	a.await(r, "has its topic", hasNoStatus)
	askSettled[*kmsg.DescribeConfigsResponse](r, "the topic's config", 4, same(describeConfigs(kmsg.ConfigResourceTypeTopic, r.name("r"), "retention.ms")))

	b.topology[0].StateChangelogTopics = []kmsg.TopicInfo{{Topic: r.name("c"), ReplicationFactor: 9}}
	b.await(r, "learns why its topic is missing", func(resp *kmsg.StreamsGroupHeartbeatResponse) bool {
		return len(resp.Status) > 0 && strings.Contains(resp.Status[0].StatusDetail, "Creation failed")
	})
}

func streamsGroupAdmin(r *Run, a, _ streamThread) {
	probe := func(when string) {
		consumer{group: a.group, id: "consumer", topics: []string{r.name("t")}}.beat(r, "joins"+when)
		ask[*kmsg.DescribeGroupsResponse](r, "described as classic"+when, 6, same(&kmsg.DescribeGroupsRequest{Groups: []string{a.group}}))
		ask[*kmsg.HeartbeatResponse](r, "classic heartbeat"+when, 4, same(&kmsg.HeartbeatRequest{Group: a.group, MemberID: "a"}))
		ask[*kmsg.OffsetDeleteResponse](r, "delete an offset"+when, 0, same(&kmsg.OffsetDeleteRequest{Group: a.group,
			Topics: []kmsg.OffsetDeleteRequestTopic{{Topic: r.name("t"), Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}}}}}))
		ask[*kmsg.DeleteGroupsResponse](r, "delete"+when, 2, same(&kmsg.DeleteGroupsRequest{Groups: []string{a.group}}))
		describeStreams(r, "described"+when, a.group)
	}
	classicJoin := func(step string) {
		ask[*kmsg.JoinGroupResponse](r, step, 9, same(&kmsg.JoinGroupRequest{Group: a.group, SessionTimeoutMillis: 30_000,
			ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "stream"}}}))
		describeStreams(r, step+", then described", a.group)
	}
	ask[*kmsg.OffsetCommitResponse](r, "commit", 9, func(s *side) kmsg.Request { return commit(s, a.group, nil, -1, r.name("t"), 7) })
	a.beat(r, "replaces the classic group")
	classicJoin("a classic member is refused")
	probe(" with a member")
	a.beat(r, "leaves", withEpoch(-1))
	probe(" when empty")
	a.beat(r, "creates the group again", a.join)
	a.beat(r, "leaves again", withEpoch(-1))
	classicJoin("a classic member replaces the group")
}
