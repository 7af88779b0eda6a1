package api

// Metadata (key 3): brokers, topics, partitions and their leaders.
//
// Versions 0–13: 1 adds the controller, racks and internal topics, and distinguishes all topics
// (null) from none (empty), which 0 cannot; 2 the cluster id; 3 the throttle time; 4 lets the
// client forbid the creation of topics; 5 offline replicas; 6 distinguishes a leader without this
// listener from one that is gone; 7 leader epochs; 8 authorized operations; 9 is flexible; 10 topic
// ids in the response (KIP-516); 11 drops the cluster's operations; 12 topics by id; 13 a top-level
// error (KIP-1102).
//
// Auto-creation completes before the response, which includes the new leader. The first request
// after a deletion reports the topic as missing. As in Kafka, duplicate topics are returned once.
//
// Differences from Apache Kafka:
//   - Kafka returns UNKNOWN_TOPIC_OR_PARTITION to the request that triggers auto-creation.
//   - Topics are in request order, or sorted by name; Kafka uses hash order.
//   - The controller id is the active controller if that is a broker; Kafka picks any live broker.
//   - If all brokers are fenced, the response lists this one; Kafka lists none.

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/internal/auth/acl"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

func (h *Handlers) metadata(c *pipeline.Context, request *kmsg.MetadataRequest) pipeline.Reply {
	if !validMetadataRequest(request) {
		return pipeline.Respond(metadataError(request, kerr.InvalidRequest))
	}
	if hasNullTopicName(request) {
		return pipeline.Respond(metadataError(request, kerr.UnknownServerError))
	}
	if c.ReservesResponses() {
		if reply, handled := h.reserveMetadata(c, request); handled {
			return reply
		}
	}
	if h.autoCreates(request) {
		if missing := h.missingTopics(c, request); len(missing) > 0 {
			return c.Async(func() kmsg.Response {
				h.topicCreatorFor(c).Create(c, missing, c.ClientID)
				return h.metadataResponse(c, request)
			})
		}
	}
	return pipeline.Respond(h.metadataResponse(c, request))
}

// reserveMetadata waits for the memory of a large response, unless it can respond with a shared one.
func (h *Handlers) reserveMetadata(c *pipeline.Context, request *kmsg.MetadataRequest) (reply pipeline.Reply, handled bool) {
	bytes := metadataBytes(h.Controller.Image(), request)
	if bytes <= pipeline.SmallResponseBytes {
		return pipeline.Reply{}, false
	}
	if m := h.newMetadataBuilder(c, request); m.sharesTopics(request) {
		return h.sharedMetadata(&m, request, bytes), true
	}
	if err := c.ReserveResponse(bytes); err != nil {
		return pipeline.Hangup(err.Error()), true
	}
	return pipeline.Reply{}, false
}

func asksForAllTopics(request *kmsg.MetadataRequest) bool {
	return request.Topics == nil || request.Version == 0 && len(request.Topics) == 0
}

func (h *Handlers) autoCreates(request *kmsg.MetadataRequest) bool {
	return h.Config().AutoCreateTopicsEnable && allowsCreation(request)
}

func allowsCreation(request *kmsg.MetadataRequest) bool {
	return request.Version < 4 || request.AllowAutoTopicCreation
}

// mayAutoCreate does not audit a denial: addByName does, if the topic is missing.
func mayAutoCreate(c *pipeline.Context, topic string) bool {
	return c.May(acl.Describe, acl.Topic, topic) && (c.MayCluster(acl.Create) || c.May(acl.Create, acl.Topic, topic))
}

func validMetadataRequest(request *kmsg.MetadataRequest) bool {
	for i := range request.Topics {
		t := &request.Topics[i]
		if request.Version < 12 && (t.Topic == nil || t.TopicID != [16]byte{}) {
			return false
		}
	}
	return true
}

// hasNullTopicName reports whether a request by name has a null topic name, which Kafka also rejects.
func hasNullTopicName(request *kmsg.MetadataRequest) bool {
	return !usesTopicIDs(request) && slices.ContainsFunc(request.Topics, func(t kmsg.MetadataRequestTopic) bool { return t.Topic == nil })
}

// metadataError fails every topic of a request with the same error.
func metadataError(request *kmsg.MetadataRequest, code *kerr.Error) *kmsg.MetadataResponse {
	response := kmsg.NewPtrMetadataResponse()
	response.ErrorCode = code.Code
	for i := range request.Topics {
		name := request.Topics[i].Topic
		if name == nil {
			name = new(string)
		}
		t := kmsg.NewMetadataResponseTopic()
		t.ErrorCode, t.Topic, t.TopicID = code.Code, name, request.Topics[i].TopicID
		response.Topics = append(response.Topics, t)
	}
	return response
}

// usesTopicIDs reports whether the request uses topic ids, in which case names are ignored.
func usesTopicIDs(request *kmsg.MetadataRequest) bool {
	for i := range request.Topics {
		if request.Topics[i].TopicID != [16]byte{} {
			return true
		}
	}
	return false
}

// missingTopics returns the topics of a request that should be created automatically.
func (h *Handlers) missingTopics(c *pipeline.Context, request *kmsg.MetadataRequest) []string {
	if len(request.Topics) == 0 || usesTopicIDs(request) {
		return nil
	}
	creator := h.topicCreator()
	var missing []string
	for i := range request.Topics {
		if name := request.Topics[i].Topic; name != nil && mayAutoCreate(c, *name) && creator.ShouldCreate(*name) {
			missing = append(missing, *name)
		}
	}
	return missing
}

func (h *Handlers) newMetadataBuilder(c *pipeline.Context, request *kmsg.MetadataRequest) metadataBuilder {
	return metadataBuilder{
		clusterView: h.clusterView(c), version: request.Version, context: c,
		withOperations: request.IncludeTopicAuthorizedOperations, autoCreate: h.autoCreates(request),
	}
}

func (m *metadataBuilder) withoutTopics(request *kmsg.MetadataRequest) *kmsg.MetadataResponse {
	response := kmsg.NewPtrMetadataResponse()
	response.Version = m.version
	for b := range m.image.Brokers() {
		if host, port, ok := m.endpoint(b); ok && !b.Fenced {
			out := kmsg.MetadataResponseBroker{NodeID: int32(b.ID), Host: host, Port: port}
			if b.Rack != "" {
				out.Rack = &b.Rack
			}
			response.Brokers = append(response.Brokers, out)
		}
	}
	// Given an empty list, librdkafka forgets every address and never connects again (its issue 5301).
	// The controller ID -1 still shows that no broker is alive.
	if len(response.Brokers) == 0 && m.reached && !m.relayed {
		response.Brokers = []kmsg.MetadataResponseBroker{{NodeID: int32(m.node), Host: m.host, Port: m.port}}
	}
	clusterID := m.image.ClusterID()
	response.ClusterID = &clusterID
	response.ControllerID = m.controller()
	response.AuthorizedOperations = m.context.Operations(request.IncludeClusterAuthorizedOperations, acl.Cluster, acl.ClusterName)
	return response
}

func (h *Handlers) metadataResponse(c *pipeline.Context, request *kmsg.MetadataRequest) *kmsg.MetadataResponse {
	m := h.newMetadataBuilder(c, request)
	response := m.withoutTopics(request)
	switch {
	case asksForAllTopics(request):
		m.reserve(m.image.TopicCount())
		for t := range m.image.Topics() {
			if c.May(acl.Describe, acl.Topic, t.Name) {
				m.add(t)
			}
		}
	case usesTopicIDs(request):
		m.addByID(request)
	default:
		m.addByName(request)
	}
	response.Topics = m.topics
	return response
}

// metadataBuilder gathers the topics of one response.
type metadataBuilder struct {
	clusterView
	version        int16
	context        *pipeline.Context
	withOperations bool
	autoCreate     bool
	topics         []kmsg.MetadataResponseTopic
	ids            []int32 // unused backing array for replica lists
}

func (m *metadataBuilder) operations(topic string) int32 {
	return m.context.Operations(m.withOperations, acl.Topic, topic)
}

func (m *metadataBuilder) reserve(topics int) {
	m.topics = make([]kmsg.MetadataResponseTopic, 0, topics)
}

func (m *metadataBuilder) addByID(request *kmsg.MetadataRequest) {
	seen := make(map[uuid.UUID]bool, len(request.Topics))
	for i := range request.Topics {
		id := uuid.UUID(request.Topics[i].TopicID)
		if id.IsZero() || seen[id] {
			continue
		}
		seen[id] = true
		err := m.context.RequireTopicID(acl.Describe, id)
		if t, exists := m.image.TopicByID(id); exists && err == nil {
			m.add(t)
			continue
		}
		code := cmp.Or(m.context.Code(err), kerr.UnknownTopicID.Code)
		m.topics = append(m.topics, kmsg.MetadataResponseTopic{ErrorCode: code, TopicID: id, AuthorizedOperations: pipeline.OperationsOmitted})
	}
}

func (m *metadataBuilder) addByName(request *kmsg.MetadataRequest) {
	m.reserve(len(request.Topics))
	seen := make(map[string]bool, len(request.Topics))
	for i := range request.Topics {
		name := request.Topics[i].Topic
		if seen[*name] {
			continue
		}
		seen[*name] = true
		t, exists := m.image.Topic(*name)
		if !m.context.Authorize(acl.Describe, acl.Topic, *name) || !exists && m.autoCreate && !authorizeCreate(m.context, *name) {
			m.reportRefusedTopic(request, *name, kerr.TopicAuthorizationFailed.Code)
			m.topics = append(m.topics, kmsg.MetadataResponseTopic{ErrorCode: kerr.TopicAuthorizationFailed.Code, Topic: name, AuthorizedOperations: pipeline.OperationsOmitted})
			continue
		}
		if exists {
			m.add(t)
			continue
		}
		code := kerr.UnknownTopicOrPartition.Code
		if metadata.ValidateTopicName(*name) != nil {
			code = kerr.InvalidTopicException.Code
		}
		m.reportRefusedTopic(request, *name, code)
		m.topics = append(m.topics, kmsg.MetadataResponseTopic{ErrorCode: code, Topic: name, IsInternal: owntopic.IsCoordinated(*name), AuthorizedOperations: m.operations(*name)})
	}
}

func (m *metadataBuilder) add(t *metadata.Topic) {
	out := kmsg.MetadataResponseTopic{
		Topic: &t.Name, TopicID: t.ID, IsInternal: owntopic.IsCoordinated(t.Name), AuthorizedOperations: m.operations(t.Name),
		Partitions: make([]kmsg.MetadataResponseTopicPartition, len(t.Partitions)),
	}
	for i := range t.Partitions {
		p, answer := &t.Partitions[i], &out.Partitions[i]
		answer.Partition, answer.Leader, answer.LeaderEpoch = int32(i), int32(p.Leader), int32(p.LeaderEpoch)
		answer.Replicas, answer.ISR, answer.OfflineReplicas = m.list(p.Replicas), m.list(p.ISR), m.offlineReplicas(p)
		if reachable, registered := m.leader(p.Leader); !reachable {
			answer.Leader, answer.ErrorCode = -1, kerr.LeaderNotAvailable.Code
			if registered && m.version >= 6 {
				answer.ErrorCode = kerr.ListenerNotFound.Code
			}
		} else if len(answer.Replicas) < len(p.Replicas) || len(answer.ISR) < len(p.ISR) {
			answer.ErrorCode = kerr.ReplicaNotAvailable.Code
		}
	}
	m.topics = append(m.topics, out)
}

// list converts broker ids for the response. Version 0 clients expect only live brokers.
func (m *metadataBuilder) list(brokers []metadata.BrokerID) []int32 {
	out := m.allocateIDs(len(brokers))
	for _, id := range brokers {
		if m.version > 0 || m.alive(id) {
			out = append(out, int32(id))
		}
	}
	return out
}

func (m *metadataBuilder) offlineReplicas(p *metadata.Partition) []int32 {
	var out []int32
	for i := range p.Replicas {
		if m.offline(p, i) {
			out = append(out, int32(p.Replicas[i]))
		}
	}
	return out
}

// idsPerAllocation is how many broker ids are allocated together. A response with many partitions
// has many short replica lists.
const idsPerAllocation = 1024

// allocateIDs returns an empty list with capacity n.
func (m *metadataBuilder) allocateIDs(n int) []int32 {
	if n > len(m.ids) {
		m.ids = make([]int32, max(n, idsPerAllocation))
	}
	out := m.ids[:0:n]
	m.ids = m.ids[n:]
	return out
}
