package group

import (
	"sluice/broker/coordinator/internal/timerheap"
	"sluice/broker/coordinator/machine"
	"sluice/protocol/uuid"
)

// group is what the machine needs from every group type to load, list, delete and expire it, and
// to guard its offsets. A type's own requests are methods of Machine in that type's files. A step
// that changes one group is a method of that group, and takes the operation as its first argument.
type group interface {
	status() status
	usage() *membersUsage
	// hasMember reports whether a member has this ID or instance ID.
	hasMember(id string, instanceID *string) bool
	// resume starts the group's timers once the log has been replayed.
	resume(o *op)
	// allTimers returns every timer that the group may have scheduled, in a deterministic order.
	allTimers() []*timer
	// tombstones returns the records that delete the group, but not its offsets.
	tombstones() []machine.Record

	// validateCommit fences an offset commit. If the fence is not nil, each partition must pass it.
	validateCommit(o *op, c committer) (partitionFence, error)
	validateOffsetFetch(memberID *string, memberEpoch int32) error
	validateOffsetDelete() error
	// isSubscribedTo reports whether a member consumes the topic, which protects its offsets.
	isSubscribedTo(topic string) bool
	// expiry returns the start of each offset's retention period, or false if none may expire now.
	expiry() (sinceMs func(*committedOffset) int64, expires bool)
}

// partitionFence returns an error if the committer may not commit an offset for the partition.
type partitionFence func(topicID uuid.UUID, partition int32) error

// timer holds the operation that runs when it expires.
type timer = timerheap.Timer[func(*op)]

// status is a group's entry in listings and metrics.
type status struct {
	kind         groupType
	state        groupState
	protocolType string
	members      int
}

func isEmpty(g group) bool { return g.status().state == stateEmpty }

type groupType uint8

const (
	typeClassic groupType = iota
	typeConsumer
	typeShare
	typeStreams
)

var typeNames = [...]string{"classic", "consumer", "share", "streams"}

func (t groupType) String() string { return typeNames[t] }

// groupState is a state of any group type. Each type uses a subset.
type groupState uint8

const (
	stateEmpty groupState = iota
	statePreparingRebalance
	stateCompletingRebalance
	stateStable
	stateAssigning
	stateReconciling
	stateNotReady
)

var stateNames = [...]string{"Empty", "PreparingRebalance", "CompletingRebalance", "Stable", "Assigning", "Reconciling", "NotReady"}

func (s groupState) String() string { return stateNames[s] }

// stateDead is the state reported for a group that does not exist.
const stateDead = "Dead"

// Rebalance reports, in machine.Effects.Outside, that a group has started to rebalance.
type Rebalance struct {
	Group, Type string
	Epoch       int32 // the generation or group epoch that the rebalance leads to
	Members     int
	Cause       string
	MemberID    string // the member that caused it, if any
	Reason      string // that member's own explanation (KIP-800), if any
}

// cause says why a group rebalances.
type cause struct {
	event    string
	memberID string
	reason   *string
}

// The events that start a rebalance.
const (
	memberJoined        = "member joined"
	memberRejoined      = "member rejoined"
	memberReplaced      = "static member replaced"
	memberLeft          = "member left"
	sessionTimedOut     = "session timed out"
	memberDisconnected  = "member disconnected"
	revocationTimedOut  = "revocation timed out"
	joinTimedOut        = "JoinGroup timed out"
	syncTimedOut        = "SyncGroup timed out"
	subscriptionChanged = "subscription changed"
	assignorChanged     = "assignor changed"
	topicsChanged       = "subscribed topics changed"
	regexMatchesChanged = "regex matches changed"
	assignmentNotStored = "failed to store the assignment"
	offsetsLowered      = "offsets lowered after a loss of records"
	groupTooLarge       = "group exceeds its maximum size"
)

// maxReasonBytes limits the part of a client's reason that is reported.
const maxReasonBytes = 255

func (o *op) reportRebalance(id string, epoch int32, why cause) {
	s := o.groups[id].status()
	r := Rebalance{Group: id, Type: s.kind.String(), Epoch: epoch, Members: s.members, Cause: why.event, MemberID: why.memberID}
	if why.reason != nil {
		r.Reason = (*why.reason)[:min(len(*why.reason), maxReasonBytes)]
	}
	o.effects.Outside = append(o.effects.Outside, r)
}
