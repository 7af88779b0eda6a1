package restore

// The comparison of a cluster's logs with the segments that another writer has uploaded. Two copies of a
// cluster can use the same leader epoch, so only the batches themselves tell whether the logs agree.

import (
	"bytes"
	"cmp"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/layout"
	"sluice/addon/bucket/tier/ownership"
	"sluice/protocol/logread"
	"sluice/protocol/record"
	"sluice/replication/metadata"
)

// findDivergence returns ownership.TakeOver.DivergedFrom. It cannot compare a partition without a leader,
// whose leader epochs the restore compares instead.
func (s *Service) findDivergence(ctx context.Context, takeOver ownership.TakeOver) (map[ownership.Partition]int64, error) {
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
				log := leaderLog{logread.Broker(s.Brokers.Request, now.Partitions[index].Leader), now, index}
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
	start, startErr := log.offset(ctx, logread.EarliestLocal)
	end, endErr := log.offset(ctx, logread.Latest)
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
	leader kmsg.Requestor
	topic  *metadata.Topic
	index  int32
}

func (l leaderLog) offset(ctx context.Context, timestamp int64) (int64, error) {
	return logread.Lookup{Topic: l.topic.Name, Partition: l.index, Timestamp: timestamp}.Offset(ctx, l.leader)
}

// batch returns the batch that has an offset.
func (l leaderLog) batch(ctx context.Context, offset int64) (record.Batch, error) {
	const maxBytes = 1 // the first batch comes whole
	fetched, err := logread.Fetch{Topic: l.topic.Name, TopicID: l.topic.ID, Partition: l.index, Offset: offset, MaxBytes: maxBytes}.Read(ctx, l.leader)
	if err != nil {
		return nil, err
	}
	b, _, err := record.Split(fetched.RecordBatches)
	return b, err
}
