package api

// DeleteTopics (key 20): topics by name, or by id.
//
// Versions 0–6: 1 adds the throttle time; 2 as 1; 3 may return TOPIC_DELETION_DISABLED; 4 is
// flexible; 5 adds the error message and may return THROTTLING_QUOTA_EXCEEDED; 6 takes names or
// ids, and returns both.
//
// Differences from Apache Kafka: results are in request order; Kafka shuffles them. The request can
// carry queuewire.WithConfigs.

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/replication/metadata"
)

func (h *Handlers) deleteTopics(c *pipeline.Context, request *kmsg.DeleteTopicsRequest) pipeline.Reply {
	if !h.Config().DeleteTopicEnable {
		code, message := deletionDisabled(request.Version)
		return pipeline.Respond(deleteTopicsFailed(request, code, message))
	}
	op := h.topicsOp(c, &request.UnknownTags, 5, func(q metadata.MutationQuota) metadata.Op { return metadata.DeleteTopicsWithin(request, q) })
	return h.change(c, request, int64(request.TimeoutMillis), op)
}

func deleteTopicsFailed(r kmsg.Request, code int16, message *string) kmsg.Response {
	request := r.(*kmsg.DeleteTopicsRequest)
	response := kmsg.NewPtrDeleteTopicsResponse()
	add := func(name *string, id [16]byte) {
		response.Topics = append(response.Topics, kmsg.DeleteTopicsResponseTopic{Topic: name, TopicID: id, ErrorCode: code, ErrorMessage: message})
	}
	for i := range request.TopicNames {
		add(&request.TopicNames[i], [16]byte{})
	}
	for i := range request.Topics {
		add(request.Topics[i].Topic, request.Topics[i].TopicID)
	}
	return response
}

// deletionDisabled returns the error for delete.topic.enable=false. Versions before 3 have no code
// for it.
func deletionDisabled(version int16) (int16, *string) {
	if version < 3 {
		message := "This version does not support topic deletion."
		return kerr.InvalidRequest.Code, &message
	}
	message := "Topic deletion is disabled."
	return kerr.TopicDeletionDisabled.Code, &message
}
