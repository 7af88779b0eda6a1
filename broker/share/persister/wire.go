package persister

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/coordinator/sharestate"
	"sluice/protocol/kafkaerr"
	"sluice/protocol/logrecord"
)

// Send runs one request on a coordinator that the caller has found, which may be another cluster's.
func Send(ctx context.Context, coordinator kmsg.Requestor, r sharestate.Request) (sharestate.State, error) {
	response, err := coordinator.Request(ctx, encode(r))
	if err != nil {
		return sharestate.State{}, err
	}
	return decode(response)
}

// encode returns the RPC for one share partition.
func encode(r sharestate.Request) kmsg.Request {
	id, topic, index := r.Key.Group, r.Key.Topic, r.Key.Partition
	switch r.Op {
	case sharestate.Initialize:
		return &kmsg.InitializeShareGroupStateRequest{GroupID: id, Topics: []kmsg.InitializeShareGroupStateRequestTopic{{
			TopicID:    topic,
			Partitions: []kmsg.InitializeShareGroupStateRequestTopicPartition{{Partition: index, StateEpoch: r.StateEpoch, StartOffset: r.StartOffset}},
		}}}
	case sharestate.Read:
		return &kmsg.ReadShareGroupStateRequest{GroupID: id, Topics: []kmsg.ReadShareGroupStateRequestTopic{{
			TopicID: topic, Partitions: []kmsg.ReadShareGroupStateRequestTopicPartition{{Partition: index, LeaderEpoch: r.LeaderEpoch}},
		}}}
	case sharestate.Write:
		p := kmsg.WriteShareGroupStateRequestTopicPartition{
			Partition: index, StateEpoch: r.StateEpoch, LeaderEpoch: r.LeaderEpoch,
			StartOffset: r.StartOffset, DeliveryCompleteCount: r.Completed,
		}
		logrecord.PutShareLeases(&p.UnknownTags, r.Leases)
		sharestate.PutLostFrom(&p.UnknownTags, r.LostFrom)
		for _, b := range r.Batches {
			p.StateBatches = append(p.StateBatches, kmsg.WriteShareGroupStateRequestTopicPartitionStateBatch{
				FirstOffset: b.First, LastOffset: b.Last, DeliveryState: b.State, DeliveryCount: b.Deliveries,
			})
		}
		return &kmsg.WriteShareGroupStateRequest{GroupID: id, Topics: []kmsg.WriteShareGroupStateRequestTopic{{
			TopicID: topic, Partitions: []kmsg.WriteShareGroupStateRequestTopicPartition{p},
		}}}
	case sharestate.Delete:
		return &kmsg.DeleteShareGroupStateRequest{GroupID: id, Topics: []kmsg.DeleteShareGroupStateRequestTopic{{
			TopicID: topic, Partitions: []kmsg.DeleteShareGroupStateRequestTopicPartition{{Partition: index}},
		}}}
	default:
		return &kmsg.ReadShareGroupStateSummaryRequest{GroupID: id, Topics: []kmsg.ReadShareGroupStateSummaryRequestTopic{{
			TopicID: topic, Partitions: []kmsg.ReadShareGroupStateSummaryRequestTopicPartition{{Partition: index}},
		}}}
	}
}

// decode returns the only result of a response. An invalid request gets none.
func decode(response kmsg.Response) (s sharestate.State, err error) {
	err = kerr.InvalidRequest
	switch r := response.(type) {
	case *kmsg.InitializeShareGroupStateResponse:
		for _, p := range only(r.Topics).Partitions {
			err = kafkaerr.FromResponse(p.ErrorCode, p.ErrorMessage)
		}
	case *kmsg.WriteShareGroupStateResponse:
		for _, p := range only(r.Topics).Partitions {
			err = kafkaerr.FromResponse(p.ErrorCode, p.ErrorMessage)
		}
	case *kmsg.DeleteShareGroupStateResponse:
		for _, p := range only(r.Topics).Partitions {
			err = kafkaerr.FromResponse(p.ErrorCode, p.ErrorMessage)
		}
	case *kmsg.ReadShareGroupStateResponse:
		for _, p := range only(r.Topics).Partitions {
			err = kafkaerr.FromResponse(p.ErrorCode, p.ErrorMessage)
			s = sharestate.State{StateEpoch: p.StateEpoch, StartOffset: p.StartOffset, Leases: logrecord.GetShareLeases(&p.UnknownTags)}
			s.LogEpoch = sharestate.GetLogEpoch(&p.UnknownTags)
			for _, b := range p.StateBatches {
				s.Batches = append(s.Batches, sharestate.Batch{First: b.FirstOffset, Last: b.LastOffset, State: b.DeliveryState, Deliveries: b.DeliveryCount})
			}
		}
	case *kmsg.ReadShareGroupStateSummaryResponse:
		for _, p := range only(r.Topics).Partitions {
			err = kafkaerr.FromResponse(p.ErrorCode, p.ErrorMessage)
			s = sharestate.State{StateEpoch: p.StateEpoch, LeaderEpoch: p.LeaderEpoch, StartOffset: p.StartOffset, Completed: p.DeliveryCompleteCount}
			s.LogEpoch = sharestate.GetLogEpoch(&p.UnknownTags)
		}
	}
	return s, err
}

func only[T any](list []T) (element T) {
	if len(list) == 1 {
		return list[0]
	}
	return element
}
