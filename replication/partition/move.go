package partition

import "fmt"

// MoveView is the state of a move between log directories. End offsets are exclusive.
type MoveView struct {
	CurrentStart, CurrentEnd int64 // of the current log
	FutureEnd                int64 // of the future log
	Throttled                bool  // the move quota is exceeded
	Asked                    bool  // the assignment to the new directory was requested
	Registered               bool  // the metadata shows that assignment
}

// MoveStep is the next action of a move.
type MoveStep int

// The steps.
const (
	MoveCopy      MoveStep = iota // copy the next batches
	MoveWait                      // nothing for now
	MoveStartOver                 // restart the future log at the current log's start, which has passed it
	MoveAsk                       // request the assignment to the new directory
	MoveTakeOver                  // replace the current log with the future log
)

func (s MoveStep) String() string {
	return [...]string{"copy", "wait", "start over", "ask", "take over"}[s]
}

// Next returns the next step. As in Kafka, the order ensures that a crash never leaves the replica
// in a directory that the controller does not know:
//
//  1. Copy until the future log has caught up.
//  2. Request the directory assignment and wait for it.
//  3. Catch up again and replace the current log.
func (v MoveView) Next() MoveStep {
	switch {
	case v.FutureEnd < v.CurrentStart:
		return MoveStartOver
	case v.FutureEnd < v.CurrentEnd && v.Throttled:
		return MoveWait
	case v.FutureEnd < v.CurrentEnd:
		return MoveCopy
	case v.FutureEnd > v.CurrentEnd: // the current log is being truncated, and the copy with it
		return MoveWait
	case v.Asked && v.Registered:
		return MoveTakeOver
	case v.Asked:
		return MoveWait
	}
	return MoveAsk
}

// NameTooLong means that a partition cannot move because its future directory's name would be too
// long.
type NameTooLong struct {
	Topic     string
	Partition int32
}

func (e *NameTooLong) Error() string {
	return fmt.Sprintf("%s-%d cannot move to another log directory: the future log's directory name would be too long", e.Topic, e.Partition)
}

// LogDirCordoned means that a log directory accepts no new replicas.
type LogDirCordoned struct{ Dir string }

func (e *LogDirCordoned) Error() string { return "log directory " + e.Dir + " is cordoned" }

// LogDirNotFound means that the path is not one of this broker's log directories.
type LogDirNotFound struct{ Dir string }

func (e *LogDirNotFound) Error() string { return "no log directory " + e.Dir + " here" }
