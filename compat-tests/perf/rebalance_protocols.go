package main

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// heartbeatState is the client side of a member's heartbeats, for a subscription to one topic.
type heartbeatState struct {
	group, id, topic string
	topicID          [16]byte
	epoch            int32 // 0 to join, -1 to leave
	intervalMs       int32
	owned            []int32
	unreported       bool // owned has changed since the last request
}

// heartbeatFunc sends one heartbeat and applies the response.
type heartbeatFunc func(*heartbeatState, context.Context, kmsg.Requestor) error

var heartbeatFuncs = map[string]heartbeatFunc{
	"consumer": (*heartbeatState).consumerHeartbeat,
	"share":    (*heartbeatState).shareHeartbeat,
	"streams":  (*heartbeatState).streamsHeartbeat,
}

const rebalanceTimeoutMs = 60_000

func (s *heartbeatState) consumerHeartbeat(ctx context.Context, cl kmsg.Requestor) error {
	req := kmsg.ConsumerGroupHeartbeatRequest{Group: s.group, MemberID: s.id, MemberEpoch: s.epoch, RebalanceTimeoutMillis: -1}
	if s.epoch == 0 {
		req.RebalanceTimeoutMillis, req.SubscribedTopicNames = rebalanceTimeoutMs, []string{s.topic}
		req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	} else if s.unreported {
		req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{{TopicID: s.topicID, Partitions: s.owned}}
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	s.epoch, s.intervalMs = resp.MemberEpoch, resp.HeartbeatIntervalMillis
	if resp.Assignment != nil {
		s.owned = nil
		for _, t := range resp.Assignment.Topics {
			s.topicID, s.owned = t.TopicID, t.Partitions
		}
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

func (s *heartbeatState) shareHeartbeat(ctx context.Context, cl kmsg.Requestor) error {
	req := kmsg.ShareGroupHeartbeatRequest{GroupID: s.group, MemberID: s.id, MemberEpoch: s.epoch}
	if s.epoch == 0 {
		req.SubscribedTopicNames = []string{s.topic}
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	s.epoch, s.intervalMs = resp.MemberEpoch, resp.HeartbeatIntervalMillis
	if resp.Assignment != nil {
		s.owned = nil
		for _, t := range resp.Assignment.TopicPartitions {
			s.owned = t.Partitions
		}
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

func (s *heartbeatState) streamsHeartbeat(ctx context.Context, cl kmsg.Requestor) error {
	req := kmsg.StreamsGroupHeartbeatRequest{Group: s.group, MemberID: s.id, MemberEpoch: s.epoch, RebalanceTimeoutMillis: -1}
	if s.epoch == 0 || s.unreported {
		none := []kmsg.TaskIDs{}
		req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = none, none, none
		if len(s.owned) > 0 {
			req.ActiveTasks = []kmsg.TaskIDs{{SubtopologyID: "0", Partitions: s.owned}}
		}
	}
	if s.epoch == 0 {
		req.RebalanceTimeoutMillis, req.ProcessID = rebalanceTimeoutMs, &s.id
		req.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{
			Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{SubtopologyID: "0", SourceTopics: []string{s.topic}}},
		}
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	s.epoch, s.intervalMs = resp.MemberEpoch, resp.HeartbeatIntervalMillis
	if resp.ActiveTasks != nil {
		s.owned = nil
		for _, t := range resp.ActiveTasks {
			s.owned = t.Partitions
		}
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}
