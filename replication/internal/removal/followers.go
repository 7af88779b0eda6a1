package removal

import (
	"maps"
	"math"
	"slices"

	"sluice/protocol/record"
	"sluice/replication/partition"
)

// StartOver is the diverging epoch with which a leader tells a follower to discard its log. No log
// has that epoch, so Kafka's followers obey too: they truncate to the end offset.
var StartOver = partition.EpochEnd{LeaderEpoch: math.MaxInt32, EndOffset: 0}

// Followers is what a leader knows about the followers that are behind its compaction. The zero value
// is ready to use.
type Followers struct {
	// copies holds the followers that have fetched from offset 0 on, and have missed no removal since.
	// Admit adds them, and BeginRemoval drops those that it overtakes.
	copies map[partition.BrokerID]copyProgress
	// behind holds the followers that KeepFrom found below the high watermark when this broker last led,
	// unless they have been in the ISR since.
	behind map[partition.BrokerID]standstill
	// removingTo is the offset that BeginRemoval was given, until EndRemoval resets it to 0.
	removingTo int64
}

// copyProgress is the latest fetch of a follower that copies the log from its start.
type copyProgress struct {
	leaderEpoch record.LeaderEpoch
	brokerEpoch partition.BrokerEpoch
	offset      int64
}

// standstill records that a follower's log has ended at offset since sinceMs.
type standstill struct{ offset, sinceMs int64 }

// Verdict is a leader's decision about one fetch.
type Verdict int8

const (
	// Serve the fetch.
	Serve Verdict = iota
	// Refuse the fetch with an error that the follower retries.
	Refuse
	// Restart the follower: respond with StartOver.
	Restart
)

// Admit decides about a fetch from a log whose tombstones and markers may be missing below removedTo.
// needed means that the follower must keep its log for now, even if that is outdated.
func (f *Followers) Admit(q partition.FollowerFetch, removedTo int64, needed bool) Verdict {
	if q.FetchOffset >= removedTo {
		return Serve
	}
	// The follower could get a value from before the removal, and miss its tombstone after it.
	if q.FetchOffset < f.removingTo {
		return Refuse
	}
	if q.FetchOffset == 0 || f.continuesCopy(q) {
		if f.copies == nil {
			f.copies = map[partition.BrokerID]copyProgress{}
		}
		f.copies[q.Broker] = copyProgress{q.LeaderEpoch, q.BrokerEpoch, q.FetchOffset}
		return Serve
	}
	if needed {
		return Refuse
	}
	return Restart
}

// continuesCopy reports whether all records of the follower come from this log, since it was last empty.
func (f *Followers) continuesCopy(q partition.FollowerFetch) bool {
	last, copying := f.copies[q.Broker]
	// In another leader epoch, the follower may have fetched from a log that lacks other tombstones.
	sameSource := last.leaderEpoch == q.LeaderEpoch
	// A broker that has restarted may have returned from a backup. Old versions of Fetch have no
	// broker epoch, so a lower offset is the only sign of that.
	sameLog := last.brokerEpoch == q.BrokerEpoch && last.offset <= q.FetchOffset
	return copying && sameSource && sameLog
}

// BeginRemoval precedes the removal of tombstones or markers below an offset. The copies that have
// not passed it must start again.
func (f *Followers) BeginRemoval(to int64) {
	f.removingTo = max(f.removingTo, to)
	maps.DeleteFunc(f.copies, func(_ partition.BrokerID, c copyProgress) bool { return c.offset < to })
}

// EndRemoval follows the removal, whether or not it succeeded.
func (f *Followers) EndRemoval() { f.removingTo = 0 }

// KeepFrom returns the offset from which compaction must keep tombstones and markers, or
// math.MaxInt64. It does not count a follower that it has seen at the same offset for waitMs, which
// could otherwise let them fill the disk. followers is empty unless this broker leads.
func (f *Followers) KeepFrom(followers []partition.FollowerView, highWatermark, nowMs, waitMs int64) int64 {
	// If each leader restarted the wait, frequent elections would keep the tombstones forever.
	if len(followers) == 0 {
		return math.MaxInt64
	}
	keepFrom, before := int64(math.MaxInt64), f.behind
	f.behind = nil
	for _, follower := range followers {
		if follower.LogEndOffset >= highWatermark {
			continue
		}
		seen, ok := before[follower.Broker]
		if !ok || seen.offset != follower.LogEndOffset {
			seen = standstill{follower.LogEndOffset, nowMs}
		}
		if f.behind == nil {
			f.behind = map[partition.BrokerID]standstill{}
		}
		f.behind[follower.Broker] = seen
		if nowMs-seen.sinceMs < waitMs {
			keepFrom = min(keepFrom, follower.LogEndOffset) // -1 if it has not fetched from this leader
		}
	}
	return keepFrom
}

// InSync takes each new ISR. The next absence of its members gets the whole wait.
func (f *Followers) InSync(isr []partition.BrokerID) {
	maps.DeleteFunc(f.behind, func(id partition.BrokerID, _ standstill) bool { return slices.Contains(isr, id) })
}
