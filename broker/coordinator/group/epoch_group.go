package group

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/protocol/logrecord"
)

// initialGroupEpoch is the epoch of a new group and of its empty target assignment.
const initialGroupEpoch = 1

// epochGroup is the common part of consumer, share and streams groups, whose members converge to a
// target assignment that the coordinator computes.
type epochGroup struct {
	membersUsage // only swapCounted and a streams group's description change it

	id       string
	kind     groupType
	target   logrecord.TargetEpoch      // recorded
	timeouts map[string]*memberTimeouts // by member ID; a new coordinator starts without
}

func newEpochGroup(id string, kind groupType) epochGroup {
	return epochGroup{id: id, kind: kind, target: logrecord.TargetEpoch{Epoch: initialGroupEpoch}, timeouts: map[string]*memberTimeouts{}}
}

// managedGroup is a group that embeds an epochGroup.
type managedGroup interface {
	recordedGroup
	common() *epochGroup
	// fence removes the member that why names and rebalances the others.
	fence(o *op, why cause)
}

func (g *epochGroup) common() *epochGroup { return g }

// recordTypes are the records that every epochGroup has, each under its own keys.
type recordTypes struct{ member, target, current, targetEpoch int16 }

var recordTypesOf = [...]recordTypes{
	typeConsumer: {logrecord.KeyConsumerMember, logrecord.KeyConsumerTargetAssignment, logrecord.KeyConsumerCurrentAssignment, logrecord.KeyConsumerTargetEpoch},
	typeShare:    {logrecord.KeyShareMember, logrecord.KeyShareTargetAssignment, logrecord.KeyShareCurrentAssignment, logrecord.KeyShareTargetEpoch},
	typeStreams:  {logrecord.KeyStreamsMember, logrecord.KeyStreamsTargetAssignment, logrecord.KeyStreamsCurrentAssignment, logrecord.KeyStreamsTargetEpoch},
}

// ofMember returns a member's records, in the order in which Kafka expects their tombstones.
func (t recordTypes) ofMember() []int16 { return []int16{t.current, t.target, t.member} }

func (g *epochGroup) key(recordType int16, item string) logrecord.GroupStateKey {
	return logrecord.GroupStateKey{Type: recordType, Group: g.id, Item: item}
}

func (g *epochGroup) swapTargetEpoch(value logrecord.GroupStateValue) (previous logrecord.GroupStateValue) {
	previous, g.target = new(g.target), logrecord.TargetEpoch{Epoch: -1}
	if v, ok := value.(*logrecord.TargetEpoch); ok {
		g.target = *v
	}
	return previous
}

func (g *epochGroup) errFull(maxSize int) error {
	return errorf(kerr.GroupMaxSizeReached, "The %s group has reached its maximum capacity of %d members.", g.kind, maxSize)
}

func (g *epochGroup) errNoMember(id string) error {
	return errorf(kerr.UnknownMemberID, "Member %s is not a member of group %s.", id, g.id)
}

// findGroup returns the group with this id if it is a G, which is of the given kind.
func findGroup[G group](m *Machine, id string, kind groupType) (G, error) {
	g, ok := m.groups[id].(G)
	if !ok {
		return g, m.errNoGroup(id, kind)
	}
	return g, nil
}

// errNoGroup explains why there is no group of this kind with the id.
func (m *Machine) errNoGroup(id string, kind groupType) error {
	if m.groups[id] == nil {
		return errorf(kerr.GroupIDNotFound, "Group %s not found.", id)
	}
	return errorf(kerr.GroupIDNotFound, "Group %s is not a %s group.", id, kind)
}

// rejoinIfLost applies RejoinLostGroups to the error for a member at that epoch. Clients stop at
// GROUP_ID_NOT_FOUND, but join again after UNKNOWN_MEMBER_ID. A refused join keeps its error, or the
// client would repeat it for ever.
func (m *Machine) rejoinIfLost(epoch int32, err error) error {
	if m.env.RejoinLostGroups && epoch > joinEpoch && codeOf(err) == kerr.GroupIDNotFound.Code {
		return errorf(kerr.UnknownMemberID, "%v The member must join again.", err)
	}
	return err
}

func (o *op) deleteMember(g managedGroup, id string) {
	for _, recordType := range recordTypesOf[g.common().kind].ofMember() {
		o.write(g, recordType, id, nil)
	}
	o.dropTimeouts(g, id)
}

// replaceMember deletes a member and writes the three records of its successor.
func (o *op) replaceMember(g managedGroup, oldID, id string, member, target, current logrecord.GroupStateValue) {
	types := recordTypesOf[g.common().kind]
	o.deleteMember(g, oldID)
	o.write(g, types.member, id, member)
	o.write(g, types.target, id, target)
	o.write(g, types.current, id, current)
}

// settleEmpty brings the target of a group without members up to the group epoch. It writes no
// assignment timestamp, so that the next member does not wait for the assignment interval.
func (o *op) settleEmpty(g managedGroup, groupEpoch int32) {
	kind, target := g.common().kind, &logrecord.TargetEpoch{Epoch: groupEpoch}
	if kind != typeShare { // nothing of a share group expires
		target.EmptySinceMs = o.nowMs
	}
	o.write(g, recordTypesOf[kind].targetEpoch, "", target)
}

// retainedSince returns the start of an offset's retention period. If it were always the commit, a
// restart of the consumers would expire the offsets of idle partitions.
func (g *epochGroup) retainedSince(c *committedOffset) int64 {
	return max(c.committedAtMs, g.target.EmptySinceMs)
}
