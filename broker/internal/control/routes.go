package control

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"time"
)

// ErrResetRefused is returned for a reset outside the dev profile.
var ErrResetRefused = errors.New("reset is for the dev profile, and this broker runs with Kafka's defaults; delete topics by name")

const resetTimeout = 30 * time.Second

// Node is the part of a node that the routes act on.
type Node struct {
	InstanceID string
	Reset      func(context.Context) error
}

// Routes returns the control routes by http.ServeMux pattern.
func Routes(g Guard, n Node) map[string]http.Handler {
	return map[string]http.Handler{
		"GET /instance":   http.HandlerFunc(n.serveInstance), // a random id: no cluster data
		"GET /session":    g.sessionRoute(g.currentUser),
		"POST /session":   g.sessionRoute(g.logIn),
		"DELETE /session": g.sessionRoute(g.logOut),
		"POST /reset":     g.Require(Destroy, http.HandlerFunc(n.serveReset)),
	}
}

func (n Node) serveInstance(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(map[string]string{"id": n.InstanceID}) // fails only if the caller is gone
}

func (n Node) serveReset(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Origin") != "" || r.Header.Get("Sec-Fetch-Site") != "" {
		// Stricter than the guard: no page of this origin uses the route.
		http.Error(w, "a web page may not reset a broker", http.StatusForbidden)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), resetTimeout)
	defer cancel()
	switch err := n.Reset(ctx); {
	case errors.Is(err, ErrResetRefused):
		http.Error(w, err.Error(), http.StatusForbidden)
	case err != nil:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	default:
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		_, _ = io.WriteString(w, "reset\n")
	}
}
