// Package web is the base of a node's HTTP listeners: TLS, limits, metrics and shutdown, and what a
// request shows about its sender. It knows no route and writes no body, because each API has its own
// content types and error bodies. Failures are errors with a status (Errorf), which the API renders.
//
// The packages below it build on each other: login checks credentials, guard decides who may do
// what, and route serves a table of JSON routes behind a guard.
package web

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"sync"
	"time"

	"go.uber.org/zap"

	"sluice/internal/memory"
)

// Limits on a client of any listener. Those on bodies belong to the routes.
const (
	headerTimeout = 5 * time.Second
	readTimeout   = 10 * time.Second
	writeTimeout  = 60 * time.Second // a large response over a slow link
	idleTimeout   = 2 * time.Minute
	headerBytes   = 80 << 10 // an access token may have 64 KiB
)

// Options configure a Server.
type Options struct {
	Name     string // in logs, such as "admin"
	Listener net.Listener
	Handler  http.Handler
	Log      *zap.Logger
	// TLS, if set, makes the port accept HTTPS as well as HTTP.
	TLS *tls.Config
	// MaxConnections limits open connections; a further one evicts another or is closed. 0 is no limit.
	MaxConnections int
	// ConnectionMemory, if set, is charged for each connection. While it is full, the same happens.
	ConnectionMemory *memory.Pool
	// HealthChecks marks a port whose new connections matter more than its open ones.
	HealthChecks bool
	// Responded, if set, is called with the status of each request that Handler has finished.
	Responded func(status int)
}

// Server serves HTTP on one listener.
type Server struct {
	name     string
	listener net.Listener
	http     *http.Server
	log      *zap.Logger
	serving  sync.WaitGroup // the goroutine that Serve starts
}

// NewServer returns a server that owns o.Listener. Serve starts it.
func NewServer(o Options) *Server {
	s := &Server{name: o.Name, listener: o.Listener, log: o.Log}
	s.http = &http.Server{
		Handler:           o.Handler,
		ReadHeaderTimeout: headerTimeout,
		ReadTimeout:       readTimeout,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    headerBytes,
		ErrorLog:          zap.NewStdLog(o.Log),
		ConnState:         newAdmission(o).follow,
	}
	if o.Responded != nil {
		s.http.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			o.Responded(ServeAndObserve(o.Handler, w, r))
		})
	}
	if o.TLS != nil {
		s.acceptTLS(o.TLS)
	}
	return s
}

// Addr returns the bound address.
func (s *Server) Addr() net.Addr { return s.listener.Addr() }

// Serve starts serving in the background.
func (s *Server) Serve() {
	s.serving.Go(func() {
		if err := s.http.Serve(s.listener); !errors.Is(err, http.ErrServerClosed) {
			s.log.Error(s.name+" server failed", zap.Error(err))
		}
	})
}

// Shutdown stops accepting connections and waits for in-flight requests. If ctx ends first, it
// aborts them.
func (s *Server) Shutdown(ctx context.Context) error {
	err := s.http.Shutdown(ctx)
	if err != nil {
		s.http.Close()
	}
	s.listener.Close() // http.Server closes it only after Serve
	s.serving.Wait()
	return err
}
