package group

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/logrecord"
)

// ShareFeature names the cluster feature that enables share groups (level 1) and their dead
// letters (level 2).
const ShareFeature = "share.version"

// ShareConfig is the effective configuration of one share group.
type ShareConfig struct {
	SessionTimeoutMs     int32
	HeartbeatIntervalMs  int32
	AssignmentIntervalMs int32 // the minimum time between two target assignments
	InitializeRetryMs    int32 // how long an unfinished ShareChange blocks the next one
	MaxSize              int
	Eager                bool // new partitions wait for neither the heartbeat nor the assignment interval
	Queue                bool // partition leaders change its state even while it has no members
}

// defaultShareConfig returns Kafka's defaults.
func defaultShareConfig(string) ShareConfig {
	return ShareConfig{
		SessionTimeoutMs: 45_000, HeartbeatIntervalMs: 5_000, AssignmentIntervalMs: 1_000,
		InitializeRetryMs: 30_000, MaxSize: 200,
	}
}

// shareGroup is a share group (KIP-932). It has the epochs of a consumer group, but partitions are
// not exclusive, so a member moves to its target without revoking anything. A partition is
// assigned only after the share coordinator has initialized its state.
type shareGroup struct {
	epochGroup

	// The recorded state. Only swap changes it. The maps are keyed by member ID.
	current     logrecord.ShareGroupEpoch
	members     map[string]*logrecord.ShareMember
	targets     map[string]*logrecord.TargetAssignment
	assignments map[string]*logrecord.ShareAssignment
	partitions  sharePartitions
	topics      counter[string] // an index of the members' subscriptions

	// The state that a new coordinator starts without.
	hashedVersion int64        // the Topics.Version that current.MetadataHash reflects
	change        *ShareChange // in flight
	busy          timer        // scheduled while no change may begin
}

func newShareGroup(id string) *shareGroup {
	return &shareGroup{
		epochGroup:    newEpochGroup(id, typeShare),
		current:       logrecord.ShareGroupEpoch{Epoch: initialGroupEpoch},
		members:       map[string]*logrecord.ShareMember{},
		targets:       map[string]*logrecord.TargetAssignment{},
		assignments:   map[string]*logrecord.ShareAssignment{},
		partitions:    decodeSharePartitions(&logrecord.SharePartitions{}),
		topics:        counter[string]{},
		hashedVersion: noVersion,
		busy:          timer{Value: func(*op) {}},
	}
}

// share returns the share group with this id.
func (m *Machine) share(id string) (*shareGroup, error) {
	return findGroup[*shareGroup](m, id, typeShare)
}

// IsShareGroup reports whether a share group has this id.
func (m *Machine) IsShareGroup(id string) bool {
	_, ok := m.groups[id].(*shareGroup)
	return ok
}

// ensureShare is share, but creates a missing group. The caller must write a record of it.
func (o *op) ensureShare(id string) (*shareGroup, error) {
	if o.groups[id] == nil {
		o.replaceGroup(id, newShareGroup(id))
	}
	return o.share(id)
}

func (g *shareGroup) status() status {
	s := status{kind: typeShare, state: stateStable, protocolType: "share", members: len(g.members)}
	if s.members == 0 {
		s.state = stateEmpty
	}
	return s
}

// assignment returns a member's current assignment, which is empty for a new member.
func (g *shareGroup) assignment(id string) *logrecord.ShareAssignment {
	if a := g.assignments[id]; a != nil {
		return a
	}
	return &logrecord.ShareAssignment{PreviousMemberEpoch: leaveEpoch}
}

func (g *shareGroup) resume(o *op) {
	for _, id := range sortedKeys(g.members) {
		o.renewSession(g, id, o.env.Share(g.id).SessionTimeoutMs)
	}
}

func (g *shareGroup) allTimers() []*timer { return append(g.memberTimers(), &g.busy) }

// A share group has no committed offsets: OffsetFetch finds none, and changes are refused.

func (g *shareGroup) validateCommit(*op, committer) (partitionFence, error) {
	return nil, kerr.GroupIDNotFound
}

func (g *shareGroup) validateOffsetFetch(*string, int32) error { return nil }

func (g *shareGroup) validateOffsetDelete() error { return kerr.GroupIDNotFound }

func (g *shareGroup) isSubscribedTo(topic string) bool { return g.topics[topic] > 0 }

func (g *shareGroup) expiry() (func(*committedOffset) int64, bool) { return nil, false }

// DescribeShareGroup describes a share group, with its members sorted by ID.
func (m *Machine) DescribeShareGroup(id string) kmsg.ShareGroupDescribeResponseGroup {
	d := kmsg.NewShareGroupDescribeResponseGroup()
	d.GroupID = id
	g, err := m.share(id)
	if err != nil {
		d.ErrorCode, d.ErrorMessage = codeOf(err), new(err.Error())
		return d
	}
	d.GroupState, d.Assignor = g.status().state.String(), "simple"
	d.GroupEpoch, d.AssignmentEpoch = g.current.Epoch, g.target.Epoch
	topics := m.env.Topics()
	for _, memberID := range sortedKeys(g.members) {
		member, assigned := g.members[memberID], g.assignment(memberID)
		described := kmsg.ShareGroupDescribeResponseGroupMember{
			MemberID: memberID, RackID: member.RackID, MemberEpoch: assigned.MemberEpoch,
			ClientID: member.ClientID, ClientHost: member.ClientHost, SubscribedTopicNames: member.Topics,
		}
		for _, t := range topics.named(flatten(&assigned.TargetAssignment)) {
			described.Assignment.TopicPartitions = append(described.Assignment.TopicPartitions,
				kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition{TopicID: t.TopicID, Topic: t.Topic, Partitions: t.Partitions})
		}
		d.Members = append(d.Members, described)
	}
	return d
}
