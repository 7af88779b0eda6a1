package kafkatool

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/client/reassign"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/output"
)

func (t *reassignTool) verify(ctx context.Context, c *connect.Client, moving reassignments) error {
	t.printf("Status of partition reassignment:\n")
	for _, p := range t.plan {
		name := partitionName(p.Topic, p.Partition)
		switch _, active := moving[p.Topic][p.Partition]; {
		case active:
			t.printf("Reassignment of partition %s is still in progress.\n", name)
		case slices.Equal(p.Before, p.Replicas):
			t.printf("Reassignment of partition %s is completed.\n", name)
		default:
			t.printf("There is no active reassignment of partition %s, but replica set is %s rather than %s.\n", name, output.JoinIDs(p.Before), output.JoinIDs(p.Replicas))
		}
	}
	locations, err := t.locateMoves(ctx, c)
	if err != nil {
		return err
	}
	settled := len(moving) == 0
	var lines []string
	for _, m := range t.moves {
		at := locations[m.Replica]
		lines = append(lines, describeMove(m, at))
		settled = settled && at.Current != "" && at.Future == ""
	}
	t.printf("%s\n", strings.Join(lines, "\n"))
	if !settled {
		return nil
	}
	return t.removeThrottles(ctx, c)
}

func (t *reassignTool) locateMoves(ctx context.Context, c *connect.Client) (map[reassign.Replica]reassign.Location, error) {
	partitions := kadm.TopicsSet{}
	for _, m := range t.moves {
		partitions.Add(m.Topic, m.Partition)
	}
	return reassign.Locate(ctx, c.Client, partitions)
}

func describeMove(m reassign.Move, at reassign.Location) string {
	name := partitionName(m.Topic, m.Partition)
	switch {
	case at.Current == "":
		return fmt.Sprintf("Partition %s is not found in any live log dir on broker %d. There is likely an offline log directory on the broker.", name, m.Broker)
	case at.Future == m.Dir:
		return fmt.Sprintf("Reassignment of replica %s is still in progress.", m.Replica)
	case at.Future != "":
		return fmt.Sprintf("Partition %s on broker %d is being moved to log dir %s instead of %s.", name, m.Broker, at.Future, m.Dir)
	case at.Current != m.Dir:
		return fmt.Sprintf("Partition %s on broker %d is not being moved from log dir %s to %s.", name, m.Broker, at.Current, m.Dir)
	}
	return fmt.Sprintf("Reassignment of replica %s completed successfully.", m.Replica)
}

func (t *reassignTool) cancel(ctx context.Context, c *connect.Client, moving reassignments) error {
	request := kadm.AlterPartitionAssignmentsReq{}
	for _, p := range t.plan {
		if _, active := moving[p.Topic][p.Partition]; active {
			request.CancelAssign(p.Topic, p.Partition)
		}
	}
	switch cancelled, err := alterAssignments(ctx, c, request); {
	case err != nil:
		return err
	case cancelled == nil:
		t.printf("None of the specified partition reassignments are active.\n")
	default:
		t.printf("Successfully cancelled partition reassignment%s for: %s\n", plural(len(cancelled)), strings.Join(cancelled, ","))
	}
	locations, err := t.locateMoves(ctx, c)
	if err != nil {
		return err
	}
	var back []reassign.Move
	for _, m := range t.moves {
		if at := locations[m.Replica]; at.Future != "" {
			back = append(back, reassign.Move{Replica: m.Replica, Dir: at.Current})
		}
	}
	if back == nil {
		t.printf("None of the specified partition moves are active.\n")
	}
	if err := t.startMoves(ctx, c, back); err != nil {
		return err
	}
	return t.removeThrottles(ctx, c)
}

func (t *reassignTool) removeThrottles(ctx context.Context, c *connect.Client) error {
	if t.keepThrottles {
		return nil
	}
	live, err := c.Admin.ListBrokers(ctx)
	if err != nil {
		return err
	}
	brokers, topics := live.NodeIDs(), reassign.Topics(t.plan)
	t.printf("Clearing broker-level throttles on broker%s %s\n", plural(len(brokers)), output.JoinIDs(brokers))
	t.printf("Clearing topic-level throttles on topic%s %s\n", plural(len(topics)), strings.Join(topics, ","))
	return cmp.Or(reassign.RemoveThrottle(ctx, c.Client, brokers, topics), reassign.RemoveMoveThrottle(ctx, c.Client, brokers))
}
