// Package api holds one handler per Kafka API, the table that lists them, and the pipeline that
// takes every request to its handler. A handler validates the request, calls the interfaces of
// package backend, and fills in the response in request order.
//
// Invariants: the table is the only list of served APIs and versions. Handlers own no storage
// and read no config by its string key.
//
// Concurrency: Handlers is safe for concurrent use. A handler starts on the caller's goroutine,
// normally a connection's reader, where it may take locks and do disk I/O. To wait for a commit,
// a timer or another node, it returns a pending Reply and completes it from any goroutine. A
// response that grows with the cluster first waits for its memory; see response_memory.go.
//
// Programs that embed Sluice should use package broker instead.
package api

import (
	"cmp"
	"context"
	"crypto/rand"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"sluice/broker/config"
	"sluice/broker/delayed"
	"sluice/broker/fetchsession"
	"sluice/broker/metrics"
	"sluice/internal/auth/acl"
	"sluice/internal/base/clock"
	"sluice/internal/base/memory"
	"sluice/internal/broker/activity"
	"sluice/internal/broker/autocreate"
	"sluice/internal/broker/backend"
	"sluice/internal/broker/peer/noderpc"
	"sluice/internal/broker/refusal"
	"sluice/internal/broker/security/audit"
	"sluice/internal/broker/security/authn"
	"sluice/internal/broker/security/authz"
	"sluice/internal/broker/security/quota"
	"sluice/internal/broker/share"
	"sluice/internal/broker/share/shareadmin"
	"sluice/internal/broker/telemetry"
	"sluice/internal/broker/testhook/cleared"
	"sluice/internal/broker/testhook/fault"
	"sluice/internal/broker/testhook/fetching"
	"sluice/internal/broker/testhook/trace"
	"sluice/internal/broker/txnflow"
	"sluice/internal/contract/kafkaversion"
	"sluice/internal/contract/owntopic"
	"sluice/internal/contract/report"
	"sluice/replication/metadata"
)

// Deps holds the dependencies of the handlers. Package broker supplies the concrete types.
type Deps struct {
	Kind        ListenerKind // selects the APIs to serve; 0 means BrokerListener
	NodeID      metadata.BrokerID
	Log         *zap.Logger
	NowMs       func() int64                     // wall clock in Unix milliseconds
	Config      func() *config.Broker            // current snapshot
	TopicConfig func(topic string) *config.Topic // current snapshot, including broker defaults
	Metrics     *metrics.Broker

	Controller   backend.Controller
	KRaftVersion func() int16       // finalized kraft.version; nil means 0
	Quorum       backend.Quorum     // controller listeners only
	Channel      backend.Channel    // nil: use Controller directly and never forward
	Features     []metadata.Feature // supported by this build
	Peers        backend.Peers      // nil if there are no other brokers
	Replicas     backend.Replicas
	// These hold requests back while a new leader looks for a loss.
	ProducerChecks backend.ProducerChecks
	OffsetChecks   backend.OffsetChecks
	Waiting        *delayed.Purgatory
	Sessions       *fetchsession.Cache
	Listeners      backend.Listeners
	Deleted        *autocreate.DeletedTopics // optional
	Groups         backend.Groups
	Transactions   backend.Transactions
	LogLevels      backend.LogLevels // nil: clients cannot read or set log levels

	// Kafka is the release whose APIs and features clients get. If nil, they get all.
	Kafka *kafkaversion.Broker

	// TopicPeers checks that other brokers serve a new topic. If nil, CreateTopics does not wait.
	TopicPeers backend.Peers
	// Share groups are disabled if these are nil.
	Shares       *share.Leader
	ShareStates  backend.ShareStates
	ShareOffsets *shareadmin.Offsets

	// SchemaValidator checks the records of topics with schema validation. If nil, those take none.
	SchemaValidator *backend.SchemaValidator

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
	// CheckSSL validates the certificates that a config change names. It may be nil.
	CheckSSL func(next *config.Broker) error
	// ProducerIDs is shared with the transaction coordinator. If nil, New creates one.
	ProducerIDs *txnflow.ProducerIDs
	// Clock schedules timers. If nil, New uses the system clock.
	Clock clock.Clock

	// DisconnectGraceMs is sluice.group.disconnect.grace.ms.
	DisconnectGraceMs int64

	// These belong to the test controls. They may be nil.
	Cleared  *cleared.Set
	Faults   *fault.Set
	Fetching *fetching.Set
	Trace    *trace.Hub

	// Refusals records the errors that clients could miss. May be nil.
	Refusals *refusal.Log

	// Activity feeds the console's live view. May be nil.
	Activity *activity.Monitor

	// Reports are what DescribeConfigs tells about this node besides its configs. May be nil.
	Reports report.Table
	// Calls serves the methods of package noderpc that need no request handler. May be nil.
	Calls noderpc.Table

	// Telemetry takes the metrics that clients push. If nil, New creates one.
	Telemetry *telemetry.Service

	// SetupDone is closed once the nodes of this process have registered and the set-up file is
	// applied. It is nil if there is nothing to wait for.
	SetupDone <-chan struct{}

	// Pulse serves noderpc.Pulse, and must not block. It is nil on a broker's listeners, and if fast
	// failover is off.
	Pulse func(payload []byte) ([]byte, error)

	// AppendedAt follows each noderpc.AppendAt that has been committed or has timed out. It may be nil,
	// and must not block.
	AppendedAt func(topic string)
	// Uptime is how long the node has been serving clients. May be nil.
	Uptime func() time.Duration
	// NewCluster reports whether no topic existed when the node began to serve clients. May be nil.
	NewCluster func() bool
}

// Handlers has one method per API, in the file NN_name.go.
type Handlers struct {
	Deps
	stages             []stage
	table              index
	controllerTable    index // serves Call and Envelope
	topicLists         topicLists
	responseBytes      [privateKeySlot + 1]atomic.Int32 // last response size per key, to size the next buffer
	txns               *txnflow.Router
	markers            txnflow.CheckedWriter
	queues             txnflow.ProducerQueues
	refused            refusedBatches
	conditionalAppends conditionalAppends
	controllerLogins   controllerLogins
	streamsTopics      autocreate.StreamsTopics
	creationLog        autocreate.Log
	groupConnections   sync.Map // has each groupConnection as a key, from watchMember until it closes
	stopping           atomic.Bool
	stopped            chan struct{} // closed when stopping is set
}

// New returns the handlers for the listener kind in deps.
func New(deps Deps) *Handlers {
	deps.Log = cmp.Or(deps.Log, zap.NewNop())
	if deps.Deleted == nil {
		deps.Deleted = new(autocreate.DeletedTopics)
	}
	deps.Kind = cmp.Or(deps.Kind, BrokerListener)
	deps.Clock = clock.OrSystem(deps.Clock)
	h := &Handlers{
		Deps: deps, stages: stages, stopped: make(chan struct{}), creationLog: autocreate.NewLog(deps.Log),
		table: indexRows(rows, deps.Kind), controllerTable: indexRows(rows, ControllerListener),
	}
	h.controllerLogins.unprivileged = acl.Unprivileged{}
	if h.Telemetry == nil {
		image := func() *metadata.Image { return h.Controller.Image() }
		h.Telemetry = telemetry.New(telemetry.Options{Image: image, Clock: h.Clock, Random: rand.Reader})
	}
	h.initTransactions()
	return h
}

// initTransactions connects the handlers to package txnflow. It passes closures because callers
// may assign the exported fields of h between New and the first request.
func (h *Handlers) initTransactions() {
	image := func() *metadata.Image { return h.Controller.Image() }
	if h.ProducerIDs == nil {
		h.ProducerIDs = &txnflow.ProducerIDs{
			NodeID: h.NodeID, Image: image, Channel: backend.ChannelFunc(h.channel), Log: h.Log,
		}
	}
	h.markers.Checks = h.ProducerChecks
	h.markers.MarkerWriter = &txnflow.MarkerWriter{
		NodeID: h.NodeID, Replicas: h.Replicas, Groups: h.Groups, Transactions: h.Transactions,
		Waiting: h.Waiting, Image: image, NowMs: h.NowMs, Log: h.Log,
	}
	h.txns = &txnflow.Router{
		NodeID: h.NodeID, Image: image, ProducerIDs: h.ProducerIDs, Clock: h.Clock,
		Config:      func() *config.Broker { return h.Config() },
		Local:       func() backend.Transactions { return h.Transactions },
		Peers:       func() backend.Peers { return h.Peers },
		NowMs:       func() int64 { return h.NowMs() },
		JoinFailed:  func(topic string) { h.traffic(topic).VerificationFailed() },
		CreateTopic: func() error { return h.topicCreator().CreateInternal(context.Background(), owntopic.Transactions) },
	}
}

func (h *Handlers) topicCreator() autocreate.Creator {
	return autocreate.Creator{
		Config: h.Config, Controller: h.Controller, Channel: backend.ChannelFunc(h.channel),
		Replicas: h.Replicas, Waiting: h.Waiting, Deleted: h.Deleted, Log: h.creationLog, Uptime: h.Uptime, NewCluster: h.NewCluster,
	}
}

// Stop completes every waiting Fetch with the data available and keeps later ones from waiting, so
// that shutdown can drain the requests in flight.
func (h *Handlers) Stop() {
	if !h.stopping.Swap(true) {
		close(h.stopped)
	}
	h.Waiting.Recheck()
}

// traffic returns a topic's metrics, or nil, which records nothing, if the topic does not exist.
func (h *Handlers) traffic(topic string) *metrics.Topic {
	if t := h.Metrics.Topic(topic); t != nil {
		return t
	}
	if _, exists := h.Controller.Image().Topic(topic); !exists {
		return nil
	}
	return h.Metrics.AddTopic(topic)
}
