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
	request, wanted := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	wanted.Partition = r.partition
	wanted.FetchOffset = offset
	wanted.PartitionMaxBytes = fetchBytes
	request.Topics = []kmsg.FetchRequestTopic{{Topic: r.topic, TopicID: t.TopicID, Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}
	response, err := request.RequestWith(ctx, r.client.kafka.Broker(int(leader)))
	if err != nil || len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return 0, errors.Join(kerr.NetworkException, err) // a throttled response is empty
	}
	options := kgo.ProcessFetchPartitionOpts{Offset: offset, Topic: r.topic, Partition: r.partition}
	records, next, err := client.DecodeBatches(options, &response.Topics[0].Partitions[0])
	if errors.Is(err, kerr.OffsetOutOfRange) {
		starts, err := offsetsOf(r.client.admin.ListStartOffsets(ctx, r.topic))
		return starts[r.topic][r.partition].At, err
	}
	r.records = records
	return next, err
}
