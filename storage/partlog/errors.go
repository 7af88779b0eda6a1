package partlog

import (
	"errors"
	"fmt"

	"sluice/storage/vfs"
)

// ErrClosed is returned by a log that has been closed.
var ErrClosed = errors.New("the log is closed")

// OffsetOutOfRange means that the log has no such offset.
type OffsetOutOfRange struct {
	Requested      int64
	LogStartOffset int64 // inclusive
	LogEndOffset   int64 // exclusive
}

func (e *OffsetOutOfRange) Error() string {
	return fmt.Sprintf("offset %d is out of range: log start offset %d, log end offset %d", e.Requested, e.LogStartOffset, e.LogEndOffset)
}

// TooLarge rejects a batch that exceeds MaxMessageBytes (MESSAGE_TOO_LARGE) or the segment size
// (RECORD_LIST_TOO_LARGE).
type TooLarge struct {
	Bytes   int
	Max     int
	Segment bool // Max is the segment's size
}

func (e *TooLarge) Error() string {
	if e.Segment {
		return fmt.Sprintf("batch of %d bytes is larger than a segment of %d bytes", e.Bytes, e.Max)
	}
	return fmt.Sprintf("batch of %d bytes exceeds the limit of %d bytes", e.Bytes, e.Max)
}

// UnexpectedOffset rejects replicated batches that do not continue the log.
type UnexpectedOffset struct {
	Offset       int64 // of the first rejected batch
	LogEndOffset int64 // the minimum acceptable offset
}

func (e *UnexpectedOffset) Error() string {
	return fmt.Sprintf("batch at offset %d does not continue the log: the log end offset is %d", e.Offset, e.LogEndOffset)
}

// Fault is a failed file operation. After a failed write or sync, the on-disk state is unknown and
// the log rejects writes until it is reopened. The log directory should go offline, unless the
// cause is a *record.Corrupt, which affects only this log.
type Fault struct {
	Op   string // what was attempted, as in "append"
	Path string // of the log's directory
	Err  error
}

func (e *Fault) Error() string { return fmt.Sprintf("%s: %s: %v", e.Path, e.Op, e.Err) }

// Unwrap gives the cause.
func (e *Fault) Unwrap() error { return e.Err }

// Passing reports whether the fault is transient, such as a full disk, so that the log can be
// reopened later.
func (e *Fault) Passing() bool { return vfs.Passing(e.Err) && !vfs.SyncFailed(e.Err) }
