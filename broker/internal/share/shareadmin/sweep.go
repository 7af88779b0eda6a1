package shareadmin

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"sluice/broker/coordinator/group"
	"sluice/broker/internal/backend"
	"sluice/broker/internal/share"
	"sluice/broker/internal/share/persister"
	"sluice/broker/internal/sharestate"
	"sluice/internal/clock"
	"sluice/replication/metadata"
)

const readersTimeout = 10 * time.Second

// Sweep periodically attends to the queues on this broker's partitions and deletes acknowledged
// records, until ctx ends. It has no timer while no group or topic uses these features.
func (q *Queues) Sweep(ctx context.Context) {
	l := q.Leader
	var previous error
	for ctx.Err() == nil {
		if trimmed, queues := q.configured(); len(trimmed) > 0 || queues {
			err := q.sweep(ctx, trimmed)
			if err != nil && previous != nil && ctx.Err() == nil { // a single failure is usually a leader change
				l.Log.Warn("queue sweep failed; idle queues and delete on ack are delayed", zap.Error(err))
			}
			previous = err
			_ = clock.Sleep(ctx, l.Clock, time.Duration(l.Config().QueueSweepIntervalMs())*time.Millisecond)
			continue
		}
		select {
		case <-l.QueuesConfigured():
		case <-ctx.Done():
		}
	}
}

// configured returns the topics that delete on ack, and whether any group is a queue.
func (q *Queues) configured() (trimmed []string, queues bool) {
	broker := q.Leader.Config()
	for r, configs := range q.Leader.Image().ConfigResources() {
		if r.Type == metadata.TopicResource && broker.DeletesOnAck(configs) && !backend.IsInternalTopic(r.Name) {
			trimmed = append(trimmed, r.Name)
		}
		queues = queues || r.Type == metadata.GroupResource && broker.Queue(configs) != nil
	}
	return trimmed, queues
}

// led is a partition that this broker leads, with the groups that read its topic.
type led struct {
	share.ID
	*metadata.Partition
	name    string
	readers []group.Reader
}

func (q *Queues) sweep(ctx context.Context, trimmed []string) error {
	l := q.Leader
	l.Refresh()
	image := l.Image() // before the readers, so that they are never those of a deleted namesake
	bounded, cancel := context.WithTimeout(ctx, readersTimeout)
	readers, incomplete := q.readers(bounded, trimmed)
	cancel()
	byTopic := map[string][]group.Reader{}
	for _, r := range readers {
		byTopic[r.Topic] = append(byTopic[r.Topic], r)
	}
	var due []led
	for name, readers := range byTopic {
		t, ok := image.Topic(name)
		for index := 0; ok && index < len(t.Partitions); index++ {
			p := led{share.ID{Topic: t.ID, Index: int32(index)}, &t.Partitions[index], name, readers}
			if p.Leader != l.NodeID {
				continue
			}
			for _, r := range readers {
				if p.Index < r.QueuePartitions {
					_ = l.Attend(string(r.Group), p.ID) // fails only if the partition has just moved
				}
			}
			if incomplete == nil && slices.Contains(trimmed, name) {
				due = append(due, p)
			}
		}
	}
	return cmp.Or(incomplete, q.trimAll(ctx, due))
}

func (q *Queues) trimAll(ctx context.Context, partitions []led) error {
	var moved atomic.Bool
	errs := make([]error, len(partitions))
	persister.Each(ctx, len(partitions), func(ctx context.Context, i int) {
		var deleted bool
		if deleted, errs[i] = q.trim(ctx, partitions[i]); deleted {
			moved.Store(true)
		}
	})
	if moved.Load() {
		q.Leader.Replicas.SaveLogStartOffsets()
	}
	return cmp.Or(errs...)
}

// trim deletes the records that all readers, of which there is at least one, have finished.
func (q *Queues) trim(ctx context.Context, p led) (deleted bool, err error) {
	replica, err := q.Leader.Replicas.Get(p.name, p.Index)
	if err != nil || replica.TopicID() != p.Topic {
		return false, err
	}
	keep := int64(math.MaxInt64)
	for _, r := range p.readers {
		needed, err := q.needs(ctx, p, replica, r)
		if keep = min(keep, needed); err != nil || keep <= replica.LogStartOffset() {
			return false, err
		}
	}
	_, _, err = replica.DeleteRecords(keep)
	return err == nil, err
}

// needs returns the first offset that a group may still read. A group without a position needs all.
func (q *Queues) needs(ctx context.Context, p led, replica backend.Replica, r group.Reader) (int64, error) {
	if !r.Share {
		return r.Committed[p.Index], nil
	}
	l, key := q.Leader, sharestate.Key{Group: string(r.Group), Topic: p.Topic, Partition: p.Index}
	saved, err := l.State.Do(ctx, sharestate.Request{Op: sharestate.Summarize, Key: key})
	features := l.QueueSettings(key.Group)
	if err != nil || saved.StartOffset <= replica.LogStartOffset() || features == nil || features.DedupWindowMs == 0 {
		return saved.StartOffset, err
	}
	return l.DedupStart(replica, p.LeaderEpoch, saved.StartOffset, features.DedupWindowMs)
}
