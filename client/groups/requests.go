package groups

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
)

// batch holds groups of one type, by ID. Its methods send one request about all of them and fill in
// the response. They return an error only if the request fails as a whole.
type batch map[string]*Group

func (b batch) ids() []string { return slices.Collect(maps.Keys(b)) }

// result records the error code of one group's part of a response. It returns the group to fill in,
// or nil if the part has an error or is about a group that was not requested.
func (b batch) result(id string, code int16) *Group {
	g := b[id]
	if g == nil {
		return nil
	}
	if code != 0 {
		g.Err = cmp.Or(g.Err, kerr.ErrorForCode(code))
		return nil
	}
	return g
}

func newMember(id string, instanceID *string, clientID, host string) Member {
	return Member{
		ID: id, InstanceID: client.Text(instanceID), ClientID: clientID, Host: host,
		Epoch: Unknown, Assignment: kadm.TopicsSet{},
	}
}

func (b batch) describeClassic(ctx context.Context, coordinator kmsg.Requestor) error {
	response, err := (&kmsg.DescribeGroupsRequest{Groups: b.ids()}).RequestWith(ctx, coordinator)
	if err != nil {
		return err
	}
	for _, d := range response.Groups {
		g := b.result(d.Group, d.ErrorCode)
		if g == nil {
			continue
		}
		g.State = d.State
		g.Assignor = d.Protocol
		for _, dm := range d.Members {
			m := newMember(dm.MemberID, dm.InstanceID, dm.ClientID, dm.ClientHost)
			if d.ProtocolType == "consumer" { // other protocols, such as Connect's, have no partitions
				m.readConsumerProtocol(dm)
			}
			g.Members = append(g.Members, m)
		}
	}
	return nil
}

// readConsumerProtocol ignores what it cannot decode: the bytes come from the group's clients, and
// are empty during a rebalance.
func (m *Member) readConsumerProtocol(d kmsg.DescribeGroupsResponseGroupMember) {
	var subscription kmsg.ConsumerMemberMetadata
	if subscription.ReadFrom(d.ProtocolMetadata) == nil {
		m.Subscription = subscription.Topics
	}
	var assignment kmsg.ConsumerMemberAssignment
	if assignment.ReadFrom(d.MemberAssignment) == nil {
		for _, t := range assignment.Topics {
			m.Assignment.Add(t.Topic, t.Partitions...)
		}
	}
}

func (b batch) describeConsumer(ctx context.Context, coordinator kmsg.Requestor) error {
	response, err := (&kmsg.ConsumerGroupDescribeRequest{Groups: b.ids()}).RequestWith(ctx, coordinator)
	if err != nil {
		return err
	}
	for _, d := range response.Groups {
		g := b.result(d.Group, d.ErrorCode)
		if g == nil {
			continue
		}
		g.State = d.State
		g.Assignor = d.AssignorName
		g.Epoch = d.Epoch
		g.TargetEpoch = d.AssignmentEpoch
		for _, dm := range d.Members {
			m := newMember(dm.MemberID, dm.InstanceID, dm.ClientID, dm.ClientHost)
			m.Epoch = dm.MemberEpoch
			m.Subscription = dm.SubscribedTopics
			for _, t := range dm.Assignment.TopicPartitions {
				m.Assignment.Add(t.Topic, t.Partitions...)
			}
			for _, t := range dm.TargetAssignment.TopicPartitions {
				m.Target.Add(t.Topic, t.Partitions...)
			}
			g.Members = append(g.Members, m)
		}
	}
	return nil
}

func (b batch) describeShare(ctx context.Context, coordinator kmsg.Requestor) error {
	response, err := (&kmsg.ShareGroupDescribeRequest{GroupIDs: b.ids()}).RequestWith(ctx, coordinator)
	if err != nil {
		return err
	}
	for _, d := range response.Groups {
		g := b.result(d.GroupID, d.ErrorCode)
		if g == nil {
			continue
		}
		g.State = d.GroupState
		g.Assignor = d.Assignor
		for _, dm := range d.Members {
			m := newMember(dm.MemberID, nil, dm.ClientID, dm.ClientHost)
			m.Subscription = dm.SubscribedTopicNames
			for _, t := range dm.Assignment.TopicPartitions {
				m.Assignment.Add(t.Topic, t.Partitions...)
			}
			g.Members = append(g.Members, m)
		}
	}
	return nil
}

func (b batch) fetchOffsets(ctx context.Context, coordinator kmsg.Requestor) error {
	var request kmsg.OffsetFetchRequest
	for id := range b {
		request.Groups = append(request.Groups, kmsg.OffsetFetchRequestGroup{Group: id, MemberEpoch: -1})
	}
	response, err := request.RequestWith(ctx, coordinator)
	if err != nil {
		return err
	}
	names, err := topicNames(ctx, coordinator, response)
	if err != nil {
		return err
	}
	for _, d := range response.Groups {
		g := b.result(d.Group, d.ErrorCode)
		if g == nil {
			continue
		}
		for _, t := range d.Topics {
			name := cmp.Or(t.Topic, names[t.TopicID])
			if name == "" { // deleted since the commit
				continue
			}
			for _, p := range t.Partitions {
				stored := storedPartition(name, p.Partition, p.Offset, p.ErrorCode)
				stored.LeaderEpoch = p.LeaderEpoch
				g.Partitions = append(g.Partitions, stored)
			}
		}
	}
	return nil
}

func storedPartition(topic string, partition int32, offset int64, code int16) Partition {
	p := newPartition(topic, partition)
	p.Stored = true
	p.Err = kerr.ErrorForCode(code)
	if p.Err == nil {
		p.Committed = max(offset, Unknown)
	}
	return p
}

// topicNames looks up the topics that a response has only by ID, as it does from version 10.
func topicNames(ctx context.Context, broker kmsg.Requestor, fetched *kmsg.OffsetFetchResponse) (map[[16]byte]string, error) {
	names := map[[16]byte]string{}
	for _, g := range fetched.Groups {
		for _, t := range g.Topics {
			if t.Topic == "" {
				names[t.TopicID] = ""
			}
		}
	}
	if len(names) == 0 {
		return nil, nil
	}
	var request kmsg.MetadataRequest
	for id := range names {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{TopicID: id})
	}
	response, err := request.RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}
	for _, t := range response.Topics {
		names[t.TopicID] = client.Text(t.Topic)
	}
	return names, nil
}

func (b batch) fetchShareOffsets(ctx context.Context, coordinator kmsg.Requestor) error {
	var request kmsg.DescribeShareGroupOffsetsRequest
	for id := range b {
		request.Groups = append(request.Groups, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: id})
	}
	response, err := request.RequestWith(ctx, coordinator)
	if err != nil {
		return err
	}
	for _, d := range response.Groups {
		g := b.result(d.GroupID, d.ErrorCode)
		if g == nil {
			continue
		}
		for _, t := range d.Topics {
			for _, p := range t.Partitions {
				stored := storedPartition(t.Topic, p.Partition, p.StartOffset, p.ErrorCode)
				if stored.Err == nil {
					stored.Lag = p.Lag
				}
				g.Partitions = append(g.Partitions, stored)
			}
		}
	}
	return nil
}
