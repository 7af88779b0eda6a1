package group

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/cmd/sluice/internal/cli/connect"
)

// findConsumerGroup looks up a consumer group (KIP-848) or a streams group. DescribeGroups knows
// neither.
func findConsumerGroup(ctx context.Context, c *connect.Client, group string) (g kadm.DescribedConsumerGroup, exists bool, err error) {
	versions, err := c.Admin.ApiVersions(ctx)
	if err != nil {
		return g, false, c.Explain(err)
	}
	if !offeredByAll(versions, kmsg.ConsumerGroupDescribe) {
		return g, false, nil // such a cluster has none
	}
	described, err := c.Admin.DescribeConsumerGroups(ctx, group)
	if err != nil {
		return g, false, c.Explain(err)
	}
	g = described[group]
	if errors.Is(g.Err, kerr.GroupIDNotFound) || errors.Is(g.Err, kerr.UnsupportedVersion) { // the protocol is disabled
		return findStreamsGroup(ctx, c, versions, group)
	}
	return g, true, refusedGroup(c, "describe", group, g.Err, "")
}

// offeredByAll reports whether every reachable broker serves the API.
func offeredByAll(versions kadm.BrokersApiVersions, key kmsg.Key) bool {
	for _, v := range versions {
		if _, offered := v.KeyMaxVersion(int16(key)); v.Err == nil && !offered {
			return false
		}
	}
	return true
}

// describeConsumerGroup is describeGroup for a group that findConsumerGroup knows. kadm works out the lag of classic groups only.
func describeConsumerGroup(ctx context.Context, c *connect.Client, group string) (describedGroup, error) {
	g, exists, err := findConsumerGroup(ctx, c, group)
	if err == nil && !exists {
		err = refusedGroup(c, "describe", group, kerr.GroupIDNotFound, "")
	}
	if err != nil {
		return describedGroup{}, err
	}
	d := describedGroup{Group: group, State: g.State, Protocol: g.AssignorName, Coordinator: g.Coordinator.NodeID, Members: []groupMember{}, Partitions: []groupPartition{}}
	committed, err := c.Admin.FetchOffsets(ctx, group)
	if err != nil {
		return d, c.Refused("read the offsets of the group "+group, err, "")
	}
	places := kadm.TopicsSet{}
	committed.Each(func(o kadm.OffsetResponse) { places.Add(o.Topic, o.Partition) })
	type place struct {
		topic     string
		partition int32
	}
	owners := map[place]kadm.ConsumerGroupMember{}
	for _, m := range g.Members {
		row := groupMember{MemberID: m.MemberID, ClientID: m.ClientID, Host: m.ClientHost}
		if m.InstanceID != nil {
			row.InstanceID = *m.InstanceID
		}
		m.Assignment.Each(func(topic string, partition int32) {
			row.Partitions++
			places.Add(topic, partition)
			owners[place{topic, partition}] = m
		})
		d.Members = append(d.Members, row)
	}
	if len(places) == 0 {
		return d, nil
	}
	starts, startErr := c.Admin.ListStartOffsets(ctx, places.Topics()...)
	ends, endErr := c.Admin.ListEndOffsets(ctx, places.Topics()...)
	for _, t := range places.Sorted() {
		for _, partition := range slices.Sorted(slices.Values(t.Partitions)) {
			owner := owners[place{t.Topic, partition}]
			row := groupPartition{Topic: t.Topic, Partition: partition, Committed: -1, End: -1, Lag: -1, MemberID: owner.MemberID, ClientID: owner.ClientID}
			if o, ok := committed.Lookup(t.Topic, partition); ok {
				row.Committed = o.At
			}
			start, startOK := starts.Lookup(t.Topic, partition)
			end, endOK := ends.Lookup(t.Topic, partition)
			problem := cmp.Or(start.Err, end.Err)
			if !startOK || !endOK { // as when the topic was deleted
				problem = cmp.Or(problem, startErr, endErr, error(kerr.UnknownTopicOrPartition))
			}
			if problem != nil {
				row.Error = c.Explain(problem).Error()
			} else {
				row.End, row.Lag = end.Offset, max(0, end.Offset-max(row.Committed, start.Offset))
				d.TotalLag += row.Lag
			}
			d.Partitions = append(d.Partitions, row)
		}
	}
	return d, nil
}
