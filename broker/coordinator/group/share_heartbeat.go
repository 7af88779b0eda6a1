package group

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/coordinator/machine"
	"sluice/protocol/logrecord"
)

// eagerHeartbeatMs is the heartbeat interval of an eager group while partitions are initialized.
const eagerHeartbeatMs = 50

// heartbeatGraceMs is how late a live member's heartbeat may be.
const heartbeatGraceMs = 5_000

// ShareHeartbeatRequest is a ShareGroupHeartbeat request and its sender.
type ShareHeartbeatRequest struct {
	*kmsg.ShareGroupHeartbeatRequest
	ClientID   string
	ClientHost string
}

// Validate performs the checks that need no group state.
func (r *ShareHeartbeatRequest) Validate() error {
	switch {
	case isBlank(&r.MemberID):
		return errorf(kerr.InvalidRequest, "MemberId can't be empty.")
	case isBlank(&r.GroupID):
		return errorf(kerr.InvalidRequest, "GroupId can't be empty.")
	case isBlank(r.RackID):
		return errorf(kerr.InvalidRequest, "RackId can't be empty.")
	case r.MemberEpoch == joinEpoch && len(r.SubscribedTopicNames) == 0:
		return errorf(kerr.InvalidRequest, "SubscribedTopicNames must be set in first request.")
	case r.MemberEpoch < leaveEpoch:
		return errorf(kerr.InvalidRequest, "MemberEpoch is invalid.")
	case len(r.SubscribedTopicNames) > maxSubscribedTopics:
		return errorf(kerr.InvalidRequest, "SubscribedTopicNames has more than %d topics.", maxSubscribedTopics)
	}
	return nil
}

// ShareHeartbeat joins, leaves or stays in a share group. The request must be valid. If the group
// subscribes to partitions that have no state yet, it also begins the change that initializes them.
func (m *Machine) ShareHeartbeat(nowMs int64, req *ShareHeartbeatRequest) (*kmsg.ShareGroupHeartbeatResponse, *ShareChange, machine.Effects) {
	o, id := m.begin(nowMs), req.MemberID
	cfg := new(m.env.Share(req.GroupID))
	g, err := o.admitToShare(cfg, req)
	if err != nil {
		o.rollback()
		err = m.rejoinIfLost(req.MemberEpoch, err)
		return &kmsg.ShareGroupHeartbeatResponse{ErrorCode: codeOf(err), ErrorMessage: new(err.Error())}, nil, o.effects
	}
	if req.MemberEpoch == leaveEpoch {
		g.fence(o, cause{event: memberLeft, memberID: id})
		return &kmsg.ShareGroupHeartbeatResponse{MemberID: &id, MemberEpoch: leaveEpoch}, nil, o.effects
	}

	event := g.advanceEpoch(o, cause{event: g.putMember(o, req), memberID: id})
	if cfg.Eager && event == topicsChanged {
		cfg.AssignmentIntervalMs = 0
	}
	g.updateTarget(o, cfg)
	reassigned := g.reconcile(o, cfg, req, event != "")
	o.renewSession(g, id, cfg.SessionTimeoutMs)
	change := g.initializeSubscribed(o)
	if change != nil {
		change.Awaited = cfg.Eager && req.MemberEpoch == joinEpoch
	}

	assigned := g.assignment(id)
	resp := &kmsg.ShareGroupHeartbeatResponse{MemberID: &id, MemberEpoch: assigned.MemberEpoch, HeartbeatIntervalMillis: cfg.HeartbeatIntervalMs}
	if cfg.Eager && g.change != nil {
		resp.HeartbeatIntervalMillis = eagerHeartbeatMs
	}
	if reassigned || req.SubscribedTopicNames != nil {
		resp.Assignment = &kmsg.ShareGroupHeartbeatResponseAssignment{}
		for _, t := range assigned.Topics {
			resp.Assignment.TopicPartitions = append(resp.Assignment.TopicPartitions,
				kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition{TopicID: t.ID, Partitions: t.Partitions})
		}
	}
	return resp, change, o.effects
}

// ShareMemberAliveForMs returns the time until a member's next heartbeat is overdue, which is much sooner than
// the end of its session. It returns 0 after that, and for an unknown member.
func (m *Machine) ShareMemberAliveForMs(nowMs int64, groupID, memberID string) int64 {
	g := m.shareGroups[groupID]
	if g == nil || g.timeouts[memberID] == nil {
		return 0
	}
	cfg := m.env.Share(groupID)
	lastHeartbeatMs := g.timeouts[memberID].session.AtMs() - int64(cfg.SessionTimeoutMs)
	return max(0, lastHeartbeatMs+int64(cfg.HeartbeatIntervalMs)+heartbeatGraceMs-nowMs)
}

// admitToShare returns the group if the sender may join it or is a member at a valid epoch. A known
// member may join again, or use its previous epoch, because a response may have been lost.
func (o *op) admitToShare(cfg *ShareConfig, req *ShareHeartbeatRequest) (*shareGroup, error) {
	epoch, find := req.MemberEpoch, o.share
	if epoch == joinEpoch {
		if err := o.admitMember(req.GroupID, req.MemberID, nil, namesBytes(req.SubscribedTopicNames)); err != nil {
			return nil, err
		}
		find = o.ensureShare
	} else if epoch > joinEpoch && o.groups[req.GroupID] == nil {
		return nil, errorf(kerr.GroupIDNotFound, "Share group %s not found.", req.GroupID)
	}
	g, err := find(req.GroupID)
	if err != nil {
		return nil, err
	}
	const (
		fenced = "The share group member has a %s member epoch (%d) than the one known by the group coordinator (%d)"
		rejoin = ". The member must abandon all its partitions and rejoin."
	)
	switch known, at := g.members[req.MemberID] != nil, g.assignment(req.MemberID); {
	case !known && epoch != leaveEpoch && len(g.members) >= cfg.MaxSize:
		return nil, g.errFull(cfg.MaxSize)
	case !known && epoch != joinEpoch:
		return nil, g.errNoMember(req.MemberID)
	case epoch > at.MemberEpoch:
		return nil, errorf(kerr.FencedMemberEpoch, fenced+rejoin, "greater", epoch, at.MemberEpoch)
	case epoch > joinEpoch && epoch != at.MemberEpoch && epoch != at.PreviousMemberEpoch:
		return nil, errorf(kerr.FencedMemberEpoch, fenced+", and it does not match the previous member epoch (%d)"+rejoin,
			"smaller", epoch, at.MemberEpoch, at.PreviousMemberEpoch)
	}
	return g, nil
}

// putMember adds or updates the sender and returns the event that needs a rebalance, if any.
func (g *shareGroup) putMember(o *op, req *ShareHeartbeatRequest) (event string) {
	before := g.members[req.MemberID]
	next := *cmp.Or(before, &logrecord.ShareMember{})
	next.RackID, next.ClientID, next.ClientHost = cmp.Or(req.RackID, next.RackID), req.ClientID, req.ClientHost
	if req.SubscribedTopicNames != nil {
		next.Topics = sortedSet(req.SubscribedTopicNames)
	}
	if !reflect.DeepEqual(before, &next) {
		o.write(g, logrecord.KeyShareMember, req.MemberID, &next)
	}
	switch {
	case before == nil:
		return memberJoined
	case !slices.Equal(before.Topics, next.Topics):
		return subscriptionChanged
	}
	return ""
}

func (g *shareGroup) fence(o *op, why cause) {
	o.deleteMember(g, why.memberID)
	g.advanceEpoch(o, why)
	if len(g.members) == 0 {
		o.settleEmpty(g, g.current.Epoch)
	}
}
