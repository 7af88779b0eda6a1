package diff

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// classicConsumer is a cooperative consumer of topic t that uses the classic protocol in group g.
// It is static, which fixes its place in the range assignor's order.
type classicConsumer struct {
	member
	r        *Run
	userData []byte // of the assignment that it makes as the leader
}

func newClassicConsumer(r *Run) classicConsumer {
	return classicConsumer{member: member{name: "old", instance: "i"}, r: r}
}

func (c classicConsumer) generation(s *side) int32 { return get[int32](s, c.name+" generation") }

// rejoin sends JoinGroup and SyncGroup. As the leader, it assigns itself the whole topic.
func (c classicConsumer) rejoin(step string, owned ...int32) {
	g, topic := c.r.name("g"), c.r.name("t")
	subscribed := kmsg.ConsumerMemberMetadata{
		Version: 3, Topics: []string{topic}, Rack: new("rack"),
		OwnedPartitions: []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: topic, Partitions: owned}},
	}
	assigned := kmsg.ConsumerMemberAssignment{
		Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: topic, Partitions: []int32{0, 1, 2, 3}}}, UserData: c.userData,
	}
	ask(c.r, step+": join", 9, func(s *side) kmsg.Request {
		req := c.join(s, g)
		req.Protocols[0].Metadata = subscribed.AppendTo(nil)
		return req
	}, c.keepMember)
	ask[*kmsg.SyncGroupResponse](c.r, step+": sync", 5, func(s *side) kmsg.Request {
		req := c.sync(s, g, c.generation(s), c.member)
		req.GroupAssignment[0].MemberAssignment = assigned.AppendTo(nil)
		return req
	})
	c.check(step)
}

// check sends a heartbeat and a commit at the member's generation and at the next.
func (c classicConsumer) check(step string) {
	g := c.r.name("g")
	for ahead := range int32(2) {
		at := fmt.Sprintf("%s: generation +%d: ", step, ahead)
		ask[*kmsg.HeartbeatResponse](c.r, at+"heartbeat", 4, func(s *side) kmsg.Request { return c.heartbeat(s, g, c.generation(s)+ahead) })
		ask[*kmsg.OffsetCommitResponse](c.r, at+"commit", 8, func(s *side) kmsg.Request {
			return commit(s, g, &c.member, c.generation(s)+ahead, c.r.name("t"), 1)
		})
	}
	ask[*kmsg.DescribeGroupsResponse](c.r, step+": described as classic", 6, same(describeGroups(g)))
	describeConsumers(c.r, step+": described", g)
}

func migration(r *Run, a, _ consumer) {
	old := newClassicConsumer(r)
	old.rejoin("classic")
	a.beat(r, "beats in a classic group", atEpoch(1))
	a.beat(r, "upgrades the group")
	old.check("upgraded")
	old.rejoin("is asked to revoke", 0, 1, 2, 3)
	a.beat(r, "waits")
	old.rejoin("has revoked", 0, 1)
	a.beat(r, "gets its half")
	for _, protocol := range []string{"range", "other"} {
		for _, v := range []int16{3, 9} {
			ask[*kmsg.JoinGroupResponse](r, "a malformed subscription for "+protocol, v, func(s *side) kmsg.Request {
				return member{name: "new"}.join(s, a.group, protocol)
			})
		}
	}
	a.beat(r, "downgrades the group", atEpoch(-1))
	old.check("downgraded")
	old.rejoin("classic again", 0, 1)
}

// staticMigration restarts one instance with the other protocol, which needs no rebalance.
func staticMigration(r *Run, a, _ consumer) {
	old := newClassicConsumer(r)
	a.instance = old.instanceID()
	a.beat(r, "joins")
	a.beat(r, "leaves for a while", atEpoch(-2))
	old.rejoin("replaces a")
	a.beat(r, "replaces the classic member", atEpoch(0), func(req *kmsg.ConsumerGroupHeartbeatRequest) { req.ServerAssignor = nil })
	old.check("replaced")
}

func refusedMigration(r *Run, a, _ consumer) {
	a.beat(r, "joins")
	a.beat(r, "leaves", atEpoch(-1))
	old := newClassicConsumer(r)
	old.userData = []byte("custom")
	old.rejoin("takes over the empty group")
	a.beat(r, "meets a custom assignor", atEpoch(0))
	old.check("undisturbed")

	a.group = r.name("malformed")
	r.joinAlone(a.group, alone)
	a.beat(r, "meets a malformed subscription")
}
