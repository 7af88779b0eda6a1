package group

import (
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/coordinator/internal/streams"
	"sluice/protocol/logrecord"
)

// staticMember returns the member that holds the instance ID, or nil.
func (g *streamsGroup) staticMember(instanceID *string) *streamsMember {
	if instanceID == nil {
		return nil
	}
	return g.members[g.static[*instanceID]]
}

func (g *streamsGroup) findMember(id string, instanceID *string) (*streamsMember, error) {
	return findSender(g.id, g.members, g.static, id, instanceID)
}

// admit checks that the sender may join, or is a member at a valid epoch. A known member may
// always join again: it has been fenced, or the response to its join was lost.
func (g *streamsGroup) admit(o *op, cfg *StreamsConfig, req *StreamsHeartbeatRequest, owned streams.Set) error {
	id := req.MemberID
	if req.MemberEpoch != joinEpoch {
		m, err := g.findMember(id, req.InstanceID)
		if err != nil {
			return err
		}
		return m.checkEpoch(req.MemberEpoch, owned)
	}
	switch holder := g.staticMember(req.InstanceID); {
	case len(g.members) == 0:
		g.shutdownBy = ""
		if cfg.InitialRebalanceDelayMs > 0 && !g.initialDelay.Scheduled() {
			o.startTimer(&g.initialDelay, cfg.InitialRebalanceDelayMs)
		}
	case holder == nil && g.members[id] == nil && len(g.members) >= cfg.MaxSize:
		return errorf(kerr.GroupMaxSizeReached, "The streams group has reached its maximum capacity of %d members.", cfg.MaxSize)
	case holder == nil:
	case holder.id != id && holder.Epoch != staticLeaveEpoch:
		return errorf(kerr.UnreleasedInstanceID,
			"Static member %s with instance id %s cannot join the group because the instance id is owned by %s member.",
			id, *req.InstanceID, holder.id)
	case holder.id != id && g.members[id] != nil:
		return errorf(kerr.InvalidRequest, "MemberId %s belongs to another member.", id)
	default:
		g.succeedStatic(o, holder, id)
	}
	return nil
}

// checkEpoch also accepts the previous epoch, since the last response may have been lost, provided
// that the member runs nothing outside its assignment.
func (m *streamsMember) checkEpoch(epoch int32, owned streams.Set) error {
	relation := "smaller"
	switch {
	case epoch > m.Epoch:
		relation = "greater"
	case epoch == m.Epoch, epoch == m.PreviousEpoch && owned != nil && owned.Shared(m.Assigned) == len(owned):
		return nil
	}
	return errorf(kerr.FencedMemberEpoch, "The streams group member has a %s member epoch (%d) than the one known by the "+
		"group coordinator (%d). The member must abandon all its partitions and rejoin.", relation, epoch, m.Epoch)
}

// putMember adds or updates the sender. It returns its previous record and any cause to rebalance.
func (g *streamsGroup) putMember(o *op, req *StreamsHeartbeatRequest) (before logrecord.StreamsMember, why cause) {
	m := g.members[req.MemberID]
	if m != nil {
		before = m.StreamsMember
	}
	next := req.applyTo(before)
	switch {
	case m == nil:
		why = cause{event: memberJoined, memberID: req.MemberID}
	case reflect.DeepEqual(before, next):
		return before, why
	case req.InstanceID == nil, // a static member may return with another address or client ID
		before.TopologyEpoch != next.TopologyEpoch, before.ProcessID != next.ProcessID,
		!reflect.DeepEqual(before.RackID, next.RackID), !slices.Equal(before.ClientTags, next.ClientTags):
		why = cause{event: memberChanged, memberID: req.MemberID}
	}
	o.write(g, logrecord.KeyStreamsMember, req.MemberID, &next)
	return before, why
}

func (m *streamsMember) tag(key string) (string, bool) {
	for _, tag := range m.ClientTags {
		if tag.Key == key {
			return tag.Value, true
		}
	}
	return "", false
}

// succeedStatic gives a static member's tasks to its new incarnation, without a rebalance.
func (g *streamsGroup) succeedStatic(o *op, old *streamsMember, id string) {
	member, target, inherited := old.StreamsMember, g.targets[old.id], old.Progress
	inherited.Epoch, inherited.PreviousEpoch = joinEpoch, joinEpoch
	g.deleteMember(o, old.id)
	o.write(g, logrecord.KeyStreamsMember, id, &member)
	o.write(g, logrecord.KeyStreamsTargetAssignment, id, target.Record())
	o.write(g, logrecord.KeyStreamsCurrentAssignment, id, inherited.Record())
}

// suspendStatic reserves a departing static member's tasks until its session times out.
func (g *streamsGroup) suspendStatic(o *op, m *streamsMember) {
	away := m.Progress
	away.Epoch, away.Assigned, away.Revoking = staticLeaveEpoch, streams.Decode(m.Assigned.Record(), joinEpoch), nil
	o.write(g, logrecord.KeyStreamsCurrentAssignment, m.id, away.Record())
	o.stopTimer(&o.timeoutsOf(g, m.id).revoke)
}

func (g *streamsGroup) fence(o *op, why cause) {
	g.deleteMember(o, why.memberID)
	g.bumpEpoch(o, g.current, why)
	if len(g.members) == 0 {
		// Without a timestamp, the next member does not wait for the assignment interval.
		o.write(g, logrecord.KeyStreamsTargetEpoch, "", &logrecord.TargetEpoch{Epoch: g.current.Epoch})
	}
}

func (g *streamsGroup) deleteMember(o *op, id string) {
	for _, recordType := range streamsMemberRecordTypes {
		o.write(g, recordType, id, nil)
	}
	o.dropTimeouts(g, id)
}
