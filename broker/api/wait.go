package api

// What `sluice wait` needs to know, and Kafka's responses do not say.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/coordinator/group"
	"sluice/broker/fetchsession"
	"sluice/internal/contract/topicpartition"
	"sluice/internal/contract/waitwire"
	"sluice/replication/partition"
)

// describeConsumerGroup tells a wait that a group is assigning while its regexes may match a new topic.
// In Kafka's terms the group is stable until its next heartbeat, and the wait would overlook that topic.
func (c *Context) describeConsumerGroup(m *group.Machine, id string) kmsg.ConsumerGroupDescribeResponseGroup {
	d := m.DescribeConsumerGroup(id)
	if c.ClientID == waitwire.ClientID && m.HasStaleRegexes(id) {
		d.State = "Assigning"
	}
	return d
}

// noteFetched records the partitions in which a consumer has a valid position. It follows read.
func (f *fetchCall) noteFetched() {
	c := f.context
	if f.handlers.Fetching == nil || f.follower != partition.NoBroker || c.Request == nil {
		return
	}
	// A partition whose read has failed, as for an offset out of range, has no Handle.
	yieldValid := func(p *fetchsession.Partition, yield func(topicpartition.Name) bool) bool {
		return p.Handle == nil || yield(topicpartition.Of(p.Topic, p.Key.Index))
	}
	session := func(yield func(topicpartition.Name) bool) {
		for _, p := range f.session.Partitions() {
			if !yieldValid(p, yield) {
				return
			}
		}
	}
	read := func(yield func(topicpartition.Name) bool) {
		for i := range f.parts.all {
			if !yieldValid(f.parts.all[i].partition, yield) {
				return
			}
		}
	}
	// Listing a session copies and sorts it. A session whose partitions all fail would pay that at every
	// fetch, because nothing is ever recorded of it. Such partitions are never idle, so all have been read.
	if len(f.parts.all) == f.session.Len() {
		session = read
	}
	f.handlers.Fetching.Note(c.Request.Conn.Context(), c.ClientID, session, read)
}

// watchAssignment discards the fetches of a client that may now choose its positions again.
func watchAssignment(c *Context, reply Reply, _ replyPath) Reply {
	if c.handlers.Fetching != nil && changesAssignment(reply.response) {
		c.handlers.Fetching.Forget(c.ClientID)
	}
	return reply
}

func changesAssignment(response kmsg.Response) bool {
	switch r := response.(type) {
	// JoinGroup counts because a group is stable from its leader's SyncGroup on, before the others' arrive.
	case *kmsg.JoinGroupResponse, *kmsg.SyncGroupResponse, *kmsg.LeaveGroupResponse:
		return true
	case *kmsg.ConsumerGroupHeartbeatResponse:
		return r.Assignment != nil || r.MemberEpoch < 0
	case *kmsg.StreamsGroupHeartbeatResponse:
		return r.ActiveTasks != nil || r.MemberEpoch < 0
	}
	return false
}

// describeClassicGroup tells a wait more than Kafka tells any client. A consumer that a test polls by
// hand can hold up a rebalance for minutes, and a killed one stays a member for its session.
func describeClassicGroup(c *Context, m *group.Machine, id string) kmsg.DescribeGroupsResponseGroup {
	if c.ClientID != waitwire.ClientID {
		return m.DescribeGroup(id, c.Version)
	}
	d, abandoned := m.DescribeGroupForWait(id, c.Version)
	if abandoned {
		d.State = waitwire.AbandonedState
	}
	return d
}
