package kafkatool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/cmd/sluice/internal/cli/connect"
)

// group is a consumer group of either rebalance protocol.
type group struct {
	name, assignor string
	state          string // empty if the group does not exist
	coordinator    kadm.BrokerDetail
	members        []member
	committed      kadm.Offsets

	epoch, targetEpoch int32 // -1 in a classic group
}

type member struct {
	id, host, client string
	assigned, target kadm.TopicsSet
	epoch            int32 // -1 in a classic group
}

func loadGroup(ctx context.Context, c *connect.Client, name string) (group, error) {
	g := group{name: name, epoch: -1, targetEpoch: -1}
	err := retry(ctx, func(ctx context.Context) error { return g.loadClassic(ctx, c) }) // the coordinator may be loading
	if errors.Is(err, kerr.GroupIDNotFound) {
		err = g.loadConsumer(ctx, c)
	}
	if errors.Is(err, kerr.GroupIDNotFound) {
		return g, nil
	} else if err != nil {
		return g, err
	}
	offsets, err := c.Admin.FetchOffsets(ctx, name)
	g.committed = offsets.Offsets()
	return g, cmp.Or(err, offsets.Error())
}

func (g *group) loadClassic(ctx context.Context, c *connect.Client) error {
	all, err := c.Admin.DescribeGroups(ctx, g.name)
	described := all[g.name]
	if err := cmp.Or(err, described.Err); err != nil {
		return err
	}
	if described.State == "Dead" {
		return kerr.GroupIDNotFound
	}
	g.state, g.assignor, g.coordinator = described.State, described.Protocol, described.Coordinator
	for _, m := range described.Members {
		assigned := kadm.TopicsSet{}
		if assignment, ok := m.Assigned.AsConsumer(); ok {
			for _, topic := range assignment.Topics {
				assigned.Add(topic.Topic, topic.Partitions...)
			}
		}
		g.members = append(g.members, member{m.MemberID, m.ClientHost, m.ClientID, assigned, nil, -1})
	}
	return nil
}

func (g *group) loadConsumer(ctx context.Context, c *connect.Client) error {
	versions, err := c.Admin.ApiVersions(ctx)
	if err != nil {
		return err
	}
	for _, broker := range versions {
		if _, ok := broker.KeyMaxVersion(kmsg.ConsumerGroupDescribe.Int16()); !ok && broker.Err == nil {
			return kerr.GroupIDNotFound
		}
	}
	all, err := c.Admin.DescribeConsumerGroups(ctx, g.name)
	described := all[g.name]
	if err := cmp.Or(err, described.Err); err != nil {
		return err
	}
	g.state, g.assignor, g.coordinator = described.State, described.AssignorName, described.Coordinator
	g.epoch, g.targetEpoch = described.Epoch, described.AssignmentEpoch
	for _, m := range described.Members {
		g.members = append(g.members, member{m.MemberID, m.ClientHost, m.ClientID, m.Assignment, m.TargetAssignment, m.MemberEpoch})
	}
	return nil
}

func (t *groupsTool) describe(ctx context.Context, c *connect.Client, g group) error {
	if g.state == "" { // Kafka's tool exits with 0 here
		t.printf("\nError: Group %s not found.\n", g.name)
		return nil
	}
	if len(g.members) == 0 {
		fmt.Fprintf(t.Err, "\nConsumer group '%s' has no active members.\n", g.name)
	}
	switch {
	case t.states != "" && t.members:
		return errors.New("give only one of --state and --members")
	case t.states != "" && t.states != anyState:
		return errors.New("--state takes a value only with --list")
	case t.states != "":
		coordinator := fmt.Sprintf("%s  (%d)", address(g.coordinator), g.coordinator.NodeID)
		return t.printTable("GROUP|COORDINATOR (ID)|ASSIGNMENT-STRATEGY|STATE|+GROUP-EPOCH|+TARGET-ASSIGNMENT-EPOCH|#MEMBERS",
			[][]any{{g.name, coordinator, cmp.Or(g.assignor, "-"), g.state, formatEpoch(g.epoch), formatEpoch(g.targetEpoch), len(g.members)}})
	case t.members:
		var rows [][]any
		for _, m := range g.members {
			partitions := 0
			m.assigned.Each(func(string, int32) { partitions++ })
			rows = append(rows, []any{g.name, m.id, m.host, m.client, partitions,
				formatEpoch(m.epoch), formatAssignment(m.assigned), formatEpoch(g.targetEpoch), formatAssignment(m.target)})
		}
		return t.printTable("GROUP|CONSUMER-ID|HOST|CLIENT-ID|#PARTITIONS|+CURRENT-EPOCH|+CURRENT-ASSIGNMENT|+TARGET-EPOCH|+TARGET-ASSIGNMENT", rows)
	}
	return t.describeOffsets(ctx, c, g)
}

func (t *groupsTool) describeOffsets(ctx context.Context, c *connect.Client, g group) error {
	partitions := kadm.TopicsSet{}
	partitions.Merge(g.committed.TopicsSet())
	for _, m := range g.members {
		partitions.Merge(m.assigned)
	}
	if len(partitions) == 0 {
		return nil
	}
	ends, err := c.Admin.ListEndOffsets(ctx, slices.Collect(maps.Keys(partitions))...)
	if err != nil {
		return err
	}
	var rows [][]any
	partitions.Sorted().Each(func(topic string, partition int32) {
		var epoch, current, logEnd, lag any = "-", "-", "-", "-"
		committed, hasCommit := g.committed.Lookup(topic, partition)
		if hasCommit {
			epoch, current = formatEpoch(committed.LeaderEpoch), committed.At
		}
		if end, ok := ends.Lookup(topic, partition); ok && end.Err == nil {
			if logEnd = end.Offset; hasCommit {
				lag = end.Offset - committed.At
			}
		}
		owner := member{id: "-", host: "-", client: "-"}
		if i := slices.IndexFunc(g.members, func(m member) bool { return m.assigned.Lookup(topic, partition) }); i >= 0 {
			owner = g.members[i]
		}
		rows = append(rows, []any{g.name, topic, partition, epoch, current, logEnd, lag, owner.id, owner.host, owner.client})
	})
	return t.printTable("GROUP|TOPIC|PARTITION|+LEADER-EPOCH|CURRENT-OFFSET|LOG-END-OFFSET|LAG|CONSUMER-ID|HOST|CLIENT-ID", rows)
}

func formatEpoch(epoch int32) string {
	if epoch < 0 {
		return "-"
	}
	return fmt.Sprint(epoch)
}

// formatAssignment returns text such as "lines:0;orders:0,1".
func formatAssignment(assigned kadm.TopicsSet) string {
	var topics []string
	for _, topic := range assigned.Sorted() {
		topics = append(topics, topic.Topic+":"+joinIDs(topic.Partitions))
	}
	return cmp.Or(strings.Join(topics, ";"), "-")
}
