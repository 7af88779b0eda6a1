package plan

import (
	"sluice/internal/addon/bucket/logcopy"
	"sluice/internal/contract/mirror"
)

// CopiedLog describes a partition that the backup copies, at the start of a round.
type CopiedLog struct {
	Stored logcopy.Copy
	Mark   mirror.Mark // zero unless a mirror owns the log
	// Rewind is the mark of the last rewind that this broker has seen since the copy's last batch, or zero.
	Rewind mirror.Mark
	// EndOffset is the high watermark that the present leader has reported, or 0.
	EndOffset int64
	GivenUp   bool // the operator has accepted the damage that a repair has named
}

// Cut reports whether a mirror may have discarded records of the copy for good.
func (l CopiedLog) Cut() bool {
	rewind := l.Rewind
	if l.Mark.Phase == mirror.Rewinding {
		rewind = l.Mark
	}
	// A mirror rewinds a topic that it takes over, and a restart clears Rewind.
	takenOver := l.Mark.Phase != "" && l.Stored.Writable
	return (rewind.Phase == mirror.Rewinding || takenOver) && !rewind.Again
}

// OnLoss decides for the case that the log lacks records of its copy. That may be their last copy, so
// it is replaced only on evidence that the records are unwanted, or back.
func (l CopiedLog) OnLoss() logcopy.LossRule {
	switch {
	case l.Cut():
		return logcopy.Replace
	case l.Mark.Phase == "" && l.GivenUp: // a repair names no damage in a mirror's log
		return logcopy.Replace
	case l.Mark.Phase == "":
		return logcopy.Fail
	case l.Mark.Phase == mirror.Copying && l.EndOffset >= l.Stored.EndOffset: // it has fetched them again
		return logcopy.Replace
	}
	return logcopy.Keep // the fetching can take hours, and must not fail the other topics' backup
}
