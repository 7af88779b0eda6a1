package retention

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/ext/queuewire"
	"sluice/protocol/topicpartition"
)

// offsets has one offset for each partition.
type offsets map[topicpartition.Name]int64

// findQueues returns the first offset that a queue has not finished, in the partitions of some topics.
// It misses the queues that the user may not describe, so their jobs count as records that nothing holds.
func findQueues(ctx context.Context, kafka *kgo.Client, topics []string) (offsets, error) {
	list := kmsg.ListGroupsRequest{TypesFilter: []string{"share"}}
	queuewire.Put(&list.UnknownTags, queuewire.Using{Topics: topics})
	listed, err := list.RequestWith(ctx, kafka)
	if err != nil {
		return nil, err
	}
	var describe kmsg.DescribeConfigsRequest
	for _, g := range listed.Groups {
		if strings.EqualFold(g.GroupType, "share") {
			describe.Resources = append(describe.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: g.Group})
		}
	}
	if len(describe.Resources) == 0 {
		return nil, nil
	}
	described, err := describe.RequestWith(ctx, kafka)
	if err != nil {
		return nil, err
	}
	var locate kmsg.DescribeShareGroupOffsetsRequest
	for _, r := range described.Resources {
		if slices.ContainsFunc(r.Configs, func(c kmsg.DescribeConfigsResponseResourceConfig) bool {
			return strings.HasPrefix(c.Name, queuewire.GroupPrefix)
		}) {
			locate.Groups = append(locate.Groups, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: r.ResourceName})
		}
	}
	if len(locate.Groups) == 0 {
		return nil, nil
	}
	located, err := locate.RequestWith(ctx, kafka)
	if err != nil {
		return nil, err
	}
	needed := offsets{}
	for _, g := range located.Groups {
		for _, t := range g.Topics {
			for _, p := range t.Partitions {
				key := topicpartition.Of(t.Topic, p.Partition)
				if before, seen := needed[key]; !seen || p.StartOffset < before {
					needed[key] = p.StartOffset
				}
			}
		}
	}
	return needed, nil
}
