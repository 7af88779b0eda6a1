package adminport

import (
	"encoding/json"
	"errors"
	"net/http"

	"go.uber.org/zap"

	"sluice/broker/addon"
	"sluice/broker/assembly"
	"sluice/broker/metrics"
	"sluice/broker/node/inspect"
	"sluice/broker/web"
	"sluice/broker/web/diagnostics"
	"sluice/broker/web/guard"
	"sluice/broker/web/route"
	"sluice/replication/metadata"
)

// Dialect is the form of the JSON API.
var Dialect = route.Dialect{Title: "Sluice admin API", Prefix: "/api/v1", ContentType: "application/json", ErrorBody: route.NewProblem}

// openAddons asks each add-on for its part of the port.
func (p *Port) openAddons(g guard.Guard) error {
	port := addon.Port{
		Slot: p.slot.ForAddons(), Guard: g,
		Controls: p.controls.Enabled() == nil, ClockOffsetMs: func() int64 { return p.controls.Clock().OffsetMs },
	}
	for _, d := range p.slot.Options().Addons {
		if d.Admin == nil {
			continue
		}
		a, err := d.Admin(port)
		if err != nil {
			return err
		}
		p.addons = append(p.addons, a)
	}
	return nil
}

// routes is the table of routes under /api/v1.
func (p *Port) routes() []route.Route {
	routes := p.controls.Routes()
	for _, a := range p.addons {
		routes = append(routes, a.Routes...)
	}
	return routes
}

func (p *Port) wrap(handler http.Handler) http.Handler {
	for _, a := range p.addons {
		if a.Wrap != nil {
			handler = a.Wrap(handler)
		}
	}
	return handler
}

// mountRoutes adds the routes outside /api/v1 to those that package admin serves itself.
func (p *Port) mountRoutes(g guard.Guard) {
	p.server.Handle("GET /instance", http.HandlerFunc(p.serveInstance)) // a random id: no cluster data
	// This one and the metrics need no login, and so ask Guard.CheckNames.
	p.server.Handle("GET /in-sync", http.HandlerFunc(p.serveInSync))
	p.server.Handle("GET /v1/brokers", http.HandlerFunc(p.serveRedpandaBrokers))
	p.server.Handle("GET /v1/cluster/health_overview", http.HandlerFunc(p.serveRedpandaHealth))
	p.server.Handle(diagnostics.Pattern, g.Require(guard.Read, p.diagnostics()))
	p.server.Handle("POST /reset", g.Require(guard.Destroy, http.HandlerFunc(p.serveReset)))
	p.server.Handle("GET /reset/preview", g.Require(guard.Destroy, http.HandlerFunc(p.servePreviewReset)))
	g.MountSessions(p.server.Handle)
	for _, a := range p.addons {
		if a.Mount != nil {
			a.Mount(p.server.Handle)
		}
	}
}

// scrapeHandler serves the metrics of one run of the node.
type scrapeHandler struct {
	node *assembly.Node
	http.Handler
}

func (p *Port) serveMetrics(w http.ResponseWriter, r *http.Request) {
	n, handler := p.slot.Node(), p.scrape.Load()
	if handler == nil || handler.node != n {
		handler = &scrapeHandler{n, n.Metrics().Handler()}
		p.scrape.Store(handler)
	}
	if err := p.guard.CheckNames(r); err != nil {
		// A node that is starting cannot check logins yet, and a controller has no names that alerts need.
		if n.Settings().IsBroker && n.Serving() == nil {
			p.warnOfScraper.Do(func() {
				p.slot.Options().Log.Warn("a scraper gets only sums for the node, so alerts on topics and groups cannot fire; "+
					"give it a login, or set sluice.metrics.public=true", zap.String("scraper", r.RemoteAddr), zap.Error(err))
			})
		}
		r = metrics.WithoutNames(r)
	}
	handler.ServeHTTP(w, r)
}

func (p *Port) serveInstance(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(map[string]string{"id": p.slot.InstanceID()}) // fails only if the caller is gone
}

// serveInSync responds 200 once the node serves and has rejoined its ISRs.
func (p *Port) serveInSync(w http.ResponseWriter, r *http.Request) {
	n := p.slot.Node()
	err := n.Serving()
	if err == nil {
		err = inspect.InSync(n.Image(), metadata.BrokerID(n.ID()))
		if err != nil && p.guard.CheckNames(r) != nil {
			err = errors.New("the broker is outside the ISR of some of its partitions")
		}
	}
	web.RespondToProbe(w, "in sync", err)
}
