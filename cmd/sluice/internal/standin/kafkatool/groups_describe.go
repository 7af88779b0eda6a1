package kafkatool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/client/groups"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/output"
)

// describeEach returns the action that describes the selected groups.
func (t *groupsTool) describeEach(describe groupVisitor) func(context.Context, *connect.Client) error {
	return func(ctx context.Context, c *connect.Client) error {
		names, err := t.selected(ctx, c)
		switch {
		case err != nil:
			return err
		case t.states != "" && t.members, t.flags.Changed("offsets") && (t.states != "" || t.members):
			return errors.New("give only one of --offsets, --state and --members")
		case t.states != "" && t.states != anyValue:
			return errors.New("--state takes a value only with --list")
		}
		for _, name := range names {
			g, err := t.load(ctx, name)
			if err != nil {
				return err
			}
			if !g.Exists() { // Kafka's tool exits with 0 here
				t.printf("\nError: Group %s not found.\n", output.Clean(g.ID))
				continue
			}
			if len(g.Members) == 0 {
				fmt.Fprintf(t.Err, "\n%s group '%s' has no active members.\n", capitalize(t.kind.noun), output.Clean(g.ID))
			}
			if err := describe(ctx, c, g); err != nil {
				return err
			}
		}
		return nil
	}
}

func capitalize(word string) string { return strings.ToUpper(word[:1]) + word[1:] }

func coordinatorText(g *groups.Group) string {
	return fmt.Sprintf("%s  (%d)", address(g.Coordinator), g.Coordinator.NodeID)
}

func (t *groupsTool) describeConsumers(ctx context.Context, c *connect.Client, g *groups.Group) error {
	switch {
	case t.states != "":
		return t.printTable("GROUP|COORDINATOR (ID)|ASSIGNMENT-STRATEGY|STATE|+GROUP-EPOCH|+TARGET-ASSIGNMENT-EPOCH|#MEMBERS",
			[][]any{{g.ID, coordinatorText(g), cmp.Or(g.Assignor, "-"), g.State, orDash(g.Epoch), orDash(g.TargetEpoch), len(g.Members)}})
	case t.members:
		return t.describeMembers(g)
	}
	return t.describeOffsets(ctx, c, g)
}

// describeMembers has a column of instance IDs only if a member is static.
func (t *groupsTool) describeMembers(g *groups.Group) error {
	const instanceColumn = 2
	header := "GROUP|CONSUMER-ID|GROUP-INSTANCE-ID|HOST|CLIENT-ID|#PARTITIONS|+CURRENT-EPOCH|+CURRENT-ASSIGNMENT|+TARGET-EPOCH|+TARGET-ASSIGNMENT"
	static := slices.ContainsFunc(g.Members, func(m groups.Member) bool { return m.InstanceID != "" })
	if !static {
		header = strings.Replace(header, "GROUP-INSTANCE-ID|", "", 1)
	}
	var rows [][]any
	for _, m := range g.Members {
		row := []any{g.ID, m.ID, m.Host, m.ClientID, m.Assigned(),
			orDash(m.Epoch), formatAssignment(m.Assignment), orDash(g.TargetEpoch), formatAssignment(m.Target)}
		if static {
			row = slices.Insert(row, instanceColumn, any(cmp.Or(m.InstanceID, "-")))
		}
		rows = append(rows, row)
	}
	return t.printTable(header, rows)
}

// describeOffsets prints what Kafka's tool prints, because scripts parse it. That tool omits a
// partition that has neither a commit nor an owner. Its LAG is the plain difference of the two
// columns before it: absent without a commit, and not clamped to the log as groups.Partition.Lag is.
func (t *groupsTool) describeOffsets(ctx context.Context, c *connect.Client, g *groups.Group) error {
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
		topics = append(topics, topic.Topic+":"+output.JoinIDs(topic.Partitions))
	}
	return cmp.Or(strings.Join(topics, ";"), "-")
}
