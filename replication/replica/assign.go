package replica

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/protocol/uuid"
	"sluice/replication/metadata"
	"sluice/replication/partition"
)

// The controller is told where replicas are when the metadata says otherwise (KIP-858), and before a move is done where the replica will be.
// What there is to tell is found by looking at all replicas: nothing is queued that could be lost or be out of date.

// assignments is what the telling needs.
type assignments struct {
	wake chan struct{} // has room for one: there may be something to tell
	mu   sync.Mutex    // guards move.asked
}

// assignmentsMax is how many replicas are told of with one request.
const assignmentsMax = 2250

// Times between two requests, in ms.
const (
	assignAgainMs    = 20
	assignAgainMaxMs = 10_000
)

func (a *assignments) again() {
	select {
	case a.wake <- struct{}{}:
	default:
	}
}

// ask has the controller told that the replica is where its move goes to.
func (a *assignments) ask(m *move) {
	a.mu.Lock()
	m.asked = true
	a.mu.Unlock()
	a.again()
}

func (a *assignments) asked(m *move) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return m.asked
}

// wanted is the directory that the metadata is to name for a replica.
func (s *Set) wanted(r *Replica) uuid.UUID {
	if r.Gone() != nil {
		return r.directory().dir.ID()
	}
	if r.yields() {
		return metadata.DirectoryLost
	}
	if m := r.move.Load(); m != nil && s.assignments.asked(m) {
		return m.dir.dir.ID()
	}
	if s.passedOn(r) {
		return metadata.DirectoryLost
	}
	return r.directory().dir.ID()
}

// registered reports whether the metadata names a directory for a replica, or nobody can be told of it.
func (s *Set) registered(r *Replica, directory uuid.UUID) bool {
	return s.registeredAt(r.topicID, r.index, directory)
}

func (s *Set) registeredAt(topic uuid.UUID, index int32, directory uuid.UUID) bool {
	image := s.image.Load()
	if s.options.AssignDirectories == nil || !image.AssignsDirectories() {
		return true
	}
	t, ok := image.TopicByID(topic)
	if !ok || int(index) >= len(t.Partitions) {
		return true // deleted, of which the replica will hear
	}
	return assignedTo(&t.Partitions[index], s.options.NodeID) == directory
}

// assignedTo is the directory that the metadata names for a broker's replica.
func assignedTo(p *metadata.Partition, broker metadata.BrokerID) uuid.UUID {
	if at := slices.Index(p.Replicas, broker); at >= 0 && at < len(p.Directories) {
		return p.Directories[at]
	}
	return metadata.DirectoryUnassigned
}

// tells reports whether the controller is to know where a replica is. Of one that went offline with its directory it is, or it would take this broker for one
// that can lead; but where nobody else is in sync, and the metadata names the directory of a copy already, that is what the next start goes on with.
func (s *Set) tells(r *Replica) bool {
	gone := r.Gone()
	if offline := (*partition.StorageOffline)(nil); gone == nil || !errors.As(gone, &offline) {
		return gone == nil
	}
	t, ok := s.image.Load().TopicByID(r.topicID)
	if !ok || int(r.index) >= len(t.Partitions) {
		return false
	}
	p := &t.Partitions[r.index]
	return assignedTo(p, s.options.NodeID) == metadata.DirectoryUnassigned || othersInSync(p, s.options.NodeID)
}

// othersInSync reports whether a partition has a replica in sync on another broker.
func othersInSync(p *metadata.Partition, self metadata.BrokerID) bool {
	return slices.ContainsFunc(p.ISR, func(id metadata.BrokerID) bool { return id != self })
}

// checkAssignment has the controller told where a replica is, if the metadata says otherwise.
func (s *Set) checkAssignment(r *Replica) {
	if !s.registered(r, s.wanted(r)) {
		s.assignments.again()
	}
}

// checkAssignments looks whether there is something to tell of the partitions of a plan.
func (s *Set) checkAssignments(p *plan) {
	for _, c := range p.changes {
		for _, i := range c.partitions {
			r := c.topic.replicas[i]
			if r != nil && r.Gone() == nil && !s.registered(r, s.wanted(r)) || s.passesOn(c.topic, i) {
				s.assignments.again()
				return
			}
		}
	}
}

// runAssignments tells the controller where replicas are, until ctx ends.
func (s *Set) runAssignments(ctx context.Context) {
	backoff := int64(assignAgainMs)
	for {
		select {
		case <-s.assignments.wake:
		case <-ctx.Done():
			return
		}
		for ctx.Err() == nil {
			request := s.NextAssignment()
			if request == nil {
				break
			}
			response, err := s.options.AssignDirectories(ctx, request)
			if ctx.Err() != nil {
				return
			}
			if s.Assigned(response, err) {
				backoff = assignAgainMs
			} else {
				backoff = min(2*backoff, assignAgainMaxMs)
			}
			pause(ctx, backoff) // until the metadata says so
		}
	}
}

// NextAssignment says of which replicas the metadata names another directory than they are in; nil if of none.
func (s *Set) NextAssignment() *kmsg.AssignReplicasToDirsRequest {
	request := kmsg.NewPtrAssignReplicasToDirsRequest()
	request.BrokerID = int32(s.options.NodeID)
	if s.options.BrokerEpoch != nil {
		request.BrokerEpoch = int64(s.options.BrokerEpoch())
	}
	told := 0
	for _, t := range s.sorted() {
		for i, r := range t.replicas {
			id := metadata.DirectoryLost
			if r != nil {
				id = s.wanted(r)
			}
			if r == nil && !s.passesOn(t, int32(i)) || r != nil && (!s.tells(r) || s.registered(r, id)) {
				continue
			}
			if told++; told > assignmentsMax {
				return request
			}
			addAssignment(request, id, t.id, int32(i))
		}
	}
	if told == 0 {
		return nil
	}
	return request
}

// Assigned takes the answer to NextAssignment, and reports whether the controller has noted all of it. What the metadata then does not name is told
// again.
func (s *Set) Assigned(response *kmsg.AssignReplicasToDirsResponse, err error) bool {
	if err == nil {
		err = assignError(response)
	}
	if err != nil {
		s.options.Log.Warn("the controller has not taken where replicas are", zap.Error(err))
	}
	return err == nil
}

// addAssignment adds a replica, in the order of topics, to a request.
func addAssignment(request *kmsg.AssignReplicasToDirsRequest, id, topic uuid.UUID, index int32) {
	at := slices.IndexFunc(request.Directories, func(d kmsg.AssignReplicasToDirsRequestDirectory) bool { return d.ID == id })
	if at < 0 {
		d := kmsg.NewAssignReplicasToDirsRequestDirectory()
		d.ID = id
		at, request.Directories = len(request.Directories), append(request.Directories, d)
	}
	d := &request.Directories[at]
	if n := len(d.Topics); n == 0 || d.Topics[n-1].TopicID != topic {
		t := kmsg.NewAssignReplicasToDirsRequestDirectoryTopic()
		t.TopicID = topic
		d.Topics = append(d.Topics, t)
	}
	t := &d.Topics[len(d.Topics)-1]
	p := kmsg.NewAssignReplicasToDirsRequestDirectoryTopicPartition()
	p.Partition = index
	t.Partitions = append(t.Partitions, p)
}

// assignError is the first error of an answer.
func assignError(response *kmsg.AssignReplicasToDirsResponse) error {
	if err := kerr.ErrorForCode(response.ErrorCode); err != nil {
		return err
	}
	for _, d := range response.Directories {
		for _, t := range d.Topics {
			for _, p := range t.Partitions {
				if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
					return err
				}
			}
		}
	}
	return nil
}
