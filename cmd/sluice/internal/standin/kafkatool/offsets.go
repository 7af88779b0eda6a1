package kafkatool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/protocol/logread"
)

// namedTimes are the special timestamps of ListOffsets.
var namedTimes = map[string]int64{"latest": -1, "earliest": -2, "max-timestamp": -3, "earliest-local": -4, "latest-tiered": -5, "earliest-pending-upload": -6}

const timeHelp = "earliest, latest, max-timestamp, earliest-local, latest-tiered, earliest-pending-upload, or milliseconds since 1970"

// partitionRule selects the partitions from first up to, but not including, end.
type partitionRule struct {
	topic      *regexp.Regexp
	first, end int64
}

func getOffsets(ctx context.Context, in *invocation) error {
	f, conn := in.flags, in.connectionFlags("", "")
	topic := f.String("topic", "", "a regular expression that selects topics")
	partitions := f.String("partitions", "", "partitions, as 0,2")
	patterns := f.String("topic-partitions", "", "`TOPIC[:PARTITIONS],...`, with a partition or a range such as 1-3, which excludes 3")
	when := f.String("time", "latest", timeHelp)
	excludeInternal := f.Bool("exclude-internal-topics", false, "omit internal topics")
	in.alias("bootstrap-server", "broker-list")
	if err := in.parse(); err != nil {
		return err
	}
	timestamp, timeErr := parseOffsetTime(*when)
	rules, rulesErr := parsePartitionRules(*topic, *partitions, *patterns)
	if err := cmp.Or(timeErr, rulesErr); err != nil {
		return err
	}
	return conn.admin(ctx, func(ctx context.Context, c *connect.Client) error {
		all, err := c.Admin.ListTopicsWithInternal(ctx)
		if err != nil {
			return err
		}
		selected := kadm.TopicsSet{}
		all.EachPartition(func(p kadm.PartitionDetail) {
			if (!*excludeInternal || !all[p.Topic].IsInternal) && slices.ContainsFunc(rules, func(r partitionRule) bool { return r.matches(p) }) {
				selected.Add(p.Topic, p.Partition)
			}
		})
		if len(selected) == 0 {
			return errors.New("no partition matches the filters")
		}
		return in.printOffsets(ctx, c, selected, timestamp)
	})
}

// printOffsets omits a partition without a record at or after the timestamp, as Kafka's tool does.
func (in *invocation) printOffsets(ctx context.Context, c *connect.Client, selected kadm.TopicsSet, timestamp int64) error {
	var lookups logread.Lookups
	selected.Sorted().Each(func(topic string, partition int32) {
		lookups = append(lookups, logread.Lookup{Topic: topic, Partition: partition, Timestamp: timestamp})
	})
	var errs []error
	found := offsetTable{}
	for _, shard := range c.RequestSharded(ctx, lookups.Request()) {
		if shard.Err != nil {
			errs = append(errs, c.Explain(shard.Err))
			continue
		}
		for _, p := range logread.FoundIn(shard.Resp.(*kmsg.ListOffsetsResponse)) {
			if p.Err != nil {
				errs = append(errs, fmt.Errorf("%s: %w", partitionName(p.Topic, p.Partition), p.Err))
			} else if p.Offset >= 0 {
				setOffset(found, p.Topic, p.Partition, p.Offset)
			}
		}
	}
	selected.Sorted().Each(func(topic string, partition int32) {
		if offset, ok := found[topic][partition]; ok {
			in.printf("%s:%d:%d\n", topic, partition, offset)
		}
	})
	return errors.Join(errs...)
}

func parseOffsetTime(text string) (int64, error) {
	if timestamp, ok := namedTimes[text]; ok {
		return timestamp, nil
	}
	timestamp, err := strconv.ParseInt(text, 10, 64)
	if err != nil || timestamp < namedTimes["earliest-pending-upload"] {
		return 0, fmt.Errorf("--time %s: want %s", text, timeHelp)
	}
	return timestamp, nil
}

func (r partitionRule) matches(p kadm.PartitionDetail) bool {
	return r.topic.MatchString(p.Topic) && r.first <= int64(p.Partition) && int64(p.Partition) < r.end
}

func parsePartitionRules(topic, partitions, patterns string) ([]partitionRule, error) {
	if patterns != "" && topic+partitions != "" {
		return nil, errors.New("--topic-partitions excludes --topic and --partitions")
	}
	var rules []partitionRule
	for item := range strings.SplitSeq(cmp.Or(patterns, partitions), ",") {
		if patterns != "" {
			topic, item, _ = strings.Cut(item, ":")
		}
		rule, err := parsePartitionRule(topic, strings.TrimSpace(item))
		if err != nil {
			return nil, err
		}
		rules = append(rules, rule)
	}
	return rules, nil
}

// parsePartitionRule parses a partition, or a range whose bounds are optional.
func parsePartitionRule(topic, partitions string) (partitionRule, error) {
	pattern, err := regexp.Compile(topicPattern(cmp.Or(topic, ".*")))
	if err != nil {
		return partitionRule{}, err
	}
	from, to, isRange := strings.Cut(partitions, "-")
	first, firstErr := strconv.ParseInt(cmp.Or(from, "0"), 10, 32)
	end, endErr := strconv.ParseInt(cmp.Or(to, strconv.Itoa(math.MaxInt32)), 10, 32)
	if firstErr != nil || endErr != nil {
		return partitionRule{}, fmt.Errorf("%q is neither a partition nor a range such as 1-3", partitions)
	}
	if !isRange && from != "" {
		end = first + 1
	}
	return partitionRule{pattern, first, end}, nil
}
