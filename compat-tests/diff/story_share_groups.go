package diff

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// shareMember is a share consumer of partition 0 of topic t. Each side keeps its session epoch.
type shareMember struct {
	r         *Run
	group, id string
}

func (m shareMember) topicID(s *side) [16]byte { return idOf(s, m.r.name("t")) }

func (m shareMember) nextEpoch(s *side) int32 {
	epoch := get[int32](s, m.group+m.id)
	s.keep(m.group+m.id, epoch+1)
	return epoch
}

func (m shareMember) heartbeat(epoch int32) *kmsg.ShareGroupHeartbeatRequest {
	return &kmsg.ShareGroupHeartbeatRequest{GroupID: m.group, MemberID: m.id, MemberEpoch: epoch, SubscribedTopicNames: []string{m.r.name("t")}}
}

func (m shareMember) fetchRequest(s *side, records int32) *kmsg.ShareFetchRequest {
	return &kmsg.ShareFetchRequest{
		GroupID: &m.group, MemberID: &m.id, ShareSessionEpoch: m.nextEpoch(s),
		MaxWaitMillis: 4000, MinBytes: 1, MaxBytes: 1 << 20, MaxRecords: records, BatchSize: 5,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: m.topicID(s), Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}},
	}
}

func (m shareMember) fetch(step string, records int32, mode int8) {
	ask[*kmsg.ShareFetchResponse](m.r, m.id+" "+step, 2, func(s *side) kmsg.Request {
		req := m.fetchRequest(s, records)
		req.ShareAcquireMode = mode
		req.MaxWaitMillis = 15000 // Records are due, but a busy Kafka cluster needs seconds to load the partition's state.
		return req
	})
}

func (m shareMember) ackRequest(s *side, first, last int64, types ...int8) *kmsg.ShareAcknowledgeRequest {
	return &kmsg.ShareAcknowledgeRequest{
		GroupID: &m.group, MemberID: &m.id, ShareSessionEpoch: m.nextEpoch(s), IsRenewAck: slices.Contains(types, ackRenew),
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: m.topicID(s), Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{
			AcknowledgementBatches: []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{{FirstOffset: first, LastOffset: last, AcknowledgeTypes: types}},
		}}}},
	}
}

func (m shareMember) ack(step string, first, last int64, types ...int8) {
	ask[*kmsg.ShareAcknowledgeResponse](m.r, m.id+" "+step, 2, func(s *side) kmsg.Request { return m.ackRequest(s, first, last, types...) })
}

const (
	ackAccept int8 = iota + 1
	ackRelease
	ackReject
	ackRenew
)

func alterShareOffset(r *Run, group string) *kmsg.AlterShareGroupOffsetsRequest {
	return &kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{
		Topic: r.name("t"), Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{}},
	}}}
}

// startShareGroup creates a share group at offset 0, once the share coordinator serves.
func startShareGroup(r *Run, group string) {
	r.until("the share group exists", func(s *side) bool {
		resp, ok := s.once("poll", alterShareOffset(r, group), 0).(*kmsg.AlterShareGroupOffsetsResponse)
		return ok && resp.ErrorCode == 0 && resp.Topics[0].Partitions[0].ErrorCode == 0
	})
}

// shareTopic creates topic t with three batches of four records, and share group g.
func shareTopic(r *Run) {
	r.topic(r.name("t"), 1)
	for range 3 {
		ask[*kmsg.ProduceResponse](r, "produce", 12, same(produce(r.name("t"), [16]byte{}, -1, 0, batch(plain(), "a", "b", "c", "d"))))
	}
	startShareGroup(r, r.name("g"))
}

func describeShareOffsets(r *Run, step string) {
	ask[*kmsg.DescribeShareGroupOffsetsResponse](r, step, 1, same(&kmsg.DescribeShareGroupOffsetsRequest{
		Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: r.name("g")}},
	}))
}

func shareStories() []Scenario {
	return []Scenario{
		{Name: "ShareGroups/delivery", Steps: shareDelivery},
		{Name: "ShareGroups/poison record", Steps: sharePoison},
		{Name: "ShareGroups/membership", Steps: shareMembership},
	}
}

func shareDelivery(r *Run) {
	shareTopic(r)
	a, b := shareMember{r, r.name("g"), "a"}, shareMember{r, r.name("g"), "b"}
	a.fetch("completes a batch", 2, 0)
	b.fetch("stops at the limit", 3, 1)
	a.ack("mixes types", 0, 3, ackRenew, ackAccept, ackRelease, ackReject)
	a.ack("repeats an acknowledgement", 1, 1, ackAccept)
	a.ack("acknowledges the records of b", 4, 5, ackAccept)
	a.ack("acknowledges too far", 20, 21, ackAccept)
	describeShareOffsets(r, "lag")
	b.fetch("gets the released record", 1, 1)
	ask[*kmsg.ShareFetchResponse](r, "epoch 0 with acknowledgements", 2, func(s *side) kmsg.Request {
		req := shareMember{r, a.group, "unused"}.fetchRequest(s, 1)
		req.MemberID = &a.id
		req.Topics[0].Partitions[0].AcknowledgementBatches = []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{{AcknowledgeTypes: []int8{ackAccept}}}
		return req
	})
	a.ack("still has its session", 0, 0, ackAccept)
	describeShareOffsets(r, "the start offset has moved")
}

func sharePoison(r *Run) {
	shareTopic(r)
	a := shareMember{r, r.name("g"), "a"}
	for i, last := range []int64{3, 3, 3, 1, 0} {
		a.fetch(fmt.Sprint("attempt ", i+1), 4, 0)
		a.ack(fmt.Sprint("release ", i+1), 0, last, ackRelease)
	}
	a.fetch("gets the next record", 4, 0)
}

func shareMembership(r *Run) {
	shareTopic(r)
	a := shareMember{r, r.name("g"), "a"}
	for i, epoch := range []int32{1, 0, 2, 3, 0, -1, -1} {
		step := fmt.Sprintf("heartbeat %d at epoch %d", i, epoch)
		ask[*kmsg.ShareGroupHeartbeatResponse](r, step, 1, same(a.heartbeat(epoch)))
		askSettled[*kmsg.ShareGroupDescribeResponse](r, step+", then described", 1, same(&kmsg.ShareGroupDescribeRequest{GroupIDs: []string{a.group}}))
		if i > 0 && epoch >= 0 { // in an empty group, Sluice bumps the epoch, which later steps would show
			ask[*kmsg.AlterShareGroupOffsetsResponse](r, step+", then altered", 0, same(alterShareOffset(r, a.group)))
		}
	}
	ask[*kmsg.AlterShareGroupOffsetsResponse](r, "reset", 0, same(alterShareOffset(r, a.group)))
	askSettled[*kmsg.ShareGroupDescribeResponse](r, "after the reset", 1, same(&kmsg.ShareGroupDescribeRequest{GroupIDs: []string{a.group}}))
	ask[*kmsg.OffsetCommitResponse](r, "commit", 9, func(s *side) kmsg.Request { return commit(s, a.group, nil, -1, r.name("t"), 1) })
	ask[*kmsg.DeleteGroupsResponse](r, "delete", 2, same(&kmsg.DeleteGroupsRequest{Groups: []string{a.group}}))
	describeShareOffsets(r, "no offsets remain")
}
