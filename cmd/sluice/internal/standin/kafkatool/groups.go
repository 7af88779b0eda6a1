package kafkatool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/client"
	"sluice/client/groups"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/progress"
)

// anyValue is the value of --state or --type without a list.
const anyValue = "any"

// groupKind holds what differs between kafka-consumer-groups and kafka-share-groups.
type groupKind struct {
	noun     string
	states   []string // in lower case
	targets  []string // the flags of --reset-offsets that only this kind has
	includes func(kadm.ListedGroup) bool
	load     func(context.Context, *kgo.Client, string) (*groups.Group, error)
}

var consumerKind = groupKind{
	noun:    "consumer",
	states:  []string{"preparingrebalance", "completingrebalance", "stable", "dead", "empty", "assigning", "reconciling"},
	targets: []string{"by-duration", "shift-by"},
	load:    groups.DescribeConsumers,
	// Groups of other protocols, such as Connect's, are left out.
	includes: func(g kadm.ListedGroup) bool { return g.ProtocolType == "consumer" || g.ProtocolType == "" },
}

type groupsTool struct {
	*invocation
	kind                groupKind
	conn                *connection
	groups, topics      []string
	states, types, file string
	reader              *client.Reader[*groups.Group] // set by selected

	allGroups, members, verbose, execute, dryRun, export bool
}

func consumerGroups(ctx context.Context, in *invocation) error {
	t, f := in.newGroupsTool(consumerKind), in.flags
	f.String("by-duration", "", "reset to this long ago, PnDTnHnMnS")
	f.Int64("shift-by", 0, "move the committed offsets by this number")
	f.StringVar(&t.types, "type", "", "with --list, show the type, or only groups of these `TYPES`")
	f.Lookup("type").NoOptDefVal = anyValue
	f.String("validate-regex", "", "check the syntax of a subscription's regular expression")
	actions := t.actions(t.describeConsumers, t.deleteOffsets)
	actions["validate-regex"] = action{}
	return t.run(ctx, actions)
}

func (in *invocation) newGroupsTool(kind groupKind) *groupsTool {
	t, f := &groupsTool{invocation: in, kind: kind, conn: in.connectionFlags("", "")}, in.flags
	f.StringArrayVar(&t.groups, "group", nil, "a "+kind.noun+" `GROUP`")
	f.BoolVar(&t.allGroups, "all-groups", false, "all "+kind.noun+" groups")
	f.Bool("offsets", false, "describe offsets and lag (the default)")
	f.BoolVar(&t.members, "members", false, "describe the members")
	f.StringVar(&t.states, "state", "", "show the state; with --list, only groups in these `STATES`")
	f.Lookup("state").NoOptDefVal = anyValue
	f.BoolVar(&t.verbose, "verbose", false, "also describe epochs and assignments")
	f.Uint64("timeout", 0, "wait this many `MILLISECONDS` for the cluster")
	f.StringArrayVar(&t.topics, "topic", nil, "the offsets to reset or delete, `TOPIC[:PARTITION,...]`")
	f.Bool("all-topics", false, "reset all partitions that have a committed offset")
	f.Bool("to-earliest", false, "reset to the log start offset")
	f.Bool("to-latest", false, "reset to the log end offset")
	f.Bool("to-current", false, "reset to the committed offset, or else the log end offset")
	f.Int64("to-offset", 0, "reset to this offset")
	f.String("to-datetime", "", "reset to this time, YYYY-MM-DDThh:mm:ss.sss, in UTC unless it has a zone")
	f.StringVar(&t.file, "from-file", "", "reset to the offsets in a CSV `FILE` from --export")
	f.BoolVar(&t.export, "export", false, "print the new offsets as CSV")
	f.BoolVar(&t.execute, "execute", false, "commit the new offsets")
	f.BoolVar(&t.dryRun, "dry-run", false, "only show the new offsets")
	return t
}

type groupVisitor func(context.Context, *connect.Client, *groups.Group) error

func (t *groupsTool) actions(describe groupVisitor, deleteOffsets func(context.Context, *connect.Client) error) map[string]action {
	return map[string]action{
		"list":           {t.list, []string{"state", "type"}},
		"describe":       {t.describeEach(describe), []string{"group", "offsets", "members", "state", "verbose", "all-topics"}},
		"delete-offsets": {deleteOffsets, []string{"group", "topic"}},
		"delete":         {t.delete, []string{"group"}},
		"reset-offsets":  {t.reset, append(t.resetTargets(), "group", "topic", "all-topics", "execute", "dry-run", "export")},
	}
}

func (t *groupsTool) run(ctx context.Context, actions map[string]action) error {
	switch selected, err := t.selectAction(actions); {
	case err != nil:
		return err
	case selected == "validate-regex":
		t.validateRegex(t.flags.Lookup(selected).Value.String())
		return nil
	case selected == "delete-offsets" && (len(t.groups) != 1 || len(t.topics) == 0):
		return errors.New("--delete-offsets needs one --group, and --topic")
	default:
		if t.flags.Changed("timeout") {
			t.conn.override("default.api.timeout.ms", t.flags.Lookup("timeout").Value.String())
		}
		return t.conn.admin(ctx, actions[selected].run)
	}
}

// validateRegex succeeds for an invalid expression too, as Kafka's tool does.
func (t *groupsTool) validateRegex(text string) {
	if _, err := regexp.Compile(text); err != nil {
		reason, _, _ := strings.Cut(strings.TrimPrefix(err.Error(), "error parsing regexp: "), ": `")
		t.printf("The regular expression `%s` is invalid: %s.\n", text, reason)
		return
	}
	t.printf("The regular expression `%s` is valid.\n", text)
}

func (t *groupsTool) listGroups(ctx context.Context, c *connect.Client) (kadm.ListedGroups, error) {
	all, err := c.Admin.ListGroups(ctx)
	maps.DeleteFunc(all, func(_ string, g kadm.ListedGroup) bool { return !t.kind.includes(g) })
	return all, err
}

// parseFilter returns a test for the values that --state or --type lists.
func parseFilter(flag, list string, valid []string) (func(string) bool, error) {
	wanted := splitList(strings.ToLower(list))
	if list == anyValue || len(wanted) == 0 {
		return func(string) bool { return true }, nil
	}
	if slices.ContainsFunc(wanted, func(value string) bool { return !slices.Contains(valid, value) }) {
		return nil, fmt.Errorf("--%s %s: want any of %s", flag, list, strings.Join(valid, ", "))
	}
	return func(value string) bool { return slices.Contains(wanted, strings.ToLower(value)) }, nil
}

func (t *groupsTool) list(ctx context.Context, c *connect.Client) error {
	hasState, stateErr := parseFilter("state", t.states, t.kind.states)
	hasType, typeErr := parseFilter("type", t.types, []string{"classic", "consumer"})
	if err := cmp.Or(stateErr, typeErr); err != nil {
		return err
	}
	row := func(group, groupType, state string) {
		line := fmt.Sprintf("%-25s", output.Clean(group))
		if t.types != "" {
			line += fmt.Sprintf(" %-20s", groupType)
		}
		if t.states != "" {
			line += " " + state
		}
		t.printf("%s\n", strings.TrimRight(line, " "))
	}
	all, err := t.listGroups(ctx, c)
	if t.states+t.types != "" {
		row("GROUP", "TYPE", "STATE")
	}
	for _, g := range all.Sorted() {
		groupType := cmp.Or(g.GroupType, "classic") // brokers before Kafka 3.8 report none
		if hasState(g.State) && hasType(groupType) {
			row(g.Group, capitalize(groupType), g.State)
		}
	}
	return err
}

// selected returns the names of the groups, and prepares load.
func (t *groupsTool) selected(ctx context.Context, c *connect.Client) ([]string, error) {
	t.reader = client.NewReader(t.readGroups(c), 1, nil) // a batch would not check the kind of a named group
	if _, err := t.oneOf("group", "all-groups"); err != nil || !t.allGroups {
		return t.groups, err
	}
	all, err := t.listGroups(ctx, c)
	if t.flags.Changed("describe") || t.flags.Changed("reset-offsets") {
		t.reader = client.NewReader(t.readGroups(c), len(all), all.Groups())
	}
	return all.Groups(), err
}

// load describes a group, and fails if one of its offsets could not be read.
func (t *groupsTool) load(ctx context.Context, id string) (*groups.Group, error) {
	g, err := client.Take(ctx, t.reader, id)
	if err == nil {
		progress.Made(ctx)
	}
	return g, err
}

// readGroups also reads the lag, if the tool prints it.
func (t *groupsTool) readGroups(c *connect.Client) client.Lookup[*groups.Group] {
	return func(ctx context.Context, ids []string) (found client.Results[*groups.Group]) {
		if len(ids) == 1 {
			found = client.ResultsOf(ids, func(id string) (g *groups.Group, err error) {
				err = untilAnswered(ctx, func(ctx context.Context) error { // a broker may be restarting
					g, err = t.kind.load(ctx, c.Client, id)
					return err
				})
				return g, err
			})
		} else {
			found = groups.DescribeListed(ctx, c.Client, ids)
		}
		for _, g := range client.Values(found) { // before ReadLag adds the errors of the logs, which are not fatal
			if i := slices.IndexFunc(g.Partitions, func(p groups.Partition) bool { return p.Err != nil }); i >= 0 {
				found[g.ID] = client.Result[*groups.Group]{Err: g.Partitions[i].Err}
			}
		}
		if t.printsLag() {
			progress.Made(ctx)
			groups.ReadLag(ctx, c.Client, client.Values(found)...)
			if len(ids) > 1 && ctx.Err() != nil { // one group's silent broker may have cost the others their lag
				return nil
			}
		}
		return found
	}
}

func (t *groupsTool) printsLag() bool {
	return t.kind.noun == consumerKind.noun && t.flags.Changed("describe") && t.states == "" && !t.members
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
				lines[1+i] = append(lines[1+i], output.Clean(fmt.Sprint(row[column])))
			}
		}
	}
	fmt.Fprintln(table)
	for _, cells := range lines {
		fmt.Fprintln(table, strings.Join(cells, "\t"))
	}
	return table.Flush()
}
