package kafkatool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/internal/client/groups"
	"sluice/internal/client/offsets"
)

var resetTargets = []string{"to-earliest", "to-latest", "to-current", "to-offset", "to-datetime", "by-duration", "shift-by"}

func (t *groupsTool) reset(ctx context.Context, c *connect.Client, g *groups.Group) error {
	targetFlag, targetErr := t.oneOf(resetTargets...)
	_, scopeErr := t.oneOf("topic", "all-topics")
	if err := cmp.Or(targetErr, scopeErr); err != nil {
		return err
	}
	if t.execute && t.dryRun {
		return errors.New("give only one of --execute and --dry-run")
	}
	selection, selectionErr := t.selection()
	target, targetErr := t.target(targetFlag)
	if err := cmp.Or(selectionErr, targetErr); err != nil {
		return err
	}
	moves, err := g.PlanReset(ctx, c.Client, selection, target)
	if errors.Is(err, groups.ErrActive) {
		return fmt.Errorf("offsets can only be reset if the group '%s' is inactive, but the current state is %s", g.ID, g.State)
	}
	if err != nil {
		return selectionFailure(c, err)
	}
	switch {
	case t.execute:
		if err := g.Reset(ctx, c.Client, moves); err != nil {
			return err
		}
	case !t.dryRun:
		fmt.Fprintln(t.Err, "WARN: nothing was changed, because --execute is missing.")
	}
	var rows [][]any
	for _, m := range moves {
		rows = append(rows, []any{g.ID, m.Topic, m.Partition, m.To})
	}
	return t.printTable("GROUP|TOPIC|PARTITION|NEW-OFFSET", rows)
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
	case "to-datetime":
		if !strings.Contains(text, "T") {
			return groups.Target{}, fmt.Errorf("--to-datetime %s: want YYYY-MM-DDThh:mm:ss.sss", text)
		}
	}
	position, err := connect.ParsePosition(text, time.Time{}) // supplies the time zone, UTC
	return groups.To(position), err
}

// isoDuration matches java.time.Duration's format without signs.
var isoDuration = regexp.MustCompile(`(?i)^P(?:(\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?(?:([\d.]+)S)?)?$`)

func parseISODuration(text string) (time.Duration, error) {
	if parts := isoDuration.FindStringSubmatch(text); parts != nil && strings.Join(parts[1:], "") != "" {
		// Go has no unit for days. ParseDuration adds up the repeated hours and detects an overflow.
		days := strings.Repeat("0"+parts[1]+"h", 24)
		if d, err := time.ParseDuration(days + "0" + parts[2] + "h0" + parts[3] + "m0" + parts[4] + "s"); err == nil {
			return d, nil
		}
	}
	return 0, fmt.Errorf("--by-duration %s: want PnDTnHnMnS, such as PT30M, of at most 290 years", text)
}
