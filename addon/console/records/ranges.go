package records

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/console/call"
	"sluice/addon/console/scan"
	"sluice/client/offsets"
)

// ranges returns the offsets that a query covers now.
func ranges(c *call.Call, q recordQuery, t kmsg.MetadataResponseTopic) (ranges []scan.Range, err error) {
	if err := checkPartition(t, q.Partition); err != nil {
		return nil, err
	}
	var partitions []int32
	for _, p := range t.Partitions {
		if q.Partition == nil || *q.Partition == p.Partition {
			partitions = append(partitions, p.Partition)
		}
	}
	span := offsets.Span{From: offsets.Beginning, To: offsets.End, View: offsets.Uncommitted}
	switch q.From {
	case "time":
		span.From = offsets.AtTime(q.At)
	case "offset":
		span.From = offsets.AtOffset(q.At)
	}
	if q.Committed {
		span.View = offsets.Committed
	}
	found, err := resolve(c, span, t, partitions)
	if err != nil {
		return nil, err
	}
	for _, p := range partitions {
		ranges = append(ranges, scan.Range{Partition: p, Start: found[p].Start, End: found[p].End})
	}
	return ranges, nil
}

// startAtTime moves the start of each range, which may be a transaction's marker, to the first record of a time.
func startAtTime(c *call.Call, ranges []scan.Range, unixMs int64, fetch scan.Fetch) (err error) {
	for i, r := range ranges {
		ranges[i].Start, err = offsets.FirstAtTime(offsets.Range{Start: r.Start, End: r.End}, unixMs, func(window offsets.Range) ([]*kgo.Record, int64, error) {
			return fetch(c, scan.Range{Partition: r.Partition, Start: window.Start, End: window.End})
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func resolve(c *call.Call, span offsets.Span, t kmsg.MetadataResponseTopic, partitions []int32) (map[int32]offsets.Range, error) {
	found, err := span.ResolveNow(c, topicLeaders{c.Client, t}, *t.Topic, partitions)
	if err != nil {
		return nil, fmt.Errorf("a partition is unavailable: %w", err)
	}
	return found, nil
}

// topicLeaders sends ListOffsets only to the leaders that the metadata names. The client would first
// ask any broker for them, and so a broker that hangs would delay the page of every topic.
type topicLeaders struct {
	client *kgo.Client
	topic  kmsg.MetadataResponseTopic
}

func (l topicLeaders) RequestSharded(ctx context.Context, r kmsg.Request) []kgo.ResponseShard {
	whole := r.(*kmsg.ListOffsetsRequest)
	byLeader := map[int32][]kmsg.ListOffsetsRequestTopicPartition{}
	for _, p := range whole.Topics[0].Partitions {
		leader := l.topic.Partitions[p.Partition].Leader
		byLeader[leader] = append(byLeader[leader], p)
	}
	shards := make([]kgo.ResponseShard, len(byLeader))
	var requests sync.WaitGroup
	for i, leader := range slices.Sorted(maps.Keys(byLeader)) {
		part := *whole
		part.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: *l.topic.Topic, Partitions: byLeader[leader]}}
		shards[i].Req = &part
		if leader < 0 {
			shards[i].Err = kerr.LeaderNotAvailable
			continue
		}
		requests.Go(func() { shards[i].Resp, shards[i].Err = l.client.Broker(int(leader)).Request(ctx, &part) })
	}
	requests.Wait()
	return shards
}
