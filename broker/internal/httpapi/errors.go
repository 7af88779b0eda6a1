package httpapi

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
)

// Problem is the body of every error response.
type Problem struct {
	Error string `json:"error"`
}

type statusError struct {
	error
	status int
}

func (e statusError) Unwrap() error { return e.error }

// Errorf is fmt.Errorf with an HTTP status. A handler's other errors get status 503.
func Errorf(status int, format string, args ...any) error {
	return statusError{fmt.Errorf(format, args...), status}
}

func writeError(w http.ResponseWriter, err error) {
	status := http.StatusServiceUnavailable
	if known, ok := errors.AsType[statusError](err); ok {
		status = known.status
	}
	_ = writeJSON(w, status, Problem{err.Error()}) // a Problem always encodes
}

// writeJSON writes nothing if it returns an error.
func writeJSON(w http.ResponseWriter, status int, value any) error {
	body, err := json.Marshal(value)
	if err != nil {
		return Errorf(http.StatusInternalServerError, "encode the response: %w", err)
	}
	w.Header().Set("Content-Type", jsonType)
	w.WriteHeader(status)
	_, _ = w.Write(append(body, '\n')) // fails only if the caller is gone
	return nil
}
