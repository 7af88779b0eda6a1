package backend

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/fetchsession"
	"sluice/protocol/record"
	"sluice/replication/metadata"
	"sluice/replication/partition"
	"sluice/storage/partlog"
	"sluice/storage/producer"
)

// errorRows maps errors of the lower layers to Kafka error codes. The first row that matches any
// error in the wrap chain wins.
var errorRows = []errorRow{
	// is(partlog.ErrX, kerr.Y),                               a sentinel
	// as[*partlog.OffsetOutOfRange](kerr.OffsetOutOfRange),   a type
	// pick(func(e *record.Invalid) *kerr.Error { … }),        a type whose fields decide
	pick(func(e *partition.RemoteFailure) *kerr.Error { // first: its cause may be any error
		if e.Damaged {
			return kerr.CorruptMessage
		}
		return kerr.KafkaStorageError
	}),
	as[*partition.Loading](kerr.RequestTimedOut),
	as[*partition.MovedToTiered](kerr.OffsetMovedToTieredStorage),
	as[*partition.AwaitsHealthyCopy](kerr.NotLeaderForPartition), // before its cause
	pick(invalidRecords),
	as[*record.Corrupt](kerr.CorruptMessage),
	as[*partition.Unknown](kerr.UnknownTopicOrPartition),
	as[*partition.NotLeader](kerr.NotLeaderForPartition),
	as[*partition.FencedLeaderEpoch](kerr.FencedLeaderEpoch),
	as[*partition.UnknownLeaderEpoch](kerr.UnknownLeaderEpoch),
	pick(func(e *partition.NotEnoughReplicas) *kerr.Error {
		if e.Appended {
			return kerr.NotEnoughReplicasAfterAppend
		}
		return kerr.NotEnoughReplicas
	}),
	as[*partition.StorageOffline](kerr.KafkaStorageError),
	as[*partition.StorageFull](kerr.KafkaStorageError),
	as[*partition.LogDirNotFound](kerr.LogDirNotFound),
	as[*partition.LogDirCordoned](kerr.InvalidReplicaAssignment),
	as[*partition.DeletionRefused](kerr.PolicyViolation),
	as[*partition.ReadOnly](kerr.PolicyViolation),
	as[*partition.OffsetOutOfRange](kerr.OffsetOutOfRange),
	as[*partition.OffsetNotAvailable](kerr.OffsetNotAvailable),
	as[*partlog.OffsetOutOfRange](kerr.OffsetOutOfRange),
	pick(func(e *partlog.TooLarge) *kerr.Error {
		if e.Segment {
			return kerr.RecordListTooLarge
		}
		return kerr.MessageTooLarge
	}),
	as[*partition.NameTooLong](kerr.InvalidTopicException),
	as[*partlog.Fault](kerr.KafkaStorageError),
	is(partlog.ErrClosed, kerr.NotLeaderForPartition),
	as[*partlog.UnexpectedOffset](kerr.UnknownServerError),
	as[*producer.OutOfOrderSequence](kerr.OutOfOrderSequenceNumber),
	is(producer.ErrOvertakes, kerr.NotEnoughReplicas), // every client retries it, without refreshing metadata
	is(producer.ErrVerifyAgain, kerr.NotEnoughReplicas),
	as[*producer.InvalidProducerEpoch](kerr.InvalidProducerEpoch),
	as[*producer.InvalidTxnState](kerr.InvalidTxnState),
	as[*producer.CoordinatorFenced](kerr.TransactionCoordinatorFenced),
	is(fetchsession.ErrNotFound, kerr.FetchSessionIDNotFound),
	is(fetchsession.ErrInvalidEpoch, kerr.InvalidFetchSessionEpoch),
	is(fetchsession.ErrTopicIDs, kerr.FetchSessionTopicIDError),
	is(context.DeadlineExceeded, kerr.RequestTimedOut),
	is(context.Canceled, kerr.RequestTimedOut), // client disconnect or shutdown, not a fault
	pickWithMessage(func(e *metadata.Error) (*kerr.Error, string) { return kerr.TypedErrorForCode(e.Code), e.Message }),
}

// invalidRecords maps a batch validation failure.
func invalidRecords(e *record.Invalid) *kerr.Error {
	switch e.Kind {
	case record.KindCorrupt:
		return kerr.CorruptMessage
	case record.KindTooLarge:
		return kerr.MessageTooLarge
	case record.KindInvalidTimestamp:
		return kerr.InvalidTimestamp
	case record.KindUnsupportedCompression:
		return kerr.UnsupportedCompressionType
	case record.KindUnreadable:
		return kerr.UnknownServerError
	default:
		return kerr.InvalidRecord
	}
}

type errorRow struct {
	// match returns nil if the row does not apply to err.
	match func(err error) *kerr.Error
	// message overrides the error's text in responses; may be nil.
	message func(err error) string
}

// is maps a sentinel.
func is(sentinel error, code *kerr.Error) errorRow {
	return errorRow{match: func(err error) *kerr.Error {
		if errors.Is(err, sentinel) {
			return code
		}
		return nil
	}}
}

// as maps an error type.
func as[E error](code *kerr.Error) errorRow {
	return pick(func(E) *kerr.Error { return code })
}

// pick maps an error type by its fields.
func pick[E error](decide func(E) *kerr.Error) errorRow {
	return errorRow{match: func(err error) *kerr.Error {
		if e, ok := errors.AsType[E](err); ok {
			return decide(e)
		}
		return nil
	}}
}

// pickWithMessage is pick with a custom message. An empty message is omitted from the response.
func pickWithMessage[E error](decide func(E) (code *kerr.Error, message string)) errorRow {
	row := pick(func(e E) *kerr.Error {
		code, _ := decide(e)
		return code
	})
	row.message = func(err error) string {
		var e E
		errors.As(err, &e)
		_, message := decide(e)
		return message
	}
	return row
}

// lookup finds the row for err. It skips the search for a Kafka error, because one request can fail
// for a hundred thousand partitions.
func lookup(err error) (code *kerr.Error, row *errorRow) {
	if _, own := err.(*kerr.Error); own {
		return nil, nil
	}
	for i := range errorRows {
		if code := errorRows[i].match(err); code != nil {
			return code, &errorRows[i]
		}
	}
	return nil, nil
}

// ErrorCode returns the Kafka error code for err: 0 for nil, UNKNOWN_SERVER_ERROR if unmapped.
func ErrorCode(err error) int16 {
	code, _ := ErrorCodeAndMessage(err)
	return code
}

// ErrorCodeAndMessage is ErrorCode plus the response's error message, which may be nil. An unmapped
// error gets a generic message, because its text may contain local details.
func ErrorCodeAndMessage(err error) (int16, *string) {
	if err == nil {
		return 0, nil
	}
	code, row := lookup(err)
	if row == nil {
		if !errors.As(err, &code) {
			code = kerr.UnknownServerError
		}
		text := metadata.ErrorText(code)
		return code.Code, &text
	}
	message := err.Error()
	if row.message != nil {
		message = row.message(err)
	}
	if message == "" {
		return code.Code, nil
	}
	return code.Code, &message
}

// IsMapped reports whether err is a Kafka error or has a row in the error table.
func IsMapped(err error) bool {
	_, row := lookup(err)
	return row != nil || errors.As(err, new(*kerr.Error))
}

// KafkaError returns the Kafka error that the table maps err to, or err itself if it has no row.
func KafkaError(err error) error {
	if err == nil {
		return nil
	}
	if found, _ := lookup(err); found != nil {
		return found
	}
	return err
}
