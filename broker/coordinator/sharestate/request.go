package sharestate

import (
	"cmp"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/coordinator/machine"
	"sluice/protocol/kafkaerr"
	"sluice/protocol/logrecord"
)

// Op is one of the five state RPCs.
type Op uint8

// The operations, with the fields of Request.State that each uses.
const (
	Initialize Op = iota // StateEpoch, StartOffset
	Read                 // LeaderEpoch, which fences earlier leaders
	Write                // both epochs, StartOffset, Completed, Batches
	Delete
	Summarize
)

// maxBatches limits one share partition's state, so that its snapshot fits a 1 MiB record batch.
const maxBatches = 50_000

// Request is an operation on one share partition.
type Request struct {
	Op  Op
	Key Key
	State
	// LostFrom is set in the Write of a leader that has checked the state against its log. It is where the
	// saved LogEpoch ends in that log, or NothingLost.
	LostFrom *int64
}

// Do runs a request. Read and Summarize return the state.
func (m *Machine) Do(nowMs int64, r Request) (State, machine.Effects, error) {
	e := m.entries[r.Key]
	if err := m.check(r, e); err != nil {
		return State{}, machine.Effects{}, err
	}
	state := State{StartOffset: Unset, Completed: -1}
	if e != nil {
		state = e.State
	}
	var change machine.Record
	switch {
	case r.Op == Initialize && !e.isRepeatedBy(r.State):
		change = snapshot(r.Key, initial(nowMs, r, e))
	case r.Op == Read && r.LeaderEpoch != e.LeaderEpoch:
		change = m.update(nowMs, r.Key, State{LeaderEpoch: r.LeaderEpoch, StartOffset: e.StartOffset, Completed: e.Completed, LogEpoch: e.LogEpoch})
	case r.Op == Write && e.isCutBy(r):
		// One record holds the cut and the new LogEpoch, which hides the loss.
		cut := &entry{State: Cut(e.State, *r.LostFrom)}
		change = snapshotAfter(nowMs, r.Key, cut.State, cut.advancedBy(r))
	case r.Op == Write:
		change = m.update(nowMs, r.Key, e.advancedBy(r))
	case r.Op == Delete && e != nil:
		change = snapshot(r.Key, nil)
	default:
		return state, machine.Effects{}, nil
	}
	return state, machine.Effects{Records: []machine.Record{change}}, nil
}

func (m *Machine) check(r Request, e *entry) error {
	fromLeader, hasStateEpoch := r.Op == Read || r.Op == Write, r.Op == Initialize || r.Op == Write
	switch {
	case r.Key.Partition < 0:
		return kafkaerr.New(kerr.InvalidRequest, "The partition id cannot be a negative number.")
	case fromLeader && r.LeaderEpoch < 0:
		return kafkaerr.New(kerr.InvalidRequest, "The leader epoch cannot be a negative number.")
	case hasStateEpoch && r.StateEpoch < 0:
		return kafkaerr.New(kerr.InvalidRequest, "The state epoch cannot be a negative number.")
	case r.Op == Read && e == nil:
		return kafkaerr.New(kerr.InvalidRequest, "Read operation on uninitialized share partition not allowed.")
	case r.Op == Write && e == nil:
		return kafkaerr.New(kerr.InvalidRequest, "Write operation on uninitialized share partition not allowed.")
	case fromLeader && r.LeaderEpoch < e.fence:
		return kerr.FencedLeaderEpoch
	case hasStateEpoch && e != nil && r.StateEpoch < e.StateEpoch:
		return kerr.FencedStateEpoch
	case !m.exists(r.Key):
		return kerr.UnknownTopicOrPartition
	case r.Op == Write && e.overflows(r):
		return kafkaerr.New(kerr.InvalidRequest, fmt.Sprintf("The share partition would have more than %d state batches.", maxBatches))
	}
	return nil
}

func (e *entry) overflows(write Request) bool {
	if 2*(len(e.Batches)+len(write.Batches)) <= maxBatches { // n batches merge into fewer than 2n
		return false
	}
	return len(write.Batches) > maxBatches || len(updated(e.State, new(e.advancedBy(write))).Batches) > maxBatches
}

// isRepeatedBy reports whether an initialization is a retry of the one that e stems from. Applied
// after deliveries, a retry would repeat them, or skip records by share.auto.offset.reset. Another
// start offset in the same epoch is a reset by a group coordinator of Kafka 4.4 or an older release.
func (e *entry) isRepeatedBy(init State) bool {
	return e != nil && init.StateEpoch == e.StateEpoch && (init.StartOffset == Unset || init.StartOffset == e.StartOffset)
}

func initial(nowMs int64, r Request, previous *entry) *State {
	s := &State{StateEpoch: r.StateEpoch, StartOffset: r.StartOffset, CreatedMs: nowMs, WrittenMs: nowMs}
	if s.StartOffset == Unset {
		s.Completed = -1
	}
	if previous != nil {
		s.SnapshotEpoch = previous.SnapshotEpoch + 1
	}
	return s
}

// advancedBy returns the update for a write, which may be older than the entry.
func (e *entry) advancedBy(write Request) State {
	u := State{LeaderEpoch: e.LeaderEpoch, StartOffset: e.StartOffset, Completed: e.Completed}
	if cmp.Or(cmp.Compare(write.StartOffset, e.StartOffset), cmp.Compare(write.Completed, e.Completed)) > 0 {
		u.StartOffset = write.StartOffset
		u.Completed = write.Completed
	}
	u.Batches = normalize(write.Batches, u.StartOffset)
	u.Leases = write.Leases
	if write.LostFrom != nil {
		u.LogEpoch = new(write.LeaderEpoch)
	}
	return u
}

// update returns the record for an update: a snapshot that includes it, if one is due.
func (m *Machine) update(nowMs int64, key Key, u State) machine.Record {
	e := m.entries[key]
	if e.updates < m.config.UpdatesPerSnapshot {
		u.SnapshotEpoch = e.SnapshotEpoch
		return logrecord.ShareRecord{Type: logrecord.KeyShareUpdate, Key: key, Value: &u}
	}
	return snapshotAfter(nowMs, key, e.State, u)
}

// snapshotAfter returns the snapshot of a state with an update.
func snapshotAfter(nowMs int64, key Key, before, u State) machine.Record {
	s := updated(before, &u)
	s.SnapshotEpoch++
	s.CreatedMs = nowMs
	s.WrittenMs = nowMs
	return snapshot(key, &s)
}

// snapshot returns a snapshot record, or a tombstone if s is nil.
func snapshot(key Key, s *State) machine.Record {
	return logrecord.ShareRecord{Type: logrecord.KeyShareSnapshot, Key: key, Value: s}
}
