package sqs

import (
	"fmt"
	"net/http"
)

// healthRoutes holds the responses to the health checks of load balancers, and of set-ups for ElasticMQ and
// LocalStack.
var healthRoutes = map[string]struct{ contentType, body string }{
	"/health":             {"text/plain", "OK"},
	"/_localstack/health": {"application/json", `{"services": {"sqs": "running"}}`},
}

// serveHealth reports whether the request was a health check.
func (s *Server) serveHealth(w http.ResponseWriter, r *http.Request) bool {
	health, found := healthRoutes[r.URL.Path]
	if !found || r.Method == http.MethodPost || r.URL.Query().Has("Action") {
		return false
	}
	// An SDK has one endpoint, so only a load balancer can take it away from a node that is cut off.
	if !s.InCluster() {
		http.Error(w, "The node is stopping or fenced, or has lost contact with the controller.", http.StatusServiceUnavailable)
		return true
	}
	w.Header().Set("Content-Type", health.contentType)
	fmt.Fprint(w, health.body)
	return true
}
