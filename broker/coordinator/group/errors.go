package group

import (
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/protocol/kafkaerr"
)

// codeOf is the Kafka error code of an error made by this package: a *kerr.Error, or nil.
func codeOf(err error) int16 {
	if err == nil {
		return 0
	}
	if e, ok := errors.AsType[*kerr.Error](err); ok {
		return e.Code
	}
	return kerr.UnknownServerError.Code
}

// maxMessageBytes is the longest string in a response. Messages quote strings from the request.
const maxMessageBytes = math.MaxInt16

func errorf(code *kerr.Error, format string, args ...any) error {
	message := fmt.Sprintf(format, args...)
	if len(message) > maxMessageBytes {
		message = strings.ToValidUTF8(message[:maxMessageBytes], "")
	}
	return kafkaerr.New(code, message)
}
