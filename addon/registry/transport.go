package registry

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptrace"

	"sluice/broker/security/audit"
)

// Transport returns a way to the registry for a service in this process, such as the console, that
// has authenticated its user. Requests run under that user's ACLs. The host of their URL is ignored.
func (s *Server) Transport(user audit.Actor) http.RoundTripper { return transport{s, user} }

type transport struct {
	server *Server
	user   audit.Actor
}

// RoundTrip implements http.RoundTripper.
func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Body != nil {
		defer r.Body.Close()
	}
	actor := t.user
	actor.Request = r.Method + " " + r.URL.Path
	w := &recorder{header: http.Header{}, trace: httptrace.ContextClientTrace(r.Context())}
	t.server.serve(w, r, actor, nil) // the service shows its own errors
	return &http.Response{
		StatusCode: w.status, Status: http.StatusText(w.status), Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: w.header, Body: io.NopCloser(&w.Buffer), ContentLength: int64(w.Len()), Request: r,
	}, nil
}

// recorder is an http.ResponseWriter in memory.
type recorder struct {
	bytes.Buffer
	header http.Header
	status int
	trace  *httptrace.ClientTrace // may be nil
}

func (r *recorder) Header() http.Header { return r.header }

func (r *recorder) WriteHeader(status int) {
	r.status = status
	if status == http.StatusProcessing && r.trace != nil && r.trace.Got1xxResponse != nil {
		_ = r.trace.Got1xxResponse(status, nil) // the change cannot be withdrawn
	}
}
