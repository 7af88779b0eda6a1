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
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/cmd/sluice/internal/cli/connect"
)

var resetTargets = []string{"to-earliest", "to-latest", "to-current", "to-offset", "to-datetime", "by-duration", "shift-by"}

// offsetRanges are the valid offsets of partitions, by topic.
type offsetRanges = map[string]map[int32]connect.Range

func (t *groupsTool) reset(ctx context.Context, c *connect.Client, g group) error {
	target, targetErr := t.oneOf(resetTargets...)
	_, scopeErr := t.oneOf("topic", "all-topics")
	switch err := cmp.Or(targetErr, scopeErr); {
	case err != nil:
		return err
	case t.execute && t.dryRun:
		return errors.New("give only one of --execute and --dry-run")
	case len(g.members) > 0:
		return fmt.Errorf("offsets can only be reset if the group '%s' is inactive, but the current state is %s", g.name, g.state)
	}
	ranges, err := t.selectedRanges(ctx, c, g)
	if err != nil {
		return err
	}
	var offsets kadm.Offsets
	switch target {
	case "shift-by":
		offsets, err = t.shifted(g, ranges)
	case "to-current":
		offsets = currentOffsets(g, ranges)
	default:
		offsets, err = t.resolved(ctx, c, target, ranges)
	}
	if err == nil && t.execute && len(offsets) > 0 {
		err = c.Admin.CommitAllOffsets(ctx, g.name, offsets)
	}
	if err != nil {
		return err
	}
	if !t.execute && !t.dryRun {
		fmt.Fprintln(t.Err, "WARN: nothing was changed, because --execute is missing.")
	}
	var rows [][]any
	for _, o := range offsets.Sorted() {
		rows = append(rows, []any{g.name, o.Topic, o.Partition, o.At})
	}
	return t.printTable("GROUP|TOPIC|PARTITION|NEW-OFFSET", rows)
}

// selectedRanges returns the partitions that --topic or --all-topics selects.
func (t *groupsTool) selectedRanges(ctx context.Context, c *connect.Client, g group) (offsetRanges, error) {
	var selected kadm.TopicsList
	if len(t.topics) == 0 {
		selected = g.committed.TopicsSet().Sorted()
	}
	for _, text := range t.topics {
		topic, list, hasList := strings.Cut(text, ":")
		partitions, err := parseIDs(list, ",")
		if hasList && err != nil {
			return nil, fmt.Errorf("--topic %s: %w", text, err)
		}
		selected = append(selected, kadm.TopicPartitions{Topic: topic, Partitions: partitions})
	}
	scope := offsetRanges{}
	for _, s := range selected {
		all, err := c.Ranges(ctx, false, s.Topic)
		if err != nil {
			return nil, err
		}
		if s.Partitions == nil {
			s.Partitions = slices.Collect(maps.Keys(all[s.Topic]))
		}
		if scope[s.Topic] == nil {
			scope[s.Topic] = map[int32]connect.Range{}
		}
		for _, partition := range s.Partitions {
			var ok bool
			if scope[s.Topic][partition], ok = all[s.Topic][partition]; !ok {
				return nil, fmt.Errorf("partition %s-%d does not exist", s.Topic, partition)
			}
		}
	}
	return scope, nil
}

func currentOffsets(g group, ranges offsetRanges) (offsets kadm.Offsets) {
	for topic, partitions := range ranges {
		for partition, r := range partitions {
			at := r.End
			if current, ok := g.committed.Lookup(topic, partition); ok {
				at = current.At
			}
			offsets.AddOffset(topic, partition, at, -1)
		}
	}
	return offsets
}

func (t *groupsTool) shifted(g group, ranges offsetRanges) (offsets kadm.Offsets, err error) {
	by, err := t.flags.GetInt64("shift-by")
	for topic, partitions := range ranges {
		for partition, r := range partitions {
			current, ok := g.committed.Lookup(topic, partition)
			if !ok {
				return nil, fmt.Errorf("cannot shift %s-%d: it has no committed offset", topic, partition)
			}
			offsets.AddOffset(topic, partition, current.At+min(max(by, r.Start-current.At), r.End-current.At), -1)
		}
	}
	return offsets, err
}

func (t *groupsTool) resolved(ctx context.Context, c *connect.Client, target string, ranges offsetRanges) (offsets kadm.Offsets, err error) {
	text := t.flags.Lookup(target).Value.String()
	switch {
	case target == "to-earliest" || target == "to-latest":
		text = strings.TrimPrefix(target, "to-")
	case target == "by-duration":
		ago, err := parseISODuration(text)
		if err != nil {
			return nil, err
		}
		text = fmt.Sprint("@", max(t.Start.Add(-ago).UnixMilli(), 0))
	case target == "to-datetime" && !strings.Contains(text, "T"):
		return nil, fmt.Errorf("--to-datetime %s: want YYYY-MM-DDThh:mm:ss.sss", text)
	}
	position, err := connect.ParsePosition(text, time.Time{}) // supplies the time zone, UTC
	if err != nil {
		return nil, err
	}
	resolved, err := c.Resolve(ctx, position, ranges)
	for topic, partitions := range resolved {
		for partition, at := range partitions {
			offsets.AddOffset(topic, partition, at, -1)
		}
	}
	return offsets, err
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
