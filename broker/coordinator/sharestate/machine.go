// Package sharestate is the share coordinator as a pure state machine. One Machine holds the
// durable delivery state of the share partitions that map to one partition of __share_group_state.
//
// Invariants: state changes only in Replay. A share partition's state is its latest snapshot plus
// the updates after it, so the log below the oldest such snapshot can be pruned. Between two
// initializations neither the start offset nor any record's state moves backwards, which makes
// writes safe to retry and to reorder. The exception is a leader's first write after its log has lost
// records (lost.go).
//
// Concurrency: the coordinator runtime serializes all calls.
package sharestate

import (
	"fmt"
	"strconv"
	"strings"

	"sluice/broker/coordinator/machine"
	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
)

// Key identifies a share partition.
type Key = logrecord.ShareKey

// State is the durable state of a share partition. Its Batches and Leases are immutable.
type State = logrecord.ShareState

// Unset is the start offset of a share partition whose leader has yet to choose one.
const Unset = -1

// Config holds the share.coordinator.* settings of a machine.
type Config struct {
	UpdatesPerSnapshot     int
	ColdSnapshotIntervalMs int64
	PruneIntervalMs        int64
}

// Machine implements coordinator.Machine.
type Machine struct {
	config  Config
	exists  func(Key) bool
	entries map[Key]*entry

	endOffset int64 // after the last replayed record
	// changedAt is the offset of the last record other than a cold snapshot. A snapshot after it
	// holds nothing back from pruning, so an idle log stops growing.
	changedAt int64
	// When the two cleanups are next due. Loaded sets them, and Expire moves each one on.
	snapshotAtMs, pruneAtMs int64
}

type entry struct {
	State
	fence      int32 // the highest leader epoch seen; initialization does not reset it
	snapshotAt int64 // offset of the first record that State depends on
	updates    int   // since the snapshot
}

// New returns an empty machine. exists reports whether a key's topic partition exists.
func New(config Config, exists func(Key) bool) *Machine {
	return &Machine{config: config, exists: exists, entries: map[Key]*entry{}}
}

// Parse decodes a record of the log.
func (m *Machine) Parse(key, value []byte) (machine.Record, error) {
	r, err := logrecord.ParseShareRecord(key, value)
	if err == nil && !r.Known() {
		err = fmt.Errorf("%w: %d", machine.ErrUnknownRecord, r.Type)
	}
	return r, err
}

// Replay applies a record. In a pruned log, updates can precede a key's first snapshot.
func (m *Machine) Replay(offset int64, _ machine.Producer, parsed machine.Record) {
	r := parsed.(logrecord.ShareRecord)
	m.endOffset = offset + 1
	if r.Value == nil || r.Value.CreatedMs == r.Value.WrittenMs {
		m.changedAt = offset
	}
	if r.Value == nil {
		delete(m.entries, r.Key)
		return
	}
	e := m.entries[r.Key]
	if e == nil {
		e = &entry{StartOffset: Unset, snapshotAt: offset}
		m.entries[r.Key] = e
	}
	e.fence = max(e.fence, r.Value.LeaderEpoch)
	if r.Type == logrecord.KeyShareSnapshot {
		e.State = *r.Value
		e.Batches = normalize(e.Batches, e.StartOffset)
		e.snapshotAt = offset
		e.updates = 0
	} else {
		e.State = updated(e.State, r.Value)
		e.updates++
	}
}

// updated applies an update, in which -1 leaves the start offset or leader epoch unchanged.
func updated(s State, update *State) State {
	if update.StartOffset != Unset {
		s.StartOffset = update.StartOffset
	}
	if update.LeaderEpoch != -1 {
		s.LeaderEpoch = update.LeaderEpoch
	}
	s.Completed = update.Completed
	s.LogEpoch = update.LogEpoch
	s.Batches = patch(s.Batches, normalize(update.Batches, s.StartOffset), s.StartOffset)
	s.Leases = liveLeases(s, update.Leases)
	return s
}

// ReplayEndTxn does nothing: share state is not transactional.
func (m *Machine) ReplayEndTxn(machine.Producer, bool) {}

// CoordinatorKey returns the FindCoordinator key of a share partition. Its hash selects the
// partition of __share_group_state.
func CoordinatorKey(k Key) string {
	return k.Group + ":" + k.Topic.String() + ":" + strconv.Itoa(int(k.Partition))
}

// ParseCoordinatorKey is the inverse of CoordinatorKey. The group ID may contain colons.
func ParseCoordinatorKey(text string) (k Key, ok bool) {
	rest, indexText, _ := strings.CutLast(text, ":")
	group, topicText, _ := strings.CutLast(rest, ":")
	topic, topicErr := uuid.Parse(topicText)
	index, indexErr := strconv.ParseInt(indexText, 10, 32)
	k = Key{Group: group, Topic: topic, Partition: int32(index)}
	return k, topicErr == nil && indexErr == nil && strings.TrimSpace(k.Group) != ""
}
