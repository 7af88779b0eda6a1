package replica

// A mirror discards the records of its copy that the source lacks.

import (
	"errors"

	"go.uber.org/zap"

	"sluice/protocol/record"
	"sluice/replication/partition"
	"sluice/storage/partlog"
)

// The reasons for which a log cannot be rewound.
var (
	ErrGrown     = errors.New("the log has grown")
	ErrRewritten = errors.New("the records to discard have been compacted, deleted or restored from a bucket")
)

// CheckRewind returns why the records of a log that was seen to end at end cannot be discarded from keep on.
// ErrNotMirrored means that nothing else is in the way. If keep is offloaded, it returns
// *partition.Loading until the state of the producers at that offset is downloaded.
func (r *Replica) CheckRewind(keep, end int64) error {
	_, err := r.planRewind(keep, end)
	return err
}

// planRewind returns the remote part after which the log continues, or nil if a truncation is enough.
func (r *Replica) planRewind(keep, end int64) (*partlog.Head, error) {
	writable := r.checkCopied(true) // read first: without the mark, the log can grow after the checks
	l := r.log()
	offloaded := l.Offloaded(keep) && r.set.remote != nil
	// What stays of a compacted log would lack the values that the discarded records replaced.
	compacted := 0 < keep && keep < max(r.cleanedTo.Load(), r.removals.compactedTo.Load())
	switch {
	case l.LogEndOffset() > end:
		return nil, ErrGrown
	case l.LogEndOffset() <= keep:
		return nil, writable
	case compacted, keep < l.LocalLogStartOffset() && !offloaded:
		return nil, ErrRewritten
	case !offloaded, keep == l.LogStartOffset():
		return nil, writable
	}
	head, err := r.set.remote.Head(r.Tiered(), partition.TieredOffsets{
		LogStartOffset: l.LogStartOffset(), LocalLogStartOffset: keep, LastOffset: keep - 1, LastEpoch: l.EpochForOffset(keep - 1),
	})
	if err != nil {
		return nil, err
	}
	return &head, writable
}

// Rewind discards the records from keep on, if CheckRewind allows it. It keeps the local ones aside, as
// Truncate does with committed records.
func (r *Replica) Rewind(leaderEpoch record.LeaderEpoch, keep, end int64) error {
	_, err := r.truncate(leaderEpoch, func() error {
		head, err := r.planRewind(keep, end)
		if err != nil || r.LogEndOffset() <= keep {
			return err
		}
		local := r.log().LocalLogStartOffset()
		if keep < local {
			r.truncationLogger(keep).Warn("discarding offloaded records, which are not kept aside", zap.Int64("local_log_start_offset", local))
		}
		if head == nil {
			return r.keepAsideLocked(keep)
		}
		if local < r.LogEndOffset() {
			if err := r.keepAsideLocked(local); err != nil {
				return err
			}
		}
		return r.truncatedLocked(r.log().StartAfter(*head))
	})
	return err
}
