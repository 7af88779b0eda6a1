package api

// ElectLeaders (key 43): runs preferred or unclean leader elections (KIP-460).
//
// Versions 0–2: 1 adds unclean elections and a top-level error; 2 is flexible.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/replication/metadata"
)

func (h *Handlers) electLeaders(c *Context, request *kmsg.ElectLeadersRequest) Reply {
	return h.change(c, request, int64(request.TimeoutMillis), metadata.ElectLeaders(request))
}

func electLeadersFailed(r kmsg.Request, code int16, message *string) kmsg.Response {
	request := r.(*kmsg.ElectLeadersRequest)
	response := kmsg.NewPtrElectLeadersResponse()
	response.ErrorCode = code
	for _, in := range request.Topics {
		t := kmsg.NewElectLeadersResponseTopic()
		t.Topic = in.Topic
		for _, index := range in.Partitions {
			p := kmsg.NewElectLeadersResponseTopicPartition()
			p.Partition, p.ErrorCode, p.ErrorMessage = index, code, message
			t.Partitions = append(t.Partitions, p)
		}
		response.Topics = append(response.Topics, t)
	}
	return response
}
