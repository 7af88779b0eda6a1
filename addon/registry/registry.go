// Package registry serves Confluent's Schema Registry API (docs/guides/schemas.md).
//
// The server stores nothing. Package store gives it the latest catalog and writes its changes, so any
// broker can serve any request. This package authenticates the caller, applies the ACLs and speaks HTTP.
//
// Concurrency: each request runs on its own goroutine. Only a few parse or compare schemas at a time,
// so that costly schemas cannot take the processors from Kafka clients.
package registry

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"runtime"

	"go.uber.org/zap"

	"sluice/addon/registry/schema/format"
	"sluice/addon/registry/store"
	"sluice/broker/api/refusal"
	"sluice/broker/config"
	"sluice/broker/security/audit"
	"sluice/broker/security/authn"
	"sluice/broker/security/authz"
	"sluice/broker/web"
	"sluice/broker/web/login"
	"sluice/internal/memory"
	"sluice/protocol/ext/idepoch"
)

// PortName names the registry in logs, metrics and the audit log.
const PortName = "schema-registry"

// Options are the dependencies of a Server.
type Options struct {
	Store   *store.Store
	Schemas *format.Cache
	Config  func() *config.Broker
	IDEpoch func() idepoch.Epoch
	// Mirror names a mirror that copies schemas into the registry, or returns "". It may be nil.
	Mirror        func() string
	Authenticator *authn.Authenticator
	Authorizer    *authz.Authorizer // nil allows everything
	Audit         *audit.Log        // may be nil
	Refusals      *refusal.Log      // may be nil
	// TLS returns the TLS of a Kafka listener, or nil.
	TLS                func(listener string) *tls.Config
	MaxConnections     int
	Memory             *memory.Accountant // nil is no limit
	Responded          func(status int)
	ClusterID, Version string
	Log                *zap.Logger
}

// Server is the registry of one run of a node.
type Server struct {
	Options
	http   *web.Server
	logins *login.Checker

	// stopping ends with Shutdown, and so do the requests that wait for the log.
	stopping context.Context
	stop     context.CancelFunc

	working chan struct{} // holds a token for each request that is parsing or comparing
}

// New returns a server that owns listener, unless it fails. Serve starts it.
func New(listener net.Listener, o Options) (*Server, error) {
	name := o.Config().SchemaRegistryListenerName()
	accounts, found := login.SelectListener(o.Config(), name)
	if !found {
		return nil, fmt.Errorf("sluice.schema.registry.listener.name=%s: this node has no such listener", name)
	}
	s := &Server{Options: o, working: make(chan struct{}, max(2, runtime.GOMAXPROCS(0)/2))}
	s.stopping, s.stop = context.WithCancel(context.Background())
	s.logins = login.NewChecker(login.Options{
		Port: PortName, Listener: accounts, Config: o.Config,
		Authenticator: func() (*authn.Authenticator, bool) { return o.Authenticator, true }, // Serve follows the node's start
	})
	s.http = web.NewServer(web.Options{
		Name: PortName, Listener: listener, Handler: s, Log: o.Log,
		TLS: o.TLS(accounts.Name), MaxConnections: o.MaxConnections, Responded: o.Responded,
		ConnectionMemory: o.Memory.Pool(memory.Connections),
	})
	return s, nil
}

// Addr returns the bound address.
func (s *Server) Addr() net.Addr { return s.http.Addr() }

// Serve starts serving in the background, and loading the schemas. The broker must already serve
// Kafka clients.
func (s *Server) Serve() {
	s.Store.Refresh()
	s.http.Serve()
}

// Shutdown waits for the requests in progress until ctx ends. It may be called again, and without Serve.
func (s *Server) Shutdown(ctx context.Context) error {
	grace := context.AfterFunc(ctx, s.stop)
	defer grace()
	defer s.stop()
	return s.http.Shutdown(ctx)
}
