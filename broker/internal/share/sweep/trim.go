package sweep

import (
	"context"
	"math"
	"sync/atomic"

	"sluice/broker/coordinator/group"
	"sluice/broker/internal/backend"
	"sluice/broker/internal/share/persister"
	"sluice/broker/internal/sharestate"
)

func (s *sweeper) trimAll(ctx context.Context, partitions []led) error {
	var moved atomic.Bool
	calls, ctx, cancel := persister.FanOut(ctx)
	defer cancel()
	for _, p := range partitions {
		calls.Go(func() error {
			deleted, err := s.trim(ctx, p)
			if deleted {
				moved.Store(true)
			}
			return err
		})
	}
	err := calls.Wait()
	if moved.Load() { // once for all, because it rewrites a file for each log directory
		s.leader.Replicas.SaveLogStartOffsets()
	}
	return err
}

// trim deletes the records that all readers, of which there is at least one, have finished.
func (s *sweeper) trim(ctx context.Context, p led) (deleted bool, err error) {
	replica, err := s.leader.Replicas.Get(p.name, p.Index)
	if err != nil || replica.TopicID() != p.Topic {
		return false, err
	}
	keep := int64(math.MaxInt64)
	for _, r := range p.readers {
		needed, err := s.needs(ctx, p, replica, r)
		keep = min(keep, needed)
		if err != nil || keep <= replica.LogStartOffset() {
			return false, err
		}
	}
	_, _, err = replica.DeleteRecords(keep)
	return err == nil, err
}

// needs returns the first offset that a group may still read. A group without a position needs all.
func (s *sweeper) needs(ctx context.Context, p led, replica backend.Replica, r group.Reader) (int64, error) {
	if !r.Share {
		return r.Committed[p.Index], nil
	}
	l, key := s.leader, sharestate.Key{Group: string(r.Group), Topic: p.Topic, Partition: p.Index}
	saved, err := l.State.Do(ctx, sharestate.Request{Op: sharestate.Summarize, Key: key})
	features := l.QueueSettings(key.Group)
	if err != nil || saved.StartOffset <= replica.LogStartOffset() || features == nil || features.DedupWindowMs == 0 {
		return saved.StartOffset, err
	}
	return l.DedupStart(replica, p.LeaderEpoch, saved.StartOffset, features.DedupWindowMs)
}
