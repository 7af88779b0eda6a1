package kafkatool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/internal/client/groups"
)

// loadGroup describes a group. As in Kafka's tool, share and streams groups do not exist.
func loadGroup(ctx context.Context, c *connect.Client, id string) (g *groups.Group, err error) {
	err = retry(ctx, func(ctx context.Context) error { // a broker may be restarting
		g, err = groups.DescribeConsumers(ctx, c.Client, id)
		return err
	})
	if err != nil {
		return nil, err
	}
	for _, p := range g.Partitions {
		err = cmp.Or(err, p.Err)
	}
	return g, err
}

func (t *groupsTool) describe(ctx context.Context, c *connect.Client, g *groups.Group) error {
	if !g.Exists() { // Kafka's tool exits with 0 here
		t.printf("\nError: Group %s not found.\n", g.ID)
		return nil
	}
	if len(g.Members) == 0 {
		fmt.Fprintf(t.Err, "\nConsumer group '%s' has no active members.\n", g.ID)
	}
	switch {
	case t.states != "" && t.members:
		return errors.New("give only one of --state and --members")
	case t.states != "" && t.states != anyState:
		return errors.New("--state takes a value only with --list")
	case t.states != "":
		coordinator := fmt.Sprintf("%s  (%d)", address(g.Coordinator), g.Coordinator.NodeID)
		return t.printTable("GROUP|COORDINATOR (ID)|ASSIGNMENT-STRATEGY|STATE|+GROUP-EPOCH|+TARGET-ASSIGNMENT-EPOCH|#MEMBERS",
			[][]any{{g.ID, coordinator, cmp.Or(g.Assignor, "-"), g.State, orDash(g.Epoch), orDash(g.TargetEpoch), len(g.Members)}})
	case t.members:
		var rows [][]any
		for _, m := range g.Members {
			rows = append(rows, []any{g.ID, m.ID, m.Host, m.ClientID, m.Assigned(),
				orDash(m.Epoch), formatAssignment(m.Assignment), orDash(g.TargetEpoch), formatAssignment(m.Target)})
		}
		return t.printTable("GROUP|CONSUMER-ID|HOST|CLIENT-ID|#PARTITIONS|+CURRENT-EPOCH|+CURRENT-ASSIGNMENT|+TARGET-EPOCH|+TARGET-ASSIGNMENT", rows)
	}
	return t.describeOffsets(ctx, c, g)
}

// describeOffsets prints what Kafka's tool prints, because scripts parse it. That tool omits a
// partition that has neither a commit nor an owner. Its LAG is the plain difference of the two
// columns before it: absent without a commit, and not clamped to the log as groups.Partition.Lag is.
func (t *groupsTool) describeOffsets(ctx context.Context, c *connect.Client, g *groups.Group) error {
	g.ReadLag(ctx, c.Client)
	var rows [][]any
	var failure error
	for _, p := range g.Partitions {
		if !p.Stored && p.Owner == nil {
			continue
		}
		if p.Err != nil && !kerr.IsRetriable(p.Err) { // a deleted or leaderless partition shows dashes
			failure = cmp.Or(failure, p.Err)
		}
		var lag any = "-"
		if p.Committed != groups.Unknown && p.End != groups.Unknown {
			lag = p.End - p.Committed
		}
		owner := cmp.Or(p.Owner, &groups.Member{ID: "-", Host: "-", ClientID: "-"})
		rows = append(rows, []any{g.ID, p.Topic, p.Partition,
			orDash(p.LeaderEpoch), orDash(p.Committed), orDash(p.End), lag, owner.ID, owner.Host, owner.ClientID})
	}
	if failure != nil || len(rows) == 0 {
		return failure
	}
	return t.printTable("GROUP|TOPIC|PARTITION|+LEADER-EPOCH|CURRENT-OFFSET|LOG-END-OFFSET|LAG|CONSUMER-ID|HOST|CLIENT-ID", rows)
}

func orDash[N int32 | int64](n N) string {
	if n < 0 {
		return "-"
	}
	return fmt.Sprint(n)
}

// formatAssignment returns text such as "lines:0;orders:0,1".
func formatAssignment(assigned kadm.TopicsSet) string {
	var topics []string
	for _, topic := range assigned.Sorted() {
		topics = append(topics, topic.Topic+":"+joinIDs(topic.Partitions))
	}
	return cmp.Or(strings.Join(topics, ";"), "-")
}
