package route

import (
	"context"
	"io"
	"net/http"
	"slices"

	"sluice/broker/web"
	"sluice/broker/web/guard"
	"sluice/internal/memory"
)

const (
	// maxStreams limits concurrent event streams, so that they leave connections for other requests.
	maxStreams = 16
	// maxLargeBodies limits the concurrent requests whose body may exceed defaultBodyBytes. Otherwise
	// every connection could hold megabytes.
	maxLargeBodies = 4
)

// API is the handler of every path under its dialect's prefix.
type API struct {
	// Memory, if set before the first request, returns the pool for large bodies.
	Memory func() *memory.Pool

	dialect              Dialect
	mux                  *http.ServeMux
	streams, largeBodies chan struct{}   // semaphores: one element for each request in progress
	closed               context.Context // ended by Close
	close                context.CancelFunc
}

// New serves the routes and their description, GET /openapi.json.
func New(d Dialect, g guard.Guard, routes []Route) *API {
	a := &API{
		dialect: d, mux: http.NewServeMux(),
		streams: make(chan struct{}, maxStreams), largeBodies: make(chan struct{}, maxLargeBodies),
	}
	a.closed, a.close = context.WithCancel(context.Background())
	g = g.WithErrors(d.writeError)
	description := JSON("GET /openapi.json", guard.Read, "Describe this API",
		func(context.Context, Empty) (map[string]any, error) { return d.OpenAPI(routes), nil })
	for _, route := range append(slices.Clip(routes), description) {
		a.mux.Handle(route.method+" "+d.Prefix+route.path, route.guard(g, route.access, a.handler(route)))
	}
	return a
}

// ServeHTTP implements http.Handler.
func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if _, pattern := a.mux.Handler(r); pattern == "" {
		w = &muxErrors{ResponseWriter: w, dialect: a.dialect}
	}
	a.mux.ServeHTTP(w, r)
}

// Close cancels the requests in flight. Event streams would otherwise delay the server's shutdown.
func (a *API) Close() { a.close() }

func (a *API) handler(route Route) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := a.serve(route, w, r); err != nil {
			a.dialect.writeError(w, err.Error(), statusOf(err))
		}
	})
}

// serve runs behind the guard and reads the body last, so a refused caller holds neither a slot nor
// memory.
func (a *API) serve(route Route, w http.ResponseWriter, r *http.Request) error {
	if route.enabled != nil {
		if err := route.enabled(); err != nil {
			return web.Errorf(http.StatusForbidden, "%w", err)
		}
	}
	if route.contentType == streamType {
		select {
		case a.streams <- struct{}{}:
			defer func() { <-a.streams }()
		default:
			return web.Errorf(http.StatusTooManyRequests, "%d event streams are already open", maxStreams)
		}
	}
	if route.bodyBytes > defaultBodyBytes && (r.ContentLength < 0 || r.ContentLength > defaultBodyBytes) {
		select {
		case a.largeBodies <- struct{}{}:
			defer func() { <-a.largeBodies }()
		default:
			return web.Errorf(http.StatusTooManyRequests, "%d requests with a large body are already in progress", maxLargeBodies)
		}
		if a.Memory != nil {
			body := &web.MeteredBody{From: r.Body, Pool: a.Memory().For(web.HostOf(r.RemoteAddr)), Busy: web.ErrBusy}
			defer body.Release()
			r.Body = io.NopCloser(body) // the server closes the original
		}
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	stop := context.AfterFunc(a.closed, cancel)
	defer stop()
	r = r.WithContext(ctx)
	r.Body = http.MaxBytesReader(w, r.Body, route.bodyBytes)
	return route.serve(a.dialect, w, r)
}
