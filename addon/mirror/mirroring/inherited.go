package mirroring

// A copy stores what its source inherits from its brokers, so that no default of this cluster deletes what
// the source keeps. But a topic's own retention has another meaning than an inherited one, and ignores a
// later default. So the copy gets the configs that restore the meaning, and loses them at the stop.

import (
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/mirror/plan"
	"sluice/client"
	"sluice/client/retention"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/queuewire"
	"sluice/protocol/ext/report"
	"sluice/protocol/topicpartition"
)

// topicsPerChange stays below the 10,000 changes that a controller makes at once.
const topicsPerChange = 400

// sourceTopicConfigs is describeConfigs for the source's topics, with the configs that restore the meaning of an
// inherited retention. Those count as inherited too.
func (p *pass) sourceTopicConfigs(ctx context.Context, names []string, keep func(kmsg.DescribeConfigsResponseResourceConfig) bool) map[string]describedConfigs {
	all := describeConfigs(ctx, p.source, kmsg.ConfigResourceTypeTopic, names, keep)
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return all[name].err != nil })
	var exposed []string // their copies' retention would delete jobs
	var sourceHasQueues bool
	for name, r := range describeConfigs(ctx, p.source, kmsg.ConfigResourceTypeTopic, names, anyConfig, report.OfBuiltInRetention.Names()...) {
		if r.err != nil && !hidesConfigs(r.err) {
			all[name] = r
		} else if plan.PinInherited(all[name].configs, all[name].inherited, report.OfBuiltInRetention.In(r.configs)) {
			exposed = append(exposed, name)
		}
		sourceHasQueues = sourceHasQueues || r.configs[report.OfBuiltInRetention.Name()] != "" // Kafka has neither
	}
	queued, err := p.queued(ctx, exposed, sourceHasQueues)
	for _, name := range exposed {
		if err != nil {
			all[name] = describedConfigs{err: err}
		} else if queued[name] {
			all[name].configs[queuewire.KeepUnfinished], all[name].inherited[queuewire.KeepUnfinished] = "true", "true"
		}
	}
	return all
}

// queued returns those of some topics that a queue of either cluster reads. The source's own description lacks a
// queue that is newer than its last sweep, whose old jobs the copy would delete at once.
func (p *pass) queued(ctx context.Context, topics []string, askSource bool) (map[string]bool, error) {
	if len(topics) == 0 {
		return nil, nil
	}
	queued := map[string]bool{}
	for cluster, mayHaveQueues := range map[*kgo.Client]bool{p.source: askSource, p.local: len(p.configuredGroups()) > 0} {
		if !mayHaveQueues { // the question needs every broker
			continue
		}
		needs, err := retention.FindNeeds(ctx, cluster, topics)
		if err != nil && !isDenial(err) { // after a denial, every topic counts as read
			return nil, err
		}
		for _, name := range topics {
			queued[name] = queued[name] || needs.From(topicpartition.Of(name, 0)) != math.MaxInt64
		}
	}
	return queued, nil
}

// disinherit lets the topics of a stop inherit from this cluster what they inherit on the source. If the stop
// fails after it, copyConfigs sets the values again.
func (p *pass) disinherit(ctx context.Context, names []string) error {
	if len(names) == 0 {
		return nil
	}
	defaults := client.NewTopicConfigs(ctx, p.local, probeName, -1) // without them every value stays
	var unpinned []retention.Change
	for _, name := range names {
		// A time that this cluster sets would delete a backfill, which only the records' timestamps reveal.
		if mirror.PinsBuiltInRetention(p.localConfigs(name)) && defaults["retention.ms"] != "" {
			unpinned = append(unpinned, retention.OfTopic(name, nil, []string{"retention.ms", mirror.FromWriteKey}))
		}
	}
	// A partition without a leader must not hold up a forced stop, so the pins then stay.
	bounded, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	losses, unknown := retention.Predict(bounded, p.local, time.UnixMilli(p.o.NowMs()), unpinned...)
	var changes []kmsg.IncrementalAlterConfigsRequestResource
	for _, name := range names {
		_, loses := slices.BinarySearchFunc(losses, name, func(l retention.Loss, name string) int { return strings.Compare(l.Topic, name) })
		local := p.localConfigs(name)
		wanted := plan.Disinherited(local, p.memory.inherited[name], defaults, !loses && unknown == nil)
		planned := plan.ConfigView{Source: wanted, Before: local, Local: local}.Plan()
		if edits := changesOf(planned, wanted); len(edits) > 0 {
			changes = append(changes, kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name, Configs: edits})
		}
	}
	// The applications wait for the stop, so the topics share their requests.
	for some := range slices.Chunk(changes, topicsPerChange) {
		response, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: some}).RequestWith(ctx, p.local)
		if err != nil {
			return err
		}
		for _, r := range response.Resources {
			if err := client.Refused("alter the configs of topic "+r.ResourceName, r.ErrorCode, r.ErrorMessage); err != nil {
				return err
			}
		}
	}
	return nil
}
