package web

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
)

type statusError struct {
	error
	status int
}

func (e *statusError) Unwrap() error { return e.error }

// Errorf is fmt.Errorf with an HTTP status.
func Errorf(status int, format string, args ...any) error {
	return &statusError{fmt.Errorf(format, args...), status}
}

// StatusOf returns the outermost status that Errorf gave to err, or else fallback.
func StatusOf(err error, fallback int) int {
	if known, ok := errors.AsType[*statusError](err); ok {
		return known.status
	}
	return fallback
}

// An ErrorWriter writes an error response in the format of one API. http.Error is one.
type ErrorWriter func(w http.ResponseWriter, message string, status int)

// ServeAndObserve runs a handler and returns the status of its response.
func ServeAndObserve(h http.Handler, w http.ResponseWriter, r *http.Request) (status int) {
	recorder := &statusRecorder{ResponseWriter: w}
	h.ServeHTTP(recorder, r)
	return cmp.Or(recorder.status, http.StatusOK)
}

type statusRecorder struct {
	http.ResponseWriter
	status int // 0 unless the handler has called WriteHeader
}

func (s *statusRecorder) WriteHeader(status int) {
	s.status = status
	s.ResponseWriter.WriteHeader(status)
}

// Unwrap supports http.ResponseController.
func (s *statusRecorder) Unwrap() http.ResponseWriter { return s.ResponseWriter }
