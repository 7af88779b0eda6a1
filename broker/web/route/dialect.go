package route

import (
	"encoding/json"
	"net/http"
	"strings"

	"sluice/broker/web"
)

// A Dialect is what sets one JSON API apart from another, besides its routes.
type Dialect struct {
	Title       string // in the OpenAPI description
	Prefix      string // of every path, such as "/api/v1"
	ContentType string // of JSON responses, errors included
	// ErrorBody returns the body of an error response. It must encode as JSON.
	ErrorBody func(status int, message string) any
}

// Problem is an error body that holds only the message.
type Problem struct {
	Error string `json:"error"`
}

// NewProblem is a Dialect.ErrorBody.
func NewProblem(_ int, message string) any { return Problem{message} }

// statusOf returns the status of a handler's error: that of web.Errorf, or else 503.
func statusOf(err error) int { return web.StatusOf(err, http.StatusServiceUnavailable) }

// writeError is a web.ErrorWriter.
func (d Dialect) writeError(w http.ResponseWriter, message string, status int) {
	_ = d.writeJSON(w, status, d.ErrorBody(status, message)) // an error body always encodes
}

// writeJSON writes nothing if it returns an error.
func (d Dialect) writeJSON(w http.ResponseWriter, status int, value any) error {
	body, err := json.Marshal(value)
	if err != nil {
		return web.Errorf(http.StatusInternalServerError, "encode the response: %w", err)
	}
	w.Header().Set("Content-Type", d.ContentType)
	w.WriteHeader(status)
	_, _ = w.Write(append(body, '\n')) // fails only if the caller is gone
	return nil
}

// muxErrors rewrites in a dialect the plain-text 404 and 405 of an http.ServeMux.
type muxErrors struct {
	http.ResponseWriter
	dialect Dialect
	status  int // of an error whose message is the next Write; 0 for other responses
}

func (w *muxErrors) WriteHeader(status int) {
	if status >= http.StatusBadRequest {
		w.status = status
		return
	}
	w.ResponseWriter.WriteHeader(status)
}

func (w *muxErrors) Write(p []byte) (int, error) {
	if w.status == 0 {
		return w.ResponseWriter.Write(p)
	}
	w.dialect.writeError(w.ResponseWriter, strings.TrimSpace(string(p)), w.status)
	return len(p), nil
}
