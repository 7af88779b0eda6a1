// Package kafkaerr attaches a response's error message to a Kafka error code. Its errors are
// immutable.
package kafkaerr

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Error is a Kafka error with a message for the client. It unwraps to its code.
type Error struct {
	Code    *kerr.Error
	Message string
}

// New returns an *Error.
func New(code *kerr.Error, message string) error { return &Error{code, message} }

func (e *Error) Error() string { return e.Message }

func (e *Error) Unwrap() error { return e.Code }

// FromResponse returns the error that a response reports, or nil.
func FromResponse(code int16, message *string) error {
	if code == 0 || message == nil {
		return kerr.ErrorForCode(code)
	}
	return New(kerr.TypedErrorForCode(code), *message)
}

// Message returns the message attached to err, or nil.
func Message(err error) *string {
	if e, ok := errors.AsType[*Error](err); ok {
		return &e.Message
	}
	return nil
}
