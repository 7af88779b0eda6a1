package kafkatool

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/internal/client/groups"
)

// anyState is the value of --state without a list.
const anyState = "any"

type groupsTool struct {
	*invocation
	groups, topics []string
	states         string

	allGroups, members, verbose, execute, dryRun bool
}

func consumerGroups(ctx context.Context, in *invocation) error {
	t, f, conn := &groupsTool{invocation: in}, in.flags, in.connectionFlags("", "")
	f.StringArrayVar(&t.groups, "group", nil, "a consumer `GROUP`")
	f.BoolVar(&t.allGroups, "all-groups", false, "all consumer groups")
	f.Bool("offsets", false, "describe offsets and lag (the default)")
	f.BoolVar(&t.members, "members", false, "describe the members")
	f.StringVar(&t.states, "state", "", "show the state; with --list, only groups in these `STATES`")
	f.Lookup("state").NoOptDefVal = anyState
	f.BoolVar(&t.verbose, "verbose", false, "also describe epochs and assignments")
	f.Func("timeout", "wait this many `MILLISECONDS` for the cluster", func(ms string) error {
		conn.override("default.api.timeout.ms", ms)
		return nil
	})
	f.StringArrayVar(&t.topics, "topic", nil, "the offsets to reset or delete, `TOPIC[:PARTITION,...]`")
	f.Bool("all-topics", false, "reset all partitions that have a committed offset")
	f.Bool("to-earliest", false, "reset to the log start offset")
	f.Bool("to-latest", false, "reset to the log end offset")
	f.Bool("to-current", false, "reset to the committed offset, or else the log end offset")
	f.String("by-duration", "", "reset to this long ago, PnDTnHnMnS")
	f.Uint64("to-offset", 0, "reset to this offset")
	f.String("to-datetime", "", "reset to this time, YYYY-MM-DDThh:mm:ss.sss, in UTC unless it has a zone")
	f.Int64("shift-by", 0, "move the committed offsets by this number")
	f.BoolVar(&t.execute, "execute", false, "commit the new offsets")
	f.BoolVar(&t.dryRun, "dry-run", false, "only show the new offsets")
	return in.runAction(ctx, conn, map[string]action{
		"list":           {t.list, []string{"state"}},
		"describe":       {t.eachGroup(t.describe), []string{"group", "offsets", "members", "state", "verbose"}},
		"delete-offsets": {t.deleteOffsets, []string{"group", "topic"}},
		"delete":         {t.delete, []string{"group"}},
		"reset-offsets":  {t.eachGroup(t.reset), append([]string{"group", "topic", "all-topics", "execute", "dry-run"}, resetTargets...)},
	})
}

// listConsumerGroups omits the groups of other protocols, such as Connect's.
func listConsumerGroups(ctx context.Context, c *connect.Client) (kadm.ListedGroups, error) {
	all, err := c.Admin.ListGroups(ctx)
	maps.DeleteFunc(all, func(_ string, g kadm.ListedGroup) bool { return g.ProtocolType != "consumer" && g.ProtocolType != "" })
	return all, err
}

// groupStates are the states of classic and consumer groups.
var groupStates = []string{"preparingrebalance", "completingrebalance", "stable", "dead", "empty", "assigning", "reconciling"}

func (t *groupsTool) list(ctx context.Context, c *connect.Client) error {
	wanted := groupStates
	if t.states != anyState {
		wanted = strings.Fields(strings.ToLower(strings.ReplaceAll(t.states, ",", " ")))
	}
	if slices.ContainsFunc(wanted, func(state string) bool { return !slices.Contains(groupStates, state) }) {
		return fmt.Errorf("--state %s: want any of %s", t.states, strings.Join(groupStates, ", "))
	}
	all, err := listConsumerGroups(ctx, c)
	if t.states != "" {
		t.printf("%-25s %s\n", "GROUP", "STATE")
	}
	for _, g := range all.Sorted() {
		if t.states == "" {
			t.printf("%s\n", g.Group)
		} else if slices.Contains(wanted, strings.ToLower(g.State)) {
			t.printf("%-25s %s\n", g.Group, g.State)
		}
	}
	return err
}

func (t *groupsTool) selected(ctx context.Context, c *connect.Client) ([]string, error) {
	if _, err := t.oneOf("group", "all-groups"); err != nil || !t.allGroups {
		return t.groups, err
	}
	all, err := listConsumerGroups(ctx, c)
	return all.Groups(), err
}

// eachGroup returns an action that visits the selected groups.
func (t *groupsTool) eachGroup(visit func(context.Context, *connect.Client, *groups.Group) error) func(context.Context, *connect.Client) error {
	return func(ctx context.Context, c *connect.Client) error {
		names, err := t.selected(ctx, c)
		if err != nil {
			return err
		}
		for _, name := range names {
			g, err := loadGroup(ctx, c, name)
			if err == nil {
				err = visit(ctx, c, g)
			}
			if err != nil {
				return err
			}
		}
		return nil
	}
}

// printTable prints a blank line and then aligned columns, the layout that scripts cut with awk. A
// column whose name starts with "+" needs --verbose.
func (t *groupsTool) printTable(header string, rows [][]any) error {
	table := tabwriter.NewWriter(t.Out, 16, 0, 1, ' ', 0)
	lines := make([][]string, 1+len(rows))
	for column, name := range strings.Split(header, "|") {
		if name, detail := strings.CutPrefix(name, "+"); t.verbose || !detail {
			lines[0] = append(lines[0], name)
			for i, row := range rows {
				lines[1+i] = append(lines[1+i], fmt.Sprint(row[column]))
			}
		}
	}
	fmt.Fprintln(table)
	for _, cells := range lines {
		fmt.Fprintln(table, strings.Join(cells, "\t"))
	}
	return table.Flush()
}
