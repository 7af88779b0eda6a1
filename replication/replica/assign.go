package replica

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/internal/wake"
	"sluice/protocol/ext/losswire"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
	"sluice/replication/isr"
	"sluice/replication/metadata"
	"sluice/replication/partition"
)

// The broker reports a replica's directory to the controller whenever the metadata differs
// (KIP-858). Each request is computed from the current state, so no queue can go stale.

// assigner sends AssignReplicasToDirs requests.
type assigner struct {
	set  *Set
	wake wake.Signal // capacity 1; signals pending work
	mu   sync.Mutex  // guards move.asked and unopened
	// unopened has an entry for each replica whose log could not be created or opened.
	// checkPlan adds it, renews it in each leader epoch, and drops it when the log is open.
	unopened map[topicpartition.Key]epochSeen
}

// maxAssignments limits the replicas in one request.
const maxAssignments = 2250

// The backoff between requests.
const (
	assignBackoffMs    = 20
	maxAssignBackoffMs = 10_000
)

// ask requests that the replica be assigned to the move's target directory.
func (a *assigner) ask(m *move) {
	a.mu.Lock()
	m.asked = true
	a.mu.Unlock()
	a.wake.Notify()
}

func (a *assigner) asked(m *move) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return m.asked
}

// wanted returns the directory that the metadata should name for r.
func (a *assigner) wanted(r *Replica) uuid.UUID {
	if r.Gone() != nil {
		return r.directory().dir.ID()
	}
	if r.yields() {
		return metadata.DirectoryLost
	}
	if m := r.move.Load(); m != nil && a.asked(m) {
		return m.dir.dir.ID()
	}
	if a.yieldsFullDisk(r) || r.yieldsWithBroker() {
		return metadata.DirectoryLost
	}
	return r.directory().dir.ID()
}

// registered reports whether r is assigned to directory, or assignments are unsupported.
func (a *assigner) registered(r *Replica, directory uuid.UUID) bool {
	return a.registeredAt(r.topicID, r.index, directory) && !r.pausedInISR()
}

func (a *assigner) registeredAt(topic uuid.UUID, index int32, directory uuid.UUID) bool {
	image := a.set.image.Load()
	if a.set.options.AssignDirectories == nil || !image.AssignsDirectories() {
		return true
	}
	t, ok := image.TopicByID(topic)
	if !ok || int(index) >= len(t.Partitions) {
		return true // the topic was deleted
	}
	return assignedTo(&t.Partitions[index], a.set.options.NodeID) == directory
}

// assignedTo is the directory that the metadata names for a broker's replica.
func assignedTo(p *metadata.Partition, broker metadata.BrokerID) uuid.UUID {
	if at := slices.Index(p.Replicas, broker); at >= 0 && at < len(p.Directories) {
		return p.Directories[at]
	}
	return metadata.DirectoryUnassigned
}

// reportable reports whether r's directory should be sent. An offline replica is reported so that
// it is not elected. The exception is the last ISR member: the metadata may name its future log,
// which the next start can promote.
func (a *assigner) reportable(r *Replica) bool {
	gone := r.Gone()
	if offline := (*partition.StorageOffline)(nil); gone == nil || !errors.As(gone, &offline) {
		return gone == nil
	}
	t, ok := a.set.image.Load().TopicByID(r.topicID)
	if !ok || int(r.index) >= len(t.Partitions) {
		return false
	}
	p := &t.Partitions[r.index]
	return assignedTo(p, a.set.options.NodeID) == metadata.DirectoryUnassigned || isr.HasSuccessor(p.ISR, a.set.options.NodeID)
}

// check schedules a request if r's assignment is out of date.
func (a *assigner) check(r *Replica) {
	if !a.registered(r, a.wanted(r)) {
		a.wake.Notify()
	}
}

// checkPlan is check for all partitions of a plan.
func (a *assigner) checkPlan(p *plan) {
	a.noteUnopened(p)
	for _, c := range p.changes {
		for _, i := range c.partitions {
			r := c.topic.replicas[i]
			if r != nil && r.Gone() == nil && !a.registered(r, a.wanted(r)) || a.yieldsUnopened(c.topic, i) {
				a.wake.Notify()
				return
			}
		}
	}
}

// run sends assignments until ctx ends.
func (a *assigner) run(ctx context.Context) {
	backoff := int64(assignBackoffMs)
	for {
		select {
		case <-a.wake:
		case <-a.unopenedDue():
		case <-ctx.Done():
			return
		}
		for ctx.Err() == nil {
			request := a.nextRequest()
			if request == nil {
				break
			}
			response, err := a.set.options.AssignDirectories(ctx, request)
			if ctx.Err() != nil {
				return
			}
			if a.handleResponse(response, err) {
				backoff = assignBackoffMs
			} else {
				backoff = min(2*backoff, maxAssignBackoffMs)
			}
			// The metadata catches up meanwhile. If all replicas have resigned, equal pauses would make
			// them yield together, return together, and so move the leadership for ever.
			pause(ctx, backoff+rand.Int64N(backoff))
		}
	}
}

// NextAssignment returns a request for the assignments that are out of date, or nil.
func (s *Set) NextAssignment() *kmsg.AssignReplicasToDirsRequest {
	return s.assigner.nextRequest()
}

func (a *assigner) nextRequest() *kmsg.AssignReplicasToDirsRequest {
	request := kmsg.NewPtrAssignReplicasToDirsRequest()
	request.BrokerID = int32(a.set.options.NodeID)
	if a.set.options.BrokerEpoch != nil {
		request.BrokerEpoch = int64(a.set.options.BrokerEpoch())
	}
	count := 0
	for _, t := range a.set.table.sorted() {
		for i, r := range t.replicas {
			id := metadata.DirectoryLost
			if r != nil {
				id = a.wanted(r)
			}
			if r == nil && !a.yieldsUnopened(t, int32(i)) || r != nil && (!a.reportable(r) || a.registered(r, id)) {
				continue
			}
			count++
			if count > maxAssignments {
				return request
			}
			assignment := kmsg.AssignReplicasToDirsRequestDirectoryTopicPartition{Partition: int32(i)}
			if r != nil && r.isVouched() {
				losswire.PutIntact(&assignment.UnknownTags)
			}
			addAssignment(request, id, t.id, assignment)
		}
	}
	if count == 0 {
		return nil
	}
	return request
}

// Assigned handles the response to NextAssignment and reports whether it had no error. Failed
// assignments reappear in the next request.
func (s *Set) Assigned(response *kmsg.AssignReplicasToDirsResponse, err error) bool {
	return s.assigner.handleResponse(response, err)
}

func (a *assigner) handleResponse(response *kmsg.AssignReplicasToDirsResponse, err error) bool {
	if err == nil {
		err = assignError(response)
	}
	if err != nil {
		a.set.options.Log.Warn("AssignReplicasToDirs failed", zap.Error(err))
	}
	return err == nil
}

// addAssignment adds a replica to request. Calls must be grouped by topic.
func addAssignment(request *kmsg.AssignReplicasToDirsRequest, id, topic uuid.UUID, assignment kmsg.AssignReplicasToDirsRequestDirectoryTopicPartition) {
	at := slices.IndexFunc(request.Directories, func(d kmsg.AssignReplicasToDirsRequestDirectory) bool { return d.ID == id })
	if at < 0 {
		d := kmsg.AssignReplicasToDirsRequestDirectory{ID: id}
		at = len(request.Directories)
		request.Directories = append(request.Directories, d)
	}
	d := &request.Directories[at]
	if n := len(d.Topics); n == 0 || d.Topics[n-1].TopicID != topic {
		d.Topics = append(d.Topics, kmsg.AssignReplicasToDirsRequestDirectoryTopic{TopicID: topic})
	}
	t := &d.Topics[len(d.Topics)-1]
	t.Partitions = append(t.Partitions, assignment)
}

// assignError returns the first error in response.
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
