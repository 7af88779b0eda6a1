package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/coordinator/sharestate"
)

// DeleteShareGroupState, version 0: the group coordinator deletes share partitions.

func (h *Handlers) deleteShareGroupState(c *pipeline.Context, request *kmsg.DeleteShareGroupStateRequest) pipeline.Reply {
	call, response := &stateCall{op: sharestate.Delete, group: request.GroupID}, &kmsg.DeleteShareGroupStateResponse{}
	for _, t := range request.Topics {
		call.emptyTopic = call.emptyTopic || len(t.Partitions) == 0
		results := make([]kmsg.DeleteShareGroupStateResponseTopicPartition, len(t.Partitions))
		response.Topics = append(response.Topics, kmsg.DeleteShareGroupStateResponseTopic{TopicID: t.TopicID, Partitions: results})
		for i, p := range t.Partitions {
			call.add(t.TopicID, p.Partition, sharestate.State{}, func(_ sharestate.State, code int16, message *string) {
				r := &results[i]
				r.Partition, r.ErrorCode, r.ErrorMessage = p.Partition, code, message
			})
		}
	}
	return h.runStateCall(c, call, request, response)
}
