package afterloss

// What the two services share: the partitions that a broker takes over, and the pace of their attempts.

import (
	"errors"
	"iter"
	"time"

	"sluice/broker/backend"
	"sluice/broker/service"
	"sluice/internal/retry"
	"sluice/internal/wake"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/record"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
	"sluice/replication/partition"
)

// A term is one leader epoch of a partition.
type term struct {
	topicpartition.Name
	topicID     uuid.UUID
	leaderEpoch record.LeaderEpoch
}

func termOf(t *metadata.Topic, index int32) term {
	return term{topicpartition.Of(t.Name, index), t.ID, t.Partitions[index].LeaderEpoch}
}

// newTerms yields the partitions that have another leader epoch after a delta than before it. It leaves out
// epoch 0, which has had no earlier log to lose.
func newTerms(d *metadata.Delta) iter.Seq2[term, *metadata.Partition] {
	return func(yield func(term, *metadata.Partition) bool) {
		for _, t := range d.TopicsCreated {
			for i := range t.Partitions {
				if p := &t.Partitions[i]; p.LeaderEpoch > 0 && !yield(termOf(t, int32(i)), p) {
					return
				}
			}
		}
		for _, c := range d.TopicsChanged {
			before, _ := d.Prev.TopicByID(c.Topic.ID)
			for _, i := range c.Partitions {
				p := &c.Topic.Partitions[i]
				isNew := int(i) >= len(before.Partitions) || before.Partitions[i].LeaderEpoch != p.LeaderEpoch
				if isNew && p.LeaderEpoch > 0 && !yield(termOf(c.Topic, i), p) {
					return
				}
			}
		}
	}
}

// isCopy reports whether a topic is a mirror's copy. Its markers and offsets arrive on their own schedule,
// and no coordinator here knows its producers.
func isCopy(image *metadata.Image, topic string) bool {
	return image.Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: topic})[mirror.MarkKey] != ""
}

// errNoCheck means that a term has ended, or that its log is a mirror's copy.
var errNoCheck = errors.New("the partition needs no check")

// open returns the replica. It fails until the replica leads.
func (t term) open(image *metadata.Image, replicas backend.Replicas) (backend.Replica, error) {
	topic, exists := image.TopicByID(t.topicID)
	if !exists || int(t.Partition) >= len(topic.Partitions) || termOf(topic, t.Partition) != t || isCopy(image, t.Topic) {
		return nil, errNoCheck
	}
	replica, err := replicas.Get(t.Topic, t.Partition)
	if err != nil {
		return nil, err
	}
	_, err = EpochStart(replica, t.leaderEpoch)
	return replica, err
}

// headerAt implements entry.headerAt.
func (t term) headerAt(replica backend.Replica, offset int64) record.Batch {
	_, slice, err := replica.Read(partition.ReadQuery{
		Offset: offset, MaxBytes: record.HeaderBytes, AtLeastOne: true, Isolation: partition.ReadLogEnd,
		LeaderEpoch: t.leaderEpoch, LastFetchedEpoch: record.NoLeaderEpoch,
	})
	if err != nil || slice.Bytes == 0 {
		return nil
	}
	defer slice.Close()
	header := make(record.Batch, record.HeaderBytes)
	if n, _ := slice.File.ReadAt(header, slice.Position); n < len(header) {
		slice.ReadFailed()
		return nil
	}
	return header
}

// EpochStart returns where the log ended when its leader took over, or the log start offset if that is higher.
func EpochStart(replica backend.Replica, leaderEpoch record.LeaderEpoch) (int64, error) {
	end, err := replica.EndOffsetForEpoch(leaderEpoch, leaderEpoch-1)
	return max(end.EndOffset, replica.LogStartOffset()), err
}

// backoff begins short, because after a start the clients and the leaders wait for the same coordinators.
var backoff = retry.Policy{First: 5 * time.Millisecond, Max: time.Second}

// pace schedules a service's steps. An unavailable coordinator is no failure of the service: it is usual
// during a failover, and has findings of its own.
type pace struct {
	changed  wake.Signal
	attempts int // in a row that have left work
}

func (p *pace) next(done bool) service.Due {
	if done {
		p.attempts = 0
		return service.On(p.changed)
	}
	p.attempts++
	return service.After(backoff.Pause(p.attempts)).OrOn(p.changed)
}
