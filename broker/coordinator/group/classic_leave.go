package group

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/coordinator/machine"
)

// LeaveGroup removes members, each by its member id, or by its instance id alone as an administrator does.
func (m *Machine) LeaveGroup(nowMs int64, groupID string, leaving []kmsg.LeaveGroupRequestMember) ([]kmsg.LeaveGroupResponseMember, machine.Effects) {
	o := m.begin(nowMs)
	if g := m.consumer(groupID); g != nil {
		results := g.leaveAsClassic(o, leaving)
		return results, o.effects
	}
	g := m.classic(groupID)
	results := make([]kmsg.LeaveGroupResponseMember, len(leaving))
	var left *cause
	for i, l := range leaving {
		results[i] = kmsg.LeaveGroupResponseMember{MemberID: l.MemberID, InstanceID: l.InstanceID}
		err := error(kerr.UnknownMemberID)
		if g != nil {
			err = g.leave(o, l)
		}
		results[i].ErrorCode = codeOf(err)
		if err == nil {
			left = &cause{memberLeft, l.MemberID, l.Reason}
		}
	}
	if left != nil {
		g.membersLeft(o, *left)
	}
	return results, o.effects
}

// membersLeft follows the removal of members.
func (g *classicGroup) membersLeft(o *op, why cause) {
	switch g.state {
	case stateStable, stateCompletingRebalance:
		g.rebalanceOrCompleteJoin(o, why)
	case statePreparingRebalance:
		g.completeJoinIfAllJoined(o)
	}
}

func (g *classicGroup) leave(o *op, l kmsg.LeaveGroupRequestMember) error {
	memberID := l.MemberID
	if memberID == "" {
		if l.InstanceID == nil {
			return kerr.UnknownMemberID
		}
		owner, ok := g.static[*l.InstanceID]
		if !ok {
			return kerr.UnknownMemberID
		}
		memberID = owner
	} else if g.pendingJoin[memberID] != nil {
		g.removePending(o, memberID)
		return nil
	}
	if err := g.validateMember(memberID, l.InstanceID); err != nil {
		return err
	}
	g.removeMember(o, g.byID[memberID], kerr.UnknownMemberID)
	return nil
}
