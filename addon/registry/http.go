package registry

import (
	"bytes"
	"context"
	"errors"
	"io"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"sluice/addon/registry/catalog"
	"sluice/addon/registry/requestjson"
	"sluice/broker/api/refusal"
	"sluice/broker/peer/topiclog"
	"sluice/broker/security/audit"
	"sluice/broker/web"
	"sluice/internal/memory"
	"sluice/internal/strictjson"
)

const (
	contentType = "application/vnd.schemaregistry.v1+json"

	// maxBodyBytes leaves room for the escapes and comments of the largest schema.
	maxBodyBytes = 8 << 20
	// requestTimeout covers a leader change, and is below the 30 seconds of most clients.
	requestTimeout = 20 * time.Second
)

// bodyLimits apply to the request's own JSON, in which the schema is one string.
var bodyLimits = strictjson.Limits{Bytes: maxBodyBytes, Depth: 16, Length: 10_000, Values: 100_000}

// bodyTypes lacks forms and text/plain, which any web page may post to any site.
var bodyTypes = []string{"", contentType, "application/vnd.schemaregistry+json", "application/json", "application/octet-stream"}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	actor, err := s.admit(r)
	if err != nil {
		s.reportLogin(r, err)
		s.respond(w, r, nil, err)
		return
	}
	s.serve(w, r, actor, s.Refusals)
}

// serve reports to refusals, which may be nil.
func (s *Server) serve(w http.ResponseWriter, r *http.Request, actor audit.Actor, refusals *refusal.Log) {
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	stop := context.AfterFunc(s.stopping, cancel)
	defer stop()
	if r.Header.Get("Prefer") == "processing" { // some clients would take status 102 for the response
		ctx = topiclog.WhenQueued(ctx, func() { w.WriteHeader(http.StatusProcessing) })
	}
	c := &call{Server: s, ctx: ctx, request: r, actor: actor, context: catalog.DefaultContext}
	c.metered = web.MeteredBody{From: r.Body, Pool: s.Memory.Pool(memory.HTTP).For(web.HostOf(r.RemoteAddr)), Busy: errBusy}
	defer c.metered.Release()
	body, err := c.run()
	c.report(refusals, err)
	if len(c.ignored) > 0 {
		w.Header().Set("Warning", `299 - "Ignored: `+strings.Join(c.ignored, ", ")+`"`)
	}
	s.respond(w, r, body, err)
}

func (c *call) run() (_ any, err error) {
	c.query, err = url.ParseQuery(c.request.URL.RawQuery)
	if err != nil { // the parameter that it drops may be the subject that selects an ID's context
		return nil, catalog.Errorf(http.StatusBadRequest, "The URL's query is malformed: %v.", err)
	}
	handle, err := c.route()
	if err != nil {
		return nil, err
	}
	before, _ := c.Store.Cached()
	body, err := handle(c)
	if !dependsOnCatalog(err) {
		return body, err
	}
	// Clients do not retry a refusal. Without this, a replaced leader would stop the consumers of a
	// schema that its successor has registered, and the producers of one that refers to it.
	confirmed, unconfirmed := c.Store.Confirmed(c.ctx)
	switch {
	case unconfirmed != nil:
		return nil, unconfirmed
	case confirmed != before:
		return handle(c)
	}
	return nil, err
}

// catalogRefusals are the refusals that a later change to the catalog can overturn.
var catalogRefusals = []catalog.Code{
	catalog.SubjectNotFound, catalog.VersionNotFound, catalog.SchemaNotFound, catalog.NoSubjectConfig, catalog.NoSubjectMode,
	catalog.SubjectSoftDeleted, catalog.SubjectNotSoftDeleted, catalog.VersionSoftDeleted, catalog.VersionNotSoftDeleted,
	catalog.Incompatible, catalog.NotPermitted, catalog.Referenced, catalog.ContextNotEmpty,
	catalog.InvalidSchema, // also the code of a missing reference
}

func dependsOnCatalog(err error) bool {
	refused, ok := errors.AsType[*catalog.Error](err)
	return ok && slices.Contains(catalogRefusals, refused.Code)
}

func (s *Server) respond(w http.ResponseWriter, r *http.Request, body any, err error) {
	status := http.StatusOK
	if _, empty := body.(noContent); empty {
		status = http.StatusNoContent
	}
	if err != nil {
		refused := refusalOf(err)
		body, status = refused, refused.Code.Status()
		s.Log.Debug("schema registry request failed", zap.String("method", r.Method), zap.String("path", r.URL.Path), zap.Error(err))
	}
	if status == http.StatusUnauthorized {
		w.Header().Set("WWW-Authenticate", `Basic realm="Sluice"`)
	}
	w.Header().Set("Content-Type", responseType(r.Header.Get("Accept")))
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(status)
	own, streams := body.(streamer)
	if !streams {
		own = jsonBody{body}
	}
	own.stream(w)
}

func refusalOf(err error) *catalog.Error {
	if refused, ok := errors.AsType[*catalog.Error](err); ok {
		return refused
	}
	return &catalog.Error{Code: catalog.Code(web.StatusOf(err, http.StatusForbidden)), Message: err.Error()}
}

func statusError(status int) error {
	return catalog.Errorf(catalog.Code(status), "HTTP %d %s", status, http.StatusText(status))
}

func responseType(accept string) string {
	if strings.Contains(accept, "application/json") && !strings.Contains(accept, contentType) {
		return "application/json"
	}
	return contentType
}

// decode reads the request's body. An unknown field gets only a warning, since each release of a client adds some.
func (c *call) decode(into any) error {
	given, _, _ := mime.ParseMediaType(c.request.Header.Get("Content-Type"))
	if !slices.Contains(bodyTypes, given) {
		return catalog.Errorf(http.StatusUnsupportedMediaType, "HTTP 415 Unsupported Media Type. Send Content-Type: %s", contentType)
	}
	var err error
	if c.body == nil && c.request.Body != nil { // a request in the process may have none
		c.body, err = io.ReadAll(bodyLimits.Reader(&c.metered))
	}
	if _, exceeded := errors.AsType[*strictjson.LimitError](err); exceeded {
		return catalog.Errorf(catalog.TooLarge, "The request is too large: %v.", err)
	}
	if _, worded := errors.AsType[*catalog.Error](err); worded {
		return err
	}
	if err != nil {
		return catalog.Errorf(http.StatusBadRequest, "The request's body did not arrive whole and in time.")
	}
	body := bytes.TrimPrefix(c.body, []byte("\ufeff")) // the byte order mark of a file from Windows
	if text := string(bytes.TrimSpace(body)); text == "" || text == "null" {
		return catalog.Errorf(http.StatusUnprocessableEntity, "The request needs a body.")
	}
	c.ignore(requestjson.Unknown(body, into)...)
	err = requestjson.Unmarshal(body, into)
	if mismatch, ok := errors.AsType[*strictjson.TypeError](err); ok {
		switch mismatch.Field {
		case "":
			return catalog.Errorf(http.StatusBadRequest, "The body must be a JSON object.")
		case "schema":
			return catalog.Errorf(http.StatusBadRequest, `The field "schema" must be a string that holds the schema's text, not a JSON %s.`, mismatch.Got)
		}
		return catalog.Errorf(http.StatusBadRequest, "The field %q cannot be a JSON %s.", mismatch.Field, mismatch.Got)
	}
	if errors.Is(err, strictjson.ErrNotUnicode) {
		return catalog.Errorf(http.StatusBadRequest, "The body is not text: %v.", err)
	}
	if err != nil {
		return catalog.Errorf(http.StatusBadRequest, "The body is not JSON: %v.", err)
	}
	return nil
}

var errBusy = &catalog.Error{Code: http.StatusServiceUnavailable, Message: "The registry is busy with other large requests."}
