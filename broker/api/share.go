package api

import (
	"cmp"
	"errors"
	"slices"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/config"
	"sluice/broker/coordinator/group"
	"sluice/broker/share"
	"sluice/broker/share/delivery"
	"sluice/broker/share/persister"
	"sluice/broker/testhook/target"
	"sluice/internal/auth/acl"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
	"sluice/replication/partition"
)

// maxShareMemberID is the length of the longest member ID of a share group, in characters.
const maxShareMemberID = 36

func (h *Handlers) shareGroupsEnabled(c *pipeline.Context) bool {
	return h.Shares != nil && c.Offers(group.ShareFeature)
}

// checkShareMember performs the first checks of a request from a share consumer.
func (h *Handlers) checkShareMember(c *pipeline.Context, groupID, memberID *string) error {
	switch {
	case !h.shareGroupsEnabled(c):
		return kerr.UnsupportedVersion
	case groupID == nil || memberID == nil || *memberID == "" || utf8.RuneCountInString(*memberID) > maxShareMemberID:
		return kerr.InvalidRequest
	}
	return nil
}

// checkShareGroup performs the first checks of an administrative request.
func (h *Handlers) checkShareGroup(c *pipeline.Context, op acl.Operation, groupID string) error {
	switch {
	case !h.shareGroupsEnabled(c):
		return kerr.UnsupportedVersion
	case !c.Authorize(op, acl.Group, groupID):
		return kerr.GroupAuthorizationFailed
	case groupID == "":
		return kerr.InvalidGroupID
	}
	return nil
}

// requireSharePartition checks the right to fetch or acknowledge, then applies an injected fault.
// Sessions do not cache the result.
func requireSharePartition(c *pipeline.Context, id topicpartition.Key) error {
	return cmp.Or(c.RequireTopicID(acl.Read, id.TopicID), c.InjectedShareError(id))
}

// sharePart is one partition of a ShareFetch or ShareAcknowledge request and its response.
type sharePart struct {
	share.Fetched
	acks    []delivery.Ack // they alias the request, so acknowledge clears them
	saved   <-chan error   // set if acknowledge applied them
	ackErr  error
	hadAcks bool // the request acknowledges records of the partition
}

// shareParts holds each partition once, grouped by topic in order of first use.
type shareParts struct {
	topics  [][]*sharePart
	byTopic map[uuid.UUID]int
	byID    map[topicpartition.Key]*sharePart
}

func (s *shareParts) get(id topicpartition.Key) *sharePart {
	if s.byID == nil {
		s.byID = map[topicpartition.Key]*sharePart{}
		s.byTopic = map[uuid.UUID]int{}
	}
	if s.byID[id] == nil {
		i, known := s.byTopic[id.TopicID]
		if !known {
			i = len(s.topics)
			s.byTopic[id.TopicID] = i
			s.topics = append(s.topics, nil)
		}
		s.byID[id] = &sharePart{Key: id}
		s.topics[i] = append(s.topics[i], s.byID[id])
	}
	return s.byID[id]
}

func (p *sharePart) addAck(first, last int64, types []int8) {
	p.hadAcks = true
	p.acks = append(p.acks, delivery.Ack{First: first, Last: last, Types: types})
}

// acknowledge applies the acknowledgements. It runs on the connection's reader, to keep their order.
func (s *shareParts) acknowledge(c *pipeline.Context, session *share.Session, settings config.ShareDelivery, mayRenew bool) {
	for id, p := range s.byID {
		p.ackErr = requireSharePartition(c, id)
		if p.ackErr == nil {
			_, _, p.ackErr = persister.Locate(c.Node().Controller.Image(), id.TopicID, id.Index)
		}
		if !errors.Is(p.ackErr, kerr.UnknownTopicID) && !delivery.WellFormed(p.acks, mayRenew) {
			p.ackErr = kerr.InvalidRequest
		}
		if p.ackErr == nil && len(p.acks) > 0 {
			p.saved = session.Acknowledge(settings, id, p.acks)
		}
		p.acks = nil
	}
}

// awaitSaved waits for the outcome of acknowledge.
func (s *shareParts) awaitSaved() {
	for _, p := range s.byID {
		if p.saved != nil {
			p.ackErr = <-p.saved
		}
	}
}

// leaderHint returns the partition's leader if err says that it has moved, and adds its address.
func leaderHint(c *pipeline.Context, id topicpartition.Key, err error, nodes *[]kmsg.ShareFetchResponseNodeEndpoint) (leader, epoch int32) {
	if !errors.Is(err, kerr.NotLeaderForPartition) {
		return 0, 0
	}
	image := c.Node().Controller.Image()
	_, at, err := persister.Locate(image, id.TopicID, id.Index)
	if err != nil {
		return -1, -1
	}
	leader = int32(at.Leader)
	listed := slices.ContainsFunc(*nodes, func(n kmsg.ShareFetchResponseNodeEndpoint) bool { return n.NodeID == leader })
	if endpoint, rack, ok := c.LeaderAddress(image, partition.BrokerID(leader)); ok && !listed && at.Leader != c.Node().NodeID {
		*nodes = append(*nodes, kmsg.ShareFetchResponseNodeEndpoint{NodeID: leader, Host: endpoint.Host, Port: int32(endpoint.Port), Rack: rack})
	}
	return leader, int32(at.LeaderEpoch)
}

// shareSessionTargets returns the partitions of a ShareFetch's session, which the request need not repeat.
func (h *Handlers) shareSessionTargets(c *pipeline.Context, request kmsg.Request) (targets []target.Target) {
	r, isShareFetch := request.(*kmsg.ShareFetchRequest)
	if !isShareFetch || h.checkShareMember(c, r.GroupID, r.MemberID) != nil {
		return nil
	}
	for _, id := range h.Shares.SessionPartitions(*r.GroupID, *r.MemberID) {
		targets = append(targets, target.Target{Group: *r.GroupID, Topic: h.TopicName(id.TopicID), Partition: id.Index})
	}
	return targets
}
