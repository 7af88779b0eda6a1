package queue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
	"sluice/protocol/logread"
)

const (
	fetchBytes = 1 << 20
	// readPatience limits a cursor's wait for a leader, and for a download from tiered storage.
	readPatience = 30 * time.Second
)

// layout returns a topic's current metadata, bypassing the client's cache.
func (c *Client) layout(ctx context.Context, topic string) (*kmsg.MetadataResponseTopic, error) {
	topics, err := client.DescribeTopics(ctx, c.kafka, topic)
	if err != nil || len(topics) != 1 {
		return nil, cmp.Or[error](err, kerr.UnknownTopicOrPartition)
	}
	return &topics[0], kerr.ErrorForCode(topics[0].ErrorCode)
}

// cursor reads a partition at chosen offsets, without a group. It keeps its last fetch.
type cursor struct {
	client    *Client
	topic     string
	partition int32

	leaders *client.Leaders // nil until a fetch has found the topic
	from    int64           // the offset of the last seek; a seek below it discards records
	// records has every record from that offset on, as far as fetched. fetch fills it when it is
	// empty, and seek drops its head.
	records []*kgo.Record
}

// seek returns the first record from offset up to end (exclusive), or nil if there is none.
func (r *cursor) seek(ctx context.Context, offset, end int64) (*kgo.Record, error) {
	for len(r.records) > 0 && (offset < r.from || r.records[0].Offset < offset) {
		r.records = r.records[1:]
	}
	r.from = offset
	for len(r.records) == 0 && offset < end {
		next, err := r.fetch(ctx, offset)
		if err != nil || next <= offset {
			return nil, refusal(fmt.Sprintf("read %s-%d", r.topic, r.partition), err, nil)
		}
		offset = next
	}
	if len(r.records) == 0 || r.records[0].Offset >= end {
		return nil, nil
	}
	return r.records[0], nil
}

// fetch fills r.records and returns the offset to fetch next.
func (r *cursor) fetch(ctx context.Context, offset int64) (next int64, err error) {
	if r.leaders == nil {
		leaders := &client.Leaders{Kafka: r.client.kafka, Name: r.topic, Patience: readPatience}
		open := func() error { return errors.Unwrap(leaders.Open(ctx, new(string))) } // seek names the attempt
		if err := retryStep(ctx, open); err != nil {
			return 0, err
		}
		r.leaders = leaders
	}
	chunk, err := r.leaders.AwaitNext(ctx, logread.Fetch{Partition: r.partition, Offset: offset, MaxBytes: fetchBytes})
	if errors.Is(err, kerr.OffsetOutOfRange) { // a user or a dead letter may name any offset
		return offset, nil
	}
	r.records = chunk.Records
	return chunk.Next, err
}
