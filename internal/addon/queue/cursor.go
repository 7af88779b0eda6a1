package queue

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/client"
	"sluice/internal/client/logread"
)

const fetchBytes = 1 << 20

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

	from int64 // the offset of the last seek; a seek below it discards records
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
		var next int64
		err := retryStep(ctx, func() (err error) {
			next, err = r.fetch(ctx, offset)
			return err
		})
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
	t, err := r.client.layout(ctx, r.topic)
	if err != nil {
		return 0, err
	}
	leader := int32(-1)
	for _, p := range t.Partitions {
		if p.Partition == r.partition {
			leader = p.Leader
		}
	}
	if leader < 0 {
		return 0, kerr.LeaderNotAvailable
	}
	f := logread.Fetch{Topic: r.topic, TopicID: t.TopicID, Partition: r.partition, Offset: offset, MaxBytes: fetchBytes}
	fetched, err := f.Send(ctx, r.client.kafka.Broker(int(leader)))
	if errors.Is(err, logread.ErrOmitted) { // a throttled response is empty
		return 0, kerr.NetworkException
	}
	if err != nil {
		return 0, errors.Join(kerr.NetworkException, err)
	}
	records, next, err := client.DecodeBatches(f.Options(), fetched)
	if errors.Is(err, kerr.OffsetOutOfRange) {
		starts, err := offsetsOf(r.client.admin.ListStartOffsets(ctx, r.topic))
		return starts[r.topic][r.partition].At, err
	}
	r.records = records
	return next, err
}
