package pipeline

import (
	"iter"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/record"
	"sluice/protocol/topicpartition"
)

// watchProduce reports to an open live view which client sends to which partition. It omits the
// brokers' own writes, such as dead letters.
func watchProduce(c *Context, in inbound) (Reply, bool) {
	request, isProduce := in.request.(*kmsg.ProduceRequest)
	if !isProduce || !c.pipeline.Activity.Watched() || c.claimsInternal() {
		return Reply{}, false
	}
	image := c.pipeline.Controller.Image()
	for i := range request.Topics {
		t := &request.Topics[i]
		topic, exists := image.Topic(t.Topic)
		if t.Topic == "" {
			topic, exists = image.TopicByID(t.TopicID)
		}
		if !exists {
			continue
		}
		for _, p := range t.Partitions {
			records := int32(1) // the old message formats have no count
			if batch, _, err := record.Split(p.Records); err == nil && batch.Magic() == 2 {
				records = batch.Count()
			}
			c.pipeline.Activity.Produced(c.ClientID, topic.Name, p.Partition, records)
		}
	}
	return Reply{}, false
}

// watchThrottle tells an open live view which clients are throttled.
func watchThrottle(c *Context, reply Reply, _ replyPath) Reply {
	if c.pipeline.Activity.Watched() {
		if ms := reply.throttleMs(); ms > 0 {
			c.pipeline.Activity.Throttled(c.ClientID, ms)
		}
	}
	return reply
}

// watchAssignment discards the fetches of a client that may now choose its positions again.
func watchAssignment(c *Context, reply Reply, _ replyPath) Reply {
	if c.pipeline.Fetching != nil && changesAssignment(reply.response) {
		c.pipeline.Fetching.Forget(c.ClientID)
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

// NotesFetches reports whether the test controls record the partitions that this request fetches.
func (c *Context) NotesFetches() bool { return c.pipeline.Fetching != nil && c.Request != nil }

// NoteFetched records the partitions of a consumer's session, and those of them that have just been
// read. It needs NotesFetches.
func (c *Context) NoteFetched(session, read iter.Seq[topicpartition.Name]) {
	c.pipeline.Fetching.Note(c.Request.Conn.Context(), c.ClientID, session, read)
}
