package record

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/client"
	"sluice/client/offsets"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
)

// parseSpan reads --from and --to.
func parseSpan(from, to string) (s offsets.Span, err error) {
	now := time.Now()
	s.From, err = connect.ParsePosition(from, now)
	if err == nil {
		s.To, err = connect.ParsePosition(to, now)
	}
	return s, err
}

func errSwapped(from, to string) error {
	return exit.Usagef("--from %s is after --to %s: swap them", from, to)
}

// span returns the range of the flags, and sets those that others imply.
func (o *consumeFlags) span() (offsets.Span, error) {
	o.untilEnd = o.untilEnd || o.to != "" || o.latest || o.tail > 0
	from := "end"
	switch {
	case o.from != "":
		from = o.from
	case o.tail > 0 && o.filter == "" && o.to == "" && !o.latest: // no earlier record can be in the tail
		from = fmt.Sprint(-o.tail)
	case o.untilEnd:
		from = "beginning"
	}
	s, err := parseSpan(from, cmp.Or(o.to, "end"))
	switch {
	case o.committed:
		s.View = offsets.Committed
	case o.uncommitted:
		s.View = offsets.Uncommitted
	default: // committed records may follow an open transaction
		s.View = offsets.Decided
	}
	if err == nil && s.From.After(s.To) {
		err = errSwapped(from, o.to)
	}
	return s, err
}

// matchTopics returns the topics whose whole names match a pattern. Internal topics match none.
func matchTopics(ctx context.Context, f *connect.Flags, patterns []string) ([]string, error) {
	var compiled []*regexp.Regexp
	for _, pattern := range patterns {
		if _, err := regexp.Compile(pattern); err != nil {
			return nil, exit.Usagef("--regex: %w", err)
		}
		whole, err := regexp.Compile("^(?:" + pattern + ")$")
		if err != nil {
			return nil, exit.Usagef("--regex: %w", err)
		}
		compiled = append(compiled, whole)
	}
	c, err := f.Open(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	ctx, cancel := c.Bound(ctx)
	defer cancel()
	all, err := c.Admin.ListTopics(ctx)
	if err != nil {
		return nil, c.Explain(err)
	}
	topics := slices.DeleteFunc(all.Names(), func(name string) bool {
		return !slices.ContainsFunc(compiled, func(pattern *regexp.Regexp) bool { return pattern.MatchString(name) })
	})
	if len(topics) == 0 {
		return nil, exit.With(exit.NotFound, fmt.Errorf("no topic matches %s", strings.Join(patterns, " or ")))
	}
	return topics, nil
}

// warnOfCompaction is for --latest with --to: a later record of a key may have displaced all in the range.
func warnOfCompaction(ctx context.Context, stderr io.Writer, c *connect.Client, topics []string) {
	ctx, cancel := c.Bound(ctx)
	defer cancel()
	for _, topic := range topics {
		switch configs := client.VisibleConfigs(ctx, c.Client, topic); {
		case client.AreUnknown(configs):
			warn(stderr, topic+" may be compacted, which only DESCRIBE_CONFIGS shows: a key that has changed since --to may then be missing")
		case client.IsCompacted(configs):
			warn(stderr, topic+" is compacted, so a key that has changed since --to may be missing")
		}
	}
}

// openConsumer connects, finds out where the partitions start and end, and starts to fetch.
func openConsumer(ctx context.Context, f *connect.Flags, o consumeFlags, topics []string, span offsets.Span, remaining *remaining, options []kgo.Opt) (*connect.Client, error) {
	// Use a separate client for offsets: the consumer fetches or joins as soon as it is created.
	asking, err := f.Open(ctx)
	if err != nil {
		return nil, err
	}
	defer asking.Close()
	bounded, cancel := asking.Bound(ctx)
	defer cancel()
	selection := offsets.Selection{}
	for _, topic := range topics {
		selection[topic] = nil
		for _, partition := range o.partitions {
			selection[topic] = append(selection[topic], int32(min(max(partition, math.MinInt32), math.MaxInt32)))
		}
	}
	ranges, err := span.Resolve(bounded, asking.Client, selection)
	if err != nil {
		return nil, connect.Failure(asking, err)
	}
	remaining.start(ranges, o.untilEnd, o.group != "")
	if o.group != "" {
		return f.Open(ctx, options...)
	}
	assigned := map[string]map[int32]kgo.Offset{}
	for topic, partitions := range ranges {
		assigned[topic] = map[int32]kgo.Offset{}
		for partition, r := range partitions {
			assigned[topic][partition] = kgo.NewOffset().At(r.Start)
		}
	}
	return f.Open(ctx, append(options, kgo.ConsumePartitions(assigned))...)
}
