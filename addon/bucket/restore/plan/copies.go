package plan

import (
	"sluice/addon/bucket/logcopy"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/record"
)

// Rewind is the last rewind of a partition whose end this broker has seen. The zero value stands for none.
type Rewind struct {
	LeaderEpoch record.LeaderEpoch // at its end
	Again       bool               // as in mirror.Mark
}

// CopiedLog describes a partition that the backup copies, at the start of a round.
type CopiedLog struct {
	Stored  logcopy.Copy
	Mark    mirror.Mark // zero unless a mirror owns the log
	Rewind  Rewind
	LastCut mirror.Cut // the partition's in Mark
	// EndOffset is the high watermark that the present leader has reported, or 0.
	EndOffset int64
	GivenUp   bool // as in Plan.GiveUp
}

// Cut reports whether a mirror may have discarded records of the copy for good.
func (l CopiedLog) Cut() bool {
	switch {
	case l.Mark.Phase == mirror.Rewinding:
		return !l.Mark.Again
	// A rewind that the copy has followed must not excuse a later loss.
	case max(l.Stored.CheckedEpoch, l.Stored.LeaderEpoch()) < l.Rewind.LeaderEpoch:
		return !l.Rewind.Again
	}
	// A mirror rewinds a topic that it takes over, and a restart clears Rewind.
	return l.Mark.Phase != "" && l.Stored.Writable
}

// wantedEnd returns the end of the copy's records that a restore would bring back.
func (l CopiedLog) wantedEnd() int64 {
	if l.LastCut.Shortens(l.Stored.EndOffset, l.Stored.LeaderEpoch()) {
		return l.LastCut.Offset
	}
	return l.Stored.EndOffset
}

// OnLoss decides for the case that the log lacks records of its copy. That may be their last copy, so
// it is replaced only on evidence that the records are unwanted, or back.
func (l CopiedLog) OnLoss() logcopy.LossRule {
	switch {
	case l.Cut(), l.GivenUp:
		return logcopy.Replace
	case l.Mark.Phase == "":
		return logcopy.Fail
	case l.Mark.Phase == mirror.Copying && l.EndOffset >= l.wantedEnd(): // it has fetched them again
		return logcopy.Replace
	}
	return logcopy.Keep // the fetching can take hours, and must not fail the other topics' backup
}
