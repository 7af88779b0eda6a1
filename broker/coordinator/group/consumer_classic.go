package group

import (
	"cmp"
	"slices"

	"sluice/protocol/topicpartition"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// During a migration, a consumer group also serves members of the classic protocol. It has no
// barriers and no leader: JoinGroup reports ownership and reconciles, SyncGroup returns the
// assignment, and Heartbeat requests another JoinGroup. The generation is the member epoch.

func (g *consumerGroup) joinAsClassic(o *op, req *JoinRequest) *kmsg.JoinGroupResponse {
	cfg := new(o.env.Consumer(g.id))
	id := cmp.Or(req.MemberID, req.NewMemberID, req.RandomUUID)
	if err := g.checkClassicJoin(cfg, id, req); err != nil {
		return joinError("", err)
	}
	if req.MemberID == "" && req.InstanceID == nil && req.Version >= firstJoinNeedsID {
		return joinError(id, kerr.MemberIDRequired)
	}
	subscription, ok := parseSubscription(req.Protocols[0].Metadata)
	if !ok {
		return joinError("", kerr.InconsistentGroupProtocol)
	}
	holder := g.staticMember(req.InstanceID)
	changesProtocol := holder != nil && holder.Classic == nil
	if holder != nil && req.MemberID == "" {
		g.succeedStatic(o, holder, id)
	}

	next := g.memberRecord(id)
	next.InstanceID, next.RackID = cmp.Or(req.InstanceID, next.InstanceID), cmp.Or(subscription.Rack, next.RackID)
	next.ClientID, next.ClientHost, next.RebalanceTimeoutMs = req.ClientID, req.ClientHost, req.RebalanceTimeoutMillis
	next.Topics, next.Regex = subscription.Topics, new("")
	next.Classic = encodeProtocols(req.SessionTimeoutMillis, keepProtocols(req.Protocols))
	resubscribed := g.putMember(o, cfg, id, next)
	m := g.members[id]
	// A group that is about to become classic leaves the next assignment to its leader.
	downgrades := changesProtocol && g.mayDowngrade(o)
	if !downgrades {
		g.updateTarget(o, cfg)
	}
	g.reconcile(o, m, o.topics.ownership(subscription), resubscribed)
	o.renewSession(g, id, req.SessionTimeoutMillis)
	o.stopTimer(&o.timeoutsOf(g, id).join)
	o.startTimer(&o.timeoutsOf(g, id).sync, req.RebalanceTimeoutMillis)
	if downgrades {
		if classic := g.downgrade(o); classic != nil && g.state() != stateStable {
			classic.prepareRebalance(o, cause{memberReplaced, id, req.Reason})
		}
	}
	return &kmsg.JoinGroupResponse{MemberID: id, Generation: m.epoch, ProtocolType: new(consumerProtocolType), Protocol: &req.Protocols[0].Name}
}

func (g *consumerGroup) checkClassicJoin(cfg *ConsumerConfig, id string, req *JoinRequest) error {
	if !cfg.Upgrade && !cfg.Downgrade {
		return kerr.InconsistentGroupProtocol
	}
	if err := g.checkCapacity(cfg.MaxSize, id, req.InstanceID); err != nil {
		return err
	}
	// The classic members must share a protocol, in case the group becomes classic again.
	shared := func(p kmsg.JoinGroupRequestProtocol) bool { return g.protocols[p.Name] == g.classicMembers }
	if req.ProtocolType != consumerProtocolType || !slices.ContainsFunc(req.Protocols, shared) {
		return kerr.InconsistentGroupProtocol
	}
	if req.InstanceID != nil && req.MemberID != "" {
		_, err := g.findMember(id, req.InstanceID)
		return err
	}
	return nil
}

func (g *consumerGroup) findClassicMember(id string, instanceID *string, generation int32) (*consumerMember, error) {
	m, err := g.findMember(id, instanceID)
	switch {
	case err != nil:
		return nil, err
	case m.Classic == nil:
		return nil, kerr.UnknownMemberID
	case m.epoch != generation:
		return nil, kerr.IllegalGeneration
	}
	return m, nil
}

func (g *consumerGroup) syncAsClassic(o *op, req *kmsg.SyncGroupRequest) *kmsg.SyncGroupResponse {
	m, err := g.findClassicMember(req.MemberID, req.InstanceID, req.Generation)
	if err != nil {
		return syncError(err)
	}
	chosen := m.Classic.Protocols[0]
	if req.ProtocolType != nil && *req.ProtocolType != consumerProtocolType || req.Protocol != nil && *req.Protocol != chosen.Name {
		return syncError(kerr.InconsistentGroupProtocol)
	}
	// A member with partitions to revoke is behind too, but needs its assignment to catch up.
	if m.epoch < g.target.Epoch && m.state != memberUnrevoked {
		return syncError(g.requestRejoin(o, m))
	}
	o.stopTimer(&o.timeoutsOf(g, m.id).sync)
	o.renewSession(g, m.id, m.Classic.SessionTimeoutMs)
	return &kmsg.SyncGroupResponse{
		ProtocolType: req.ProtocolType, Protocol: req.Protocol,
		MemberAssignment: o.topics.encodeAssignment(m.assigned.sorted(), chosen.Subscription),
	}
}

func (g *consumerGroup) heartbeatAsClassic(o *op, req *kmsg.HeartbeatRequest) error {
	m, err := g.findClassicMember(req.MemberID, req.InstanceID, req.Generation)
	if err != nil {
		return err
	}
	o.renewSession(g, m.id, m.Classic.SessionTimeoutMs)
	if g.classicMembers == len(g.members) {
		// No ConsumerGroupHeartbeat will arrive to keep the target up to date.
		g.advanceEpoch(o, cause{})
		g.updateTarget(o, new(o.env.Consumer(g.id)))
	}
	blocked := func(p topicpartition.Key) bool { return g.isHeldByAnother(m, p) }
	if m.epoch < g.target.Epoch || m.state == memberUnrevoked ||
		m.state == memberUnreleased && !slices.ContainsFunc(g.targets[m.id], blocked) {
		return g.requestRejoin(o, m)
	}
	return nil
}

// requestRejoin returns the error that makes a classic member rejoin, and starts its deadline.
func (g *consumerGroup) requestRejoin(o *op, m *consumerMember) error {
	if join := &o.timeoutsOf(g, m.id).join; !join.Scheduled() {
		o.startTimer(join, m.RebalanceTimeoutMs)
	}
	return kerr.RebalanceInProgress
}

// leaveAsClassic serves LeaveGroup, with which admin clients remove members of either protocol.
func (g *consumerGroup) leaveAsClassic(o *op, leaving []kmsg.LeaveGroupRequestMember) []kmsg.LeaveGroupResponseMember {
	results := make([]kmsg.LeaveGroupResponseMember, len(leaving))
	var ids []string
	var why cause
	for i, l := range leaving {
		id := l.MemberID
		if holder := g.staticMember(l.InstanceID); holder != nil && id == "" {
			id = holder.id
		}
		_, err := g.findMember(id, l.InstanceID)
		results[i] = kmsg.LeaveGroupResponseMember{MemberID: l.MemberID, InstanceID: l.InstanceID, ErrorCode: codeOf(err)}
		if err == nil {
			ids, why = append(ids, id), cause{memberLeft, id, l.Reason}
		}
	}
	if len(ids) > 0 {
		g.fenceMembers(o, why, sortedSet(ids)...)
	}
	return results
}
