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

	"sluice/protocol/ext/keep"
	"sluice/protocol/topicpartition"
)

// Loss is what a change makes one topic delete.
type Loss struct {
	Topic string
	// Offsets counts those that have expired after the change and not before it. Jobs counts those among them
	// from the first one that a queue has not finished.
	Offsets, Jobs int64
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
	described, err := describe(ctx, kafka, topics)
	if err != nil {
		return nil, err
	}
	inherited, err := brokerDefaults(ctx, admin, c)
	if err != nil {
		return nil, err
	}
	needed, err := findQueues(ctx, kafka, topics)
	if err != nil {
		return nil, err
	}
	// Topics that inherit their retention share their requests.
	groups := map[transition][]string{}
	for name, t := range described {
		key := transition{before: t.limitsAfter(Change{}), startsCompaction: compactsAfter(t.configs, c) && !compactsAfter(t.configs, Change{})}
		t.configs = slices.Concat(t.configs, inherited)
		key.after = t.limitsAfter(c)
		groups[key] = append(groups[key], name)
	}
	for key, names := range groups {
		found, err := measure(ctx, admin, names, key, needed, now)
		if err != nil {
			return nil, err
		}
		losses = append(losses, found...)
	}
	slices.SortFunc(losses, func(a, b Loss) int { return cmp.Compare(a.Topic, b.Topic) })
	grace := sync.OnceValue(func() time.Duration { return gracePeriod(ctx, kafka) })
	for i, l := range losses {
		if waitsForGrace(described[l.Topic].configs) {
			losses[i].Grace = grace()
		}
	}
	return losses, nil
}

// RuleOf returns the rule of a topic.
func RuleOf(ctx context.Context, kafka *kgo.Client, name string) (keep.Rule, error) {
	described, err := describe(ctx, kafka, []string{name})
	return described[name].limitsAfter(Change{}).Rule, err
}

func describe(ctx context.Context, kafka *kgo.Client, names []string) (map[string]topic, error) {
	described, err := kadm.NewClient(kafka).DescribeTopicConfigs(ctx, names...)
	if err != nil {
		return nil, err
	}
	topics, request := map[string]topic{}, kmsg.NewPtrDescribeConfigsRequest()
	for _, t := range described {
		if t.Err != nil {
			return nil, t.Err
		}
		topics[t.Name] = topic{configs: t.Configs}
		request.Resources = append(request.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: t.Name, ConfigNames: report.OfBuiltInRetention.Names(),
		})
	}
	reports, err := request.RequestWith(ctx, kafka)
	if err != nil {
		return nil, err
	}
	for _, r := range reports.Resources {
		for _, c := range r.Configs {
			builtIn := c.Value != nil && report.OfBuiltInRetention.In(map[string]string{c.Name: *c.Value})
			topics[r.ResourceName] = topic{configs: topics[r.ResourceName].configs, builtIn: builtIn}
		}
	}
	return topics, nil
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

func measure(ctx context.Context, admin *kadm.Client, topics []string, t transition, needed offsets, now time.Time) (losses []Loss, err error) {
	before, after := t.before, t.after
	var expired, jobs, surplusBefore, surplusAfter, compacted map[string]int64
	if t.startsCompaction {
		compacted, err = retainedOffsets(ctx, admin, topics)
		if err != nil {
			return nil, err
		}
	}
	if before.Rule != after.Rule && (after.RetentionMs >= 0 || after.FinishedMs > 0) {
		expired, jobs, err = newlyExpired(ctx, admin, topics, t, needed, now)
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
		l := Loss{Topic: name, Offsets: expired[name], Jobs: jobs[name], Bytes: surplusAfter[name] - surplusBefore[name]}
		l.Compacted = compacted[name]
		if !l.IsEmpty() {
			losses = append(losses, l)
		}
	}
	return losses, nil
}

// newlyExpired returns Loss.Offsets and Loss.Jobs by topic.
func newlyExpired(ctx context.Context, admin *kadm.Client, topics []string, t transition, needed offsets, now time.Time) (expired, jobs map[string]int64, _ error) {
	before := t.before.Rule
	// No request tells a backfill, which the built-in retention keeps, from other old records.
	if before.RetainsFromWrite && (!t.after.RetainsFromWrite || t.after.FinishedMs != before.FinishedMs) {
		before.RetentionMs = -1
	}
	from, beforeErr := expiredTo(ctx, admin, topics, before, needed, now)
	to, afterErr := expiredTo(ctx, admin, topics, t.after.Rule, needed, now)
	expired, jobs = map[string]int64{}, map[string]int64{}
	for p, end := range to {
		expired[p.Topic] += max(end-from[p], 0)
		if first, queued := needed[p]; queued {
			jobs[p.Topic] += max(end-max(from[p], first), 0)
		}
	}
	return expired, jobs, cmp.Or(beforeErr, afterErr)
}

// expiredTo returns the partitions' first offsets that a rule keeps, if each record was written at its timestamp.
func expiredTo(ctx context.Context, admin *kadm.Client, topics []string, rule keep.Rule, needed offsets, now time.Time) (offsets, error) {
	starts, err := admin.ListStartOffsets(ctx, topics...)
	kept := offsets{}
	starts.Each(func(o kadm.ListedOffset) { kept[topicpartition.Of(o.Topic, o.Partition)] = o.Offset })
	err = cmp.Or(err, starts.Error())
	for _, ms := range []int64{rule.RetentionMs, rule.FinishedMs} {
		older := keep.Record{AgeMs: ms + 1, SinceWriteMs: ms + 1}
		if err != nil || !rule.Removes(older) {
			continue
		}
		older.Needed = true
		younger, listErr := admin.ListOffsetsAfterMilli(ctx, max(now.UnixMilli()-ms, 0), topics...)
		younger.Each(func(o kadm.ListedOffset) {
			p := topicpartition.Of(o.Topic, o.Partition)
			if first, queued := needed[p]; queued && !rule.Removes(older) {
				o.Offset = min(o.Offset, first)
			}
			kept[p] = max(kept[p], o.Offset)
		})
		err = cmp.Or(listErr, younger.Error())
	}
	return kept, err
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

func waitsForGrace(configs []kadm.Config) bool {
	on := func(key string) bool {
		return slices.ContainsFunc(configs, func(c kadm.Config) bool { return c.Key == key && strings.EqualFold(c.MaybeValue(), "true") })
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
