package plan

import (
	"sluice/internal/addon/bucket/logcopy"
	"sluice/internal/contract/mirror"
)

// CopiedLog describes a partition that the backup copies, at the start of a round.
type CopiedLog struct {
	Stored logcopy.Copy
	Mirror mirror.Phase // "" unless a mirror owns the log
	// EndOffset is the high watermark that the present leader has reported, or 0.
	EndOffset int64
	Rewound   bool // this broker has seen a mirror discard records since the copy's last batch
	GivenUp   bool // the operator has accepted the damage that a repair has named
}

// OnLoss decides for the case that the log lacks records of its copy. That may be their last copy, so
// it is replaced only on evidence that the records are unwanted, or back.
func (l CopiedLog) OnLoss() logcopy.LossRule {
	switch {
	case l.Rewound, l.Mirror == mirror.Rewinding:
		return logcopy.Replace
	case l.Mirror == "" && l.GivenUp: // a repair names no damage in a mirror's log
		return logcopy.Replace
	case l.Mirror == "":
		return logcopy.Fail
	case l.Stored.Writable: // a mirror rewinds a topic that it takes over; a restart clears Rewound
		return logcopy.Replace
	case l.Mirror == mirror.Copying && l.EndOffset >= l.Stored.EndOffset: // it has fetched them again
		return logcopy.Replace
	}
	return logcopy.Keep // the fetching can take hours, and must not fail the other topics' backup
}
