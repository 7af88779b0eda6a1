// Package sweep does the periodic work of queues on the partitions that a broker leads. It loads
// the queues that have no consumers, so that they have counts and their records expire. It deletes
// the records that every group has finished (delete on ack), and tells retention which records
// the queues still need.
//
// Invariant: a record is deleted only if every group coordinator has answered, and no group that
// they listed and that the topic waits for can still read it.
//
// Concurrency: sweeps take turns, and each starts goroutines of its own.
package sweep

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"sluice/broker/coordinator/group"
	"sluice/broker/service"
	"sluice/broker/share"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/topicpartition"
	"sluice/replication/metadata"
)

const readersTimeout = 10 * time.Second

// ListReaders returns the groups that read some topics, and every queue as a reader of its own.
// After an error the list is incomplete.
type ListReaders func(ctx context.Context, topics []string) ([]group.Reader, error)

// Sweeper is the service on one broker.
type Sweeper struct {
	// Lull may be set before the first step.
	Lull *share.Lull
	// Unchecked may be replaced then. It returns the partitions in which a group's offset may be that of
	// a lost record.
	Unchecked func() map[topicpartition.Name]bool

	leader      *share.Leader
	listReaders ListReaders

	mu sync.Mutex // is held during a sweep, and guards the rest
	// laggards holds, for each partition, the group that delete on ack waited for in the last
	// complete sweep. noteLaggards replaces it.
	laggards map[topicpartition.Key]laggard
	needs    *share.Needs // the leader's; publish replaces it
	wasIdle  bool         // the last result of allIdle
	last     lastSweep    // noteSweep updates it
}

// New returns the Sweeper of the partitions that l leads.
func New(l *share.Leader, listReaders ListReaders) *Sweeper {
	return &Sweeper{leader: l, listReaders: listReaders, Unchecked: func() map[topicpartition.Name]bool { return nil }}
}

// Step sweeps once. It has no timer while no group or topic uses the features.
func (s *Sweeper) Step(ctx context.Context) (service.Due, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := service.After(time.Duration(s.leader.Config().QueueSweepIntervalMs()) * time.Millisecond)
	if s.Lull.Lasts() && s.wasIdle && s.isCurrent() {
		return next, nil
	}
	s.leader.Refresh()
	s.wasIdle = s.allIdle()
	if s.wasIdle {
		return next, nil
	}
	used, err := s.sweep(ctx, !s.isCurrent())
	if !used {
		return service.On(s.leader.QueuesConfigured()), nil
	}
	if err != nil {
		err = fmt.Errorf("idle queues and the deletion of finished records are delayed: %w", err)
	}
	return next, err
}

// SweepNow does a complete sweep, so that a retention check can follow at once.
func (s *Sweeper) SweepNow(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, err := s.sweep(ctx, true)
	return err
}

// deletingOnAck returns those topics, sorted.
func (s *Sweeper) deletingOnAck(image *metadata.Image) (topics []string) {
	for r, configs := range image.ConfigResources() {
		if r.Type == metadata.TopicResource && !owntopic.Is(r.Name) && s.leader.Config().DeletesOnAck(configs) {
			topics = append(topics, r.Name)
		}
	}
	slices.Sort(topics)
	return topics
}

// led is a partition that this broker leads, with the groups that read its topic.
type led struct {
	topicpartition.Key
	*metadata.Partition
	name    string
	readers []group.Reader
	// unchecked is from Sweeper.Unchecked, as it was before the readers were listed.
	unchecked bool
	onAck     bool // the topic deletes on ack
	// copied means that a mirror follows the source's deletions. A rehearsal here finishes jobs that are still due
	// there, so the sweep only finds the readers' positions.
	copied bool
}

// sweep leaves out the quiet partitions unless it is complete. used is false if no group or topic uses the features.
func (s *Sweeper) sweep(ctx context.Context, complete bool) (used bool, _ error) {
	l := s.leader
	image := l.Image() // before the readers, so that they are never those of a deleted namesake
	// Also before the readers, whose offsets are corrected by the end of a check.
	unchecked := s.Unchecked()
	onAck := s.deletingOnAck(image) // only those wait for groups other than queues, which are always listed
	if len(onAck) == 0 && !l.AnyQueue() {
		s.noteLaggards(nil)
		s.publish(&share.Needs{})
		return false, nil
	}
	var needs *share.Needs // nil unless complete
	if complete {
		needs = s.beginNeeds(image)
	}
	bounded, cancel := context.WithTimeout(ctx, readersTimeout)
	readers, incomplete := s.listReaders(bounded, onAck)
	cancel()
	due := ledPartitions(image, l.NodeID, readers)
	for i, p := range due {
		for _, r := range p.readers {
			if p.Index < r.QueuePartitions && !p.copied {
				_ = l.Preload(string(r.Group), p.Key) // fails only if the partition has just moved
			}
		}
		due[i].unchecked = unchecked[topicpartition.Of(p.name, p.Index)]
		_, deletes := slices.BinarySearch(onAck, p.name)
		due[i].onAck = deletes && !p.copied
	}
	if incomplete != nil {
		if complete {
			s.noteSomeNeeds(needs, readers)
		}
		return true, incomplete
	}
	if !complete {
		_, err := s.trimAll(ctx, slices.DeleteFunc(due, s.isQuiet))
		return true, err
	}
	lastQueues, err := s.trimAll(ctx, due)
	s.addQueues(needs, readers, lastQueues)
	s.publish(needs)
	if err == nil {
		s.noteSweep(image, due)
	}
	return true, err
}

// ledPartitions returns the partitions that a broker leads, of the readers' topics.
func ledPartitions(image *metadata.Image, self metadata.BrokerID, readers []group.Reader) (all []led) {
	byTopic := map[string][]group.Reader{}
	for _, r := range readers {
		byTopic[r.Topic] = append(byTopic[r.Topic], r)
	}
	for name, readers := range byTopic {
		t, ok := image.Topic(name)
		if !ok {
			continue
		}
		copied := share.IsCopy(image, name)
		for index := range t.Partitions {
			if p := &t.Partitions[index]; p.Leader == self {
				all = append(all, led{TopicID: t.ID, Index: int32(index), Partition: p, name: name, readers: readers, copied: copied})
			}
		}
	}
	return all
}
