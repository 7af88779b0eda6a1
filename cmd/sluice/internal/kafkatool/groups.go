package kafkatool

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/cmd/sluice/cli/connect"
)

type groupsTool struct {
	*invocation
	groups, topics []string

	allGroups, members, state, execute, dryRun bool
}

func consumerGroups(ctx context.Context, in *invocation) error {
	t, f := &groupsTool{invocation: in}, in.flags
	f.StringArrayVar(&t.groups, "group", nil, "a consumer `GROUP`")
	f.BoolVar(&t.allGroups, "all-groups", false, "all consumer groups")
	f.Bool("offsets", false, "describe offsets and lag (the default)")
	f.BoolVar(&t.members, "members", false, "describe the members")
	f.BoolVar(&t.state, "state", false, "describe the state")
	f.StringArrayVar(&t.topics, "topic", nil, "reset `TOPIC[:PARTITION,...]`")
	f.Bool("all-topics", false, "reset all partitions that have a committed offset")
	f.Bool("to-earliest", false, "reset to the log start offset")
	f.Bool("to-latest", false, "reset to the log end offset")
	f.Uint64("to-offset", 0, "reset to this offset")
	f.String("to-datetime", "", "reset to this time, YYYY-MM-DDThh:mm:ss.sss, in UTC unless it has a zone")
	f.Int64("shift-by", 0, "move the committed offsets by this number")
	f.BoolVar(&t.execute, "execute", false, "commit the new offsets")
	f.BoolVar(&t.dryRun, "dry-run", false, "only show the new offsets")
	return in.runAction(ctx, map[string]action{
		"list":          {run: t.list},
		"describe":      {t.eachGroup(t.describe), []string{"group", "offsets", "members", "state"}},
		"delete":        {t.delete, []string{"group"}},
		"reset-offsets": {t.eachGroup(t.reset), append([]string{"group", "topic", "all-topics", "execute", "dry-run"}, resetTargets...)},
	})
}

// listConsumerGroups omits the groups of other protocols, such as Connect's.
func listConsumerGroups(ctx context.Context, c *connect.Client) ([]string, error) {
	all, err := c.Admin.ListGroups(ctx)
	return slices.DeleteFunc(all.Groups(), func(name string) bool {
		return all[name].ProtocolType != "consumer" && all[name].ProtocolType != ""
	}), err
}

func (t *groupsTool) list(ctx context.Context, c *connect.Client) error {
	names, err := listConsumerGroups(ctx, c)
	for _, name := range names {
		t.printf("%s\n", name)
	}
	return err
}

func (t *groupsTool) selected(ctx context.Context, c *connect.Client) ([]string, error) {
	if _, err := t.oneOf("group", "all-groups"); err != nil || !t.allGroups {
		return t.groups, err
	}
	return listConsumerGroups(ctx, c)
}

// eachGroup returns an action that visits the selected groups.
func (t *groupsTool) eachGroup(visit func(context.Context, *connect.Client, group) error) func(context.Context, *connect.Client) error {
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

// delete succeeds for a missing group, as Kafka's tool does; cleanup scripts rely on that.
func (t *groupsTool) delete(ctx context.Context, c *connect.Client) error {
	names, err := t.selected(ctx, c)
	if err != nil {
		return err
	}
	results, err := c.Admin.DeleteGroups(ctx, names...)
	if err != nil {
		return err
	}
	if results.Error() == nil {
		t.printf("Deletion of requested consumer groups ('%s') was successful.\n", strings.Join(names, "', '"))
		return nil
	}
	t.printf("\nError: Deletion of some consumer groups failed:\n")
	for _, result := range results.Sorted() {
		if result.Err != nil {
			t.printf("* Group '%s' could not be deleted due to: %v\n", result.Group, result.Err)
		}
		if !errors.Is(result.Err, kerr.GroupIDNotFound) {
			err = errors.Join(err, result.Err)
		}
	}
	return err
}

// printTable prints a blank line and then aligned columns, the layout that scripts cut with awk.
func (t *groupsTool) printTable(header string, rows [][]any) error {
	table := tabwriter.NewWriter(t.Out, 16, 0, 1, ' ', 0)
	fmt.Fprintf(table, "\n%s\n", strings.ReplaceAll(header, "|", "\t"))
	for _, row := range rows {
		fmt.Fprintf(table, strings.Repeat("%v\t", len(row)-1)+"%v\n", row...)
	}
	return table.Flush()
}
