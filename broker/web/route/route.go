// Package route serves a JSON API from one table of routes. A route declares its access level and its
// request and response types; the guard, the decoding and the OpenAPI description all follow from
// that declaration. The API's Dialect supplies the path prefix, the content type and the error body.
//
// A request type is a struct. Fields tagged `path:"name"` or `query:"name"`, together with
// `json:"-"`, come from the URL, and the others from the JSON body. A `doc` tag describes a field.
//
// An API is safe for concurrent use. Handlers run on the HTTP server's goroutines.
package route

import (
	"context"
	"net/http"
	"reflect"
	"strings"
	"time"

	"sluice/broker/web/guard"
)

// MaxBodyBytes is the largest body limit that a route may declare.
const MaxBodyBytes = 16 << 20

const (
	defaultBodyBytes = 64 << 10
	requestTimeout   = 50 * time.Second // of a JSON route; less than the server's write timeout

	streamType = "text/event-stream"
)

// Empty is the request of a route without input, or the response of one without output.
type Empty struct{}

// Route is one row of the table. Build it with JSON, Stream or Raw. A handler's error has the status
// that web.Errorf gave it, or else 503.
type Route struct {
	method, path, summary string // path lacks the dialect's prefix
	access                guard.Access
	request, response     reflect.Type // response is nil for a Raw route
	contentType           string       // empty for a JSON route, which has the dialect's
	bodyBytes             int64        // at most MaxBodyBytes
	guard                 func(guard.Guard, guard.Access, http.Handler) http.Handler
	enabled               func() error // nil if the route is always on
	// serve returns an error only if it has written nothing.
	serve func(Dialect, http.ResponseWriter, *http.Request) error
}

// newRoute returns a route that decodes the request and passes it to handle.
func newRoute[Req any](pattern string, access guard.Access, summary string,
	handle func(context.Context, Dialect, Req, http.ResponseWriter) error,
) Route {
	method, path, _ := strings.Cut(pattern, " ")
	params := parametersOf(reflect.TypeFor[Req]())
	return Route{
		method: method, path: path, summary: summary, access: access, guard: guard.Guard.Require,
		request: reflect.TypeFor[Req](), bodyBytes: defaultBodyBytes,
		serve: func(d Dialect, w http.ResponseWriter, r *http.Request) error {
			var request Req
			if err := decodeBody(r, &request); err != nil {
				return err
			}
			if err := params.decode(r, &request); err != nil {
				return err
			}
			return handle(r.Context(), d, request, w)
		},
	}
}

// Raw returns a route whose handler writes the response, such as a download. The handler may return
// an error only before it has written anything. pattern has the form "GET /topics/{name}".
func Raw[Req any](pattern string, access guard.Access, summary, contentType string,
	handle func(context.Context, Req, http.ResponseWriter) error,
) Route {
	route := newRoute(pattern, access, summary, func(ctx context.Context, _ Dialect, request Req, w http.ResponseWriter) error {
		w.Header().Set("Content-Type", contentType)
		return handle(ctx, request, w)
	})
	route.contentType = contentType
	return route
}

// JSON returns a route that responds with status 200 and one JSON value.
func JSON[Req, Resp any](pattern string, access guard.Access, summary string,
	handle func(context.Context, Req) (Resp, error),
) Route {
	route := newRoute(pattern, access, summary, func(ctx context.Context, d Dialect, request Req, w http.ResponseWriter) error {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		response, err := handle(ctx, request)
		if err != nil {
			return err
		}
		return d.writeJSON(w, http.StatusOK, response)
	})
	route.response = reflect.TypeFor[Resp]()
	return route
}

// WithBodyLimit replaces the default body limit of 64 KiB.
func (r Route) WithBodyLimit(bytes int64) Route {
	r.bodyBytes = min(bytes, MaxBodyBytes)
	return r
}

// GuardedBy replaces guard.Guard.Require with another method of the guard.
func (r Route) GuardedBy(method func(guard.Guard, guard.Access, http.Handler) http.Handler) Route {
	r.guard = method
	return r
}

// When makes the route respond with status 403 while enabled returns an error.
func (r Route) When(enabled func() error) Route {
	r.enabled = enabled
	return r
}
