// Package client holds what the packages below it share. They implement each administrative
// operation once, as Kafka requests, for the command line, Kafka's tool names and the console. The
// cluster therefore authorizes every operation, and need not be Sluice.
//
// The packages keep no state between calls, and their errors give no advice: a front end adds that
// in its own terms.
package client

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Error is a failed request, in parts so that a front end can reword it.
type Error struct {
	Attempt string // completes "cannot ...", such as "list ACLs"
	Err     error  // a Kafka error code or a connection error; never nil
	Message string // the broker's explanation, if it gave one
}

func (e *Error) Error() string {
	code, ok := errors.AsType[*kerr.Error](e.Err)
	if !ok {
		return fmt.Sprintf("cannot %s: %v", e.Attempt, e.Err)
	}
	reason := strings.TrimSuffix(cmp.Or(e.Message, code.Description), ".")
	return fmt.Sprintf("cannot %s: %s (%s)", e.Attempt, reason, code.Message)
}

func (e *Error) Unwrap() error { return e.Err }

// Failed returns an *Error, or nil if err is nil.
func Failed(attempt string, err error, message string) error {
	if err == nil {
		return nil
	}
	return &Error{Attempt: attempt, Err: err, Message: message}
}

// Refused returns an *Error for the error code and message of a response, or nil for code 0.
func Refused(attempt string, code int16, message *string) error {
	return Failed(attempt, kerr.ErrorForCode(code), Text(message))
}

// IsUnsupportedRequest reports whether a client has not sent a request because the broker lacks its API or
// version. franz-go does not export that error.
func IsUnsupportedRequest(err error) bool {
	return err != nil && strings.Contains(err.Error(), "broker is too old;")
}

// Text returns a nullable string of a response, with "" for null.
func Text(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
