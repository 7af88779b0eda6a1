package api

// DescribeTopicPartitions (key 75): partitions with their eligible leaders (KIP-966), in pages.
//
// Version 0. No topics means all of them. The request and max.request.partition.size.limit limit
// the page, which holds at least one partition. The response's cursor points to the next page.
//
// Differences from Apache Kafka: none.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/internal/auth/acl"
	"sluice/protocol/ext/owntopic"
	"sluice/replication/metadata"
)

func (h *Handlers) describeTopicPartitions(c *pipeline.Context, request *kmsg.DescribeTopicPartitionsRequest) pipeline.Reply {
	cursor := request.Cursor
	from := ""
	if cursor != nil {
		from = cursor.Topic
	}
	p := partitionPage{
		clusterView: h.clusterView(c),
		context:     c,
		response:    kmsg.NewPtrDescribeTopicPartitionsResponse(),
		cursor:      cursor,
		left:        max(min(int64(h.Config().MaxRequestPartitionSizeLimit), int64(request.ResponsePartitionLimit)), 1),
	}
	all := len(request.Topics) == 0
	names := make([]string, 0, len(request.Topics))
	for i := range request.Topics {
		if name := request.Topics[i].Topic; name >= from {
			names = append(names, name)
		}
	}
	if cursor != nil && (cursor.Partition < 0 || !all && !slices.Contains(names, cursor.Topic)) {
		return pipeline.Respond(describeTopicPartitionsError(request, kerr.InvalidRequest))
	}
	if all {
		for t := range p.image.TopicsFrom(from) {
			if c.May(acl.Describe, acl.Topic, t.Name) && !p.add(t.Name, t) {
				break
			}
		}
		return pipeline.Respond(p.response)
	}
	slices.Sort(names)
	names = slices.Compact(names)
	denied := removeDenied(&names, func(name string) bool { return c.Authorize(acl.Describe, acl.Topic, name) })
	for _, name := range names {
		t, _ := p.image.Topic(name)
		if !p.add(name, t) {
			break
		}
	}
	for _, name := range denied {
		t := kmsg.NewDescribeTopicPartitionsResponseTopic()
		t.ErrorCode, t.Topic = kerr.TopicAuthorizationFailed.Code, &name
		p.response.Topics = append(p.response.Topics, t)
	}
	return pipeline.Respond(p.response)
}

func describeTopicPartitionsError(request *kmsg.DescribeTopicPartitionsRequest, code *kerr.Error) kmsg.Response {
	response := kmsg.NewPtrDescribeTopicPartitionsResponse()
	for i := range request.Topics {
		t := kmsg.NewDescribeTopicPartitionsResponseTopic()
		t.ErrorCode, t.Topic = code.Code, &request.Topics[i].Topic
		response.Topics = append(response.Topics, t)
	}
	return response
}

// partitionPage fills one response up to its limit.
type partitionPage struct {
	clusterView
	context  *pipeline.Context
	response *kmsg.DescribeTopicPartitionsResponse
	cursor   *kmsg.DescribeTopicPartitionsRequestCursor // nil for the first page
	left     int64                                      // partitions that still fit
}

// add adds a topic's result; t is nil for an unknown topic. It returns false if the page is full.
func (p *partitionPage) add(name string, t *metadata.Topic) bool {
	if p.left == 0 {
		p.continueAt(name, 0)
		return false
	}
	out := kmsg.NewDescribeTopicPartitionsResponseTopic()
	out.Topic, out.IsInternal, out.AuthorizedOperations = &name, owntopic.IsCoordinated(name), p.context.Operations(true, acl.Topic, name)
	if t == nil {
		out.ErrorCode = kerr.UnknownTopicOrPartition.Code
		if metadata.ValidateTopicName(name) != nil {
			out.ErrorCode = kerr.InvalidTopicException.Code
		}
		p.response.Topics = append(p.response.Topics, out)
		return true
	}
	out.TopicID = t.ID
	begin := int64(0)
	if p.cursor != nil && p.cursor.Topic == name {
		begin = min(int64(p.cursor.Partition), int64(len(t.Partitions)))
	}
	end := min(begin+p.left, int64(len(t.Partitions)))
	for i := begin; i < end; i++ {
		out.Partitions = append(out.Partitions, p.partition(int32(i), &t.Partitions[i]))
	}
	p.left -= end - begin
	p.response.Topics = append(p.response.Topics, out)
	if end < int64(len(t.Partitions)) {
		p.continueAt(name, int32(end))
		return false
	}
	return true
}

func (p *partitionPage) continueAt(topic string, partition int32) {
	next := kmsg.DescribeTopicPartitionsResponseNextCursor{Topic: topic, Partition: partition}
	p.response.NextCursor = &next
}

func (p *partitionPage) partition(id int32, in *metadata.Partition) kmsg.DescribeTopicPartitionsResponseTopicPartition {
	out := kmsg.NewDescribeTopicPartitionsResponseTopicPartition()
	out.Partition, out.LeaderID, out.LeaderEpoch = id, -1, int32(in.LeaderEpoch)
	if reachable, _ := p.leader(in.Leader); reachable {
		out.LeaderID = int32(in.Leader)
	}
	out.Replicas, out.ISR = int32IDs(in.Replicas), int32IDs(in.ISR)
	out.EligibleLeaderReplicas, out.LastKnownELR = int32IDs(in.ELR), int32IDs(in.LastKnownELR)
	for i := range in.Replicas {
		if p.offline(in, i) {
			out.OfflineReplicas = append(out.OfflineReplicas, int32(in.Replicas[i]))
		}
	}
	return out
}

// int32IDs converts broker ids to a non-null list.
func int32IDs(brokers []metadata.BrokerID) []int32 {
	out := make([]int32, len(brokers))
	for i, id := range brokers {
		out[i] = int32(id)
	}
	return out
}
