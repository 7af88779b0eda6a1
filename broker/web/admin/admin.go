// Package admin is a node's HTTP server. It serves health, readiness, version and metrics, and the
// routes that other packages mount.
package admin

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"runtime"

	"go.uber.org/zap"

	"sluice/broker/web"
)

// bodyBytes limits the bodies outside Options.API. A login may carry an access token of 64 KiB.
const bodyBytes = 80 << 10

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
	// MaxConnections limits open connections; a further one evicts another or is closed. 0 is no limit.
	MaxConnections int
	// API serves the paths under /api/ and enforces its own body limits. May be nil.
	API http.Handler
	// Responded is called with the status of each finished request. May be nil.
	Responded func(status int)
}

// Version is the response of /version.
type Version struct {
	Version string `json:"version"`
	Go      string `json:"go"`
	Kafka   string `json:"kafka"` // the Kafka release whose protocol is implemented
}

// Server serves the admin port.
type Server struct {
	web *web.Server
	mux *http.ServeMux // every route but those of Options.API
}

// New returns a server. Serve starts it.
func New(o Options) *Server {
	mux := monitoringRoutes(o)
	handler := http.MaxBytesHandler(mux, bodyBytes)
	if o.API != nil {
		root := http.NewServeMux()
		root.Handle("/", handler)
		root.Handle("/api/", o.API)
		handler = root
	}
	if o.Middleware != nil {
		handler = o.Middleware(handler)
	}
	return &Server{mux: mux, web: web.NewServer(web.Options{
		Name: "admin", Listener: o.Listener, Handler: handler, Log: cmp.Or(o.Log, zap.NewNop()),
		TLS: o.TLS, MaxConnections: o.MaxConnections, HealthChecks: true, Responded: o.Responded,
	})}
}

func monitoringRoutes(o Options) *http.ServeMux {
	version := o.Version
	version.Go = cmp.Or(version.Go, runtime.Version())
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { plain(w, http.StatusOK, "ok") })
	mux.HandleFunc("GET /ready", func(w http.ResponseWriter, _ *http.Request) {
		if o.Ready != nil {
			if err := o.Ready(); err != nil {
				plain(w, http.StatusServiceUnavailable, err.Error())
				return
			}
		}
		plain(w, http.StatusOK, "ready")
	})
	// Redpanda's route. Its status is 200 throughout; 503 here also serves checks that ignore the body.
	mux.HandleFunc("GET /v1/status/ready", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Cache-Control", "no-store")
		status := "ready"
		if o.Ready != nil && o.Ready() != nil {
			status = "booting"
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		fmt.Fprintf(w, `{"status":%q}`, status)
	})
	mux.HandleFunc("GET /version", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(version)
	})
	if o.Metrics != nil {
		mux.Handle("GET /metrics", o.Metrics)
	}
	return mux
}

// Handle mounts a handler. It must be called before Serve.
func (s *Server) Handle(pattern string, handler http.Handler) { s.mux.Handle(pattern, handler) }

// Addr returns the bound address.
func (s *Server) Addr() net.Addr { return s.web.Addr() }

// Serve starts serving in the background.
func (s *Server) Serve() { s.web.Serve() }

// Shutdown stops accepting connections and waits for in-flight requests. If ctx ends first, it
// aborts them.
func (s *Server) Shutdown(ctx context.Context) error { return s.web.Shutdown(ctx) }

func plain(w http.ResponseWriter, status int, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	fmt.Fprintln(w, text)
}
