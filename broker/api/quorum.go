package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/internal/auth/acl"
)

// inQuorum passes a request to the quorum asynchronously, since it may wait for the request's
// timeout.
func (h *Handlers) inQuorum(c *pipeline.Context, request kmsg.Request) pipeline.Reply {
	h.CheckControllerLogin(c)
	return c.Async(func() kmsg.Response {
		response, err := h.Quorum.Serve(c, request, c.Listener)
		if err != nil {
			return c.Failed(request, err)
		}
		auditVoterChange(c, request, response)
		if described, ok := response.(*kmsg.DescribeQuorumResponse); ok && h.Authorizer != nil {
			h.UnprivilegedControllers().AddTo(described)
		}
		return response
	})
}

// metadataFetchDenied repeats the error on each partition before version 13, as Kafka does.
func metadataFetchDenied(untyped kmsg.Request, code int16, _ *string) kmsg.Response {
	request, response := untyped.(*kmsg.FetchRequest), &kmsg.FetchResponse{ErrorCode: code}
	if request.Version >= 13 {
		return response
	}
	for _, t := range request.Topics {
		topic := kmsg.FetchResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			result := kmsg.NewFetchResponseTopicPartition()
			result.Partition, result.ErrorCode, result.HighWatermark = p.Partition, code, -1
			topic.Partitions = append(topic.Partitions, result)
		}
		response.Topics = append(response.Topics, topic)
	}
	return response
}

// auditVoterChange records a successful change to the quorum's voters.
func auditVoterChange(c *pipeline.Context, request kmsg.Request, response kmsg.Response) {
	switch r := request.(type) {
	case *kmsg.AddRaftVoterRequest:
		if response.(*kmsg.AddRaftVoterResponse).ErrorCode == 0 {
			c.AuditChange(acl.Cluster, acl.ClusterName, "added voter %d", r.VoterID)
		}
	case *kmsg.RemoveRaftVoterRequest:
		if response.(*kmsg.RemoveRaftVoterResponse).ErrorCode == 0 {
			c.AuditChange(acl.Cluster, acl.ClusterName, "removed voter %d", r.VoterID)
		}
	}
}

// fetchMetadata serves the followers and observers of the metadata quorum.
func (h *Handlers) fetchMetadata(c *pipeline.Context, request *kmsg.FetchRequest) pipeline.Reply {
	return h.inQuorum(c, request)
}
