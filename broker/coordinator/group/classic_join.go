package group

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/coordinator/machine"
)

// A JoinRequest is a JoinGroup request and its sender.
type JoinRequest struct {
	*kmsg.JoinGroupRequest
	ClientID    string
	ClientHost  string // as Kafka prints it: "/127.0.0.1"
	RandomUUID  string // the suffix of a new member ID
	NewMemberID string // the whole ID of a new member of a consumer group; RandomUUID if empty
}

// firstJoinNeedsID is the first JoinGroup version that uses MEMBER_ID_REQUIRED (KIP-394).
const firstJoinNeedsID = 4

// firstSkipAssignment is the first JoinGroup version that has SkipAssignment (KIP-814).
const firstSkipAssignment = 9

// JoinGroup adds or updates a member. It retains the request's metadata, so the caller must not
// modify it. The response is an Answer holding a *kmsg.JoinGroupResponse.
func (m *Machine) JoinGroup(nowMs int64, req *JoinRequest, t machine.Token) (machine.Effects, error) {
	o := m.begin(nowMs)
	if err := o.admitMember(req.Group, req.MemberID, req.InstanceID, req.subscriptionBytes()); err != nil {
		o.answer(t, joinError("", err))
		if g := m.classic(req.Group); g != nil && g.pendingJoin[req.MemberID] != nil {
			g.expirePendingMember(o, req.MemberID) // or the others wait for it
		}
		return o.effects, nil
	}
	if g := m.consumer(req.Group); g != nil && len(g.members) > 0 {
		o.answer(t, g.joinAsClassic(o, req))
		return o.effects, nil
	}
	g := m.classic(req.Group)
	if g == nil {
		other := m.groups[req.Group]
		inUse := other != nil && !isEmpty(other)
		if inUse || m.IsShareGroup(req.Group) {
			o.answer(t, joinError("", kerr.InconsistentGroupProtocol))
			return o.effects, nil
		}
		if req.MemberID != "" {
			o.answer(t, joinError(req.MemberID, kerr.UnknownMemberID))
			return o.effects, nil
		}
		g = newClassicGroup(req.Group, nowMs)
		if m.groups[g.id] == nil {
			m.putGroup(g.id, g)
		} else {
			o.replaceGroup(g.id, g) // an empty group of another type
		}
		// Persist the group, so that it survives a coordinator change.
		o.writeLive(emptyGroupRecord(g))
	}
	var err error
	switch {
	case !g.acceptsJoin(o, req.MemberID):
		if member := g.byID[req.MemberID]; member != nil {
			g.removeMember(o, member, kerr.GroupMaxSizeReached)
		} else {
			g.removePending(o, req.MemberID)
		}
		o.answer(t, joinError("", kerr.GroupMaxSizeReached))
		g.completeJoinIfAllJoined(o) // or the others wait for it until the rebalance timeout
	case req.MemberID == "":
		g.joinNew(o, req, t)
	default:
		err = g.joinExisting(o, req, t)
	}
	return o.effects, err
}

// acceptsJoin applies group.max.size. During a rebalance, the first members to rejoin are accepted.
func (g *classicGroup) acceptsJoin(o *op, memberID string) bool {
	member := g.byID[memberID]
	switch g.state {
	case stateEmpty:
		return true
	case statePreparingRebalance:
		hasRejoined := member != nil && member.join != 0
		return hasRejoined || g.awaitingJoin < o.cfg.MaxSize
	default:
		return member != nil || len(g.members) < o.cfg.MaxSize
	}
}

// joinNew is JoinGroup without a member id.
func (g *classicGroup) joinNew(o *op, req *JoinRequest, t machine.Token) {
	if !g.supports(req.ProtocolType, req.Protocols) {
		o.answer(t, joinError("", kerr.InconsistentGroupProtocol))
		return
	}
	if req.InstanceID != nil {
		id := *req.InstanceID + "-" + req.RandomUUID
		if owner, ok := g.static[*req.InstanceID]; ok {
			g.replaceStatic(o, g.byID[owner], req, id, t)
		} else {
			g.addMember(o, req, id, t)
		}
		return
	}
	id := req.ClientID + "-" + req.RandomUUID
	if req.Version < firstJoinNeedsID {
		g.addMember(o, req, id, t)
		return
	}
	for len(g.pendingJoin) >= maxPendingMembers {
		g.removePending(o, g.pendingOrder[0])
		g.pendingOrder = g.pendingOrder[1:]
	}
	pending := &timer{Value: func(o *op) { g.expirePendingMember(o, id) }}
	g.addPending(id, pending)
	o.timers.Schedule(pending, o.nowMs+int64(req.SessionTimeoutMillis))
	o.answer(t, joinError(id, kerr.MemberIDRequired))
}

// joinExisting is JoinGroup with a member ID, from a pending or an existing member.
func (g *classicGroup) joinExisting(o *op, req *JoinRequest, t machine.Token) error {
	if !g.supports(req.ProtocolType, req.Protocols) {
		o.answer(t, joinError(req.MemberID, kerr.InconsistentGroupProtocol))
		return nil
	}
	if g.pendingJoin[req.MemberID] != nil {
		if req.InstanceID != nil {
			return kerr.UnknownServerError // only dynamic members can be pending
		}
		g.addMember(o, req, req.MemberID, t)
		return nil
	}
	if err := g.validateMember(req.MemberID, req.InstanceID); err != nil {
		o.answer(t, joinError(req.MemberID, err))
		return nil
	}
	member := g.byID[req.MemberID]
	switch g.state {
	case statePreparingRebalance:
		g.updateMember(o, member, req, t)
		g.rebalanceOrCompleteJoin(o, cause{memberRejoined, member.id, req.Reason})
	case stateCompletingRebalance:
		if member.offers(req.Protocols) {
			// The previous JoinGroup response was lost.
			o.answer(t, g.joinResponse(member))
			return nil
		}
		g.updateMember(o, member, req, t)
		g.rebalanceOrCompleteJoin(o, cause{memberRejoined, member.id, req.Reason})
	case stateStable:
		if !g.isLeader(member) && member.offers(req.Protocols) {
			o.answer(t, g.joinResponse(member))
			return nil
		}
		// The leader rejoins after a metadata change, and other members after a subscription
		// change.
		g.updateMember(o, member, req, t)
		g.rebalanceOrCompleteJoin(o, cause{memberRejoined, member.id, req.Reason})
	default:
		o.answer(t, joinError(req.MemberID, kerr.UnknownMemberID))
	}
	return nil
}

// addMember adds a new member and parks its request at the join barrier.
func (g *classicGroup) addMember(o *op, req *JoinRequest, id string, t machine.Token) {
	g.removePending(o, id)
	if g.state == statePreparingRebalance && g.previousState == stateEmpty {
		g.newMemberAdded = true
	}
	member := &member{
		id:                 id,
		instanceID:         req.InstanceID,
		clientID:           req.ClientID,
		clientHost:         req.ClientHost,
		rebalanceTimeoutMs: req.RebalanceTimeoutMillis,
		sessionTimeoutMs:   req.SessionTimeoutMillis,
		protocols:          keepProtocols(req.Protocols),
		assignment:         []byte{},
		join:               t,
		isNew:              true,
		joinedAtMs:         o.nowMs,
	}
	g.add(member, req.ProtocolType)
	o.restartHeartbeat(member, NewMemberJoinTimeoutMs)
	g.rebalanceOrCompleteJoin(o, cause{memberJoined, member.id, req.Reason})
}

// updateMember updates a rejoining member and parks its request at the join barrier.
func (g *classicGroup) updateMember(o *op, member *member, req *JoinRequest, t machine.Token) {
	g.count(member, -1)
	member.protocols = keepProtocols(req.Protocols)
	g.count(member, 1)
	member.rebalanceTimeoutMs = req.RebalanceTimeoutMillis
	member.sessionTimeoutMs = req.SessionTimeoutMillis
	if member.join == 0 {
		g.awaitingJoin++
	}
	// Complete an earlier request from another connection. Kafka never responds to it.
	o.answer(member.join, joinError(member.id, kerr.RebalanceInProgress))
	member.join = t
}

// replaceStatic gives a static member's place to its new incarnation, under a new member id. As
// long as that changes neither the chosen protocol nor the member's topics, the generation and all
// assignments stay.
func (g *classicGroup) replaceStatic(o *op, old *member, req *JoinRequest, id string, t machine.Token) {
	previousLeader := g.leader
	g.answerJoin(o, old, joinError(old.id, kerr.FencedInstanceID))
	o.answerSync(old, syncError(kerr.FencedInstanceID))
	o.timers.Cancel(&old.heartbeat)

	replaced := *old
	member := &replaced
	member.id = id
	g.addBytes(member.bytes() - old.bytes())
	member.joinedAtMs = o.nowMs
	member.isNew = false
	member.heartbeat = g.heartbeatTimer(member)
	for i := range g.members {
		if g.members[i] == old {
			g.members[i] = member
		}
	}
	delete(g.byID, old.id)
	g.byID[id] = member
	g.static[*req.InstanceID] = id
	if g.leader == old.id {
		g.leader = id
	}
	g.clearPendingSync(member)
	// Like Kafka, keep the predecessor's session timeout until the first heartbeat.
	o.restartHeartbeat(member, member.sessionTimeoutMs)
	g.updateMember(o, member, req, t)

	switch g.state {
	case stateStable:
		if *g.protocol != g.selectProtocol() {
			g.rebalanceOrCompleteJoin(o, cause{memberReplaced, member.id, req.Reason})
			return
		}
		if g.usesConsumerProtocol() && !sameTopics(old.metadata(*g.protocol), member.metadata(*g.protocol)) {
			// With the old assignment, no member would read an added topic (KAFKA-12759).
			g.rebalanceOrCompleteJoin(o, cause{subscriptionChanged, member.id, req.Reason})
			return
		}
		record := groupRecord(g, nil)
		if !o.fits(record) {
			g.rebalanceOrCompleteJoin(o, cause{memberReplaced, member.id, req.Reason})
			return
		}
		g.computeSubscribed() // matches what replay computes; Kafka waits for the next load
		o.writeLive(record)
		o.effects.Settled = g.settleStatic(o, member, req.Version, previousLeader)
	case stateCompletingRebalance:
		// The leader is assigning to the old member ID, so nobody would get those partitions.
		g.prepareRebalance(o, cause{memberReplaced, member.id, req.Reason})
	default:
		g.completeJoinIfAllJoined(o)
	}
}

// settleStatic completes a replaced static member's JoinGroup once its new member ID is committed.
// After a timeout the member gets an error and retries; the ID stays, because the record may still
// commit.
func (g *classicGroup) settleStatic(o *op, member *member, version int16, previousLeader string) func(int64, error) machine.Effects {
	m, t, generation := o.Machine, member.join, g.generation
	return func(nowMs int64, err error) machine.Effects {
		o := m.begin(nowMs)
		if g.byID[member.id] != member || member.join != t {
			return o.effects // replaced again, or gone
		}
		if err != nil {
			response := joinError("", machine.OperationError(err))
			response.Generation, response.Protocol, response.ProtocolType, response.LeaderID = g.generation, g.protocol, g.typeOrNil(), previousLeader
			g.answerJoin(o, member, response)
			o.restartHeartbeat(member, member.sessionTimeoutMs)
			return o.effects
		}
		if g.state != stateStable || g.generation != generation {
			return o.effects // a rebalance has begun: the member waits for it like all others
		}
		response := g.joinResponse(member)
		if version >= firstSkipAssignment {
			response.SkipAssignment = g.isLeader(member)
		} else {
			// Older versions lack SkipAssignment. Hide the leadership, or the member would
			// reassign.
			response.LeaderID, response.Members = previousLeader, nil
		}
		g.answerJoin(o, member, response)
		o.restartHeartbeat(member, member.sessionTimeoutMs)
		return o.effects
	}
}

// joinResponse describes the current generation. Only the leader gets the member list.
func (g *classicGroup) joinResponse(member *member) *kmsg.JoinGroupResponse {
	r := kmsg.NewPtrJoinGroupResponse()
	r.MemberID = member.id
	r.Generation = g.generation
	r.ProtocolType = g.typeOrNil()
	r.Protocol = g.protocol
	r.LeaderID = g.leader
	if g.isLeader(member) {
		r.Members = g.joinMembers()
	}
	return r
}

func joinError(memberID string, err error) *kmsg.JoinGroupResponse {
	r := kmsg.NewPtrJoinGroupResponse()
	r.MemberID = memberID
	r.ErrorCode = codeOf(err)
	return r
}

// answerJoin completes a member's parked JoinGroup, if any.
func (g *classicGroup) answerJoin(o *op, member *member, response *kmsg.JoinGroupResponse) {
	if member.join != 0 {
		o.answer(member.join, response)
		member.join = 0
		g.awaitingJoin--
	}
}

// removePending discards a pending member ID.
func (g *classicGroup) removePending(o *op, memberID string) {
	if t := g.pendingJoin[memberID]; t != nil {
		o.timers.Cancel(t)
		delete(g.pendingJoin, memberID)
		g.addBytes(-pendingBytes - int64(len(memberID)))
	}
}

// removeMember removes a member and fails its parked requests with err.
func (g *classicGroup) removeMember(o *op, member *member, err error) {
	o.timers.Cancel(&member.heartbeat)
	g.answerJoin(o, member, joinError("", err))
	o.answerSync(member, syncError(err))
	g.drop(member)
}

func (g *classicGroup) expirePendingMember(o *op, memberID string) {
	g.removePending(o, memberID)
	if g.state == statePreparingRebalance && g.hasAllMembersJoined() {
		g.completeJoin(o)
	}
}
