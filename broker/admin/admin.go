// Package admin is a node's HTTP server. It serves health, readiness, version and metrics, and the
// routes that other packages mount.
package admin

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"runtime"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
)

// Limits on an HTTP client.
const (
	headerTimeout = 5 * time.Second
	readTimeout   = 10 * time.Second
	writeTimeout  = 60 * time.Second // a large scrape over a slow link
	idleTimeout   = 2 * time.Minute
	// An access token may have 64 KiB, and arrives in a header or in the body of a login.
	headerBytes = 80 << 10
	bodyBytes   = 80 << 10
)

// Options configure a Server.
type Options struct {
	Listener net.Listener
	Metrics  http.Handler // for /metrics
	// Ready returns why the broker cannot serve clients, or nil.
	Ready   func() error
	Version Version
	Log     *zap.Logger
	// TLS, if set, makes the port accept HTTPS as well as HTTP.
	TLS *tls.Config
	// Middleware wraps all routes. May be nil.
	Middleware func(http.Handler) http.Handler
	// MaxConnections limits open connections; further ones are closed on arrival. 0 is no limit.
	MaxConnections int
	// API serves the paths under /api/ and enforces its own body limits. May be nil.
	API http.Handler
}

// Version is the response of /version.
type Version struct {
	Version string `json:"version"`
	Go      string `json:"go"`
	Kafka   string `json:"kafka"` // the Kafka release whose protocol is implemented
}

// Server serves the admin port.
type Server struct {
	listener net.Listener
	http     *http.Server
	mux      *http.ServeMux
	log      *zap.Logger
	done     chan struct{}
	serving  atomic.Bool
}

// New returns a server. Serve starts it.
func New(o Options) *Server {
	s := &Server{listener: o.Listener, mux: http.NewServeMux(), log: o.Log, done: make(chan struct{})}
	if s.log == nil {
		s.log = zap.NewNop()
	}
	s.http = &http.Server{
		Handler:           http.MaxBytesHandler(s.mux, bodyBytes),
		ReadHeaderTimeout: headerTimeout,
		ReadTimeout:       readTimeout,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    headerBytes,
		ErrorLog:          zap.NewStdLog(s.log),
	}
	if o.API != nil {
		root := http.NewServeMux()
		root.Handle("/", s.http.Handler)
		root.Handle("/api/", o.API)
		s.http.Handler = root
	}
	if o.Middleware != nil {
		s.http.Handler = o.Middleware(s.http.Handler)
	}
	if o.TLS != nil {
		s.acceptTLS(o.TLS)
	}
	if o.MaxConnections > 0 {
		s.http.ConnState = limitConnections(o.MaxConnections)
	}
	if o.Version.Go == "" {
		o.Version.Go = runtime.Version()
	}
	s.mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { plain(w, http.StatusOK, "ok") })
	s.mux.HandleFunc("GET /ready", func(w http.ResponseWriter, _ *http.Request) {
		if o.Ready != nil {
			if err := o.Ready(); err != nil {
				plain(w, http.StatusServiceUnavailable, err.Error())
				return
			}
		}
		plain(w, http.StatusOK, "ready")
	})
	s.mux.HandleFunc("GET /version", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(o.Version)
	})
	if o.Metrics != nil {
		s.mux.Handle("GET /metrics", o.Metrics)
	}
	return s
}

func limitConnections(limit int) func(net.Conn, http.ConnState) {
	var open atomic.Int64
	return func(conn net.Conn, state http.ConnState) {
		switch state {
		case http.StateNew:
			if open.Add(1) > int64(limit) {
				_ = conn.Close()
			}
		case http.StateClosed, http.StateHijacked:
			open.Add(-1)
		}
	}
}

// Handle mounts a handler. It must be called before Serve.
func (s *Server) Handle(pattern string, handler http.Handler) { s.mux.Handle(pattern, handler) }

// Addr returns the bound address.
func (s *Server) Addr() net.Addr { return s.listener.Addr() }

// Serve starts serving in the background.
func (s *Server) Serve() {
	s.serving.Store(true)
	go func() {
		defer close(s.done)
		if err := s.http.Serve(s.listener); !errors.Is(err, http.ErrServerClosed) {
			s.log.Error("admin server failed", zap.Error(err))
		}
	}()
}

// Shutdown stops accepting connections and waits for in-flight requests. If ctx ends first, it
// aborts them.
func (s *Server) Shutdown(ctx context.Context) error {
	err := s.http.Shutdown(ctx)
	if err != nil {
		s.http.Close()
	}
	s.listener.Close() // http.Server closes it only after Serve
	if s.serving.Load() {
		<-s.done
	}
	return err
}

func plain(w http.ResponseWriter, status int, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	fmt.Fprintln(w, text)
}
