package broker

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"time"

	"sluice/broker/internal/web/guard"
)

const resetTimeout = 30 * time.Second

// mountRoutes adds the routes outside /api/v1 to those that package admin serves itself.
func (b *Broker) mountRoutes(g guard.Guard) {
	b.admin.Handle("GET /instance", http.HandlerFunc(b.serveInstance)) // a random id: no cluster data
	b.admin.Handle("POST /reset", g.Require(guard.Destroy, http.HandlerFunc(b.serveReset)))
	g.MountSessions(b.admin.Handle)
	b.newConsole().Mount(b.admin.Handle)
}

func (b *Broker) serveMetrics(w http.ResponseWriter, r *http.Request) {
	b.live().scrape.ServeHTTP(w, r)
}

func (b *Broker) serveInstance(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(map[string]string{"id": b.instanceID}) // fails only if the caller is gone
}

func (b *Broker) serveReset(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Origin") != "" || r.Header.Get("Sec-Fetch-Site") != "" {
		// Stricter than the guard: no page of this origin uses the route.
		http.Error(w, "a web page may not reset a broker", http.StatusForbidden)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), resetTimeout)
	defer cancel()
	err := b.Reset(ctx)
	switch {
	case errors.Is(err, ErrResetRefused):
		http.Error(w, err.Error(), http.StatusForbidden)
	case err != nil:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	default:
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		_, _ = io.WriteString(w, "reset\n")
	}
}
