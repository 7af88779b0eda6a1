package api

// CreatePartitions (key 37): more partitions for topics that exist.
//
// Versions 0–3: 1 as 0; 2 is flexible; 3 may return THROTTLING_QUOTA_EXCEEDED.
//
// Differences from Apache Kafka: results are in the order of the request.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/replication/metadata"
)

func (h *Handlers) createPartitions(c *pipeline.Context, request *kmsg.CreatePartitionsRequest) pipeline.Reply {
	planned := *request
	planned.ValidateOnly = false // left to withinMemory
	op := metadata.CreatePartitionsWithin(&planned, c.MutationQuota(3))
	return h.change(c, request, int64(request.TimeoutMillis), h.withinMemory(op, request.ValidateOnly))
}

func createPartitionsFailed(r kmsg.Request, code int16, message *string) kmsg.Response {
	request := r.(*kmsg.CreatePartitionsRequest)
	response := kmsg.NewPtrCreatePartitionsResponse()
	for i := range request.Topics {
		response.Topics = append(response.Topics, kmsg.CreatePartitionsResponseTopic{Topic: request.Topics[i].Topic, ErrorCode: code, ErrorMessage: message})
	}
	return response
}
