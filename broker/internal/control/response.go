package control

import (
	"errors"
	"net/http"
	"strconv"
)

// A refusal is an error with an HTTP status. All other errors of the guard mean 403.
type refusal struct {
	status int
	reason string
}

func (r *refusal) Error() string { return r.reason }

func refuse(w http.ResponseWriter, r *http.Request, err error) {
	status := http.StatusForbidden
	if refused, ok := errors.AsType[*refusal](err); ok {
		status = refused.status
	}
	switch status {
	case http.StatusUnauthorized:
		if !fromBrowser(r) { // a browser would open its own dialog, and never log out
			w.Header().Add("WWW-Authenticate", `Basic realm="sluice", charset="UTF-8"`)
		}
		w.Header().Add("WWW-Authenticate", `Bearer realm="sluice"`)
	case http.StatusTooManyRequests:
		w.Header().Set("Retry-After", strconv.Itoa(int(failureWindow.Seconds())))
	}
	http.Error(w, err.Error(), status)
}

// outcomeRecorder notes whether a handler responded with an error.
type outcomeRecorder struct {
	http.ResponseWriter
	failed bool
}

func (o *outcomeRecorder) WriteHeader(status int) {
	o.failed = status >= http.StatusBadRequest
	o.ResponseWriter.WriteHeader(status)
}

// Unwrap serves http.ResponseController.
func (o *outcomeRecorder) Unwrap() http.ResponseWriter { return o.ResponseWriter }
