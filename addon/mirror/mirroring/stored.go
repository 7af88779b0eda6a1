package mirroring

// The state of the mirrors in __sluice_state. Fields may be added but not changed.

import (
	"context"
	"time"

	"sluice/addon/mirror/cursor"
	"sluice/addon/mirror/plan"
	"sluice/addon/mirror/status"
	"sluice/broker/peer/topiclog"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
)

const storePatience = 10 * time.Second

// storedMirror is the supervisor's.
type storedMirror struct {
	// Cluster is the ID that the source had at the first contact.
	Cluster string `json:"cluster,omitempty"`
	// Switch makes the mirror copy nothing more and seal its topics. Only a rejoin clears it.
	Switch *status.Switch `json:"switch,omitempty"`
	// ACLs has a digest of each ACL that the mirror has created, and may therefore delete.
	ACLs []string `json:"acls,omitempty"`
	// Moved has the topics that switch over alone, by name. Only a rejoin removes one.
	Moved map[string]movedTopic `json:"moved,omitempty"`
	// Switched names the topics that any mirror has made writable while this one copied ACLs.
	Switched []string `json:"switched,omitempty"`
	// Fences has the digest of each recent DENY that may fence the source, and when the mirror first saw it.
	Fences map[string]int64 `json:"fences,omitempty"`
	// ACLLook is a recent copy of the ACLs, which tells whether a DENY that the next one meets is new.
	ACLLook plan.ACLLook `json:"aclLook,omitzero"`
	// Behind are the topics that may lack the output for the copied group offsets, sorted. A forced
	// stop names them.
	Behind []string `json:"behind,omitempty"`
	// Rejoined means that a switch-over has been undone, so a drill may have left something behind.
	Rejoined bool `json:"rejoined,omitempty"`
	// Audit is the last one before the latest switch-over. A forced one has only what the mirror knew to be amiss.
	Audit *status.Audit `json:"audit,omitempty"`
	// Brokers are written by the copiers. It is nil until one has routed a partition.
	Brokers *storedBrokers `json:"brokers,omitempty"`
}

type movedTopic struct {
	Switch status.Switch `json:"switch"`
	Groups []string      `json:"groups,omitempty"` // that have moved with it
}

// switchOf returns the decision to stop copying a topic, or nil.
func (m storedMirror) switchOf(topic string) *status.Switch {
	if moved, found := m.Moved[topic]; found {
		return &moved.Switch
	}
	return m.Switch
}

func (m storedMirror) hasMoved(topic string) bool {
	_, moved := m.Moved[topic]
	return moved
}

func (m storedMirror) movedGroups() map[string]bool {
	groups := map[string]bool{}
	for _, t := range m.Moved {
		for _, name := range t.Groups {
			groups[name] = true
		}
	}
	return groups
}

// storedGroup is about one share group.
type storedGroup struct {
	// Configs are the source's values that the supervisor has last applied.
	Configs map[string]string `json:"configs,omitempty"`
}

// storedTopic is about one local topic. It outlasts the mark, to report where the copy has stopped.
type storedTopic struct {
	SourceID uuid.UUID `json:"sourceId"`
	// Configs are the source's values that the supervisor has last applied.
	Configs map[string]string `json:"configs,omitempty"`
	// Rewind is set before the topic is marked as rewinding. In other phases it only shows that the log
	// has had a history of its own.
	Rewind *plan.Rewind `json:"rewind,omitempty"`
	// Each partition is its leader's.
	Partitions map[int32]storedPartition `json:"partitions,omitempty"`
}

type storedPartition struct {
	// LeaderEpoch is that of the last leader that has read the entry. Earlier leaders cannot write it.
	LeaderEpoch record.LeaderEpoch `json:"leaderEpoch"`
	cursor.Progress
	// CopiedSince is the leader epoch from which on every batch is the source's. The first claim and each
	// discard set it. Compared is an earlier end of the log that has passed a cursor's checks since, or zero.
	CopiedSince record.LeaderEpoch `json:"copiedSince,omitempty"`
	Compared    logEnd             `json:"compared,omitzero"`
	// Stop is set before the leader appends the markers that seal the log, and Sealed once they are committed.
	Stop   *stopPoint `json:"stop,omitempty"`
	Sealed bool       `json:"sealed,omitempty"`
}

// stopPoint is where the copied records of a partition end.
type stopPoint struct {
	End       int64 `json:"end"`
	SourceEnd int64 `json:"sourceEnd"` // as last seen, or -1
	Aborted   int   `json:"aborted"`   // transactions that were open
	// Markers counts those that the stop has appended. Some logs get none, such as an empty one.
	Markers int64 `json:"markers,omitempty"`
	// HighestProducerID is of the producers that the copy still knew.
	HighestProducerID int64 `json:"highestProducerId,omitempty"`
}

// store is one mirror's part of the table.
type store struct {
	name    string
	mirrors topiclog.Section[storedMirror]
	topics  topiclog.Section[storedTopic] // by topic ID
	groups  topiclog.Section[storedGroup] // by name
}

func newStore(table *topiclog.Table, name string) store {
	return store{
		name:    name,
		mirrors: topiclog.Section[storedMirror]{Table: table, Prefix: "mirror/", Patience: storePatience},
		topics:  topiclog.Section[storedTopic]{Table: table, Prefix: "mirror-topic/" + name + "/", Patience: storePatience},
		groups:  topiclog.Section[storedGroup]{Table: table, Prefix: "mirror-group/" + name + "/", Patience: storePatience},
	}
}

// updateMirror changes the mirror's entry, and returns the result. change may run several times.
func (s store) updateMirror(ctx context.Context, change func(*storedMirror)) (result storedMirror, _ error) {
	err := s.mirrors.Update(ctx, s.name, func(old *storedMirror) (*storedMirror, error) {
		result = storedMirror{}
		if old != nil {
			result = *old
		}
		change(&result)
		return &result, nil
	})
	return result, err
}

// updateTopic changes a topic's entry. change may run several times.
func (s store) updateTopic(ctx context.Context, id uuid.UUID, change func(*storedTopic) error) error {
	return s.topics.Update(ctx, id.String(), func(t *storedTopic) (*storedTopic, error) {
		if t == nil {
			t = &storedTopic{}
		}
		if t.Partitions == nil {
			t.Partitions = map[int32]storedPartition{}
		}
		return t, change(t)
	})
}

func (s store) setConfigs(ctx context.Context, id uuid.UUID, applied map[string]string) error {
	return s.updateTopic(ctx, id, func(t *storedTopic) error {
		t.Configs = applied
		return nil
	})
}

func (s store) removeTopic(ctx context.Context, key string) error {
	return s.topics.Update(ctx, key, func(*storedTopic) (*storedTopic, error) { return nil, nil })
}

func (s store) setGroup(ctx context.Context, name string, next *storedGroup) error {
	return s.groups.Update(ctx, name, func(*storedGroup) (*storedGroup, error) { return next, nil })
}

// readMirror returns the mirror's latest entry.
func (s store) readMirror(ctx context.Context) (storedMirror, error) {
	stored, err := s.mirrors.Get(ctx, s.name)
	if err != nil || stored == nil {
		return storedMirror{}, err
	}
	return *stored, nil
}

func (s store) removeMirror(ctx context.Context) error {
	groups, err := s.groups.All(ctx)
	if err != nil {
		return err
	}
	for name := range groups {
		if err := s.setGroup(ctx, name, nil); err != nil {
			return err
		}
	}
	return s.mirrors.Update(ctx, s.name, func(*storedMirror) (*storedMirror, error) { return nil, nil })
}
