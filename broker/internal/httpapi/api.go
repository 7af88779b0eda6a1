package httpapi

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"sluice/broker/internal/control"
)

const (
	// maxStreams limits concurrent event streams, so that they leave connections for other requests.
	maxStreams = 16
	// maxLargeBodies limits the concurrent requests whose body may exceed defaultBodyBytes. Otherwise
	// every connection could hold megabytes.
	maxLargeBodies = 4
)

// API is the handler of every path under Prefix.
type API struct {
	mux                  *http.ServeMux
	streams, largeBodies chan struct{} // semaphores
	closed               context.Context
	close                context.CancelFunc
}

// New serves the routes and their description, GET /api/v1/openapi.json.
func New(guard control.Guard, routes []Route) *API {
	a := &API{mux: http.NewServeMux(), streams: make(chan struct{}, maxStreams), largeBodies: make(chan struct{}, maxLargeBodies)}
	a.closed, a.close = context.WithCancel(context.Background())
	description := JSON("GET /openapi.json", control.Read, "Describe this API",
		func(context.Context, Empty) (map[string]any, error) { return OpenAPI(routes), nil })
	for _, route := range append(slices.Clip(routes), description) {
		a.mux.Handle(route.method+" "+route.path, route.guard(guard, route.access, a.handler(route)))
	}
	return a
}

// ServeHTTP implements http.Handler.
func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	a.mux.ServeHTTP(&jsonErrors{ResponseWriter: w}, r)
}

// Close cancels the requests in flight. Event streams would otherwise delay the server's shutdown.
func (a *API) Close() { a.close() }

func (a *API) handler(route Route) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := a.serve(route, w, r); err != nil {
			writeError(w, err)
		}
	})
}

func (a *API) serve(route Route, w http.ResponseWriter, r *http.Request) error {
	if route.enabled != nil {
		if err := route.enabled(); err != nil {
			return Errorf(http.StatusForbidden, "%w", err)
		}
	}
	if route.contentType == streamType {
		select {
		case a.streams <- struct{}{}:
			defer func() { <-a.streams }()
		default:
			return Errorf(http.StatusTooManyRequests, "%d event streams are already open", maxStreams)
		}
	}
	if route.bodyBytes > defaultBodyBytes && (r.ContentLength < 0 || r.ContentLength > defaultBodyBytes) {
		select {
		case a.largeBodies <- struct{}{}:
			defer func() { <-a.largeBodies }()
		default:
			return Errorf(http.StatusTooManyRequests, "%d requests with a large body are already in progress", maxLargeBodies)
		}
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(a.closed, cancel)()
	r = r.WithContext(ctx)
	r.Body = http.MaxBytesReader(w, r.Body, route.bodyBytes)
	return route.serve(w, r)
}

// jsonErrors rewrites the output of http.Error, which the mux and the guard use, as a Problem.
type jsonErrors struct {
	http.ResponseWriter
	status int // of a plain-text error whose message is the next Write
}

func (w *jsonErrors) WriteHeader(status int) {
	if status >= http.StatusBadRequest && strings.HasPrefix(w.Header().Get("Content-Type"), "text/plain") {
		w.status = status
		return
	}
	w.ResponseWriter.WriteHeader(status)
}

func (w *jsonErrors) Write(p []byte) (int, error) {
	if w.status == 0 {
		return w.ResponseWriter.Write(p)
	}
	return len(p), writeJSON(w.ResponseWriter, w.status, Problem{strings.TrimSpace(string(p))})
}

// Unwrap supports http.ResponseController.
func (w *jsonErrors) Unwrap() http.ResponseWriter { return w.ResponseWriter }
