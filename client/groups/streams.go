package groups

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
)

func (b batch) describeStreams(ctx context.Context, coordinator kmsg.Requestor) error {
	response, err := (&kmsg.StreamsGroupDescribeRequest{Groups: b.ids()}).RequestWith(ctx, coordinator)
	if err != nil {
		return err
	}
	sizes, err := inputSizes(ctx, coordinator, response.Groups)
	if err != nil {
		return err
	}
	for _, d := range response.Groups {
		g := b.result(d.Group, d.ErrorCode)
		if g == nil {
			continue
		}
		g.State = d.State
		g.Assignor = client.Text(d.AssignorName)
		inputs := inputsOf(d.Topology)
		for _, dm := range d.Members {
			m := newMember(dm.MemberID, dm.InstanceID, dm.ClientID, dm.ClientHost)
			for _, tasks := range dm.Assignment.ActiveTasks {
				for _, topic := range inputs[tasks.SubtopologyID] {
					for _, partition := range tasks.Partitions {
						if int(partition) < sizes[topic] { // a subtopology's inputs may differ in size
							m.Assignment.Add(topic, partition)
						}
					}
				}
			}
			g.Members = append(g.Members, m)
		}
	}
	return nil
}

// inputsOf returns the source topics of each subtopology.
func inputsOf(topology *kmsg.StreamsGroupDescribeResponseGroupTopology) map[string][]string {
	if topology == nil {
		return nil
	}
	inputs := map[string][]string{}
	for _, s := range topology.Subtopologies {
		names := slices.Clone(s.SourceTopics)
		for _, t := range s.RepartitionSourceTopics {
			names = append(names, t.Topic)
		}
		inputs[s.SubtopologyID] = names
	}
	return inputs
}

// inputSizes returns the partition count of each source topic of the groups, or 0 if it is missing.
func inputSizes(ctx context.Context, broker kmsg.Requestor, groups []kmsg.StreamsGroupDescribeResponseGroup) (map[string]int, error) {
	sizes := map[string]int{}
	for _, g := range groups {
		for _, names := range inputsOf(g.Topology) {
			for _, name := range names {
				sizes[name] = 0
			}
		}
	}
	topics, err := client.DescribeTopics(ctx, broker, slices.Collect(maps.Keys(sizes))...)
	for _, t := range topics {
		sizes[client.Text(t.Topic)] = len(t.Partitions)
	}
	return sizes, err
}
