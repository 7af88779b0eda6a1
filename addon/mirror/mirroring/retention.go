package mirroring

// The topic configs that a fetcher reads or changes itself, because a copy depends on them at once.

import (
	"cmp"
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
	"sluice/protocol/ext/queuewire"
	"sluice/protocol/topicpartition"
	"sluice/replication/metadata"
	"sluice/replication/partition"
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
		purged := now >= p.describedUntil && p.cursor.Purged() > p.replica.LogStartOffset()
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
		p.expiredTo = f.expiredTo(p)
		if p.cursor.Next().Kind == cursor.DescribeTopic {
			p.cursor.Described(p.retention(), p.sourceRetention, f.o.Clock.NowMs())
		}
	}
	f.spareLocalJobs(ctx, due)
}

// spareLocalJobs lowers expiredTo to what the queues of this cluster have finished. The source deletes
// without regard to a queue that exists only here.
func (f *fetcher) spareLocalJobs(ctx context.Context, copies []*partitionCopy) {
	copies = slices.DeleteFunc(copies, func(p *partitionCopy) bool { return p.cursor.ExpireTo(p.expiredTo) <= p.replica.LogStartOffset() })
	if len(copies) == 0 {
		return
	}
	needs, err := f.localNeeds(ctx, copies)
	if err != nil && ctx.Err() == nil {
		f.o.Log.Warn("mirror cannot find this cluster's queues; it keeps expired jobs, and will retry", zap.String("mirror", f.copier.name), zap.Error(err))
	}
	for _, p := range copies {
		p.expiredTo = min(p.expiredTo, needs.From(topicpartition.Of(p.name, p.Index)))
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

// expiredTo returns the offset before which the records of a queue's own topic have expired if they are
// finished, or 0. No job counts as finished on a copy, so it would keep them for ever. They go once the source
// has deleted them.
func (f *fetcher) expiredTo(p *partitionCopy) int64 {
	configs := f.o.Image().Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: p.name})
	// A shared topic may have a backfill, which a purge by mistake would remove.
	ownTopic := configs[queuewire.Owner] == p.name && configs["message.timestamp.type"] == "LogAppendTime"
	ms, err := strconv.ParseInt(strings.TrimSpace(cmp.Or(configs[queuewire.KeepFinishedMs], configs["retention.ms"])), 10, 64)
	if !ownTopic || !p.retention().Delete || err != nil || ms < 0 {
		return 0
	}
	end := p.replica.HighWatermark()
	young, err := p.replica.ListOffset(partition.OffsetQuery{
		TimestampMs: max(f.o.Clock.NowMs()-ms, 0), Isolation: partition.ReadLogEnd, LeaderEpoch: p.epoch, WaitMs: time.Second.Milliseconds(),
	})
	switch {
	case err != nil:
		return 0
	case young.Offset < 0:
		return end
	}
	return young.Offset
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
		ms, badMs := strconv.ParseInt(configs["retention.ms"], 10, 64)
		bytes, badBytes := strconv.ParseInt(configs["retention.bytes"], 10, 64)
		if badMs != nil || badBytes != nil {
			continue
		}
		if strings.EqualFold(configs[queuewire.KeepUnfinished], "true") {
			ms = -1 // as in the log of the copy, which would otherwise seem meant to keep more
		}
		all[resource.ResourceName] = cursor.Retention{
			Delete: strings.Contains(configs["cleanup.policy"], "delete"), Compact: strings.Contains(configs["cleanup.policy"], "compact"), Ms: ms, Bytes: bytes,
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
