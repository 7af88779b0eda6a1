package api

// ListPartitionReassignments (key 46): partitions on their way to other replicas (KIP-455).
//
// Version 0.
//
// The request's timeout has no meaning, as there: nothing is waited for.
//
// Differs from Apache Kafka: all topics are answered by name, there in the order of a hash map.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/replication/metadata"
)

func (h *Handlers) listPartitionReassignments(c *Context, request *kmsg.ListPartitionReassignmentsRequest) Reply {
	return h.change(c, request, defaultTimeoutMs, metadata.ListPartitionReassignments(request))
}

func listPartitionReassignmentsFailed(r kmsg.Request, code int16, message *string) kmsg.Response {
	request := r.(*kmsg.ListPartitionReassignmentsRequest)
	response := kmsg.NewPtrListPartitionReassignmentsResponse()
	response.ErrorCode, response.ErrorMessage = code, message
	for _, in := range request.Topics {
		t := kmsg.NewListPartitionReassignmentsResponseTopic()
		t.Topic = in.Topic
		for _, index := range in.Partitions {
			p := kmsg.NewListPartitionReassignmentsResponseTopicPartition()
			p.Partition = index
			t.Partitions = append(t.Partitions, p)
		}
		response.Topics = append(response.Topics, t)
	}
	return response
}
