package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/coordinator/sharestate"
	"sluice/protocol/logrecord"
)

// ReadShareGroupState, version 0: a partition leader loads share partitions and fences earlier
// leaders.

func (h *Handlers) readShareGroupState(c *pipeline.Context, request *kmsg.ReadShareGroupStateRequest) pipeline.Reply {
	call, response := &stateCall{op: sharestate.Read, group: request.GroupID}, &kmsg.ReadShareGroupStateResponse{}
	for _, t := range request.Topics {
		call.emptyTopic = call.emptyTopic || len(t.Partitions) == 0
		results := make([]kmsg.ReadShareGroupStateResponseTopicPartition, len(t.Partitions))
		response.Topics = append(response.Topics, kmsg.ReadShareGroupStateResponseTopic{TopicID: t.TopicID, Partitions: results})
		for i, p := range t.Partitions {
			call.add(t.TopicID, p.Partition, sharestate.State{LeaderEpoch: p.LeaderEpoch}, func(s sharestate.State, code int16, message *string) {
				r := &results[i]
				r.Partition, r.ErrorCode, r.ErrorMessage = p.Partition, code, message
				r.StateEpoch, r.StartOffset = s.StateEpoch, s.StartOffset
				logrecord.PutShareLeases(&r.UnknownTags, s.Leases)
				sharestate.PutLogEpoch(&r.UnknownTags, s.LogEpoch)
				for _, b := range s.Batches {
					r.StateBatches = append(r.StateBatches, kmsg.ReadShareGroupStateResponseTopicPartitionStateBatch{
						FirstOffset: b.First, LastOffset: b.Last, DeliveryState: b.State, DeliveryCount: b.Deliveries,
					})
				}
			})
		}
	}
	return h.runStateCall(c, call, request, response)
}
