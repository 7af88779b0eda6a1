package call

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/records/replay"
	"sluice/addon/registry/schemas"
	"sluice/broker/web"
	kafkaclient "sluice/client"
	"sluice/client/queue"
)

// statusOfError lists the Kafka errors that withStatus does not classify by rule.
var statusOfError = map[int16]int{
	kerr.UnknownTopicOrPartition.Code: http.StatusNotFound,
	kerr.GroupIDNotFound.Code:         http.StatusNotFound,
	kerr.ResourceNotFound.Code:        http.StatusNotFound,
	kerr.TransactionalIDNotFound.Code: http.StatusNotFound,
	kerr.TopicAlreadyExists.Code:      http.StatusConflict,
	kerr.NonEmptyGroup.Code:           http.StatusConflict,
	kerr.UnknownServerError.Code:      http.StatusInternalServerError,
}

// withStatus gives a Kafka error the matching HTTP status.
func withStatus(err error) error {
	if errors.As(err, new(*schemas.IncompatibleError)) {
		return web.Errorf(http.StatusConflict, "%w", err)
	}
	if failed, ok := errors.AsType[*schemas.Error](err); ok {
		return withRegistryStatus(err, failed)
	}
	kafka, ok := errors.AsType[*kerr.Error](err)
	switch {
	case errors.Is(err, context.DeadlineExceeded), errors.As(err, new(*kgo.ErrFirstReadEOF)):
		return errors.New("a broker did not respond")
	case errors.Is(err, queue.ErrNotFound), errors.Is(err, queue.ErrNoLetter), errors.Is(err, queue.ErrNoOriginal):
		return web.Errorf(http.StatusNotFound, "%w", err)
	case errors.Is(err, queue.ErrExists), errors.Is(err, queue.ErrNoDeadLetters), errors.Is(err, queue.ErrTooScattered),
		errors.Is(err, queue.ErrNotStarted), errors.Is(err, kafkaclient.ErrRecreated), errors.Is(err, replay.ErrTooFewPartitions):
		return web.Errorf(http.StatusConflict, "%w", err)
	case errors.As(err, new(queue.UnsuitableTopicError)):
		return BadRequest("%w", err)
	case !ok:
		return err
	case statusOfError[kafka.Code] != 0:
		return web.Errorf(statusOfError[kafka.Code], "%w", err)
	case isDenial(err):
		return web.Errorf(http.StatusForbidden, "%w", err)
	case kafka.Retriable:
		return err
	}
	return BadRequest("%w", err)
}

func isDenial(err error) bool {
	kafka, ok := errors.AsType[*kerr.Error](err)
	return ok && strings.HasSuffix(kafka.Message, "_AUTHORIZATION_FAILED")
}

func BadRequest(format string, args ...any) error {
	return web.Errorf(http.StatusBadRequest, format, args...)
}

// ErrUnreachable returns nil if no broker is missing.
func ErrUnreachable(missing []int32) error {
	if len(missing) == 0 {
		return nil
	}
	return fmt.Errorf("broker %d did not respond", missing[0])
}

// javaNumberType is in the messages of brokers, which keep Kafka's text.
var javaNumberType = regexp.MustCompile(`Not a number of type (LONG|INT|SHORT)`)

// Explain replaces the generic description of a Kafka error with a specific message, if there is one.
func Explain(err error, message string) error {
	kafka, ok := errors.AsType[*kerr.Error](err)
	if !ok || message == "" {
		return err
	}
	specific := *kafka
	specific.Description = javaNumberType.ReplaceAllLiteralString(message, "it must be a whole number")
	return &specific
}

func Explainf(err error, format string, args ...any) error {
	return Explain(err, fmt.Sprintf(format, args...))
}

// ErrorOf returns the error of a response, or nil for code 0.
func ErrorOf(code int16, message *string) error {
	return Explain(kerr.ErrorForCode(code), TextOf(message))
}

// Refusal reduces an error of the client library to the Kafka error with the broker's message: the
// page already shows what the user attempted.
func Refusal(err error) error {
	if failed, ok := errors.AsType[*kafkaclient.Error](err); ok {
		return Explain(failed.Err, failed.Message)
	}
	return err
}

func TextOf(s *string) string { return kafkaclient.Text(s) }

// withRegistryStatus gives a registry's error an HTTP status. A 401 is about the node's login, and
// would make the page ask for the user's.
func withRegistryStatus(err error, failed *schemas.Error) error {
	switch failed.Status {
	case http.StatusForbidden, http.StatusNotFound, http.StatusConflict:
		return web.Errorf(failed.Status, "%w", err)
	case http.StatusBadRequest, http.StatusUnprocessableEntity, http.StatusRequestEntityTooLarge:
		return BadRequest("%w", err)
	}
	return err
}
