package sweep

import (
	"slices"
	"time"

	"sluice/broker/share"
	"sluice/replication/metadata"
	"sluice/replication/partition"
)

// isEmpty reports whether a partition has no record to delete, so that a sweep need not ask the
// coordinators about its readers.
func (s *Sweeper) isEmpty(p led) bool {
	replica, err := s.leader.Replicas.Get(p.name, p.Index)
	if err != nil || replica.TopicID() != p.TopicID {
		return false
	}
	end, err := replica.Readable(partition.ReadQuery{LeaderEpoch: p.LeaderEpoch, Isolation: partition.ReadLogEnd})
	return err == nil && replica.LogStartOffset() == end
}

// settledSweeps is how many sweeps follow a change of the metadata. A new queue's partitions are
// initialized after it, and nothing announces that.
const settledSweeps = 3

// lastSweep is what the last complete sweep found.
type lastSweep struct {
	image    *metadata.Image
	repeats  int           // the complete sweeps in a row with this image
	trimmed  []led         // the partitions that delete on ack or that a queue reads
	finished time.Duration // on the leader's clock
}

func (s *Sweeper) noteSweep(image *metadata.Image, trimmed []led) {
	if s.last.image != image {
		s.last = lastSweep{image: image}
	}
	s.last.repeats++
	s.last.trimmed = trimmed
	s.last.finished = s.leader.Clock.Elapsed()
}

// isCurrent reports whether the last complete sweep still says which partitions are quiet.
func (s *Sweeper) isCurrent() bool {
	settled := s.last.image == s.leader.Image() && s.last.repeats >= settledSweeps
	return settled && s.leader.Clock.Elapsed()-s.last.finished < completeInterval(len(s.last.trimmed))
}

// completeInterval returns the longest time between two complete sweeps, each of which reads from the
// log of every partition.
func completeInterval(partitions int) time.Duration {
	const perPartition, longest = 100 * time.Millisecond, 5 * time.Minute
	return min(max(share.IdleInterval, time.Duration(partitions)*perPartition), longest)
}

// isQuiet reports whether a partition can wait for the next complete sweep.
func (s *Sweeper) isQuiet(p led) bool { return !p.onAck || s.isEmpty(p) || s.isUnread(p) }

// isUnread reports whether a partition's only reader is a queue that needs its first record.
func (s *Sweeper) isUnread(p led) bool {
	if len(p.readers) != 1 || p.Index >= p.readers[0].QueuePartitions {
		return false
	}
	replica, err := s.leader.Replicas.Get(p.name, p.Index)
	return err == nil && s.leader.StartsBy(string(p.readers[0].Group), p.Key, replica.LogStartOffset())
}

// allIdle reports whether a sweep would find nothing to do, and so need not list the readers.
func (s *Sweeper) allIdle() bool {
	return s.isCurrent() && !slices.ContainsFunc(s.last.trimmed, func(p led) bool { return !s.isQuiet(p) })
}
