package group

import (
	"crypto/sha256"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/coordinator/internal/assignor"
	"sluice/protocol/logrecord"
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

// initialGroupEpoch is the epoch of a new group and of its empty target assignment.
const initialGroupEpoch = 1

// consumerGroup is a group of the consumer protocol (KIP-848). Three epochs drive it:
//   - the group epoch rises when members, subscriptions or subscribed topics change;
//   - the target epoch follows when the assignor has run;
//   - a member's epoch follows the target epoch once it has revoked the partitions it must give up.
type consumerGroup struct {
	id string

	// The recorded state. Only swap changes it.
	current      logrecord.ConsumerGroupEpoch
	target       logrecord.TargetEpoch
	members      map[string]*consumerMember
	targets      map[string][]assignor.Partition // by member ID; sorted
	resolved     map[string]*logrecord.ResolvedRegex
	legacyTopics logrecord.GroupStateValue // an obsolete record that is still to be deleted

	// Indexes of the recorded state.
	static         map[string]string // instance ID to member ID
	topics         counter[string]   // subscribed by name or through a resolved regex
	regexes        counter[string]
	assignors      counter[string]
	protocols      counter[string] // offered by classic members
	classicMembers int
	// owners counts the members that hold each partition. A count exceeds one only while a
	// compacted log is being replayed.
	owners counter[assignor.Partition]

	// The state that a new coordinator starts without.
	timeouts      map[string]*memberTimeouts // by member ID
	hashedVersion int64                      // the Topics.Version that current.MetadataHash reflects
	regexRefresh  regexRefresh
}

// noVersion differs from every Topics.Version.
const noVersion = math.MinInt64

func newConsumerGroup(id string) *consumerGroup {
	return &consumerGroup{
		id:            id,
		current:       logrecord.ConsumerGroupEpoch{Epoch: initialGroupEpoch},
		target:        logrecord.TargetEpoch{Epoch: initialGroupEpoch},
		members:       map[string]*consumerMember{},
		targets:       map[string][]assignor.Partition{},
		resolved:      map[string]*logrecord.ResolvedRegex{},
		static:        map[string]string{},
		topics:        counter[string]{},
		regexes:       counter[string]{},
		assignors:     counter[string]{},
		protocols:     counter[string]{},
		owners:        counter[assignor.Partition]{},
		timeouts:      map[string]*memberTimeouts{},
		hashedVersion: noVersion,
		regexRefresh:  regexRefresh{version: noVersion, backoff: timer{Value: func(*op) {}}},
	}
}

// consumer returns the consumer group with this id, or nil.
func (m *Machine) consumer(id string) *consumerGroup {
	g, _ := m.groups[id].(*consumerGroup)
	return g
}

// errNoConsumerGroup explains why consumer returned nil.
func (m *Machine) errNoConsumerGroup(id string) error {
	if m.groups[id] == nil {
		return errorf(kerr.GroupIDNotFound, "Group %s not found.", id)
	}
	return errorf(kerr.GroupIDNotFound, "Group %s is not a consumer group.", id)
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

// consumerMember is the latest member record and current-assignment record of one member.
type consumerMember struct {
	id string
	logrecord.ConsumerMember
	progress
	// subscription is equal for members with the same topics and regex.
	subscription [sha256.Size]byte
}

func (m *consumerMember) regex() string {
	if m.Regex == nil {
		return ""
	}
	return *m.Regex
}

// staticMember returns the member that holds the instance ID, or nil.
func (g *consumerGroup) staticMember(instanceID *string) *consumerMember {
	if instanceID == nil {
		return nil
	}
	if id, ok := g.static[*instanceID]; ok {
		return g.members[id]
	}
	return nil
}

func (g *consumerGroup) findMember(id string, instanceID *string) (*consumerMember, error) {
	return findSender(g.id, g.members, g.static, id, instanceID)
}

// findSender returns the sender of a request. It must hold the instance ID, if it gives one.
func findSender[M any](groupID string, members map[string]*M, static map[string]string, id string, instanceID *string) (*M, error) {
	if instanceID != nil {
		switch holder, held := static[*instanceID]; {
		case !held:
			return nil, errorf(kerr.UnknownMemberID, "Instance id %s is unknown.", *instanceID)
		case holder != id:
			return nil, errorf(kerr.FencedInstanceID, "Static member %s with instance id %s was fenced by member %s.", id, *instanceID, holder)
		}
	}
	if members[id] == nil {
		return nil, errorf(kerr.UnknownMemberID, "Member %s is not a member of group %s.", id, groupID)
	}
	return members[id], nil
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
