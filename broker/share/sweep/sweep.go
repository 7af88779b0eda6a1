// Package sweep does the periodic work of queues on the partitions that a broker leads. It loads
// the queues that have no consumers, so that they have counts and their records expire. It deletes
// the records that every group has finished (delete on ack), and old records that every queue has
// finished.
//
// Invariant: a record is deleted only if every group coordinator has answered, and no group that
// they listed and that the topic waits for can still read it.
//
// Concurrency: a Sweeper is for one goroutine, and starts more only within a sweep.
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
	"sluice/protocol/ext/mirror"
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
	// laggards holds, for each partition, the group that delete on ack waited for in the last
	// complete sweep. noteLaggards replaces it.
	laggards map[topicpartition.Key]laggard
	// aged has the partitions whose first record had reached the age limit when trim last saw them.
	aged    sync.Map  // share.ID to struct{}; a complete sweep clears it first
	wasIdle bool      // the last result of allIdle
	last    lastSweep // noteSweep updates it
}

// New returns the Sweeper of the partitions that l leads.
func New(l *share.Leader, listReaders ListReaders) *Sweeper {
	return &Sweeper{leader: l, listReaders: listReaders, Unchecked: func() map[topicpartition.Name]bool { return nil }}
}

// Step sweeps once. It has no timer while no group or topic uses the features.
func (s *Sweeper) Step(ctx context.Context) (service.Due, error) {
	next := service.After(time.Duration(s.leader.Config().QueueSweepIntervalMs()) * time.Millisecond)
	if s.Lull.Lasts() && s.wasIdle && s.isCurrent() {
		return next, nil
	}
	s.leader.Refresh()
	s.wasIdle = s.allIdle()
	if s.wasIdle {
		return next, nil
	}
	trimmed, queues := s.configured()
	if len(trimmed) == 0 && !queues {
		s.noteLaggards(nil)
		return service.On(s.leader.QueuesConfigured()), nil
	}
	err := s.sweep(ctx, trimmed)
	if err != nil {
		err = fmt.Errorf("idle queues and the deletion of finished records are delayed: %w", err)
	}
	return next, err
}

// configured returns the sorted topics that delete finished records, and whether any group is a queue.
func (s *Sweeper) configured() (trimmed []string, queues bool) {
	broker, image := s.leader.Config(), s.leader.Image()
	for r, configs := range image.ConfigResources() {
		isQueue := r.Type == metadata.GroupResource && broker.Queue(configs) != nil
		queues = queues || isQueue
		if _, exists := image.Topic(r.Name); !exists || owntopic.Is(r.Name) || !isQueue && r.Type != metadata.TopicResource {
			continue
		}
		if broker.DeletesFinished(broker.TopicOverrides(image, r.Name)) {
			trimmed = append(trimmed, r.Name)
		}
	}
	slices.Sort(trimmed)
	return slices.Compact(trimmed), queues
}

// led is a partition that this broker leads, with the groups that read its topic.
type led struct {
	topicpartition.Key
	*metadata.Partition
	name    string
	readers []group.Reader
	// unchecked is from Sweeper.Unchecked, as it was before the readers were listed.
	unchecked bool
	// From the configs, once the partition is known to delete finished records.
	onAck  bool
	keepMs int64 // negative without an age limit
}

func (s *Sweeper) sweep(ctx context.Context, trimmed []string) error {
	l := s.leader
	image := l.Image() // before the readers, so that they are never those of a deleted namesake
	// Also before the readers, whose offsets are corrected by the end of a check.
	unchecked := s.Unchecked()
	bounded, cancel := context.WithTimeout(ctx, readersTimeout)
	// Only delete on ack waits for groups other than queues, which are always listed.
	onAck := slices.DeleteFunc(slices.Clone(trimmed), func(name string) bool { return !l.Config().DeletesOnAck(topicConfigs(image, name)) })
	readers, incomplete := s.listReaders(bounded, onAck)
	cancel()
	var due []led
	for _, p := range ledPartitions(image, l.NodeID, trimmed, readers) {
		for _, r := range p.readers {
			if p.Index < r.QueuePartitions {
				_ = l.Preload(string(r.Group), p.Key) // fails only if the partition has just moved
			}
		}
		if _, found := slices.BinarySearch(trimmed, p.name); found {
			p.unchecked = unchecked[topicpartition.Of(p.name, p.Index)]
			configs := l.Config().TopicOverrides(image, p.name)
			p.onAck, p.keepMs = l.Config().DeletesOnAck(configs), l.Config().KeepFinishedMs(configs)
			due = append(due, p)
		}
	}
	if incomplete != nil {
		return incomplete
	}
	if s.isCurrent() {
		return s.trimAll(ctx, slices.DeleteFunc(due, s.isQuiet))
	}
	s.aged.Clear()
	if err := s.trimAll(ctx, due); err != nil {
		return err
	}
	s.noteSweep(image, due)
	return nil
}

func topicConfigs(image *metadata.Image, name string) map[string]string {
	return image.Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: name})
}

// ledPartitions returns the partitions that a broker leads, of the given topics and the readers'.
func ledPartitions(image *metadata.Image, self metadata.BrokerID, topics []string, readers []group.Reader) (all []led) {
	byTopic := map[string][]group.Reader{}
	for _, name := range topics {
		byTopic[name] = nil
	}
	for _, r := range readers {
		byTopic[r.Topic] = append(byTopic[r.Topic], r)
	}
	for name, readers := range byTopic {
		t, ok := image.Topic(name)
		// A mirror's copy follows the source's deletions. A rehearsal here finishes jobs that are still due there.
		if !ok || topicConfigs(image, name)[mirror.MarkKey] != "" {
			continue
		}
		for index := range t.Partitions {
			if p := &t.Partitions[index]; p.Leader == self {
				all = append(all, led{Key: topicpartition.Key{TopicID: t.ID, Index: int32(index)}, Partition: p, name: name, readers: readers})
			}
		}
	}
	return all
}
