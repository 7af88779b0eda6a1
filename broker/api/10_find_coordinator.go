package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/machine"
	"sluice/broker/coordinator/sharestate"
	"sluice/broker/coordinator/txn"
	"sluice/internal/auth/acl"
	"sluice/protocol/ext/owntopic"
)

// FindCoordinator, versions 0 to 6.
//
//	1   key type, throttle time, error message
//	3   flexible
//	4   several keys (KIP-699)
//	5   TRANSACTION_ABORTABLE (KIP-890)
//	6   share groups (KIP-932)
//
// The coordinator is the leader of the key's partition: in __consumer_offsets for groups (key type
// 0), in __transaction_state for transactional ids (key type 1). Share partitions (key type 2) map
// to __share_group_state. The first request creates the topic.
//
// Differences from Apache Kafka: Kafka fails the request that creates the topic with
// COORDINATOR_NOT_AVAILABLE; Sluice responds once the topic exists.

const (
	coordinatorOfGroup       = 0
	coordinatorOfTransaction = 1
	coordinatorOfShare       = 2
	firstShareCoordinator    = 6 // adds coordinatorOfShare
	firstFindManyCoordinator = 4 // adds multiple keys
	noNodeID                 = -1
)

func (h *Handlers) findCoordinator(c *pipeline.Context, request *kmsg.FindCoordinatorRequest) pipeline.Reply {
	topic := coordinatorTopic(request.CoordinatorType)
	if topic == "" || topic == owntopic.ShareState && (c.Version < firstShareCoordinator || !slices.ContainsFunc(request.CoordinatorKeys, isShareKey)) {
		return pipeline.Respond(h.coordinators(c, request, topic, kerr.InvalidRequest))
	}
	keys := request.CoordinatorKeys
	if c.Version < firstFindManyCoordinator {
		keys = []string{request.CoordinatorKey}
	}
	none := !slices.ContainsFunc(keys, func(key string) bool { return requireCoordinatorKey(c, topic, key) == nil })
	if _, exists := h.Controller.Image().Topic(topic); exists || none {
		return pipeline.Respond(h.coordinators(c, request, topic, nil))
	}
	return c.Async(func() kmsg.Response {
		return h.coordinators(c, request, topic, h.topicCreator().CreateInternal(c, topic))
	})
}

func requireCoordinatorKey(c *pipeline.Context, topic, key string) error {
	switch topic {
	case group.Topic:
		return c.Require(acl.Describe, acl.Group, key)
	case txn.Topic:
		return c.Require(acl.Describe, acl.TransactionalID, key)
	case owntopic.ShareState:
		return c.RequireCluster(acl.ClusterAction)
	}
	return nil // an invalid key type
}

func isShareKey(key string) bool {
	_, ok := sharestate.ParseCoordinatorKey(key)
	return ok
}

// coordinatorTopic returns the internal topic of a coordinator type, or "" for an unknown type.
func coordinatorTopic(coordinatorType int8) string {
	switch coordinatorType {
	case coordinatorOfGroup:
		return group.Topic
	case coordinatorOfTransaction:
		return txn.Topic
	case coordinatorOfShare:
		return owntopic.ShareState
	}
	return ""
}

// coordinators resolves each key, or fails all of them with failed.
func (h *Handlers) coordinators(c *pipeline.Context, request *kmsg.FindCoordinatorRequest, topic string, failed error) *kmsg.FindCoordinatorResponse {
	view := h.clusterView(c)
	response := request.ResponseKind().(*kmsg.FindCoordinatorResponse)
	if c.Version < firstFindManyCoordinator {
		found := h.coordinator(c, &view, topic, request.CoordinatorKey, failed)
		response.NodeID, response.Host, response.Port = found.NodeID, found.Host, found.Port
		response.ErrorCode, response.ErrorMessage = found.ErrorCode, found.ErrorMessage
		if found.ErrorCode == 0 {
			none := "NONE" // as in Kafka for these versions
			response.ErrorMessage = &none
		}
		return response
	}
	response.Coordinators = make([]kmsg.FindCoordinatorResponseCoordinator, len(request.CoordinatorKeys))
	for i, key := range request.CoordinatorKeys {
		response.Coordinators[i] = h.coordinator(c, &view, topic, key, failed)
		response.Coordinators[i].Key = key
	}
	return response
}

// coordinator finds the coordinator of a group or transactional id.
func (h *Handlers) coordinator(c *pipeline.Context, view *clusterView, topicName, key string, failed error) kmsg.FindCoordinatorResponseCoordinator {
	found := kmsg.FindCoordinatorResponseCoordinator{NodeID: noNodeID, Port: noNodeID, ErrorMessage: new(string)}
	if topicName == owntopic.ShareState {
		parsed, ok := sharestate.ParseCoordinatorKey(key)
		if key = sharestate.CoordinatorKey(parsed); !ok {
			failed = kerr.InvalidRequest
		}
	}
	if err := requireCoordinatorKey(c, topicName, key); err != nil {
		found.ErrorCode = c.Code(err)
		if c.Version < firstFindManyCoordinator {
			_, found.ErrorMessage = c.ErrorFor(err)
		}
		return found
	}
	if failed != nil {
		found.ErrorCode, found.ErrorMessage = c.ErrorFor(failed)
		return found
	}
	if topic, ok := view.image.Topic(topicName); ok {
		leader := topic.Partitions[machine.PartitionFor(key, int32(len(topic.Partitions)))].Leader
		if b, known := view.image.Broker(leader); known && !b.Fenced {
			if host, port, reached := view.endpoint(b); reached {
				found.NodeID, found.Host, found.Port = int32(leader), host, port
				return found
			}
		}
	}
	found.ErrorCode, found.ErrorMessage = c.ErrorFor(kerr.CoordinatorNotAvailable)
	return found
}
