package group

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/coordinator/machine"
	"sluice/protocol/topicpartition"
)

// ConsumerHeartbeat joins, leaves or stays in a consumer group. The request must have no Refusal.
func (m *Machine) ConsumerHeartbeat(nowMs int64, req *ConsumerHeartbeatRequest) (*kmsg.ConsumerGroupHeartbeatResponse, machine.Effects) {
	o := m.begin(nowMs)
	handle := o.consumerHeartbeat
	if req.MemberEpoch < joinEpoch {
		handle = o.consumerLeave
	}
	resp, err := handle(req)
	if err != nil {
		o.rollback()
		resp = heartbeatError(m.rejoinIfLost(req.MemberEpoch, err))
	}
	return resp, o.effects
}

func (o *op) consumerHeartbeat(req *ConsumerHeartbeatRequest) (*kmsg.ConsumerGroupHeartbeatResponse, error) {
	cfg := new(o.env.Consumer(req.Group))
	g, err := o.groupForHeartbeat(cfg, req)
	if err != nil {
		return nil, err
	}
	id := cmp.Or(req.MemberID, req.NewMemberID)
	if err := g.admit(o, cfg, id, req); err != nil {
		return nil, err
	}
	g.regexRefresh.viewer = req.Viewer
	if known := g.members[id]; known != nil && known.userGroups != req.UserGroups {
		g.regexRefresh.rightsChanged = true
	}
	regexes := len(g.regexes)
	resubscribed := g.putMember(o, cfg, id, req.applyTo(g.memberRecord(id)))
	if len(g.regexes) > max(regexes, maxGroupRegexes) {
		return nil, errorf(kerr.InvalidRegularExpression, "The group already subscribes to %d regular expressions.", regexes)
	}
	m := g.members[id]
	m.userGroups = req.UserGroups
	g.updateTarget(o, cfg)
	reassigned := g.reconcile(o, m, req.Topics, resubscribed)
	o.renewSession(g, id, cfg.SessionTimeoutMs)

	resp := &kmsg.ConsumerGroupHeartbeatResponse{MemberID: &id, MemberEpoch: m.epoch, HeartbeatIntervalMillis: cfg.HeartbeatIntervalMs}
	if resubscribed && g.isUnresolved(m.regex()) {
		resp.HeartbeatIntervalMillis = min(cfg.HeartbeatIntervalMs, regexHeartbeatMs)
	}
	if reassigned || req.isFull() {
		resp.Assignment = &kmsg.ConsumerGroupHeartbeatResponseAssignment{}
		for _, t := range groupByTopic(m.assigned.sorted()) {
			resp.Assignment.Topics = append(resp.Assignment.Topics,
				kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic{TopicID: t.ID, Partitions: t.Partitions})
		}
	}
	return resp, nil
}

// groupForHeartbeat returns the request's group. A join creates it or converts a classic group.
func (o *op) groupForHeartbeat(cfg *ConsumerConfig, req *ConsumerHeartbeatRequest) (*consumerGroup, error) {
	joins := req.MemberEpoch == joinEpoch
	if joins {
		if err := o.admitMember(req.Group, req.MemberID, req.InstanceID, namesBytes(req.SubscribedTopicNames)); err != nil {
			return nil, err
		}
	}
	switch existing := o.groups[req.Group].(type) {
	case *consumerGroup:
		return existing, nil
	case *classicGroup:
		if !joins {
			return nil, o.errNoGroup(req.Group, typeConsumer)
		}
		if !isEmpty(existing) {
			return existing.upgrade(o, cfg)
		}
	case nil:
		if !joins {
			return nil, errorf(kerr.GroupIDNotFound, "Consumer group %s not found.", req.Group)
		}
	default:
		return nil, o.errNoGroup(req.Group, typeConsumer)
	}
	g := newConsumerGroup(req.Group)
	o.replaceGroup(g.id, g)
	return g, nil
}

// admit checks that the sender may join, or is a member at a valid epoch. A known member may
// always join again: it has been fenced, or the response to its join was lost.
func (g *consumerGroup) admit(o *op, cfg *ConsumerConfig, id string, req *ConsumerHeartbeatRequest) error {
	if err := g.checkCapacity(cfg.MaxSize, id, req.InstanceID); err != nil {
		return err
	}
	if req.MemberEpoch != joinEpoch {
		withinAssignment := func(m *consumerMember) bool {
			unassigned := func(p topicpartition.Key) bool { return !m.assigned.has(p) }
			return !ownership(req.Topics).mayInclude(unassigned)
		}
		return g.checkEpoch(id, req.InstanceID, req.MemberEpoch, withinAssignment)
	}
	old, err := g.predecessor(id, req.InstanceID)
	if old != nil {
		g.succeedStatic(o, old, id)
	}
	return err
}

func (o *op) consumerLeave(req *ConsumerHeartbeatRequest) (*kmsg.ConsumerGroupHeartbeatResponse, error) {
	g := o.consumer(req.Group)
	if g == nil {
		return nil, o.errNoGroup(req.Group, typeConsumer)
	}
	m, err := g.findMember(req.MemberID, req.InstanceID)
	if err != nil {
		return nil, err
	}
	if req.MemberEpoch == staticLeaveEpoch {
		g.suspendStatic(o, m)
	} else {
		g.fenceMembers(o, cause{event: memberLeft, memberID: m.id}, m.id)
	}
	return &kmsg.ConsumerGroupHeartbeatResponse{MemberID: &req.MemberID, MemberEpoch: req.MemberEpoch}, nil
}
