package mirroring

// The topic configs that a fetcher reads or changes itself, because a copy depends on them at once.

import (
	"context"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/addon/mirror/cursor"
	"sluice/addon/mirror/plan"
	"sluice/client"
	"sluice/client/retention"
	"sluice/protocol/ext/keep"
	"sluice/protocol/ext/queuewire"
	"sluice/protocol/topicpartition"
)

// describedFor is how long a copy relies on the source's retention.
const describedFor = 30 * time.Second

// queuesTimeout is short, because the fetcher copies nothing while it waits for this cluster's coordinators.
const queuesTimeout = 2 * time.Second

// describeTopics asks for the source's retention, but only for the copies that have records which the source
// has deleted, or a gap. The stored configs would not do: they have stand-ins for those that the source hides.
func (f *fetcher) describeTopics(ctx context.Context, copies []*partitionCopy) {
	now := f.o.Clock.Elapsed()
	var due []*partitionCopy
	for _, p := range copies {
		if p.cursor == nil {
			continue
		}
		purged := now >= p.describedUntil && max(p.cursor.Purged(), p.cursor.Restart()) > p.replica.LogStartOffset()
		if purged || p.cursor.Next().Kind == cursor.DescribeTopic {
			due = append(due, p)
		}
	}
	if len(due) == 0 {
		return
	}
	described := f.retentions(ctx, due)
	for _, p := range due {
		p.sourceRetention, p.describedUntil = described[p.name], f.o.Clock.Elapsed()+describedFor
		if p.cursor.Next().Kind == cursor.DescribeTopic {
			p.cursor.Described(p.retention(), p.sourceRetention, f.o.Clock.NowMs())
		}
	}
	f.spareLocalJobs(ctx, due)
}

// spareLocalJobs sets neededFrom. The source deletes without regard to a queue that exists only here.
func (f *fetcher) spareLocalJobs(ctx context.Context, copies []*partitionCopy) {
	for _, p := range copies {
		p.neededFrom = 0
	}
	copies = slices.DeleteFunc(copies, func(p *partitionCopy) bool { return p.followTo() <= p.replica.LogStartOffset() })
	if len(copies) == 0 {
		return
	}
	needs, err := f.localNeeds(ctx, copies)
	if err != nil && ctx.Err() == nil {
		f.o.Log.Warn("mirror cannot find this cluster's queues; it keeps what the source has deleted, and will retry", zap.String("mirror", f.copier.name), zap.Error(err))
	}
	for _, p := range copies {
		p.neededFrom = needs.From(topicpartition.Of(p.name, p.Index))
	}
}

func (f *fetcher) localNeeds(ctx context.Context, copies []*partitionCopy) (retention.Needs, error) {
	ctx, cancel := context.WithTimeout(ctx, queuesTimeout)
	defer cancel()
	local, _, err := f.o.Clients(ctx)
	if err != nil {
		return retention.Needs{}, err
	}
	defer local.Close()
	var topics []string
	for _, ofTopic := range byTopic(copies) {
		topics = append(topics, ofTopic[0].name)
	}
	return retention.FindNeeds(ctx, local, topics)
}

// retentions leaves out the topics that the source does not describe, for whatever reason. Their copies then
// delete and skip nothing.
func (f *fetcher) retentions(ctx context.Context, copies []*partitionCopy) map[string]cursor.Retention {
	request := kmsg.NewPtrDescribeConfigsRequest()
	for _, ofTopic := range byTopic(copies) {
		request.Resources = append(request.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: ofTopic[0].name,
			ConfigNames: []string{
				"cleanup.policy", "retention.ms", "retention.bytes", queuewire.DeleteOnAck, queuewire.KeepUnfinished, queuewire.Owner,
				plan.AcceptsDeadLetters,
			},
		})
	}
	response, err := request.RequestWith(ctx, f.source.Broker(int(f.connection.broker)))
	if err != nil {
		return nil
	}
	all := map[string]cursor.Retention{}
	for _, resource := range response.Resources {
		configs := map[string]string{}
		for _, c := range resource.Configs {
			if c.Value != nil {
				configs[c.Name] = *c.Value
			}
		}
		bytes, err := strconv.ParseInt(configs["retention.bytes"], 10, 64)
		if err != nil || configs["retention.ms"] == "" {
			continue
		}
		all[resource.ResourceName] = cursor.Retention{
			Delete: strings.Contains(configs["cleanup.policy"], "delete"), Compact: strings.Contains(configs["cleanup.policy"], "compact"),
			Ms: keep.Of(keep.Topic{Configs: configs, Deletes: true}).JobsMs(), Bytes: bytes,
			Consumed: plan.Consumed(resource.ResourceName, configs),
		}
	}
	return all
}

// raiseSegmentBytes makes room for a batch that the source has taken before its segment.bytes was lowered.
// No segment may exceed that config, so the partition would be blocked for ever.
func (f *fetcher) raiseSegmentBytes(ctx context.Context, topic string, batchBytes int) error {
	local, _, err := f.o.Clients(ctx)
	if err != nil {
		return err
	}
	defer local.Close()
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	value := strconv.FormatInt(min(2*int64(batchBytes), math.MaxInt32), 10) // so that few later batches need another change
	err = client.AlterConfigs(ctx, local, kmsg.ConfigResourceTypeTopic, topic, client.ConfigChange{Name: "segment.bytes", Value: &value})
	if err != nil {
		return err
	}
	f.o.Log.Warn("mirror has raised segment.bytes for a batch of the source", zap.String("mirror", f.copier.name), zap.String("topic", topic), zap.String("segment_bytes", value))
	return nil
}
