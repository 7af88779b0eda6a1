package group

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/logrecord"
)

// The member epochs with which a heartbeat joins or leaves a group.
const (
	joinEpoch        = 0
	leaveEpoch       = -1
	staticLeaveEpoch = -2 // the member will return under the same instance ID
)

// unchangedTimeout is the rebalance timeout of a heartbeat that does not set one.
const unchangedTimeout = -1

// firstClientMemberID is the first ConsumerGroupHeartbeat version in which clients choose their ID.
const firstClientMemberID = 1

// maxSubscribedTopics limits the topic names in one member's subscription.
const maxSubscribedTopics = 100_000

// ConsumerHeartbeatRequest is a ConsumerGroupHeartbeat request and its sender.
type ConsumerHeartbeatRequest struct {
	*kmsg.ConsumerGroupHeartbeatRequest
	ClientID    string
	ClientHost  string
	NewMemberID string // a random ID, used if the request has none

	Viewer TopicViewer // nil lets regexes match every topic
	// UserGroups is a digest of the groups of the sender's login, on which the Viewer's answers depend.
	UserGroups uint32
}

// Refusal returns the error response to an invalid request, or nil. It needs no group state, so
// the caller runs it before it queues the request for the machine.
func (r *ConsumerHeartbeatRequest) Refusal(assignors []string) *kmsg.ConsumerGroupHeartbeatResponse {
	if problem := r.problem(); problem != "" {
		return heartbeatError(errorf(kerr.InvalidRequest, "%s", problem))
	}
	if r.ServerAssignor != nil && !slices.Contains(assignors, *r.ServerAssignor) {
		return heartbeatError(errorf(kerr.UnsupportedAssignor, "ServerAssignor %s is not supported. Supported assignors: %s.",
			*r.ServerAssignor, strings.Join(assignors, ", ")))
	}
	if r.SubscribedTopicRegex != nil && r.MemberEpoch >= joinEpoch {
		if err := validateRegex(*r.SubscribedTopicRegex); err != nil {
			return heartbeatError(err)
		}
	}
	return nil
}

func (r *ConsumerHeartbeatRequest) problem() string {
	joins := r.MemberEpoch == joinEpoch
	switch {
	case isBlank(&r.MemberID) && (r.Version >= firstClientMemberID || r.MemberEpoch > joinEpoch || r.MemberEpoch == leaveEpoch):
		return "MemberId can't be empty."
	case isBlank(&r.Group):
		return "GroupId can't be empty."
	case isBlank(r.InstanceID):
		return "InstanceId can't be empty."
	case isBlank(r.RackID):
		return "RackId can't be empty."
	case joins && r.RebalanceTimeoutMillis == unchangedTimeout:
		return "RebalanceTimeoutMs must be provided in first request."
	case joins && (r.Topics == nil || len(r.Topics) > 0):
		return "TopicPartitions must be empty when (re-)joining."
	case joins && r.SubscribedTopicNames == nil && r.SubscribedTopicRegex == nil:
		return "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining."
	case r.MemberEpoch == staticLeaveEpoch && r.InstanceID == nil:
		return "InstanceId can't be null."
	case r.MemberEpoch < staticLeaveEpoch:
		return "MemberEpoch is invalid."
	case len(r.SubscribedTopicNames) > maxSubscribedTopics:
		return fmt.Sprintf("SubscribedTopicNames has more than %d topics.", maxSubscribedTopics)
	}
	return ""
}

// isBlank reports whether s is set and has nothing but spaces and control characters.
func isBlank(s *string) bool {
	return s != nil && !strings.ContainsFunc(*s, func(r rune) bool { return r > ' ' })
}

// isFull reports whether the request has every field, as it does on a join and after an error.
func (r *ConsumerHeartbeatRequest) isFull() bool {
	return r.RebalanceTimeoutMillis != unchangedTimeout && r.Topics != nil &&
		(r.SubscribedTopicNames != nil || r.SubscribedTopicRegex != nil)
}

// applyTo overwrites the fields that the request sets.
func (r *ConsumerHeartbeatRequest) applyTo(m logrecord.ConsumerMember) logrecord.ConsumerMember {
	m.ClientID, m.ClientHost, m.Classic = r.ClientID, r.ClientHost, nil
	m.InstanceID = cmp.Or(r.InstanceID, m.InstanceID)
	m.RackID = cmp.Or(r.RackID, m.RackID)
	m.Assignor = cmp.Or(r.ServerAssignor, m.Assignor)
	m.Regex = cmp.Or(r.SubscribedTopicRegex, m.Regex)
	if r.SubscribedTopicNames != nil {
		m.Topics = sortedSet(r.SubscribedTopicNames)
	}
	if r.RebalanceTimeoutMillis != unchangedTimeout {
		m.RebalanceTimeoutMs = r.RebalanceTimeoutMillis
	}
	return m
}

func heartbeatError(err error) *kmsg.ConsumerGroupHeartbeatResponse {
	return &kmsg.ConsumerGroupHeartbeatResponse{ErrorCode: codeOf(err), ErrorMessage: new(err.Error())}
}
