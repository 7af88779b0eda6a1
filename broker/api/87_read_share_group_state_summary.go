package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/coordinator/sharestate"
)

// ReadShareGroupStateSummary, versions 0 to 1: the epochs and start offsets of share partitions.
//
// 1: the count of finished records, for lag (KIP-1226).

func (h *Handlers) readShareGroupStateSummary(c *pipeline.Context, request *kmsg.ReadShareGroupStateSummaryRequest) pipeline.Reply {
	call, response := &stateCall{op: sharestate.Summarize, group: request.GroupID}, &kmsg.ReadShareGroupStateSummaryResponse{}
	for _, t := range request.Topics {
		call.emptyTopic = call.emptyTopic || len(t.Partitions) == 0
		results := make([]kmsg.ReadShareGroupStateSummaryResponseTopicPartition, len(t.Partitions))
		response.Topics = append(response.Topics, kmsg.ReadShareGroupStateSummaryResponseTopic{TopicID: t.TopicID, Partitions: results})
		for i, p := range t.Partitions {
			call.add(t.TopicID, p.Partition, sharestate.State{}, func(s sharestate.State, code int16, message *string) {
				r := &results[i]
				r.Partition, r.ErrorCode, r.ErrorMessage = p.Partition, code, message
				r.StateEpoch, r.LeaderEpoch, r.StartOffset, r.DeliveryCompleteCount = s.StateEpoch, s.LeaderEpoch, s.StartOffset, s.Completed
				sharestate.PutLogEpoch(&r.UnknownTags, s.LogEpoch)
			})
		}
	}
	return h.runStateCall(c, call, request, response)
}
