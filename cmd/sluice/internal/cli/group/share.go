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

// findShareGroup returns a share group (KIP-932), or nil if there is none with this ID.
func findShareGroup(ctx context.Context, c *connect.Client, id string) (*kadm.DescribedShareGroup, error) {
	versions, err := c.Admin.ApiVersions(ctx)
	if err != nil {
		return nil, c.Explain(err)
	}
	if !offeredByAll(versions, kmsg.ShareGroupDescribe) {
		return nil, nil
	}
	described, err := c.Admin.DescribeShareGroups(ctx, id)
	if err != nil {
		return nil, c.Explain(err)
	}
	g := described[id]
	if errors.Is(g.Err, kerr.GroupIDNotFound) || errors.Is(g.Err, kerr.UnsupportedVersion) {
		return nil, nil
	}
	return &g, refusedGroup(c, "describe", id, g.Err, "")
}

// sharePartitions returns a share group's partitions, with the start offset as the committed one.
func sharePartitions(ctx context.Context, c *connect.Client, id string) ([]groupPartition, error) {
	request := kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: id}}}
	response, err := request.RequestWith(ctx, c)
	if err != nil {
		return nil, c.Explain(err)
	}
	rows := []groupPartition{}
	for _, g := range response.Groups {
		if g.ErrorCode != 0 {
			return nil, refusedGroup(c, "describe", id, kerr.ErrorForCode(g.ErrorCode), "")
		}
		for _, t := range g.Topics {
			ends, _ := c.Admin.ListEndOffsets(ctx, t.Topic) // a missing end offset is shown as unknown
			for _, p := range t.Partitions {
				row := groupPartition{Topic: t.Topic, Partition: p.Partition, Committed: p.StartOffset, End: -1, Lag: p.Lag}
				if end, ok := ends.Lookup(t.Topic, p.Partition); ok && end.Err == nil {
					row.End = end.Offset
				}
				if p.ErrorCode != 0 {
					row.Committed, row.Error = -1, c.Explain(kerr.ErrorForCode(p.ErrorCode)).Error()
				}
				rows = append(rows, row)
			}
		}
	}
	slices.SortFunc(rows, func(a, b groupPartition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return rows, nil
}

// describeNonClassicGroup describes a group that DescribeGroups does not know.
func describeNonClassicGroup(ctx context.Context, c *connect.Client, id string) (describedGroup, error) {
	g, err := findShareGroup(ctx, c, id)
	if err != nil {
		return describedGroup{}, err
	}
	if g == nil {
		return describeConsumerGroup(ctx, c, id)
	}
	d := describedGroup{Group: id, State: g.GroupState, Protocol: g.Assignor, Coordinator: g.Coordinator.NodeID, Members: []groupMember{}}
	for _, m := range g.Members {
		row := groupMember{MemberID: m.MemberID, ClientID: m.ClientID, Host: m.ClientHost}
		m.Assignment.Each(func(string, int32) { row.Partitions++ })
		d.Members = append(d.Members, row)
	}
	d.Partitions, err = sharePartitions(ctx, c, id)
	for _, p := range d.Partitions {
		d.TotalLag += max(p.Lag, 0)
	}
	return d, err
}

// resetTarget is a group whose offsets `sluice group reset` moves or `sluice group delete` deletes.
type resetTarget struct {
	members int
	exists  bool
	share   bool
	fetch   func(context.Context, string) (kadm.OffsetResponses, error)
	commit  func(context.Context, string, kadm.Offsets) error
}

func findResetTarget(ctx context.Context, c *connect.Client, id string) (t resetTarget, err error) {
	t = resetTarget{fetch: c.Admin.FetchOffsets, commit: c.Admin.CommitAllOffsets}
	if t.members, t.exists, err = members(ctx, c, id); err != nil || t.exists {
		return t, err
	}
	g, err := findShareGroup(ctx, c, id)
	if err != nil || g == nil {
		return t, err
	}
	t.members, t.exists, t.share = len(g.Members), true, true
	t.fetch = func(ctx context.Context, id string) (kadm.OffsetResponses, error) {
		rows, err := sharePartitions(ctx, c, id)
		offsets := kadm.OffsetResponses{}
		for _, p := range rows {
			offsets.Add(kadm.OffsetResponse{Offset: kadm.Offset{Topic: p.Topic, Partition: p.Partition, At: p.Committed}})
		}
		return offsets, err
	}
	t.commit = func(ctx context.Context, id string, offsets kadm.Offsets) error {
		results, err := c.Admin.AlterShareGroupOffsets(ctx, id, offsets)
		return cmp.Or(err, results.Error())
	}
	return t, nil
}
