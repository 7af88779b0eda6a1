package api

// AlterPartitionReassignments (key 45): starts or cancels partition reassignments (KIP-455).
//
// Versions 0–1: 1 can forbid replication factor changes (KIP-860).
//
// Differences from Apache Kafka: when a request replaces a reassignment in progress, its adding
// replicas do not count as existing. In Kafka, reverting to the old replicas never completes, and a
// new target can complete before the replica is in the ISR.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/replication/metadata"
)

func (h *Handlers) alterPartitionAssignments(c *pipeline.Context, request *kmsg.AlterPartitionAssignmentsRequest) pipeline.Reply {
	return h.change(c, request, int64(request.TimeoutMillis), metadata.AlterPartitionReassignments(request))
}

func alterPartitionAssignmentsFailed(r kmsg.Request, code int16, message *string) kmsg.Response {
	request := r.(*kmsg.AlterPartitionAssignmentsRequest)
	response := kmsg.NewPtrAlterPartitionAssignmentsResponse()
	response.ErrorCode, response.ErrorMessage = code, message
	for _, in := range request.Topics {
		t := kmsg.AlterPartitionAssignmentsResponseTopic{Topic: in.Topic}
		for i := range in.Partitions {
			p := kmsg.AlterPartitionAssignmentsResponseTopicPartition{Partition: in.Partitions[i].Partition, ErrorCode: code, ErrorMessage: message}
			t.Partitions = append(t.Partitions, p)
		}
		response.Topics = append(response.Topics, t)
	}
	return response
}
