package diff

import "github.com/twmb/franz-go/pkg/kmsg"

func joinStreamsGroup(r *Run) {
	r.topic(r.name("t"), 2)
	assignTasksImmediately(r, r.name("g"))
	newStreamThread(r, r.name("g"), 1).beat(r, "joins")
}

var streamsGroupSubjects = []subject{
	{
		key:     kmsg.StreamsGroupHeartbeat,
		prepare: func(r *Run) { r.topic(r.name("t"), 2) },
		each:    func(r *Run, _ int16, n int) { assignTasksImmediately(r, nthGroup(r, n)) },
		valid: func(r *Run, s *side, version int16, n int) kmsg.Request {
			c := newStreamThread(r, nthGroup(r, n), version)
			c.instance = new("i") // no endpoint: with one, Kafka fails whenever a source topic is missing
			req := c.request(s)
			req.RackID, req.ClientTags = new("rack"), []kmsg.StreamsGroupHeartbeatRequestClientTag{{Key: "k", Value: "v"}}
			return req
		},
		after: func(r *Run, step string, _ int16, n int) { describeStreams(r, step+", then described", nthGroup(r, n)) },
	},
	{
		key:     kmsg.StreamsGroupDescribe,
		prepare: joinStreamsGroup,
		valid: func(r *Run, _ *side, _ int16, _ int) kmsg.Request {
			return &kmsg.StreamsGroupDescribeRequest{Groups: []string{r.name("g")}, IncludeAuthorizedOperations: true, IncludeTopologyDescription: true}
		},
	},
	{ // neither broker is configured to keep descriptions
		key:     kmsg.StreamsGroupTopologyDescriptionUpdate,
		prepare: joinStreamsGroup,
		valid: func(r *Run, _ *side, _ int16, _ int) kmsg.Request {
			return &kmsg.StreamsGroupTopologyDescriptionUpdateRequest{Group: r.name("g"), MemberID: "a", TopologyEpoch: 1}
		},
	},
}
