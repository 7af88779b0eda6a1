package replica

import (
	"fmt"
	"path"

	"sluice/protocol/record"
	"sluice/replication/internal/withhold"
	"sluice/storage/logdir"
	"sluice/storage/vfs"
)

// MarkForeign durably records that the logs in dirs belong to a history of the metadata that is about
// to be discarded. The other history has used the same leader epochs for other records, which a
// follower's fetch cannot detect. Each log that has other replicas is therefore set aside and fetched
// again when it is next opened. Call it before the discard, so that a crash repeats it.
func MarkForeign(fsys vfs.FS, dirs []*logdir.Dir) error {
	for _, d := range dirs {
		if err := d.Failure(); err != nil {
			return fmt.Errorf("%w; repair it or remove it from log.dirs, because its partitions must be fetched again", err)
		}
		for _, p := range d.Partitions() {
			if err := markForeign(fsys, dirs, d, p); err != nil {
				return fmt.Errorf("mark %s to be fetched again: %w", p.Path, err)
			}
		}
	}
	return nil
}

func markForeign(fsys vfs.FS, all logdir.Dirs, d *logdir.Dir, p logdir.Partition) error {
	if all.IsOrphan(p) {
		return d.MarkFutureStray(p.TopicPartition)
	}
	if p.Kind == logdir.Future {
		return d.DeleteFuture(p.TopicPartition, 0) // an unfinished copy, which has no ledger
	}
	l, err := readLedger(fsys, p.Path)
	if err != nil {
		return err
	}
	l.Foreign = true
	return replaceFile(fsys, path.Join(p.Path, ledgerFile), l.encode())
}

// withoutForeign replaces the mark by a gap at the start of the log, which makes a follower fetch all
// of it. An only replica has no rival, and an empty one nothing to lose.
func (l ledger) withoutForeign(logStartOffset, logEndOffset int64, alone bool) ledger {
	if !l.Foreign {
		return l
	}
	l.Foreign = false
	if alone || logStartOffset == logEndOffset {
		return l
	}
	l.add(withhold.Short, "it was written under metadata that has been discarded")
	l.Discarded = true
	if l.GapOffset == nil || logStartOffset < *l.GapOffset {
		l.GapOffset = &logStartOffset
	}
	return l
}

// holdsDiscarded reports whether the log still has the records of a discarded history.
func (r *Replica) holdsDiscarded() bool {
	s := r.suspect.Load()
	if s == nil {
		return false
	}
	l := s.loss.Load()
	return l.Discarded && l.GapOffset != nil
}

// dropLaterEpochsLocked sets aside the records that a discarded history wrote in leader epochs after the
// given one. Followers refuse them, and would never get past them.
func (r *Replica) dropLaterEpochsLocked(epoch record.LeaderEpoch) error {
	if r.log().LatestEpoch() <= epoch {
		return nil
	}
	_, end := r.log().EndOffsetForEpoch(epoch)
	return r.keepAsideLocked(max(end, r.log().LocalLogStartOffset()))
}
