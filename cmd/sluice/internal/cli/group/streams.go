package group

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/cmd/sluice/internal/cli/connect"
)

// findStreamsGroup presents a streams group (KIP-1071) as a consumer group: each member is assigned
// the input partitions of its active tasks.
func findStreamsGroup(ctx context.Context, c *connect.Client, versions kadm.BrokersApiVersions, group string) (g kadm.DescribedConsumerGroup, exists bool, err error) {
	if !offeredByAll(versions, kmsg.StreamsGroupDescribe) {
		return g, false, nil
	}
	coordinator := c.Admin.FindGroupCoordinators(ctx, group)[group]
	if coordinator.Err != nil {
		return g, false, c.Explain(coordinator.Err)
	}
	resp, err := (&kmsg.StreamsGroupDescribeRequest{Groups: []string{group}}).RequestWith(ctx, c.Broker(int(coordinator.NodeID)))
	if err != nil {
		return g, false, c.Explain(err)
	}
	if len(resp.Groups) != 1 {
		return g, false, errors.New("the StreamsGroupDescribe response does not have exactly one group")
	}
	described := &resp.Groups[0]
	switch err := kerr.ErrorForCode(described.ErrorCode); {
	case errors.Is(err, kerr.GroupIDNotFound), errors.Is(err, kerr.UnsupportedVersion):
		return g, false, nil
	case err != nil:
		return g, true, refusedGroup(c, "describe", group, err, "")
	}
	g.Group, g.State, g.Coordinator.NodeID = group, described.State, coordinator.NodeID
	if described.AssignorName != nil {
		g.AssignorName = *described.AssignorName
	}
	g.Members, err = streamsMembers(ctx, c, described)
	return g, true, err
}

func streamsMembers(ctx context.Context, c *connect.Client, g *kmsg.StreamsGroupDescribeResponseGroup) (members []kadm.ConsumerGroupMember, err error) {
	inputs := map[string][]string{} // by subtopology
	var all []string
	if g.Topology != nil {
		for _, s := range g.Topology.Subtopologies {
			names := slices.Clone(s.SourceTopics)
			for _, t := range s.RepartitionSourceTopics {
				names = append(names, t.Topic)
			}
			inputs[s.SubtopologyID], all = names, append(all, names...)
		}
	}
	topics, err := c.Admin.ListTopics(ctx, all...)
	if err != nil {
		return nil, c.Explain(err)
	}
	for _, m := range g.Members {
		assigned := kadm.TopicsSet{}
		for _, tasks := range m.Assignment.ActiveTasks {
			for _, topic := range inputs[tasks.SubtopologyID] {
				for _, partition := range tasks.Partitions {
					if _, ok := topics[topic].Partitions[partition]; ok { // inputs may differ in size
						assigned.Add(topic, partition)
					}
				}
			}
		}
		members = append(members, kadm.ConsumerGroupMember{
			MemberID: m.MemberID, InstanceID: m.InstanceID, ClientID: m.ClientID, ClientHost: m.ClientHost, Assignment: assigned,
		})
	}
	return members, nil
}
