// Package api lists the Kafka APIs in table.go, and has a handler for each in the file with its key. A
// handler validates the request, calls the interfaces of package backend, and fills in the response in
// request order. Package pipeline takes every request to its handler. Produce, Fetch and the calls between
// nodes have packages of their own.
//
// Invariants: the table is the only list of served APIs and versions. Handlers own no storage
// and read no config by its string key.
//
// Concurrency: Handlers is safe for concurrent use. A handler starts on the caller's goroutine,
// normally a connection's reader, where it may take locks and do disk I/O. To wait for a commit,
// a timer or another node, it returns a pending Reply and completes it from any goroutine. A
// response that grows with the cluster first waits for its memory; see pipeline/response_memory.go.
//
// Programs that embed Sluice should use package broker instead.
package api

import (
	"context"
	"crypto/rand"
	"sync"
	"time"

	"sluice/broker/api/autocreate"
	"sluice/broker/api/fetch"
	"sluice/broker/api/nodecall"
	"sluice/broker/api/pipeline"
	"sluice/broker/api/produce"
	"sluice/broker/backend"
	"sluice/broker/config"
	"sluice/broker/delayed"
	"sluice/broker/fetchsession"
	"sluice/broker/metrics/telemetry"
	"sluice/broker/peer/noderpc"
	"sluice/broker/share"
	"sluice/broker/share/shareadmin"
	"sluice/broker/testhook/cleared"
	"sluice/broker/txnflow"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/ext/report"
	"sluice/replication/metadata"
)

// Deps holds what the handlers need besides their Node.
type Deps struct {
	TopicConfig func(topic string) *config.Topic // current snapshot, including broker defaults

	KRaftVersion func() int16       // finalized kraft.version; nil means 0
	Quorum       backend.Quorum     // controller listeners only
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

	// TopicPeers checks that other brokers serve a new topic. If nil, CreateTopics does not wait.
	TopicPeers backend.Peers
	// Share groups are disabled if these are nil.
	Shares       *share.Leader
	ShareStates  backend.ShareStates
	ShareOffsets *shareadmin.Offsets

	// SchemaValidator checks the records of topics with schema validation. If nil, those take none.
	SchemaValidator *backend.SchemaValidator

	// CheckSSL validates the certificates that a config change names. It may be nil.
	CheckSSL func(next *config.Broker) error
	// ProducerIDs is shared with the transaction coordinator. If nil, New creates one.
	ProducerIDs *txnflow.ProducerIDs

	// DisconnectGraceMs is sluice.group.disconnect.grace.ms.
	DisconnectGraceMs int64

	// Cleared belongs to the test controls. It may be nil.
	Cleared *cleared.Set

	// Reports are what DescribeConfigs tells about this node besides its configs. May be nil.
	Reports report.Table
	// Calls serves the methods of package noderpc that need no request handler. May be nil.
	Calls noderpc.Table

	// Telemetry takes the metrics that clients push. If nil, New creates one.
	Telemetry *telemetry.Service

	// Pulse serves noderpc.Pulse, and must not block. It is nil if fast failover is off.
	Pulse func(payload []byte) ([]byte, error)

	// AppendedAt follows each noderpc.AppendAt that has been committed or has timed out. It must not block.
	AppendedAt func(topic string)
	// Uptime is how long the node has been serving clients. May be nil.
	Uptime func() time.Duration
	// NewCluster reports whether no topic existed when the node began to serve clients. May be nil.
	NewCluster func() bool
}

// Handlers has one method per API, in the file NN_name.go. It is a server.Dispatcher.
type Handlers struct {
	*pipeline.Pipeline
	Deps
	producing *produce.Handler
	fetching  *fetch.Handler
	callee    *nodecall.Handler

	topicLists       topicLists
	txns             *txnflow.Router
	markers          txnflow.CheckedWriter
	queues           txnflow.ProducerQueues
	streamsTopics    autocreate.StreamsTopics
	creationLog      autocreate.Log
	groupConnections sync.Map // has each groupConnection as a key, from watchMember until it closes
}

// New returns the handlers for the node's kind of listener.
func New(node pipeline.Node, deps Deps) *Handlers {
	h := &Handlers{Pipeline: pipeline.NewPipeline(node), Deps: deps}
	h.creationLog = autocreate.NewLog(h.Log)
	if h.Deleted == nil {
		h.Deleted = new(autocreate.DeletedTopics)
	}
	if h.Telemetry == nil {
		h.Telemetry = telemetry.New(telemetry.Options{Image: h.currentImage, Clock: h.Clock, Random: rand.Reader})
	}
	h.initTransactions()
	h.route()
	return h
}

// route gives the pipeline its table.
func (h *Handlers) route() {
	h.producing, h.fetching = h.newProduceHandler(), h.newFetchHandler()
	h.callee = &nodecall.Handler{
		Pipeline: h.Pipeline, Calls: h.Calls, Pulse: h.Pulse, Produce: h.producing, Shares: h.Shares,
		ShareOffsets: h.ShareOffsets, AppendedAt: h.AppendedAt,
	}
	h.Route(h.rows(), pipeline.Hooks{
		BeforeForward: h.awaitBrokers, AfterForward: h.awaitCreatedTopics, ImpliedTargets: h.shareSessionTargets, Withheld: h.producing.Withheld,
	})
}

// initTransactions connects the handlers to package txnflow. It passes closures because callers
// may assign the exported fields of h between New and the first request.
func (h *Handlers) initTransactions() {
	image := h.currentImage
	if h.ProducerIDs == nil {
		h.ProducerIDs = &txnflow.ProducerIDs{
			NodeID: h.NodeID, Image: image, Channel: backend.ChannelFunc(h.ToController), Log: h.Log,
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
		JoinFailed:  func(topic string) { h.Traffic(topic).VerificationFailed() },
		CreateTopic: func() error { return h.topicCreator().CreateInternal(context.Background(), owntopic.Transactions) },
	}
}

func (h *Handlers) topicCreator() autocreate.Creator {
	return autocreate.Creator{
		Config: h.Config, Controller: h.Controller, Channel: backend.ChannelFunc(h.ToController),
		Replicas: h.Replicas, Waiting: h.Waiting, Deleted: h.Deleted, Log: h.creationLog, Uptime: h.Uptime, NewCluster: h.NewCluster,
	}
}

// Stop completes every waiting Fetch with the data available and keeps later ones from waiting, so
// that shutdown can drain the requests in flight.
func (h *Handlers) Stop() {
	h.EndWaits()
	h.Waiting.Recheck()
}
