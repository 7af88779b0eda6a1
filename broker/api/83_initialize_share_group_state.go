package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/coordinator/sharestate"
)

// InitializeShareGroupState, version 0: the group coordinator creates or resets share partitions.

func (h *Handlers) initializeShareGroupState(c *pipeline.Context, request *kmsg.InitializeShareGroupStateRequest) pipeline.Reply {
	call, response := &stateCall{op: sharestate.Initialize, group: request.GroupID}, &kmsg.InitializeShareGroupStateResponse{}
	for _, t := range request.Topics {
		call.emptyTopic = call.emptyTopic || len(t.Partitions) == 0
		results := make([]kmsg.InitializeShareGroupStateResponseTopicPartition, len(t.Partitions))
		response.Topics = append(response.Topics, kmsg.InitializeShareGroupStateResponseTopic{TopicID: t.TopicID, Partitions: results})
		for i, p := range t.Partitions {
			call.add(t.TopicID, p.Partition, sharestate.State{StateEpoch: p.StateEpoch, StartOffset: p.StartOffset}, func(_ sharestate.State, code int16, message *string) {
				r := &results[i]
				r.Partition, r.ErrorCode, r.ErrorMessage = p.Partition, code, message
			})
		}
	}
	return h.runStateCall(c, call, request, response)
}
