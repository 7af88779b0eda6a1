package pipeline

import (
	"cmp"
	"context"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/broker/api/refusal"
	"sluice/broker/backend"
	"sluice/broker/config"
	"sluice/broker/metrics"
	"sluice/broker/metrics/activity"
	"sluice/broker/security/audit"
	"sluice/broker/security/authn"
	"sluice/broker/security/authz"
	"sluice/broker/security/quota"
	"sluice/broker/testhook/fault"
	"sluice/broker/testhook/fetching"
	"sluice/broker/testhook/target"
	"sluice/broker/testhook/trace"
	"sluice/internal/auth/acl"
	"sluice/internal/clock"
	"sluice/internal/memory"
	"sluice/protocol/kafkaversion"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

// Node is what every request needs of the node that serves it.
type Node struct {
	Kind   ListenerKind // selects the APIs to serve; 0 means BrokerListener
	NodeID metadata.BrokerID
	Log    *zap.Logger
	NowMs  func() int64 // wall clock in Unix milliseconds
	// Clock schedules timers. If nil, NewPipeline uses the system clock.
	Clock      clock.Clock
	Config     func() *config.Broker // current snapshot
	Metrics    *metrics.Broker
	Controller backend.Controller
	Channel    backend.Channel // nil: use Controller directly and never forward
	// ControllerVersion returns the newest version of an API that the active controller serves. It may be nil.
	ControllerVersion func(key int16) (version int16, known bool)

	// Kafka is the release whose APIs and features clients get. If nil, they get all.
	Kafka *kafkaversion.Broker
	// SetupDone is closed once the nodes of this process have registered and the set-up file is
	// applied. It is nil if there is nothing to wait for.
	SetupDone <-chan struct{}

	// Responses is the memory of the responses that grow with the cluster. If nil, it is unlimited.
	Responses *memory.Pool
	// Memory limits waiting requests and new partitions. It may be nil.
	Memory *memory.Accountant

	// Quotas throttles clients. If nil, there are no quotas.
	Quotas *quota.Enforcer
	// SASL authenticates connections. If nil, all clients are anonymous.
	SASL *authn.Authenticator
	// Authorizer enforces ACLs. If nil, everything is allowed.
	Authorizer *authz.Authorizer
	// Audit records administrative changes. It may be nil.
	Audit *audit.Log

	// Refusals records the errors that clients could miss. May be nil.
	Refusals *refusal.Log
	// Activity feeds the console's live view. May be nil.
	Activity *activity.Monitor
	// These belong to the test controls. They may be nil.
	Faults   *fault.Set
	Fetching *fetching.Set
	Trace    *trace.Hub
}

// Hooks are the steps of the stages that need a handler's knowledge. All are required.
type Hooks struct {
	// BeforeForward may delay a request to the controller, and AfterForward its response.
	BeforeForward func(ctx context.Context, request kmsg.Request)
	AfterForward  func(c *Context, request kmsg.Request, response kmsg.Response)
	// ImpliedTargets returns the partitions that a request concerns without naming them.
	ImpliedTargets func(c *Context, request kmsg.Request) []target.Target
	// Withheld reports the records that an injected fault keeps from the handler.
	Withheld func(c *Context, topic *kmsg.ProduceRequestTopic, part kmsg.ProduceRequestTopicPartition)
}

// Pipeline takes each request of one kind of listener to its handler.
type Pipeline struct {
	Node
	hooks            Hooks
	stages           []stage
	table            index
	controllerTable  index                            // serves Call and Envelope
	responseBytes    [privateKeySlot + 1]atomic.Int32 // last response size per key, to size the next buffer
	controllerLogins controllerLogins
	stopping         atomic.Bool
	stopped          chan struct{} // closed when stopping is set
}

// NewPipeline returns a pipeline that serves nothing until Route has been called.
func NewPipeline(node Node) *Pipeline {
	node.Log = cmp.Or(node.Log, zap.NewNop())
	node.Kind = cmp.Or(node.Kind, BrokerListener)
	node.Clock = clock.OrSystem(node.Clock)
	h := &Pipeline{Node: node, stages: stages, stopped: make(chan struct{})}
	h.controllerLogins.unprivileged = acl.Unprivileged{}
	return h
}

// Route sets the APIs. It must precede the first request.
func (h *Pipeline) Route(rows []Row, hooks Hooks) {
	h.table, h.controllerTable, h.hooks = indexRows(rows, h.Kind), indexRows(rows, ControllerListener), hooks
}

// EndWaits ends the waits of the stages, and tells the handlers through Stopping to begin none.
func (h *Pipeline) EndWaits() {
	if !h.stopping.Swap(true) {
		close(h.stopped)
	}
}

// Stopping reports whether EndWaits has been called.
func (h *Pipeline) Stopping() bool { return h.stopping.Load() }

// TopicOverrides returns the configs that are set for a topic.
func (h *Node) TopicOverrides(name string) map[string]string {
	return h.Controller.Image().Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: name})
}

// TopicName returns the name of the topic with an id, or "".
func (h *Node) TopicName(id [16]byte) string {
	if t, ok := h.Controller.Image().TopicByID(uuid.UUID(id)); ok {
		return t.Name
	}
	return ""
}

// TopicLabel returns the name of a topic that a request gives by name or by ID, or "" for an unknown ID.
func (h *Node) TopicLabel(name string, id [16]byte) string {
	if name != "" {
		return name
	}
	return h.TopicName(id)
}

// Traffic returns a topic's metrics, or nil, which records nothing, if the topic does not exist.
func (h *Node) Traffic(topic string) *metrics.Topic {
	if t := h.Metrics.Topic(topic); t != nil {
		return t
	}
	if _, exists := h.Controller.Image().Topic(topic); !exists {
		return nil
	}
	return h.Metrics.AddTopic(topic)
}
