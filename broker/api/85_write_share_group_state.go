package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/coordinator/sharestate"
	"sluice/protocol/logrecord"
)

// WriteShareGroupState, versions 0 to 1: a partition leader saves delivery state.
//
// 1: the count of finished records, for lag (KIP-1226).

func (h *Handlers) writeShareGroupState(c *pipeline.Context, request *kmsg.WriteShareGroupStateRequest) pipeline.Reply {
	call, response := &stateCall{op: sharestate.Write, group: request.GroupID}, &kmsg.WriteShareGroupStateResponse{}
	for _, t := range request.Topics {
		call.emptyTopic = call.emptyTopic || len(t.Partitions) == 0
		results := make([]kmsg.WriteShareGroupStateResponseTopicPartition, len(t.Partitions))
		response.Topics = append(response.Topics, kmsg.WriteShareGroupStateResponseTopic{TopicID: t.TopicID, Partitions: results})
		for i, p := range t.Partitions {
			write := sharestate.State{StateEpoch: p.StateEpoch, LeaderEpoch: p.LeaderEpoch, StartOffset: p.StartOffset, Completed: p.DeliveryCompleteCount}
			write.Leases = logrecord.GetShareLeases(&p.UnknownTags)
			for _, b := range p.StateBatches {
				write.Batches = append(write.Batches, sharestate.Batch{First: b.FirstOffset, Last: b.LastOffset, State: b.DeliveryState, Deliveries: b.DeliveryCount})
			}
			added := call.add(t.TopicID, p.Partition, write, func(_ sharestate.State, code int16, message *string) {
				r := &results[i]
				r.Partition, r.ErrorCode, r.ErrorMessage = p.Partition, code, message
			})
			added.LostFrom = sharestate.GetLostFrom(&p.UnknownTags)
		}
	}
	return h.runStateCall(c, call, request, response)
}
