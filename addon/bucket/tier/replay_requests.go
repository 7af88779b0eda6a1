package tier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/bucket/catalog"
	"sluice/protocol/logread"
	"sluice/protocol/logrecord"
	"sluice/protocol/record"
	"sluice/protocol/topicpartition"
)

const (
	fetchBytes    = 8 << 20
	maxBatchBytes = 64 << 20 // decompressed
	produceWaitMs = 15_000
)

var (
	errIncomplete = errors.New("the response lacks a partition")
	errUnread     = errors.New("the appended records could not be read back")
)

// leader returns the way to a route's leader, on which each request has a timeout.
func (c *catalogReplay) leader(r route) logread.Sender {
	return func(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
		ctx, cancel := c.service.withTimeout(ctx)
		defer cancel()
		return c.service.o.Request(ctx, r.leader, request)
	}
}

// append commits records of one partition as a batch, and returns once the catalog shows their effect.
// After an error they may still be committed.
func (c *catalogReplay) append(ctx context.Context, k topicpartition.Key, records ...logrecord.RemoteRecord) error {
	r, err := c.routeOf(c.service.o.Image(), k)
	if err != nil {
		return err
	}
	offset, err := c.produce(ctx, r, records)
	if err == nil {
		err = c.catchUp(ctx, r)
	}
	if position, _ := r.shards[0].offsets(); err == nil && position <= offset {
		err = errUnread
	}
	if err != nil {
		return fmt.Errorf("append to %s-%d: %w", catalog.Topic, r.shards[0].index, err)
	}
	return nil
}

func (c *catalogReplay) produce(ctx context.Context, r route, records []logrecord.RemoteRecord) (offset int64, err error) {
	builder := record.NewBuilder(record.Unattributed())
	for _, value := range records {
		builder.Add(record.Record{TimestampMs: c.service.o.Clock.NowMs(), Value: logrecord.AppendRemote(nil, value)})
	}
	batch, err := builder.Build()
	if err != nil {
		return 0, err
	}
	response, err := c.leader(r).Request(ctx, &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: produceWaitMs, Topics: []kmsg.ProduceRequestTopic{{
		Topic: r.topic.Name, TopicID: r.topic.ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: r.shards[0].index, Records: batch}},
	}}})
	if err != nil {
		return 0, err
	}
	topics := response.(*kmsg.ProduceResponse).Topics
	if len(topics) != 1 || len(topics[0].Partitions) != 1 {
		return 0, errIncomplete
	}
	return topics[0].Partitions[0].BaseOffset, kerr.ErrorForCode(topics[0].Partitions[0].ErrorCode)
}

// catchUp replays the shards up to their high watermarks. One shard's error does not stop the others.
func (c *catalogReplay) catchUp(ctx context.Context, r route) error {
	fresh := r
	fresh.shards = slices.DeleteFunc(slices.Clone(r.shards), func(s *shard) bool {
		_, loadTo := s.offsets()
		return loadTo >= 0
	})
	startErr := c.listOffsets(ctx, fresh, logread.Earliest, func(s *shard, start int64) {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.position == 0 { // a shard that has applied records must not skip any
			s.position = start
		}
	})
	endErr := c.listOffsets(ctx, fresh, logread.Latest, func(s *shard, end int64) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.loadTo = max(s.loadTo, end)
	})
	failure := cmp.Or(startErr, endErr)
	for len(r.shards) > 0 {
		var err error
		r.shards, err = c.fetch(ctx, r)
		failure = cmp.Or(failure, err)
	}
	return failure
}

// fetch reads once, and returns the shards that have advanced but are still behind.
func (c *catalogReplay) fetch(ctx context.Context, r route) (behind []*shard, failure error) {
	var fetches logread.Fetches // in the order of r.shards
	for _, s := range r.shards {
		position, _ := s.offsets()
		fetches = append(fetches, logread.Fetch{
			Topic: r.topic.Name, TopicID: r.topic.ID, Partition: s.index, Offset: position,
			LeaderEpoch: &r.topic.Partitions[s.index].LeaderEpoch, MaxBytes: fetchBytes, MaxResponseBytes: fetchBytes,
		})
	}
	fetched, err := fetches.Request().RequestWith(ctx, c.leader(r))
	if err != nil {
		return nil, err
	}
	if len(fetched.Topics) != 1 || len(fetched.Topics[0].Partitions) != len(r.shards) {
		return nil, cmp.Or(kerr.ErrorForCode(fetched.ErrorCode), errIncomplete)
	}
	lost := route{topic: r.topic, leader: r.leader}
	advanced, loaded := false, false
	for _, p := range fetched.Topics[0].Partitions {
		i := slices.IndexFunc(r.shards, func(s *shard) bool { return s.index == p.Partition })
		if i < 0 || p.ErrorCode != 0 {
			failure = cmp.Or(kerr.ErrorForCode(p.ErrorCode), errIncomplete)
			if i >= 0 && p.ErrorCode == kerr.OffsetOutOfRange.Code && c.current(r, p.Partition) {
				lost.shards = append(lost.shards, r.shards[i])
			}
			continue
		}
		justLoaded, err := c.apply(r.shards[i], p.RecordBatches)
		failure = cmp.Or(failure, err)
		loaded = loaded || justLoaded
		position, _ := r.shards[i].offsets()
		advanced = advanced || position > fetches[i].Offset
		if err == nil && position < p.HighWatermark {
			behind = append(behind, r.shards[i])
		}
	}
	if loaded {
		c.service.catalogLoaded()
	}
	if !advanced {
		behind = nil
	}
	return behind, cmp.Or(failure, c.listOffsets(ctx, lost, logread.Earliest, c.restart))
}

// current reports whether a route still leads to a partition's leader. A former leader may lack records
// that its successor has already supplied.
func (c *catalogReplay) current(r route, index int32) bool {
	now, exists := c.service.o.Image().TopicByID(r.topic.ID)
	return exists && now.Partitions[index].LeaderEpoch == r.topic.Partitions[index].LeaderEpoch
}

// listOffsets calls found with an offset of each shard.
func (c *catalogReplay) listOffsets(ctx context.Context, r route, timestampMs int64, found func(*shard, int64)) (failure error) {
	if len(r.shards) == 0 {
		return nil
	}
	var lookups logread.Lookups
	for _, s := range r.shards {
		lookups = append(lookups, logread.Lookup{
			Topic: r.topic.Name, Partition: s.index, Timestamp: timestampMs, LeaderEpoch: &r.topic.Partitions[s.index].LeaderEpoch,
		})
	}
	listed, err := lookups.Send(ctx, c.leader(r))
	if err != nil {
		return err
	}
	for _, p := range listed {
		i := slices.IndexFunc(r.shards, func(s *shard) bool { return s.index == p.Partition })
		if i < 0 || p.Err != nil {
			failure = cmp.Or(p.Err, errIncomplete)
			continue
		}
		found(r.shards[i], p.Offset)
	}
	return failure
}
