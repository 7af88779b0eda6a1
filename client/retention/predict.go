package retention

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"sluice/client"
	"sluice/protocol/ext/report"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/topicpartition"
)

// Loss is what a change makes one topic delete.
type Loss struct {
	Topic string
	// Offsets counts those that are older than the new retention.ms, and not older than the present one.
	Offsets int64
	// Bytes is by how much more the partitions exceed the new retention.bytes. Only whole segments are deleted,
	// so that may cost no record.
	Bytes int64
	// Compacted counts the offsets of a topic that becomes compacted. Only the cleaner finds out which of them go.
	Compacted int64
	// Grace is for how long tiered storage keeps the records, or 0.
	Grace time.Duration
}

// IsEmpty reports whether the topic keeps all of its records.
func (l Loss) IsEmpty() bool { return l.Offsets <= 0 && l.Bytes <= 0 && l.Compacted <= 0 }

// transition is what a change does to a topic's cleanup.
type transition struct {
	before, after    limits
	startsCompaction bool
}

// Predict returns the losses of a change, ordered by topic. It makes no request for a change of other configs.
func Predict(ctx context.Context, kafka *kgo.Client, c Change, now time.Time) (losses []Loss, _ error) {
	if !c.concernsRetention() {
		return nil, nil
	}
	admin, topics := kadm.NewClient(kafka), []string{c.Topic}
	if c.Source != kmsg.ConfigSourceDynamicTopicConfig {
		listed, err := admin.ListTopics(ctx)
		if err != nil {
			return nil, err
		}
		topics = listed.Names()
	}
	described, err := admin.DescribeTopicConfigs(ctx, topics...)
	if err != nil {
		return nil, err
	}
	inherited, err := brokerDefaults(ctx, admin, c)
	if err != nil {
		return nil, err
	}
	// Topics that inherit their retention share their requests.
	groups := map[transition][]string{}
	for _, t := range described {
		if t.Err != nil {
			return nil, t.Err
		}
		key := transition{
			before: limitsAfter(t.Configs, Change{}), after: limitsAfter(slices.Concat(t.Configs, inherited), c),
			startsCompaction: compactsAfter(t.Configs, c) && !compactsAfter(t.Configs, Change{}),
		}
		groups[key] = append(groups[key], t.Name)
	}
	for key, names := range groups {
		found, err := measure(ctx, admin, names, key, now)
		if err != nil {
			return nil, err
		}
		losses = append(losses, found...)
	}
	slices.SortFunc(losses, func(a, b Loss) int { return cmp.Compare(a.Topic, b.Topic) })
	grace := sync.OnceValue(func() time.Duration { return gracePeriod(ctx, kafka) })
	for i, l := range losses {
		if t, _ := described.On(l.Topic, nil); waitsForGrace(t) {
			losses[i].Grace = grace()
		}
	}
	return losses, nil
}

// brokerDefaults returns a broker's retention times, if the change may uncover one.
func brokerDefaults(ctx context.Context, admin *kadm.Client, c Change) ([]kadm.Config, error) {
	if !slices.ContainsFunc(c.Configs, func(a kadm.AlterConfig) bool {
		return a.Op == kadm.DeleteConfig && slices.Contains(timeLimit.names, a.Name)
	}) {
		return nil, nil
	}
	brokers, err := admin.ListBrokers(ctx)
	if err != nil || len(brokers) == 0 {
		return nil, err
	}
	described, err := admin.DescribeBrokerConfigs(ctx, brokers[0].NodeID)
	if err != nil || len(described) == 0 {
		return nil, err
	}
	return slices.DeleteFunc(described[0].Configs, func(c kadm.Config) bool { return !slices.Contains(timeLimit.names, c.Key) }), described[0].Err
}

func measure(ctx context.Context, admin *kadm.Client, topics []string, t transition, now time.Time) (losses []Loss, err error) {
	before, after := t.before, t.after
	var expiredBefore, expiredAfter, surplusBefore, surplusAfter, compacted map[string]int64
	if t.startsCompaction {
		compacted, err = retainedOffsets(ctx, admin, topics)
		if err != nil {
			return nil, err
		}
	}
	if tighter(after.ms, before.ms) {
		expiredBefore, err = expiredTo(ctx, admin, topics, before.ms, now)
		if err != nil {
			return nil, err
		}
		expiredAfter, err = expiredTo(ctx, admin, topics, after.ms, now)
		if err != nil {
			return nil, err
		}
	}
	if tighter(after.bytes, before.bytes) {
		sizes, err := partitionSizes(ctx, admin)
		if err != nil {
			return nil, err
		}
		surplusBefore, surplusAfter = surplus(sizes, before.bytes), surplus(sizes, after.bytes)
	}
	for _, name := range topics {
		l := Loss{Topic: name, Offsets: max(expiredAfter[name]-expiredBefore[name], 0), Bytes: surplusAfter[name] - surplusBefore[name]}
		l.Compacted = compacted[name]
		if !l.IsEmpty() {
			losses = append(losses, l)
		}
	}
	return losses, nil
}

// expiredTo returns, by topic, the sum of the partitions' first offsets that a retention time keeps.
func expiredTo(ctx context.Context, admin *kadm.Client, topics []string, retentionMs int64, now time.Time) (map[string]int64, error) {
	var fromMs int64
	if retentionMs >= 0 {
		fromMs = max(now.UnixMilli()-retentionMs, 0)
	}
	listed, err := admin.ListOffsetsAfterMilli(ctx, fromMs, topics...)
	sums := map[string]int64{}
	listed.Each(func(o kadm.ListedOffset) { sums[o.Topic] += o.Offset })
	return sums, cmp.Or(err, listed.Error())
}

// retainedOffsets returns the number of offsets in each topic.
func retainedOffsets(ctx context.Context, admin *kadm.Client, topics []string) (map[string]int64, error) {
	starts, startErr := admin.ListStartOffsets(ctx, topics...)
	ends, endErr := admin.ListEndOffsets(ctx, topics...)
	counts := map[string]int64{}
	ends.Each(func(o kadm.ListedOffset) { counts[o.Topic] += o.Offset })
	starts.Each(func(o kadm.ListedOffset) { counts[o.Topic] -= o.Offset })
	return counts, cmp.Or(startErr, endErr, starts.Error(), ends.Error())
}

// partitionSizes returns the size of each partition's largest replica, without its remote part.
func partitionSizes(ctx context.Context, admin *kadm.Client) (map[topicpartition.Name]int64, error) {
	dirs, err := admin.DescribeAllLogDirs(ctx, nil)
	sizes := map[topicpartition.Name]int64{}
	dirs.Each(func(d kadm.DescribedLogDir) {
		d.Topics.Each(func(p kadm.DescribedLogDirPartition) {
			key := topicpartition.Of(p.Topic, p.Partition)
			sizes[key] = max(sizes[key], p.Size)
		})
	})
	return sizes, err
}

func surplus(sizes map[topicpartition.Name]int64, limit int64) map[string]int64 {
	sums := map[string]int64{}
	for p, size := range sizes {
		if limit >= 0 {
			sums[p.Topic] += max(size-limit, 0)
		}
	}
	return sums
}

func waitsForGrace(topic kadm.ResourceConfig) bool {
	on := func(key string) bool {
		return slices.ContainsFunc(topic.Configs, func(c kadm.Config) bool { return c.Key == key && strings.EqualFold(c.MaybeValue(), "true") })
	}
	// Without uploads, retention also deletes records that have no copy.
	return on("remote.storage.enable") && !on("remote.log.copy.disable") && !on("sluice.remote.delete.immediately")
}

// gracePeriod returns 0 if it cannot tell, as on Kafka or a release whose period covers only deleted topics.
func gracePeriod(ctx context.Context, kafka *kgo.Client) time.Duration {
	brokers, err := kadm.NewClient(kafka).ListBrokers(ctx)
	if err != nil || len(brokers) == 0 {
		return 0
	}
	configs, _ := client.BrokerConfigs(ctx, kafka, "read the grace period", brokers[0].NodeID, report.OfTiering.Names()...)
	return time.Duration(report.OfTiering.In(configs).GraceMs) * time.Millisecond
}
