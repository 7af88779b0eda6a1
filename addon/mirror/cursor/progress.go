package cursor

import (
	"slices"

	"sluice/addon/mirror/status"
	"sluice/protocol/record"
)

// The lengths of the lists in Progress. An offset before the oldest epoch is checked by its content alone.
const maxEpochs, maxSkipped, maxUnproven = 8, 8, 1000

// Progress is what one leader of a partition leaves to the next. Brokers store its JSON, so fields may be
// added but not changed.
type Progress struct {
	// Begun means that the source has served a fetch at Start. From then on, a record that the source drops
	// before it is copied is a gap.
	Begun bool  `json:"begun,omitempty"`
	Start int64 `json:"start,omitempty"`
	// Epochs say where the source's leader epochs begin, in ascending order. They may reach beyond the log.
	Epochs []status.Epoch `json:"epochs,omitempty"`
	// Skipped are the gaps that the operator has accepted, in ascending order.
	Skipped []status.Range `json:"skipped,omitempty"`
	// CaughtUpMs is a time at which the source had nothing that the log lacks now.
	CaughtUpMs int64 `json:"caughtUpMs,omitempty"`
	// Diverged says how the logs were found to differ. It is final, because the source can lose the evidence.
	Diverged string `json:"diverged,omitempty"`
	// Outdated means that the log may lack tombstones or markers, and that a new copy loses nothing. The
	// supervisor then empties the log, and clears the whole Progress.
	Outdated bool `json:"outdated,omitempty"`

	// FirstSourceStart is the first log start offset that the source has told, or nil. It never changes.
	FirstSourceStart *int64 `json:"firstSourceStart,omitempty"`

	// OwnMarkersEnd is the offset after the last abort marker that a cursor has made, or 0.
	OwnMarkersEnd int64 `json:"ownMarkersEnd,omitempty"`
	// Unproven are the latest transactions whose markers may be lost, and that could not be aborted at once.
	Unproven []Unproven `json:"unproven,omitempty"`

	// FirstEnd is the source's end when the copy of a compacted topic began, or 0. The first copy lasts until
	// the log has reached it, and FirstLeader is the last Log.SourceLeader of that time.
	FirstEnd    int64  `json:"firstEnd,omitempty"`
	FirstLeader string `json:"firstLeader,omitempty"`
	// AuditBelow is the end of the offsets whose keys await an audit, or 0. StaleKeys is what the audit has
	// found, until the operator accepts it.
	AuditBelow int64  `json:"auditBelow,omitempty"`
	StaleKeys  string `json:"staleKeys,omitempty"`
}

// Unproven names a transaction by its first offset. Continued means that its producer has written on.
type Unproven struct {
	First     int64 `json:"first"`
	Continued bool  `json:"continued,omitempty"`
}

// EpochBefore returns the source's leader epoch of the last offset of a log, or record.NoLeaderEpoch.
func (p *Progress) EpochBefore(end int64) record.LeaderEpoch {
	for _, e := range slices.Backward(p.Epochs) {
		if e.Offset < end {
			return record.LeaderEpoch(e.Epoch)
		}
	}
	return record.NoLeaderEpoch
}

// next returns the offset to fetch for a log that ends at end.
func (p *Progress) next(end int64) int64 {
	next := max(end, p.Start)
	for _, r := range p.Skipped {
		if r.From <= next && next < r.To {
			next = r.To
		}
	}
	return next
}

// Clone returns a copy that shares no memory that can change.
func (p *Progress) Clone() Progress {
	c := *p
	c.Epochs, c.Skipped, c.Unproven = slices.Clone(p.Epochs), slices.Clone(p.Skipped), slices.Clone(p.Unproven)
	return c
}

func appendBounded[T any](list []T, item T, limit int) []T {
	return append(list[max(0, len(list)+1-limit):], item)
}
