// Package sqs serves the JSON and Query protocols of Amazon SQS on a broker's queues (docs/guides/sqs.md).
//
// The endpoint stores nothing. A queue's attributes and tags are the configs of its share group, which it
// reads from this node's metadata. Messages go to their partition's leader as calls of package jobcall,
// and changes to queues are Kafka requests of a local client. Both run as the caller, so the brokers apply
// its ACLs and quotas. The endpoint itself authorizes only what it reveals from the metadata, and the move
// tasks, which are in the services' state. Any broker can thus serve any request, with a receipt handle
// from any other.
//
// Concurrency: each request runs on its own goroutine, and so does each move task (see Movers).
package sqs

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"

	"go.uber.org/zap"

	"sluice/broker/config"
	"sluice/broker/peer/localclient"
	"sluice/broker/peer/topiclog"
	"sluice/broker/security/audit"
	"sluice/broker/security/authn"
	"sluice/broker/security/authz"
	"sluice/broker/web"
	"sluice/broker/web/login"
	"sluice/internal/clock"
	"sluice/internal/memory"
	"sluice/protocol/record"
	"sluice/replication/metadata"
)

// portName names the endpoint in logs, metrics and the audit log.
const portName = "sqs"

// clientID is the client ID of the endpoint's requests, for quotas.
const clientID = "sluice-sqs"

// Options are the dependencies of a Server.
type Options struct {
	NodeID        int32
	Dev           bool           // the dev profile applies
	Static        *config.Broker // chooses the listener, as it does for the admin port
	Config        func() *config.Broker
	Image         func() *metadata.Image
	CatchUp       func(context.Context) error      // that of service.Options
	InCluster     func() bool                      // that of addon.Broker
	ProducerID    func() (record.ProducerID, bool) // that of addon.Broker
	Expiring      *ExpiringKey
	Brokers       *localclient.Brokers
	State         func() *topiclog.Table
	Audit         *audit.Log
	Authenticator *authn.Authenticator
	Authorizer    *authz.Authorizer // nil allows everything
	// TLS returns the TLS of a Kafka listener, or nil.
	TLS            func(listener string) *tls.Config
	MaxConnections int
	Memory         *memory.Accountant // nil is no limit
	// SetupDone closes once the set-up file is applied, perhaps by another node. It may be nil without one.
	SetupDone <-chan struct{}
	Responded func(status int)
	Clock     clock.Clock
	// QueueClock is the share partitions' clock, which `sluice clock advance` moves.
	QueueClock clock.Clock
	Log        *zap.Logger
}

// Server is the endpoint of one run of a node.
type Server struct {
	Options
	http   *web.Server
	logins *login.Checker
	queues queueCache

	// stopping ends with Shutdown. Long polls and retries end with it.
	stopping context.Context
	stop     context.CancelFunc

	responses responseBudget
	changing  changes
	pauses    pauses
	producers producers
}

// New returns a server that owns listener, unless it fails. Serve starts it.
func New(listener net.Listener, o Options) (*Server, error) {
	accounts, err := accountsOf(o.Static)
	if err != nil {
		return nil, err
	}
	s := &Server{Options: o}
	s.stopping, s.stop = context.WithCancel(context.Background())
	s.logins = login.NewChecker(login.Options{
		Port: portName, Listener: accounts, Config: o.Config,
		Authenticator: func() (*authn.Authenticator, bool) { return o.Authenticator, true }, // Serve follows the node's start
	})
	s.http = web.NewServer(web.Options{
		Name: portName, Listener: listener, Handler: s, Log: o.Log,
		TLS: o.TLS(accounts.Name), MaxConnections: o.MaxConnections, Responded: o.Responded,
		ConnectionMemory: o.Memory.Pool(memory.Connections),
	})
	return s, nil
}

// accountsOf returns the Kafka listener whose logins and TLS the endpoint shares.
func accountsOf(c *config.Broker) (config.Listener, error) {
	name := c.SQSListenerName()
	accounts, found := login.SelectListener(c, name)
	if !found {
		return accounts, fmt.Errorf("sluice.sqs.listener.name=%s: this node has no such listener", name)
	}
	return accounts, nil
}

// Addr returns the bound address.
func (s *Server) Addr() net.Addr { return s.http.Addr() }

// Serve starts serving in the background. The broker must already serve Kafka clients.
func (s *Server) Serve() { s.http.Serve() }

// Shutdown ends the long polls, and waits for the other requests until ctx ends. It may be called again,
// and without Serve.
func (s *Server) Shutdown(ctx context.Context) error {
	s.stop()
	return s.http.Shutdown(ctx)
}
