package metadata

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
)

// An Error is a rejection with Kafka's error code and message.
type Error struct {
	Code    int16
	Message string // empty: the client shows the code's own text
}

func (e *Error) Error() string {
	if e.Message == "" {
		return kerr.ErrorForCode(e.Code).Error()
	}
	return fmt.Sprintf("%s (error code %d)", e.Message, e.Code)
}

// message returns the response's error message, or nil.
func (e *Error) message() *string {
	if e.Message == "" {
		return nil
	}
	return &e.Message
}

func reject(code *kerr.Error, format string, args ...any) *Error {
	return &Error{code.Code, fmt.Sprintf(format, args...)}
}

// ErrorText returns Kafka's default message for an error code.
func ErrorText(code *kerr.Error) string {
	if text, other := errorTexts[code.Code]; other {
		return text
	}
	return code.Description
}

// errorTexts holds the default messages that differ from kerr's.
var errorTexts = map[int16]string{
	kerr.MessageTooLarge.Code:             kerr.MessageTooLarge.Description + ".",
	kerr.InvalidGroupID.Code:              "The group id is invalid.",
	kerr.TopicAuthorizationFailed.Code:    "Topic authorization failed.",
	kerr.GroupAuthorizationFailed.Code:    "Group authorization failed.",
	kerr.FencedLeaderEpoch.Code:           kerr.FencedLeaderEpoch.Description + ".",
	kerr.UnknownLeaderEpoch.Code:          kerr.UnknownLeaderEpoch.Description + ".",
	kerr.StaleBrokerEpoch.Code:            kerr.StaleBrokerEpoch.Description + ".",
	kerr.OffsetNotAvailable.Code:          kerr.OffsetNotAvailable.Description + ".",
	kerr.MemberIDRequired.Code:            kerr.MemberIDRequired.Description + ".",
	kerr.PreferredLeaderNotAvailable.Code: kerr.PreferredLeaderNotAvailable.Description + ".",
	kerr.GroupMaxSizeReached.Code:         "The group has reached its maximum size.",
	kerr.EligibleLeadersNotAvailable.Code: kerr.EligibleLeadersNotAvailable.Description + ".",
	kerr.ElectionNotNeeded.Code:           kerr.ElectionNotNeeded.Description + ".",
	kerr.UnknownControllerID.Code:         kerr.UnknownControllerID.Description + ".",

	kerr.TransactionalIDAuthorizationFailed.Code: "Transactional Id authorization failed.",
}

// withDefaultMessage returns an error with its code's default message.
func withDefaultMessage(code *kerr.Error) *Error { return &Error{code.Code, ErrorText(code)} }

// withoutMessage returns an error with a null message, as Kafka does for an exception with the default
// text.
func withoutMessage(code *kerr.Error) *Error { return &Error{Code: code.Code} }

var codeInvalidTopic = kerr.InvalidTopicException.Code

// maxRecordsPerOp limits the records that one request may write, as in Kafka.
const maxRecordsPerOp = 10000

var errTooLarge = &Error{kerr.PolicyViolation.Code, "Unable to perform excessively large batch operation."}
