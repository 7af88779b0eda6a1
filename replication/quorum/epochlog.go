package quorum

import (
	"slices"
	"sort"

	"sluice/protocol/record"
)

// An EpochStart is the offset of the first record of an epoch.
type EpochStart struct {
	Epoch       record.LeaderEpoch
	StartOffset int64
}

// A SnapshotID identifies a snapshot by its end offset (exclusive) and the epoch of its last
// record. The snapshot at offset 0 is the bootstrap snapshot, which is never replicated.
type SnapshotID struct {
	EndOffset int64
	Epoch     record.LeaderEpoch
}

// An epochLog is the core's model of the log: its bounds, epoch boundaries and snapshots.
type epochLog struct {
	start     int64
	before    record.LeaderEpoch // of the last record before start
	starts    []EpochStart       // ascending in both fields
	end       int64
	snapshots []SnapshotID // ascending
}

func newEpochLog(s LogState) epochLog {
	l := epochLog{start: s.StartOffset, starts: slices.Clone(s.Epochs), end: s.EndOffset, snapshots: slices.Clone(s.Snapshots)}
	for _, id := range s.Snapshots {
		if id.EndOffset == s.StartOffset {
			l.before = id.Epoch
		}
	}
	return l
}

// lastEpoch is the epoch of the last record; in an empty log that of the snapshot that it begins with, or 0.
func (l *epochLog) lastEpoch() record.LeaderEpoch {
	if len(l.starts) == 0 {
		return l.before
	}
	return l.starts[len(l.starts)-1].Epoch
}

// latestSnapshot is the zero id when there is none.
func (l *epochLog) latestSnapshot() SnapshotID {
	if len(l.snapshots) == 0 {
		return SnapshotID{}
	}
	return l.snapshots[len(l.snapshots)-1]
}

func (l *epochLog) append(epoch record.LeaderEpoch, count int64) (baseOffset int64) {
	if epoch > l.lastEpoch() || len(l.starts) == 0 && l.start == 0 {
		l.starts = append(l.starts, EpochStart{epoch, l.end})
	}
	baseOffset = l.end
	l.end += count
	return baseOffset
}

// endOffsetFor returns the largest epoch not above the given one and where it ends.
func (l *epochLog) endOffsetFor(epoch record.LeaderEpoch) (found record.LeaderEpoch, end int64) {
	i := sort.Search(len(l.starts), func(i int) bool { return l.starts[i].Epoch > epoch })
	end = l.end
	if i < len(l.starts) {
		end = l.starts[i].StartOffset
	}
	if i == 0 { // the common prefix is what precedes the first epoch
		return l.before, end
	}
	return l.starts[i-1].Epoch, end
}

func (l *epochLog) truncate(offset int64) {
	i := sort.Search(len(l.starts), func(i int) bool { return l.starts[i].StartOffset >= offset })
	l.starts = l.starts[:i]
	l.end = min(l.end, offset)
}

// deleteBefore advances the log start offset to a stored snapshot.
func (l *epochLog) deleteBefore(id SnapshotID) {
	l.snapshots = slices.DeleteFunc(l.snapshots, func(s SnapshotID) bool { return s.EndOffset < id.EndOffset })
	if id.EndOffset <= l.start {
		return
	}
	l.start, l.before = id.EndOffset, id.Epoch
	l.starts = slices.DeleteFunc(l.starts, func(s EpochStart) bool { return s.StartOffset < l.start })
}

// restartAt drops the log in favour of a snapshot.
func (l *epochLog) restartAt(id SnapshotID) {
	*l = epochLog{start: id.EndOffset, before: id.Epoch, end: id.EndOffset, snapshots: []SnapshotID{id}}
}

// upToDate reports whether a log with that last epoch and end offset is at least as recent as this
// one. The epoch decides first: a former leader's log can be long with records that were never
// committed, and lack those that its successor committed.
func (l *epochLog) upToDate(lastEpoch record.LeaderEpoch, end int64) bool {
	if lastEpoch != l.lastEpoch() {
		return lastEpoch > l.lastEpoch()
	}
	return end >= l.end
}

// A position relates a follower's log to this one. The zero value means that it is a prefix.
type position struct {
	snapshot  *SnapshotID // the follower must fetch this snapshot
	diverging *EpochEnd   // the follower diverges; end of the last common epoch
}

// locate validates a fetch offset and last fetched epoch against this log, by Kafka's rules.
func (l *epochLog) locate(offset int64, epoch record.LeaderEpoch) position {
	latest := l.latestSnapshot()
	switch {
	case offset == 0 && latest.EndOffset > 0:
		return position{snapshot: &latest}
	case offset == 0 && l.start == 0:
		return position{}
	case latest.EndOffset > 0 && (offset < l.start || offset == l.start && epoch != l.snapshots[0].Epoch || epoch < l.snapshots[0].Epoch):
		return position{snapshot: &latest}
	}
	if found, end := l.endOffsetFor(epoch); found != epoch || end < offset {
		return position{diverging: &EpochEnd{found, end}}
	}
	return position{}
}
