package group

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// firstDescribeNotFound is the first DescribeGroups version that returns GROUP_ID_NOT_FOUND.
const firstDescribeNotFound = 6

// DescribeGroup describes a classic group. Any other group is reported as Dead.
func (m *Machine) DescribeGroup(id string, version int16) kmsg.DescribeGroupsResponseGroup {
	d := kmsg.NewDescribeGroupsResponseGroup()
	d.Group = id
	g := m.classic(id)
	if g == nil {
		d.State = stateDead
		if version >= firstDescribeNotFound {
			message := "Group " + id + " not found."
			if m.groups[id] != nil {
				message = "Group " + id + " is not a classic group."
			}
			d.ErrorCode, d.ErrorMessage = kerr.GroupIDNotFound.Code, &message
		}
		return d
	}
	d.State, d.ProtocolType = g.state.String(), g.protocolType
	if g.state == stateStable {
		d.Protocol = *g.protocol
	}
	d.Members = make([]kmsg.DescribeGroupsResponseGroupMember, len(g.members))
	for i, member := range g.members {
		d.Members[i] = kmsg.DescribeGroupsResponseGroupMember{
			MemberID:         member.id,
			InstanceID:       member.instanceID,
			ClientID:         member.clientID,
			ClientHost:       member.clientHost,
			ProtocolMetadata: []byte{},
			MemberAssignment: member.assignment,
		}
		if g.state == stateStable {
			d.Members[i].ProtocolMetadata = member.metadata(*g.protocol)
		}
	}
	return d
}

// DescribeGroupForWait is DescribeGroup with the members' subscriptions even during a rebalance. It also
// reports whether the group has members, and the processes of all have ended.
func (m *Machine) DescribeGroupForWait(id string, version int16) (_ kmsg.DescribeGroupsResponseGroup, abandoned bool) {
	d := m.DescribeGroup(id, version)
	if len(d.Members) == 0 {
		return d, false
	}
	g := m.classic(id)
	abandoned = true
	for i, member := range g.members {
		if g.state != stateStable && len(member.protocols) > 0 {
			d.Members[i].ProtocolMetadata = member.protocols[0].metadata // each names the same topics
		}
		abandoned = abandoned && member.gone
	}
	return d, abandoned
}
