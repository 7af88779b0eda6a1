package group

import (
	"crypto/sha256"
	"math"
	"slices"

	"sluice/protocol/logrecord"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
)

// Feature names the cluster feature whose level 1 enables consumer groups.
const Feature = "group.version"

// ConsumerConfig is the effective configuration of one consumer group.
type ConsumerConfig struct {
	SessionTimeoutMs     int32
	HeartbeatIntervalMs  int32
	AssignmentIntervalMs int32 // the minimum time between two target assignments
	MaxSize              int
	Assignors            []string // "uniform", "range" or both; the first is the default
	Upgrade, Downgrade   bool     // whether a group with members may migrate from, and to, classic
}

// defaultConsumerConfig returns Kafka's defaults.
func defaultConsumerConfig(string) ConsumerConfig {
	return ConsumerConfig{
		SessionTimeoutMs: 45_000, HeartbeatIntervalMs: 5_000, AssignmentIntervalMs: 1_000,
		MaxSize: math.MaxInt32, Assignors: []string{"uniform", "range"}, Upgrade: true, Downgrade: true,
	}
}

// consumerGroup is a group of the consumer protocol (KIP-848). Three epochs drive it:
//   - the group epoch rises when members, subscriptions or subscribed topics change;
//   - the target epoch follows when the assignor has run;
//   - a member's epoch follows the target epoch once it has revoked the partitions it must give up.
type consumerGroup struct {
	roster[*consumerMember]

	// The recorded state. Only swap changes it.
	current      logrecord.ConsumerGroupEpoch
	targets      map[string][]topicpartition.Key // by member ID; sorted
	resolved     map[string]*logrecord.ResolvedRegex
	legacyTopics logrecord.GroupStateValue // an obsolete record that is still to be deleted

	// Indexes of the recorded state.
	topics         counter[string] // subscribed by name or through a resolved regex
	regexes        counter[string]
	assignors      counter[string]
	protocols      counter[string] // offered by classic members
	classicMembers int
	// owners counts the members that hold each partition, as assigned or as revoking. A count
	// exceeds one only while a compacted log is being replayed.
	owners counter[topicpartition.Key]

	// The state that a new coordinator starts without.
	hashedVersion int64 // the Topics.Version that current.MetadataHash reflects
	regexRefresh  regexRefresh
}

// noVersion differs from every Topics.Version.
const noVersion = math.MinInt64

func newConsumerGroup(id string) *consumerGroup {
	return &consumerGroup{
		roster:        newRoster[*consumerMember](id, typeConsumer),
		current:       logrecord.ConsumerGroupEpoch{Epoch: initialGroupEpoch},
		targets:       map[string][]topicpartition.Key{},
		resolved:      map[string]*logrecord.ResolvedRegex{},
		topics:        counter[string]{},
		regexes:       counter[string]{},
		assignors:     counter[string]{},
		protocols:     counter[string]{},
		owners:        counter[topicpartition.Key]{},
		hashedVersion: noVersion,
		regexRefresh:  regexRefresh{version: noVersion, backoff: timer{Value: func(*op) {}}},
	}
}

// consumer returns the consumer group with this id, or nil.
func (m *Machine) consumer(id string) *consumerGroup {
	g, _ := m.groups[id].(*consumerGroup)
	return g
}

func (g *consumerGroup) status() status {
	return status{kind: typeConsumer, state: g.state(), protocolType: consumerProtocolType, members: len(g.members)}
}

func (g *consumerGroup) state() groupState {
	switch {
	case len(g.members) == 0:
		return stateEmpty
	case g.current.Epoch > g.target.Epoch:
		return stateAssigning
	}
	for _, m := range g.members {
		if !g.isReconciled(m) {
			return stateReconciling
		}
	}
	return stateStable
}

func (g *consumerGroup) resume(o *op) {
	sessionTimeoutMs := o.env.Consumer(g.id).SessionTimeoutMs
	for _, id := range sortedKeys(g.members) {
		m := g.members[id]
		o.timeoutsOf(g, id).joinedAtMs = 0
		if m.Classic != nil {
			o.renewSession(g, id, m.Classic.SessionTimeoutMs)
			continue
		}
		o.renewSession(g, id, sessionTimeoutMs)
		if len(m.revoking) > 0 {
			o.startTimer(&o.timeoutsOf(g, id).revoke, m.RebalanceTimeoutMs)
		}
	}
}

func (g *consumerGroup) allTimers() []*timer {
	return append(g.memberTimers(), &g.regexRefresh.backoff)
}

// consumerMember is the latest member record and current-assignment record of one member.
type consumerMember struct {
	id string
	logrecord.ConsumerMember
	progress
	// subscription is equal for members with the same topics and regex.
	subscription [sha256.Size]byte
	userGroups   uint32 // the UserGroups of its last heartbeat; not stored
}

func (m *consumerMember) regex() string {
	if m.Regex == nil {
		return ""
	}
	return *m.Regex
}

func (m *consumerMember) standing() standing {
	return standing{id: m.id, epoch: m.epoch, previousEpoch: m.previousEpoch, classic: m.Classic != nil}
}

// matches returns the sorted topics that a regex was last resolved to.
func (g *consumerGroup) matches(regex string) []string {
	if r := g.resolved[regex]; r != nil {
		return r.Topics
	}
	return nil
}

// subscribes reports whether the topic exists and m subscribes to it.
func (g *consumerGroup) subscribes(m *consumerMember, topicID uuid.UUID, topics *Topics) bool {
	topic, exists := topics.ByID(topicID)
	_, byName := slices.BinarySearch(m.Topics, topic.Name)
	_, byRegex := slices.BinarySearch(g.matches(m.regex()), topic.Name)
	return exists && (byName || byRegex)
}
