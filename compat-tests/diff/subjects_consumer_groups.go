package diff

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func nthGroup(r *Run, n int) string { return r.name(fmt.Sprintf("g%d", n)) }

func describeNthGroup(r *Run, step string, _ int16, n int) {
	describeConsumers(r, step+", then described", nthGroup(r, n))
}

var consumerGroupSubjects = []subject{
	{ // a join
		key:     kmsg.ConsumerGroupHeartbeat,
		prepare: func(r *Run) { topicForGroups(r, r.name("t"), 2) },
		valid: func(r *Run, s *side, _ int16, n int) kmsg.Request {
			req := consumer{group: nthGroup(r, n), id: "a", instance: new("i"), topics: []string{r.name("t")}}.request(s)
			req.RackID = new("rack")
			return req
		},
		after: describeNthGroup,
	},
	{ // a member's later heartbeat
		key:     kmsg.ConsumerGroupHeartbeat,
		prepare: func(r *Run) { r.topic(r.name("t"), 2) },
		each: func(r *Run, version int16, n int) {
			assignImmediately(r, nthGroup(r, n))
			consumer{group: nthGroup(r, n), id: "a", topics: []string{r.name("t")}, version: version}.beat(r, "joins")
		},
		valid: func(r *Run, s *side, _ int16, n int) kmsg.Request {
			req := consumer{group: nthGroup(r, n), id: "a", topics: []string{r.name("t")}}.request(s)
			req.MemberEpoch = 2
			req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{{TopicID: idOf(s, r.name("t")), Partitions: []int32{0, 1}}}
			return req
		},
		after: describeNthGroup,
	},
	{
		key: kmsg.ConsumerGroupDescribe,
		prepare: func(r *Run) {
			stableGroup(r)
			awaitCoordinators(r, r.name("t"))
			consumer{group: r.name("new"), id: "a", topics: []string{r.name("t")}}.beat(r, "joins")
		},
		valid: func(r *Run, _ *side, _ int16, _ int) kmsg.Request {
			return &kmsg.ConsumerGroupDescribeRequest{Groups: []string{r.name("new"), r.name("g")}, IncludeAuthorizedOperations: true}
		},
	},
}
