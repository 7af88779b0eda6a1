package api

// ElectLeaders (key 43): runs preferred or unclean leader elections (KIP-460).
//
// Versions 0–2: 1 adds unclean elections and a top-level error; 2 is flexible.
//
// Differences from Apache Kafka: the election type of package electwire names the leaders.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/protocol/ext/electwire"
	"sluice/replication/metadata"
)

func (h *Handlers) electLeaders(c *pipeline.Context, request *kmsg.ElectLeadersRequest) pipeline.Reply {
	op := metadata.ElectLeaders(request)
	if leaders, ok := designatedLeaders(request); ok {
		op = metadata.ElectDesignated(request, leaders)
	}
	return h.change(c, request, int64(request.TimeoutMillis), op)
}

// designatedLeaders returns the leaders that a request names. Unless it names one for every partition,
// its election type is unknown, as in Kafka.
func designatedLeaders(request *kmsg.ElectLeadersRequest) (all [][]int32, ok bool) {
	if request.ElectionType != electwire.Designated {
		return nil, false
	}
	for i := range request.Topics {
		t := &request.Topics[i]
		leaders, ok := electwire.Get[electwire.Leaders](&t.UnknownTags)
		if !ok || len(leaders) != len(t.Partitions) || slices.ContainsFunc(leaders, func(id int32) bool { return id < 0 }) {
			return nil, false
		}
		all = append(all, leaders)
	}
	return all, len(all) > 0
}

func electLeadersFailed(r kmsg.Request, code int16, message *string) kmsg.Response {
	request := r.(*kmsg.ElectLeadersRequest)
	response := &kmsg.ElectLeadersResponse{ErrorCode: code}
	for _, in := range request.Topics {
		t := kmsg.ElectLeadersResponseTopic{Topic: in.Topic}
		for _, index := range in.Partitions {
			t.Partitions = append(t.Partitions, kmsg.ElectLeadersResponseTopicPartition{Partition: index, ErrorCode: code, ErrorMessage: message})
		}
		response.Topics = append(response.Topics, t)
	}
	return response
}
