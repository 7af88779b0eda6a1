package api

// CreateTopics (key 19): new topics, each with a number of partitions and replicas or with an
// assignment of its own.
//
// Versions 0–7: 1 adds validate_only and the error message; 2 adds the throttle time; 3 as 2; 4
// lets partitions and replicas be -1, the broker's default; 5 is flexible and returns the topic's
// partition count, replication factor and configs; 6 may return THROTTLING_QUOTA_EXCEEDED; 7 adds
// the topic id.
//
// As in Kafka, topics succeed or fail independently, validate_only changes nothing, and new topics
// have leaders when the response arrives. Unlike Kafka, sluice.cap.replication.factor lowers a
// replication factor that exceeds the number of brokers, and the request can carry queuewire.WithConfigs.

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/replication/metadata"
)

func (h *Handlers) createTopics(c *pipeline.Context, request *kmsg.CreateTopicsRequest) pipeline.Reply {
	request = h.topicCreator().CapReplicas(request, c.ClientID)
	planned := *request
	planned.ValidateOnly = false // left to withinMemory
	op := h.topicsOp(c, &request.UnknownTags, 6, func(q metadata.MutationQuota) metadata.Op { return metadata.CreateTopicsWithin(&planned, q) })
	return h.change(c, request, int64(request.TimeoutMillis), h.withinMemory(op, request.ValidateOnly))
}

// awaitCreatedTopics delays a forwarded CreateTopics response until the brokers serve its topics.
func (h *Handlers) awaitCreatedTopics(c *pipeline.Context, request kmsg.Request, response kmsg.Response) {
	if created, ok := response.(*kmsg.CreateTopicsResponse); ok && h.TopicPeers != nil {
		h.topicCreator().AwaitPropagation(c, h.NodeID, h.TopicPeers, request.(*kmsg.CreateTopicsRequest), created)
	}
}

// awaitBrokers keeps a topic from getting fewer replicas while the cluster's nodes are still starting.
func (h *Handlers) awaitBrokers(ctx context.Context, request kmsg.Request) {
	if create, ok := request.(*kmsg.CreateTopicsRequest); ok {
		h.topicCreator().AwaitBrokersFor(ctx, create.Topics)
	}
}

func createTopicsFailed(r kmsg.Request, code int16, message *string) kmsg.Response {
	request := r.(*kmsg.CreateTopicsRequest)
	response := kmsg.NewPtrCreateTopicsResponse()
	for i := range request.Topics {
		t := kmsg.NewCreateTopicsResponseTopic()
		t.Topic, t.ErrorCode, t.ErrorMessage = request.Topics[i].Topic, code, message
		t.Configs = []kmsg.CreateTopicsResponseTopicConfig{}
		response.Topics = append(response.Topics, t)
	}
	return response
}
