package sqswire

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Each error has two names. SDKs choose the exception's class by the name in the body, and report the
// code of the older Query protocol, which travels in a header.

// Kind is a class of errors.
type Kind struct {
	Name   string // in the JSON protocol
	Code   string // in the Query protocol
	Status int
}

const legacy = "AWS.SimpleQueueService."

// The kinds that the endpoint returns.
var (
	AccessDenied           = Kind{"AccessDeniedException", "AccessDenied", http.StatusForbidden}
	BatchEntryIDsNotUnique = Kind{"BatchEntryIdsNotDistinct", legacy + "BatchEntryIdsNotDistinct", http.StatusBadRequest}
	BatchRequestTooLong    = Kind{"BatchRequestTooLong", legacy + "BatchRequestTooLong", http.StatusBadRequest}
	EmptyBatchRequest      = Kind{"EmptyBatchRequest", legacy + "EmptyBatchRequest", http.StatusBadRequest}
	IncompleteSignature    = Kind{"IncompleteSignatureException", "IncompleteSignature", http.StatusBadRequest}
	InvalidAction          = Kind{"UnknownOperationException", "InvalidAction", http.StatusBadRequest}
	InvalidAttributeName   = Kind{"InvalidAttributeName", "InvalidAttributeName", http.StatusBadRequest}
	InvalidAttributeValue  = Kind{"InvalidAttributeValue", "InvalidAttributeValue", http.StatusBadRequest}
	InvalidBatchEntryID    = Kind{"InvalidBatchEntryId", legacy + "InvalidBatchEntryId", http.StatusBadRequest}
	InvalidMessageContents = Kind{"InvalidMessageContents", "InvalidMessageContents", http.StatusBadRequest}
	InvalidParameterValue  = Kind{"InvalidParameterValueException", "InvalidParameterValue", http.StatusBadRequest}
	MalformedQuery         = Kind{"MalformedQueryString", "MalformedQueryString", http.StatusBadRequest}
	MissingAction          = Kind{"MissingAction", "MissingAction", http.StatusBadRequest}
	MissingParameter       = Kind{"MissingRequiredParameterException", "MissingParameter", http.StatusBadRequest}
	MissingSignature       = Kind{"MissingAuthenticationTokenException", "MissingAuthenticationToken", http.StatusForbidden}
	OverLimit              = Kind{"OverLimit", "OverLimit", http.StatusForbidden}
	PurgeQueueInProgress   = Kind{"PurgeQueueInProgress", legacy + "PurgeQueueInProgress", http.StatusForbidden}
	QueueDeletedRecently   = Kind{"QueueDeletedRecently", legacy + "QueueDeletedRecently", http.StatusBadRequest}
	QueueDoesNotExist      = Kind{"QueueDoesNotExist", legacy + "NonExistentQueue", http.StatusBadRequest}
	QueueNameExists        = Kind{"QueueNameExists", "QueueAlreadyExists", http.StatusBadRequest}
	ReceiptHandleIsInvalid = Kind{"ReceiptHandleIsInvalid", "ReceiptHandleIsInvalid", http.StatusBadRequest}
	RequestExpired         = Kind{"RequestExpired", "RequestExpired", http.StatusBadRequest}
	RequestThrottled       = Kind{"RequestThrottled", "RequestThrottled", http.StatusForbidden}
	RequestTooLarge        = Kind{"RequestEntityTooLargeException", "RequestEntityTooLarge", http.StatusRequestEntityTooLarge}
	ExpiredToken           = Kind{"ExpiredTokenException", "ExpiredToken", http.StatusForbidden}
	ResourceNotFound       = Kind{"ResourceNotFoundException", "ResourceNotFoundException", http.StatusNotFound}
	Serialization          = Kind{"SerializationException", "MalformedInput", http.StatusBadRequest}
	SignatureDoesNotMatch  = Kind{"InvalidSignatureException", "SignatureDoesNotMatch", http.StatusForbidden}
	TooManyEntries         = Kind{"TooManyEntriesInBatchRequest", legacy + "TooManyEntriesInBatchRequest", http.StatusBadRequest}
	Unavailable            = Kind{"ServiceUnavailable", "ServiceUnavailable", http.StatusServiceUnavailable}
	UnsupportedOperation   = Kind{"UnsupportedOperation", legacy + "UnsupportedOperation", http.StatusBadRequest}
)

// Error is an error of the SQS API. Where Amazon's wording is known, Message has it.
type Error struct {
	Kind
	Message string
}

func (e *Error) Error() string { return e.Code + ": " + e.Message }

// maxMessageRunes bounds a message that quotes the caller's input.
const maxMessageRunes = 2000

// Errorf returns an *Error of this kind.
func (k Kind) Errorf(format string, args ...any) error {
	return &Error{k, fmt.Sprintf("%.*s", maxMessageRunes, fmt.Sprintf(format, args...))}
}

// Missing returns the error for a required parameter.
func Missing(parameter string) error {
	return MissingParameter.Errorf("The request must contain the parameter %s.", parameter)
}

// Invalid returns the error for a parameter's value. reason ends with a full stop.
func Invalid(parameter string, value any, reason string) error {
	return InvalidParameterValue.Errorf("Value %.600s for parameter %s is invalid. Reason: %s", fmt.Sprint(value), parameter, reason)
}

// ErrNoQueue is the error for a queue that does not exist.
var ErrNoQueue = QueueDoesNotExist.Errorf("The specified queue does not exist.")

// kafkaKinds lists the Kafka errors that a retry cannot cure at once.
var kafkaKinds = map[*kerr.Error]Kind{
	kerr.TopicAuthorizationFailed:   AccessDenied,
	kerr.GroupAuthorizationFailed:   AccessDenied,
	kerr.ClusterAuthorizationFailed: AccessDenied,
	kerr.ThrottlingQuotaExceeded:    RequestThrottled,
	kerr.MessageTooLarge:            InvalidParameterValue,
	kerr.RecordListTooLarge:         InvalidParameterValue,
	kerr.InvalidRecord:              InvalidParameterValue,
	kerr.InvalidTopicException:      InvalidParameterValue,
	kerr.InvalidReplicationFactor:   InvalidParameterValue,
	kerr.InvalidConfig:              InvalidAttributeValue,
	kerr.PolicyViolation:            UnsupportedOperation,
	kerr.TopicDeletionDisabled:      UnsupportedOperation,
	kerr.NonEmptyGroup:              UnsupportedOperation,
	kerr.UnsupportedVersion:         UnsupportedOperation,
}

// ErrorFrom returns the SQS error for any error. One that it does not know is Unavailable, which SDKs retry.
func ErrorFrom(err error) *Error {
	if known, ok := errors.AsType[*Error](err); ok {
		return known
	}
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		if kind, listed := kafkaKinds[code]; listed {
			return &Error{kind, err.Error()}
		}
		return &Error{Unavailable, err.Error()}
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return &Error{Unavailable, "The request timed out."}
	}
	return &Error{Unavailable, "A broker that the request needs is not available."} // err may name an internal address
}

// SenderFault reports whether the caller has caused the error.
func (e *Error) SenderFault() bool { return e.Status < http.StatusInternalServerError }

func (e *Error) fault() string {
	if e.SenderFault() {
		return "Sender"
	}
	return "Receiver"
}

// Write sends the error as a response of the JSON protocol. The caller has set the content type.
func (e *Error) Write(w http.ResponseWriter) {
	w.Header().Set("X-Amzn-Query-Error", e.Code+";"+e.fault())
	w.WriteHeader(e.Status)
	json.NewEncoder(w).Encode(map[string]string{"__type": "com.amazonaws.sqs#" + e.Name, "message": e.Message})
}
