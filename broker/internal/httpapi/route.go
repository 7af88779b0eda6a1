// Package httpapi serves the JSON API under /api/v1 on the admin port from one table of routes. A
// route declares its access level and its request and response types; the guard, the decoding and
// the OpenAPI description all follow from that declaration.
//
// A request type is a struct. Fields tagged `path:"name"` or `query:"name"`, together with
// `json:"-"`, come from the URL, and the others from the JSON body. A `doc` tag describes a field.
//
// An API is safe for concurrent use. Handlers run on the HTTP server's goroutines.
package httpapi

import (
	"cmp"
	"context"
	"net/http"
	"reflect"
	"strings"
	"time"

	"sluice/broker/internal/control"
)

// Prefix precedes the path of every route.
const Prefix = "/api/v1"

// MaxBodyBytes is the largest body limit that a route may declare.
const MaxBodyBytes = 16 << 20

const (
	defaultBodyBytes = 64 << 10
	requestTimeout   = 50 * time.Second // of a JSON route; less than the server's write timeout

	jsonType   = "application/json"
	streamType = "text/event-stream"
)

// Empty is the request of a route without input, or the response of one without output.
type Empty struct{}

// Route is one row of the table. Build it with JSON, Stream or Raw.
type Route struct {
	method, path, summary string
	access                control.Access
	request, response     reflect.Type // response is nil for a Raw route
	contentType           string
	bodyBytes             int64
	guard                 func(control.Guard, control.Access, http.Handler) http.Handler
	enabled               func() error
	serve                 func(http.ResponseWriter, *http.Request) error
}

// Raw returns a route whose handler writes the response, such as a download. The handler may return
// an error only before it has written anything. pattern has the form "GET /topics/{name}".
func Raw[Req any](pattern string, access control.Access, summary, contentType string,
	handle func(context.Context, Req, http.ResponseWriter) error,
) Route {
	method, path, _ := strings.Cut(pattern, " ")
	params := parametersOf(reflect.TypeFor[Req]())
	return Route{
		method: method, path: Prefix + path, summary: summary, access: access, guard: control.Guard.Require,
		request: reflect.TypeFor[Req](), contentType: contentType, bodyBytes: defaultBodyBytes,
		serve: func(w http.ResponseWriter, r *http.Request) error {
			var request Req
			if err := cmp.Or(decodeBody(r, &request), params.decode(r, &request)); err != nil {
				return err
			}
			w.Header().Set("Content-Type", contentType)
			return handle(r.Context(), request, w)
		},
	}
}

// JSON returns a route that responds with status 200 and one JSON value.
func JSON[Req, Resp any](pattern string, access control.Access, summary string,
	handle func(context.Context, Req) (Resp, error),
) Route {
	route := Raw(pattern, access, summary, jsonType, func(ctx context.Context, request Req, w http.ResponseWriter) error {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		response, err := handle(ctx, request)
		if err != nil {
			return err
		}
		return writeJSON(w, http.StatusOK, response)
	})
	route.response = reflect.TypeFor[Resp]()
	return route
}

// WithBodyLimit replaces the default body limit of 64 KiB.
func (r Route) WithBodyLimit(bytes int64) Route {
	r.bodyBytes = min(bytes, MaxBodyBytes)
	return r
}

// GuardedBy replaces control.Guard.Require with another method of the guard.
func (r Route) GuardedBy(method func(control.Guard, control.Access, http.Handler) http.Handler) Route {
	r.guard = method
	return r
}

// When makes the route respond with status 403 while enabled returns an error.
func (r Route) When(enabled func() error) Route {
	r.enabled = enabled
	return r
}
