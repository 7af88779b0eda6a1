package kafkatool

import (
	"cmp"
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"sluice/client/groups"
	"sluice/client/offsets"
	"sluice/client/queue"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/progress"
	"sluice/internal/textfile"
)

func (t *groupsTool) resetTargets() []string {
	return append([]string{"to-earliest", "to-latest", "to-current", "to-offset", "to-datetime", "from-file"}, t.kind.targets...)
}

// plannedReset is the reset of one group.
type plannedReset struct {
	group *groups.Group
	moves []groups.Move
}

// reset plans for every group before it changes any.
func (t *groupsTool) reset(ctx context.Context, c *connect.Client) error {
	if t.execute && t.dryRun {
		return errors.New("give only one of --execute and --dry-run")
	}
	names, namesErr := t.selected(ctx, c)
	goals, goalsErr := t.resetGoals(names)
	if err := cmp.Or(namesErr, goalsErr); err != nil {
		return err
	}
	var planned []plannedReset
	for _, name := range slices.Sorted(maps.Keys(goals)) {
		g, err := t.load(ctx, name)
		if err != nil {
			return err
		}
		if t.kind.noun == shareKind.noun {
			g.Type = groups.Share // so that a reset creates a missing group with this type
		}
		moves, err := g.PlanReset(ctx, c.Client, goals[name].selection, goals[name].target)
		if errors.Is(err, groups.ErrActive) {
			return fmt.Errorf("offsets can only be reset if the group '%s' is inactive, but the current state is %s", output.Clean(g.ID), g.State)
		}
		if err != nil {
			return selectionFailure(c, err)
		}
		planned = append(planned, plannedReset{g, moves})
	}
	queues := queue.NewClient(c.Client)
	reset := queues.PreviewReset
	if t.execute {
		reset = queues.Reset
	}
	for _, p := range planned {
		warning, err := reset(ctx, p.group, p.moves)
		if err != nil {
			return c.Refused("reset the group "+p.group.ID, err, "")
		}
		output.Warn(t.Err, warning)
		progress.Made(ctx)
	}
	if !t.execute && !t.dryRun {
		fmt.Fprintln(t.Err, "WARN: nothing was changed, because --execute is missing.")
	}
	return t.printReset(planned)
}

// printReset omits the group from the CSV of a single --group, so that another group can read it.
func (t *groupsTool) printReset(planned []plannedReset) error {
	var rows [][]any
	var records [][]string
	for _, p := range planned {
		for _, m := range p.moves {
			rows = append(rows, []any{p.group.ID, m.Topic, m.Partition, m.To})
			record := []string{p.group.ID, m.Topic, fmt.Sprint(m.Partition), fmt.Sprint(m.To)}
			if len(t.groups) == 1 {
				record = record[1:]
			}
			records = append(records, record)
		}
	}
	if !t.export {
		return t.printTable("GROUP|TOPIC|PARTITION|NEW-OFFSET", rows)
	}
	err := csv.NewWriter(t.Out).WriteAll(records)
	t.printf("\n")
	return err
}

// resetGoal says which offsets of a group move where.
type resetGoal struct {
	selection offsets.Selection
	target    groups.Target
}

func (t *groupsTool) resetGoals(names []string) (map[string]resetGoal, error) {
	flag, err := t.oneOf(t.resetTargets()...)
	if err != nil {
		return nil, err
	}
	if flag == "from-file" {
		return t.goalsFromFile(names)
	}
	_, scopeErr := t.oneOf("topic", "all-topics")
	selection, selectionErr := t.selection()
	target, targetErr := t.target(flag)
	goals := map[string]resetGoal{}
	for _, name := range names {
		goals[name] = resetGoal{selection, target}
	}
	return goals, cmp.Or(scopeErr, selectionErr, targetErr)
}

// goalsFromFile takes the partitions from the file, whatever --topic says, as Kafka's tool does.
func (t *groupsTool) goalsFromFile(names []string) (map[string]resetGoal, error) {
	text, err := textfile.ReadFile(t.file, maxFileBytes)
	if err != nil {
		return nil, err
	}
	var onlyGroup string
	if len(t.groups) == 1 {
		onlyGroup = t.groups[0]
	}
	tables, err := parseOffsetsCSV(text, onlyGroup)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", t.file, err)
	}
	goals := map[string]resetGoal{}
	for _, name := range names {
		selection := offsets.Selection{}
		for topic, partitions := range tables[name] {
			selection[topic] = slices.Collect(maps.Keys(partitions))
		}
		if len(selection) > 0 {
			goals[name] = resetGoal{selection, groups.To(offsets.AtEach(tables[name]))}
		} else if !t.allGroups {
			return nil, fmt.Errorf("%s has no offsets for the group %s", t.file, output.Clean(name))
		}
	}
	return goals, nil
}

// selection parses the --topic flags.
func (t *groupsTool) selection() (offsets.Selection, error) {
	selection := offsets.Selection{}
	var whole []string
	for _, text := range t.topics {
		topic, list, hasList := strings.Cut(text, ":")
		if !hasList {
			whole = append(whole, topic)
			continue
		}
		partitions, err := parseIDs(list, ",")
		if err != nil {
			return nil, fmt.Errorf("--topic %s: %w", text, err)
		}
		selection[topic] = append(selection[topic], partitions...)
	}
	for _, topic := range whole { // a bare topic overrides a partition list
		selection[topic] = nil
	}
	return selection, nil
}

// selectionFailure names a missing partition in the style of Kafka's tools.
func selectionFailure(c *connect.Client, err error) error {
	if missing, ok := errors.AsType[*offsets.MissingError](err); ok && missing.Partitions > 0 {
		return fmt.Errorf("partition %s-%d does not exist", missing.Topic, missing.Partition)
	}
	return connect.Failure(c, err)
}

// target parses the value of one of resetTargets.
func (t *groupsTool) target(flag string) (groups.Target, error) {
	text := t.flags.Lookup(flag).Value.String()
	switch flag {
	case "to-earliest":
		return groups.To(offsets.Beginning), nil
	case "to-latest":
		return groups.To(offsets.End), nil
	case "to-current":
		return groups.Current(), nil
	case "shift-by":
		n, err := t.flags.GetInt64(flag)
		return groups.By(n), err
	case "by-duration":
		ago, err := parseISODuration(text)
		return groups.To(offsets.AtTime(t.Start.Add(-ago).UnixMilli())), err
	case "to-offset":
		n, err := t.flags.GetInt64(flag)
		return groups.To(offsets.AtOffset(n)), err
	}
	at, err := parseDateTime(text)
	return groups.To(offsets.AtTime(at.UnixMilli())), err
}

// parseDateTime accepts each form of a zone that Kafka's tool does. Without one, the time is UTC.
func parseDateTime(text string) (time.Time, error) {
	for _, clock := range []string{"2006-01-02T15:04:05", "2006-01-02T15:04"} {
		for _, zone := range []string{"", "Z07:00", "Z0700", "Z07"} {
			if at, err := time.Parse(clock+zone, text); err == nil {
				return at, nil
			}
		}
	}
	return time.Time{}, fmt.Errorf("--to-datetime %s: want YYYY-MM-DDThh:mm:ss.sss, with an optional zone such as +02:00", text)
}

// isoDuration matches java.time.Duration's format without signs.
var isoDuration = regexp.MustCompile(`(?i)^P(?:(\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?(?:([\d.,]+)S)?)?$`)

func parseISODuration(text string) (time.Duration, error) {
	if parts := isoDuration.FindStringSubmatch(text); parts != nil && strings.Join(parts[1:], "") != "" {
		// Go has no unit for days. ParseDuration adds up the repeated hours and detects an overflow.
		days := strings.Repeat("0"+parts[1]+"h", 24)
		if d, err := time.ParseDuration(days + "0" + parts[2] + "h0" + parts[3] + "m0" + strings.ReplaceAll(parts[4], ",", ".") + "s"); err == nil {
			return d, nil
		}
	}
	return 0, fmt.Errorf("the duration %s: want PnDTnHnMnS, such as PT30M, of at most 290 years", text)
}
