package adminport

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"time"

	"sluice/broker/internal/node"
	"sluice/broker/internal/testctl"
	"sluice/broker/internal/web/diagnostics"
	"sluice/broker/internal/web/guard"
	"sluice/broker/internal/web/route"
)

const resetTimeout = 30 * time.Second

// Dialect is the form of the JSON API.
var Dialect = route.Dialect{Title: "Sluice admin API", Prefix: "/api/v1", ContentType: "application/json", ErrorBody: route.NewProblem}

// Routes is the table of routes under /api/v1.
func (p *Port) Routes() []route.Route {
	routes := slices.Concat(p.controls.Routes(), p.newConsole().Routes())
	routes = append(routes, p.restoreRoute())
	if p.options.Demo != nil {
		routes = append(routes, p.options.Demo.Routes()...)
	}
	return routes
}

// mountRoutes adds the routes outside /api/v1 to those that package admin serves itself.
func (p *Port) mountRoutes(g guard.Guard) {
	p.server.Handle("GET /instance", http.HandlerFunc(p.serveInstance)) // a random id: no cluster data
	// These two name partitions, as the metrics do.
	p.server.Handle("GET /can-stop", http.HandlerFunc(p.serveCanStop))
	p.server.Handle("GET /in-sync", http.HandlerFunc(p.serveInSync))
	p.server.Handle("GET /v1/brokers", http.HandlerFunc(p.serveRedpandaBrokers))
	p.server.Handle("GET /v1/cluster/health_overview", http.HandlerFunc(p.serveRedpandaHealth))
	p.server.Handle(diagnostics.Pattern, g.Require(guard.Read, p.diagnostics()))
	p.server.Handle("POST /reset", g.Require(guard.Destroy, http.HandlerFunc(p.serveReset)))
	p.server.Handle("GET /reset/preview", g.Require(guard.Destroy, http.HandlerFunc(p.servePreviewReset)))
	g.MountSessions(p.server.Handle)
	p.newConsole().Mount(p.server.Handle)
}

// scrapeHandler serves the metrics of one run of the node.
type scrapeHandler struct {
	node *node.Node
	http.Handler
}

func (p *Port) serveMetrics(w http.ResponseWriter, r *http.Request) {
	n, handler := p.slot.Node(), p.scrape.Load()
	if handler == nil || handler.node != n {
		handler = &scrapeHandler{n, n.Metrics().Handler()}
		p.scrape.Store(handler)
	}
	handler.ServeHTTP(w, r)
}

func (p *Port) serveInstance(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(map[string]string{"id": p.slot.InstanceID()}) // fails only if the caller is gone
}

func (p *Port) servePreviewReset(w http.ResponseWriter, _ *http.Request) {
	topics, err := p.controls.PreviewReset(p.slot)
	if err != nil {
		refuseReset(w, err)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(map[string][]string{"topics": topics}) // fails only if the caller is gone
}

func refuseReset(w http.ResponseWriter, err error) {
	status := http.StatusServiceUnavailable
	if errors.Is(err, testctl.ErrResetRefused) {
		status = http.StatusForbidden
	}
	http.Error(w, err.Error(), status)
}

func (p *Port) serveReset(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Origin") != "" || r.Header.Get("Sec-Fetch-Site") != "" {
		// Stricter than the guard: no page of this origin uses the route.
		http.Error(w, "a web page may not reset a broker", http.StatusForbidden)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), resetTimeout)
	defer cancel()
	if err := p.controls.Reset(ctx, p.slot); err != nil {
		refuseReset(w, err)
		return
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	_, _ = io.WriteString(w, "reset\n")
}
