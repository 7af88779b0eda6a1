package api

// ListPartitionReassignments (key 46): lists the reassignments in progress (KIP-455).
//
// Version 0.
//
// As in Kafka, the timeout is ignored.
//
// Differences from Apache Kafka: a full listing is sorted by topic name, not in hash order.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/replication/metadata"
)

func (h *Handlers) listPartitionReassignments(c *pipeline.Context, request *kmsg.ListPartitionReassignmentsRequest) pipeline.Reply {
	return h.change(c, request, defaultTimeoutMs, metadata.ListPartitionReassignments(request))
}

func listPartitionReassignmentsFailed(r kmsg.Request, code int16, message *string) kmsg.Response {
	request := r.(*kmsg.ListPartitionReassignmentsRequest)
	response := &kmsg.ListPartitionReassignmentsResponse{ErrorCode: code, ErrorMessage: message}
	for _, in := range request.Topics {
		t := kmsg.ListPartitionReassignmentsResponseTopic{Topic: in.Topic}
		for _, index := range in.Partitions {
			t.Partitions = append(t.Partitions, kmsg.ListPartitionReassignmentsResponseTopicPartition{Partition: index})
		}
		response.Topics = append(response.Topics, t)
	}
	return response
}
