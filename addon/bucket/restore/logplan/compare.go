package logplan

import (
	"slices"

	"sluice/protocol/record"
	"sluice/storage/epoch"
)

// Stored is what the store has of a partition.
type Stored struct {
	StartOffset, EndOffset int64 // the end is exclusive; equal if all records had been deleted
	// Epochs is the history of a tiered log. Of a copy (package logcopy), only LastEpoch is known.
	Epochs    []epoch.Entry
	LastEpoch record.LeaderEpoch
	Copy      bool
	Holes     bool // some offsets in between have no segment
	Open      int  // the transactions whose markers are not in the store
}

// Log describes a replica's log. Nodes of different releases exchange its JSON.
type Log struct {
	// LeaderEpoch is that of the metadata which the replica has applied.
	LeaderEpoch record.LeaderEpoch `json:"leaderEpoch"`
	Leads       bool               `json:"leads,omitempty"`      // it serves clients
	Incomplete  bool               `json:"incomplete,omitempty"` // it is known to lack committed records

	StartOffset      int64         `json:"startOffset"`
	LocalStartOffset int64         `json:"localStartOffset"`
	EndOffset        int64         `json:"endOffset"`
	HighWatermark    int64         `json:"highWatermark"`
	Epochs           []epoch.Entry `json:"epochs,omitempty"`
	// History is Epochs, preceded by those of deleted records.
	History []epoch.Entry `json:"history,omitempty"`

	// Differs means that the store has another batch at the offset that Stored.Sample returns.
	Differs bool `json:"-"`
}

// Relation says how a log compares with the store.
type Relation int8

// The relations.
const (
	Unknown  Relation = iota // no replica has described its log
	Holds                    // the log has the store's history up to its end, or has moved past it
	Behind                   // the store has a later state of the log
	Diverged                 // the log has other records at the store's offsets
)

// epochAt returns NoLeaderEpoch for an offset before the history.
func epochAt(history []epoch.Entry, offset int64) record.LeaderEpoch {
	for _, e := range slices.Backward(history) {
		if e.StartOffset <= offset {
			return e.Epoch
		}
	}
	return record.NoLeaderEpoch
}

// endOf returns where an epoch ends in a history, or -1 if it has no record there.
func endOf(history []epoch.Entry, e record.LeaderEpoch, logEndOffset int64) int64 {
	i := slices.IndexFunc(history, func(entry epoch.Entry) bool { return entry.Epoch == e })
	if i < 0 {
		return -1
	}
	end := logEndOffset
	if i+1 < len(history) {
		end = min(end, history[i+1].StartOffset)
	}
	if end <= history[i].StartOffset {
		return -1
	}
	return end
}

// lastEpoch is that of the last record. An election alone does not change it.
func (l *Log) lastEpoch() record.LeaderEpoch { return epochAt(l.Epochs, l.EndOffset-1) }

func (l *Log) hasLocalRecords() bool { return l.LocalStartOffset < l.EndOffset }

// sharedEnd returns the offset up to which a log has the store's leader epochs, or -1.
func (s Stored) sharedEnd(l *Log) int64 {
	for _, e := range slices.Backward(l.Epochs) {
		if end := min(endOf(l.Epochs, e.Epoch, l.EndOffset), endOf(s.Epochs, e.Epoch, s.EndOffset)); end >= 0 {
			return end
		}
	}
	return -1
}

// Sample returns the last offset at which the epochs promise equal batches in the log and the store. They
// can be wrong: a cluster that has returned to older metadata uses the same epochs for other records.
func (s Stored) Sample(l *Log) (offset int64, found bool) {
	offset = s.sharedEnd(l) - 1
	if s.Copy {
		offset = min(l.EndOffset, s.EndOffset) - 1
	}
	return offset, offset >= max(l.LocalStartOffset, s.StartOffset)
}

// Compare relates a log to the store.
func (s Stored) Compare(l *Log) Relation {
	empty, last := s.StartOffset >= s.EndOffset, l.lastEpoch()
	switch {
	case l.Differs:
		return Diverged
	case l.EndOffset >= s.EndOffset && (empty || s.endsIn(l)):
		return Holds
	case l.StartOffset == l.EndOffset:
		return Behind
	case empty && !l.hasLocalRecords():
		return Behind
	case empty, last > s.LastEpoch:
		// Without epochs in the store, nothing shows that the records are from before the loss.
		return Diverged
	case l.EndOffset < s.EndOffset && (s.Copy || !l.hasLocalRecords()):
		return Behind
	case !s.Copy && s.supersedes(l):
		return Behind
	}
	return Diverged
}

// endsIn reports whether a log that reaches the store's end has the store's last record.
func (s Stored) endsIn(l *Log) bool {
	e := epochAt(l.Epochs, s.EndOffset-1)
	forgotten := l.StartOffset >= s.EndOffset || e == record.NoLeaderEpoch
	return forgotten || e == s.LastEpoch
}

// supersedes reports whether a leader with the store's log would make a follower give up this one.
func (s Stored) supersedes(l *Log) bool {
	last, first := l.lastEpoch(), s.Epochs[0]
	sameLeader := endOf(s.Epochs, last, s.EndOffset) >= 0
	expired := l.EndOffset <= first.StartOffset && last <= first.Epoch
	// Committed records of a leader that the store has never heard of may have been written since the loss.
	uncommitted := l.HighWatermark <= max(s.sharedEnd(l), l.StartOffset)
	return sameLeader || expired || uncommitted
}

// Covers reports whether the store has every local record of a log that is behind. Otherwise the replica
// keeps them aside.
func (s Stored) Covers(l *Log) bool {
	return !l.hasLocalRecords() || !s.Holes && s.StartOffset <= l.LocalStartOffset && s.sharedEnd(l) == l.EndOffset
}
