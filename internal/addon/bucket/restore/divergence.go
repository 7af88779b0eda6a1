package restore

// The comparison of a cluster's logs with the segments that another writer has uploaded. Two copies of a
// cluster can use the same leader epoch, so only the batches themselves tell whether the logs agree.

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/addon/bucket/backup"
	"sluice/internal/addon/bucket/layout"
	"sluice/internal/addon/bucket/tier/ownership"
	"sluice/protocol/record"
	"sluice/replication/metadata"
)

// findDivergence returns ownership.TakeOver.DivergedFrom. It cannot compare a partition without a leader,
// whose leader epochs the restore compares instead.
func (s *Service) findDivergence(ctx context.Context, takeOver ownership.TakeOver) (map[ownership.Partition]int64, error) {
	kafka, err := s.Client(ctx)
	if err != nil {
		return nil, err
	}
	defer kafka.Close()
	unlisted, divergedFrom := takeOver.Unlisted(), map[ownership.Partition]int64{}
	for t := range s.Image().Topics() {
		for index := range int32(len(t.Partitions)) {
			key := ownership.Partition{TopicPrefix: layout.TopicPrefix(t.Name, t.ID), Index: index}
			if len(unlisted[key]) == 0 {
				continue
			}
			err := retryStep(ctx, func(ctx context.Context) error {
				now, exists := s.Image().TopicByID(t.ID)
				if !exists || now.Partitions[index].Leader == metadata.NoBroker {
					return nil
				}
				log := leaderLog{kafka.Broker(int(now.Partitions[index].Leader)), now, index}
				from, diverged, err := s.compareSegments(ctx, log, unlisted[key])
				if diverged && err == nil {
					divergedFrom[key] = from
				}
				return err
			})
			if err != nil {
				return nil, fmt.Errorf("compare %s-%d with the store: %w", t.Name, index, err)
			}
		}
	}
	return divergedFrom, nil
}

func (s *Service) compareSegments(ctx context.Context, log leaderLog, segments []layout.Name) (from int64, diverged bool, err error) {
	start, startErr := log.offset(ctx, earliestLocal)
	end, endErr := log.offset(ctx, latest)
	if err := cmp.Or(startErr, endErr); err != nil {
		return 0, false, err
	}
	store := s.Tiered.Store()
	return ownership.Divergence(segments, end, func(n layout.Name) (ownership.Match, error) {
		c, err := layout.Describe(ctx, store, n.Key(layout.ManifestSuffix))
		var stored record.Batch
		if err == nil {
			stored, err = backup.BatchAt(ctx, store, c, min(c.EndOffset, end)-1)
		}
		switch {
		case layout.IsLoss(err): // the survey reports it
			return ownership.Unreadable, nil
		case err != nil:
			return ownership.Unreadable, err
		case min(c.EndOffset, end) <= start: // the log has no record that could contradict it
			return ownership.Same, nil
		}
		local, err := log.batch(ctx, min(c.EndOffset, end)-1)
		if bytes.Equal(local, stored) {
			return ownership.Same, err
		}
		return ownership.Different, err
	})
}

// leaderLog reads a partition from its leader.
type leaderLog struct {
	leader *kgo.Broker
	topic  *metadata.Topic
	index  int32
}

var errNoPartition = errors.New("the response lacks the partition")

func (l leaderLog) offset(ctx context.Context, timestamp int64) (int64, error) {
	response, err := l.leader.Request(ctx, &kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{
		Topic: l.topic.Name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: l.index, CurrentLeaderEpoch: -1, Timestamp: timestamp}},
	}}})
	if err != nil {
		return 0, err
	}
	for _, t := range response.(*kmsg.ListOffsetsResponse).Topics {
		for _, p := range t.Partitions {
			return p.Offset, firstError(response)
		}
	}
	return 0, errNoPartition
}

// batch returns the batch that has an offset.
func (l leaderLog) batch(ctx context.Context, offset int64) (record.Batch, error) {
	wanted := kmsg.NewFetchRequestTopicPartition()
	wanted.Partition = l.index
	wanted.FetchOffset = offset
	wanted.PartitionMaxBytes = 1 // the first batch comes whole
	request := kmsg.NewPtrFetchRequest()
	request.ReplicaID = -1
	request.Topics = []kmsg.FetchRequestTopic{{Topic: l.topic.Name, TopicID: l.topic.ID, Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}
	response, err := l.leader.Request(ctx, request)
	if err != nil {
		return nil, err
	}
	for _, t := range response.(*kmsg.FetchResponse).Topics {
		for _, p := range t.Partitions {
			b, _, err := record.Split(p.RecordBatches)
			return b, cmp.Or(firstError(response), err)
		}
	}
	return nil, errNoPartition
}
