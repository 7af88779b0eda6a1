package group

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/logrecord"
	"sluice/protocol/topicpartition"
)

// Conversions to and from the consumer protocol that JoinGroup and SyncGroup carry as bytes.

// maxEmbeddedVersion is the latest version of the embedded subscription and assignment.
const maxEmbeddedVersion = 3

// parseSubscription decodes a classic member's subscription and sorts its topics.
func parseSubscription(b []byte) (*kmsg.ConsumerMemberMetadata, bool) {
	var s kmsg.ConsumerMemberMetadata
	if s.ReadFrom(b) != nil || s.Version < 0 || len(s.Topics) > maxSubscribedTopics {
		return nil, false
	}
	s.Topics = sortedSet(s.Topics)
	if s.Rack != nil && *s.Rack == "" {
		s.Rack = nil
	}
	return &s, true
}

// ownership is never nil: a member that lists no partitions has revoked them all before joining.
func (t *Topics) ownership(s *kmsg.ConsumerMemberMetadata) ownership {
	owned := ownership{}
	for _, listed := range s.OwnedPartitions {
		if topic, ok := t.ByName(listed.Topic); ok {
			owned = append(owned, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: topic.ID, Partitions: listed.Partitions})
		}
	}
	return owned
}

// encodeAssignment encodes sorted partitions in the version of the member's subscription.
func (t *Topics) encodeAssignment(sorted []topicpartition.Key, subscription []byte) []byte {
	r := reader{b: subscription}
	a := kmsg.ConsumerMemberAssignment{Version: min(max(r.int16(), 0), maxEmbeddedVersion)}
	for _, topic := range t.named(sorted) {
		a.Topics = append(a.Topics, kmsg.ConsumerMemberAssignmentTopic{Topic: topic.Topic, Partitions: topic.Partitions})
	}
	return a.AppendTo(nil)
}

// decodeAssignment returns the partitions of existing topics, as assigned at epoch.
func (t *Topics) decodeAssignment(a *kmsg.ConsumerMemberAssignment, epoch int32) partitionEpochs {
	var topics []logrecord.AssignedTopic
	for _, listed := range a.Topics {
		if topic, ok := t.ByName(listed.Topic); ok {
			topics = append(topics, logrecord.AssignedTopic{ID: topic.ID, Partitions: listed.Partitions})
		}
	}
	return decodeEpochs(topics, epoch)
}

func encodeProtocols(sessionTimeoutMs int32, protocols []protocol) *logrecord.ClassicMember {
	c := &logrecord.ClassicMember{SessionTimeoutMs: sessionTimeoutMs}
	for _, p := range protocols {
		c.Protocols = append(c.Protocols, logrecord.ClassicProtocol{Name: p.name, Subscription: p.metadata})
	}
	return c
}

func decodeProtocols(c *logrecord.ClassicMember) []protocol {
	offered := make([]kmsg.JoinGroupRequestProtocol, len(c.Protocols))
	for i, p := range c.Protocols {
		offered[i] = kmsg.JoinGroupRequestProtocol{Name: p.Name, Metadata: p.Subscription}
	}
	return keepProtocols(offered)
}
