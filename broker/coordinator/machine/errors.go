package machine

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
)

// OperationError maps a log's errors to the codes that clients expect from a coordinator. It
// returns other errors unchanged.
func OperationError(err error) error {
	e, ok := errors.AsType[*kerr.Error](err)
	if !ok {
		return err
	}
	switch e {
	case kerr.UnknownTopicOrPartition, kerr.NotEnoughReplicas, kerr.RequestTimedOut:
		return kerr.CoordinatorNotAvailable
	case kerr.NotLeaderForPartition, kerr.KafkaStorageError:
		return kerr.NotCoordinator
	case kerr.MessageTooLarge, kerr.RecordListTooLarge:
		return kerr.UnknownServerError
	}
	return e
}
