// Package schemas is the client of a schema registry, Sluice's or any other with Confluent's API, for
// the command line and the console. A Client manages subjects and keeps no state. A Codec converts
// keys and values to and from JSON, and caches the schemas that it has fetched. Both are safe for
// concurrent use.
package schemas

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptrace"
	"net/textproto"
	"net/url"

	"github.com/twmb/franz-go/pkg/sr"

	"sluice/addon/registry/schema"
)

// maxResponseBytes bounds one response of the registry.
const maxResponseBytes = 256 << 20

// MaxRequests is how many requests a caller sends at a time. A transport should keep as many connections.
const MaxRequests = 32

// Options configure a Client.
type Options struct {
	// URL is the registry's address, with http or https.
	URL string
	// HTTP sends the requests; nil means a client with Go's default transport and no timeout.
	HTTP *http.Client
	// Authorize, if not nil, adds a login to each request.
	Authorize func(*http.Request) error
}

// Client is a connection to a registry.
type Client struct{ api *sr.Client }

// New returns a client. It sends no request.
func New(o Options) (*Client, error) {
	address, err := url.Parse(o.URL)
	if err != nil || address.Scheme != "http" && address.Scheme != "https" || address.Host == "" {
		return nil, errors.New("want a URL such as http://localhost:8081") // not quoted: it may hold a password
	}
	var sender http.Client
	if o.HTTP != nil {
		sender = *o.HTTP
	}
	if sender.Transport == nil {
		sender.Transport = http.DefaultTransport
	}
	sender.Transport = boundedTransport{sender.Transport}
	// A redirect could take the login to another server, and would turn a POST into a GET.
	sender.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	api, err := sr.NewClient(sr.URLs(o.URL), sr.HTTPClient(&sender), sr.UserAgent("sluice"), sr.PreReq(o.Authorize))
	return &Client{api}, err
}

type boundedTransport struct{ http.RoundTripper }

func (t boundedTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	if request.Context().Value(queuedKey{}) != nil {
		request = request.Clone(request.Context())
		request.Header.Set("Prefer", "processing")
	}
	response, err := t.RoundTripper.RoundTrip(request)
	if err == nil {
		response.Body = http.MaxBytesReader(nil, response.Body, maxResponseBytes)
	}
	return response, err
}

type queuedKey struct{}

// WhenQueued returns a context whose changes call queued once no later change can overtake them, which is before
// their commit. Only Sluice's registry says so, by status 102.
func WhenQueued(ctx context.Context, queued func()) context.Context {
	return httptrace.WithClientTrace(context.WithValue(ctx, queuedKey{}, true), &httptrace.ClientTrace{
		Got1xxResponse: func(status int, _ textproto.MIMEHeader) error {
			if status == http.StatusProcessing {
				queued()
			}
			return nil
		},
	})
}

// Error is a failed request.
type Error struct {
	Attempt string // completes "cannot ...", such as "list the subjects"
	Status  int    // of HTTP; 0 if there was no response
	Code    int    // the registry's error code, such as 40401; 0 if the response had none
	Err     error
}

func (e *Error) Error() string {
	switch {
	case e.Code != 0:
		return fmt.Sprintf("cannot %s: %v (%d)", e.Attempt, e.Err, e.Code)
	case e.Status != 0:
		return fmt.Sprintf("cannot %s: HTTP status %d: %s", e.Attempt, e.Status, schema.Abbreviate(e.Err.Error()))
	default:
		return fmt.Sprintf("cannot %s: %v", e.Attempt, e.Err)
	}
}

func (e *Error) Unwrap() error { return e.Err }

// failed returns an *Error, or nil if err is nil.
func failed(err error, attempt string, args ...any) error {
	if err == nil {
		return nil
	}
	e := &Error{Attempt: fmt.Sprintf(attempt, args...), Err: err}
	if response, ok := errors.AsType[*sr.ResponseError](err); ok {
		e.Status, e.Code = response.StatusCode, response.ErrorCode
	}
	return e
}

// needsContext reports whether Sluice's registry has an ID, but not in the context of the request.
func needsContext(err error) bool {
	var body struct {
		NeedsContext bool `json:"needs_context"`
	}
	response, ok := errors.AsType[*sr.ResponseError](err)
	return ok && json.Unmarshal(response.Raw, &body) == nil && body.NeedsContext
}

// The registry's error codes that this package acts on.
const (
	codeSubjectNotFound    = 40401
	codeSubjectSoftDeleted = 40404
	codeVersionSoftDeleted = 40406
	codeNoSubjectConfig    = 40408
	codeInvalidSchema      = 42201
	codeNotPermitted       = 42205
)

// IsInvalid reports whether the registry has refused a schema's text or references.
func IsInvalid(err error) bool { return codeOf(err) == codeInvalidSchema }

// CodeReferenced is the error code for deleting a version that another schema imports.
const CodeReferenced = 42206

func codeOf(err error) int {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code
	}
	return 0
}

// IsNotFound reports whether the registry lacks a subject, version or schema. A bare status 404 does
// not count: it comes from a wrong URL.
func IsNotFound(err error) bool { return codeOf(err)/100 == http.StatusNotFound }
