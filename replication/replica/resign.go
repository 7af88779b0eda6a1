package replica

import (
	"go.uber.org/zap"

	"sluice/replication/metadata"
)

// Kafka has no request with which a leader resigns from one partition. The broker assigns the
// replica to metadata.DirectoryLost instead (KIP-858): the controller then removes it from the ISR,
// elects another leader, and does not elect it until the broker assigns its real directory again.

// Resign asks the controller to move leadership away from this replica, and keeps the replica from
// being elected until Reinstate or a restart. The replica keeps fetching and may rejoin the ISR. As
// the last ISR member it still leads. reason must not be nil. Resign does not block.
func (r *Replica) Resign(reason error) {
	if r.resigned.Swap(&reason) == nil {
		r.logger().Warn("replica resigns from leadership", zap.Error(reason))
	}
	r.set.assigner.check(r)
}

// Reinstate makes a resigned replica electable again.
func (r *Replica) Reinstate() {
	if r.resigned.Swap(nil) != nil {
		r.logger().Info("replica is electable again")
		r.set.assigner.wake.Notify()
	}
}

// Resigned returns the reason passed to Resign, or nil if the replica has not resigned.
func (r *Replica) Resigned() error {
	if reason := r.resigned.Load(); reason != nil {
		return *reason
	}
	return nil
}

// yields reports whether the replica must not be elected: it has stepped down as a suspect, or it
// or its broker has resigned and another ISR member can lead in its place.
func (r *Replica) yields() bool {
	if s := r.suspect.Load(); s != nil && s.steppedDown.Load() {
		return true
	}
	if r.Resigned() == nil && !r.set.resigning.Load() {
		return false
	}
	p, ok := r.metadata()
	if !ok {
		return false
	}
	for _, id := range p.ISR {
		if id != r.set.options.NodeID && assignedTo(p, id) != metadata.DirectoryLost {
			return true
		}
	}
	return false
}

// canResign reports whether the controller can be asked to move leadership.
func (s *Set) canResign() bool {
	return s.options.Controller != nil && s.options.AssignDirectories != nil && s.image.Load().AssignsDirectories()
}

// directoryOnline reports whether the metadata places a broker's replica in an online directory.
func (s *Set) directoryOnline(p *metadata.Partition, id metadata.BrokerID) bool {
	broker, ok := s.image.Load().Broker(id)
	return ok && broker.Online(assignedTo(p, id))
}

// metadata returns the partition's entry in the current image; false if its topic was deleted.
func (r *Replica) metadata() (*metadata.Partition, bool) {
	t, ok := r.set.image.Load().TopicByID(r.topicID)
	if !ok || int(r.index) >= len(t.Partitions) {
		return nil, false
	}
	return &t.Partitions[r.index], true
}

// logger returns a logger that names the partition.
func (r *Replica) logger() *zap.Logger {
	return r.set.options.Log.With(zap.String("topic", r.topic), zap.Int32("partition", r.index))
}
