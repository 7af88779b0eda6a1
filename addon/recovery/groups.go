package recovery

// This file finds the groups whose offsets a lost end of a log has left behind. They would skip the records that
// take the place of the lost ones.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/recovery/plan"
	"sluice/client"
)

// addGroupsAhead reads the ends last, so that a group that is only up to date is never beyond them.
func (c *Cluster) addGroupsAhead(ctx context.Context, view *plan.Cluster) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	positions, err := c.positions(ctx)
	var ends kadm.ListedOffsets
	if err == nil && len(positions) > 0 && len(c.topics) > 0 { // without topics, kadm would list all of them
		ends, err = kadm.NewClient(c.client).ListEndOffsets(ctx, c.topics...)
	}
	if err != nil {
		view.GroupsUnknown = err.Error()
		return
	}
	for _, p := range positions {
		if end, listed := ends.Lookup(p.Topic, p.Partition); listed && end.Err == nil && p.Offset > end.Offset {
			p.EndOffset = end.Offset
			view.Ahead = append(view.Ahead, p)
		}
	}
	slices.SortFunc(view.Ahead, func(a, b plan.Position) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
}

func (c *Cluster) positions(ctx context.Context) (all []plan.Position, _ error) {
	var consumers []string
	shares := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	for _, shard := range c.client.RequestSharded(ctx, kmsg.NewPtrListGroupsRequest()) {
		if shard.Err != nil {
			return nil, client.Failed("list the groups", shard.Err, "")
		}
		listed := shard.Resp.(*kmsg.ListGroupsResponse)
		if err := client.Refused("list the groups", listed.ErrorCode, nil); err != nil {
			return nil, err
		}
		for _, g := range listed.Groups {
			if g.GroupType == "share" {
				shares.Groups = append(shares.Groups, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: g.Group})
			} else {
				consumers = append(consumers, g.Group)
			}
		}
	}
	for group, fetched := range kadm.NewClient(c.client).FetchManyOffsets(ctx, consumers...) {
		if fetched.Err != nil && !errors.Is(fetched.Err, kerr.GroupIDNotFound) {
			return nil, client.Failed("fetch the offsets of group "+group, fetched.Err, "")
		}
		fetched.Fetched.Each(func(o kadm.OffsetResponse) {
			all = append(all, plan.Position{Group: group, Topic: o.Topic, Partition: o.Partition, Offset: o.At})
		})
	}
	ofShares, err := c.sharePositions(ctx, shares)
	return append(all, ofShares...), err
}

func (c *Cluster) sharePositions(ctx context.Context, request *kmsg.DescribeShareGroupOffsetsRequest) (all []plan.Position, _ error) {
	if len(request.Groups) == 0 {
		return nil, nil
	}
	const attempt = "describe the offsets of the share groups"
	response, err := request.RequestWith(ctx, c.client)
	if err != nil {
		return nil, client.Failed(attempt, err, "")
	}
	for _, g := range response.Groups {
		if err := client.Refused(attempt, g.ErrorCode, g.ErrorMessage); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			return nil, err
		}
		for _, t := range g.Topics {
			for _, p := range t.Partitions {
				all = append(all, plan.Position{Group: g.GroupID, Share: true, Topic: t.Topic, Partition: p.Partition, Offset: p.StartOffset})
			}
		}
	}
	return all, nil
}

// lowerGroups goes on after a group fails, because new records soon hide that the others are ahead.
func (c *Cluster) lowerGroups(ctx context.Context, positions []plan.Position) error {
	var failures []error
	failed := map[string]bool{}
	for _, p := range positions {
		if failed[p.Group] {
			continue
		}
		if err := c.lower(ctx, p); err != nil {
			failed[p.Group] = true
			failures = append(failures, fmt.Errorf("%w; if group %s has members, stop them first", err, p.Group))
		}
	}
	return cmp.Or(ctx.Err(), errors.Join(failures...))
}

func (c *Cluster) lower(ctx context.Context, p plan.Position) error {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	attempt := "reset group " + p.Group
	if !p.Share {
		var offsets kadm.Offsets
		offsets.AddOffset(p.Topic, p.Partition, p.EndOffset, -1)
		return client.Failed(attempt, kadm.NewClient(c.client).CommitAllOffsets(ctx, p.Group, offsets), "")
	}
	response, err := (&kmsg.AlterShareGroupOffsetsRequest{GroupID: p.Group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{
		Topic: p.Topic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{Partition: p.Partition, StartOffset: p.EndOffset}},
	}}}).RequestWith(ctx, c.client)
	if err != nil {
		return client.Failed(attempt, err, "")
	}
	err = client.Refused(attempt, response.ErrorCode, response.ErrorMessage)
	for _, t := range response.Topics {
		for _, partition := range t.Partitions {
			err = cmp.Or(err, client.Refused(attempt, partition.ErrorCode, partition.ErrorMessage))
		}
	}
	return err
}
