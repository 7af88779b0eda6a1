package replica

import (
	"errors"
	"fmt"
	"io/fs"

	"sluice/protocol/uuid"
	"sluice/replication/internal/withhold"
	"sluice/replication/lastrun"
	"sluice/storage/checkpoint"
	"sluice/storage/logdir"
	"sluice/storage/partlog"
	"sluice/storage/segment"
	"sluice/storage/vfs"
)

// loss describes the records that a log lacks. The zero value means that it lacks none.
type loss struct {
	// Doubt is the strongest evidence found. It only rises, until the replica is trusted again.
	Doubt withhold.Doubt `json:"doubt,omitempty"`
	// Reason is the first finding of that strength, and names the file. It is set with Doubt.
	Reason string `json:"reason,omitempty"`
	// GapOffset is the first missing offset that no leader has accepted, if records follow it. The
	// audit sets it, and the truncation that removes those records clears it.
	GapOffset *int64 `json:"gap_offset,omitempty"`
	// Discarded means that the records after GapOffset belong to a discarded history, so their being
	// committed counts for nothing. withoutForeign sets it, and it ends with GapOffset.
	Discarded bool `json:"discarded,omitempty"`
}

func (l *loss) add(doubt withhold.Doubt, format string, args ...any) {
	if doubt <= l.Doubt {
		return
	}
	l.Doubt = doubt
	l.Reason = fmt.Sprintf(format, args...)
}

// known reports whether records are missing for certain, as opposed to unverified.
func (l *loss) known() bool { return l.Doubt > withhold.Unverified }

// audit looks for lost records in a log that the broker held before its restart. It has two steps,
// because opening the log repairs some of the evidence and produces the rest.
type audit struct {
	fs          vfs.FS
	dir         string      // of the partition
	exists      bool        // dir was there before the log was opened
	compacted   bool        // compaction may explain any gap between segments
	checkpoints checkpoints // as found at start-up; unknown if they are another topic's
	rule        lastrun.Rule
	head        *partlog.Gap // the missing first segments, or nil
}

// findings is the result of an audit.
type findings struct {
	stored  ledger // what the partition's ledgerFile holds
	current ledger // stored, with the new evidence and without the gaps that no longer exist
}

// withoutNewLoss returns the stored ledger, less the gaps that no longer exist.
func (f findings) withoutNewLoss(logEndOffset int64) ledger {
	l := f.current
	l.loss = f.stored.endingAt(logEndOffset).loss
	return l
}

// beginAudit collects the evidence that opening the log destroys. held says whether the log is among
// the directory's unopened ones.
func (d *directory) beginAudit(fsys vfs.FS, tp logdir.TopicPartition, held bool, config *TopicConfig, rule lastrun.Rule) audit {
	a := audit{fs: fsys, dir: d.dir.PartitionPath(tp), compacted: config.Log.Compact, checkpoints: d.found(tp), rule: rule}
	if held { // but perhaps only by postponeAudit
		_, err := fsys.Stat(a.dir)
		a.exists = !errors.Is(err, fs.ErrNotExist)
	}
	if a.exists && !a.compacted {
		a.head = a.missingHead(config.Log.Tiered)
	}
	if !held && d.checkpointedEarlierTopic(tp) {
		a.checkpoints = unknown
		if !rule.Loses {
			a.rule = lastrun.Rules[lastrun.Unknown]
		}
	}
	return a
}

// missingHead returns the first segments that are gone although they were not offloaded. A tiered log
// that has no record of what it offloaded comes from Kafka, and is taken as it is.
func (a *audit) missingHead(tiered bool) *partlog.Gap {
	gap := partlog.MissingHead(a.fs, a.dir, a.checkpoints.logStartOffset)
	if gap == nil || !tiered {
		return gap
	}
	if _, known := partlog.OffloadedTo(a.fs, a.dir); !known {
		return nil
	}
	return gap
}

// postponeAudit is for a log that could not be opened at start-up. If its directory is missing too,
// it would later be created like a new partition's, and could lead without its records. Counting it
// as unopened keeps its checkpoints, also across a restart, and has it audited when it opens.
func (d *directory) postponeAudit(tp logdir.TopicPartition, id uuid.UUID, rule lastrun.Rule) {
	if d.holds(tp, id) || d.checkpointedEarlierTopic(tp) {
		return
	}
	if d.found(tp).hadRecords() || rule.Always > withhold.None {
		d.add(tp, id)
	}
}

// checkpointedEarlierTopic reports whether the checkpoints of a missing log describe an earlier topic
// of the same name.
func (d *directory) checkpointedEarlierTopic(tp logdir.TopicPartition) bool {
	return d.found(tp).hadRecords() && (d.strays[tp] || d.dir.AwaitsRemoval(tp))
}

func (c checkpoints) hadRecords() bool { return c.recoveryPoint > 0 || c.highWatermark > 0 }

// afterOpen returns what the log lacks, including what an earlier start found. electable says
// whether the metadata counts on this replica to hold all committed records, and lastResort whether it
// does so only because the replica was the last leader.
//
// Among equally strong findings the first gives the reason, so the checks that name a file exactly
// come before those that only compare offsets.
func (a *audit) afterOpen(log *partlog.Log, electable, lastResort bool) (findings, error) {
	stored, err := readLedger(a.fs, a.dir)
	if err != nil {
		return findings{}, err
	}
	l := stored
	l.Unreported = false // the replica takes it over, and saveDoubt writes it again
	l.add(a.rule.Always, "unclean shutdown")
	if err := a.checkGaps(&l, log); err != nil {
		return findings{}, err
	}
	a.checkEnd(&l.loss, log)
	if !a.exists && electable {
		l.add(a.rule.Missing, "%s is missing", a.dir)
	}
	if a.rule.Eligible && lastResort {
		// The last leader would have stayed in the ELR. So the broker has run since this one.
		l.add(withhold.Short, "%s is from an earlier run than the broker's last, as in a backup", a.dir)
	}
	// Last, because recovery may have cut the log at a gap that the checks above have reported.
	return findings{stored: stored, current: l.endingAt(log.LogEndOffset())}, nil
}

func (a *audit) checkGaps(l *ledger, log *partlog.Log) error {
	for _, gap := range log.Losses() {
		l.addGap(withhold.Damaged, gap)
	}
	if gap := log.DisplacedEnd(max(a.checkpoints.recoveryPoint, a.checkpoints.highWatermark)); gap != nil {
		l.addGap(withhold.Damaged, *gap)
	}
	if a.head != nil {
		l.addGap(a.rule.StartsLate, *a.head)
	}
	if a.compacted {
		return nil
	}
	gaps, err := log.Gaps(a.checkpoints.cleanedTo)
	for _, gap := range gaps {
		doubt := withhold.Damaged
		if gap.To <= l.AcceptedTo {
			doubt = withhold.Unverified
		}
		l.addGap(doubt, gap)
	}
	return err
}

func (a *audit) checkEnd(l *loss, log *partlog.Log) {
	end := log.LogEndOffset()
	check := func(doubt withhold.Doubt, file string, offset int64) {
		switch {
		case end >= offset:
		case a.exists:
			l.add(doubt, "the log ends at offset %d in %s, but %s says %d: that segment is incomplete or %s is missing",
				end, log.ActiveFile(), file, offset, segment.FileName(end, segment.LogSuffix))
		default:
			l.add(doubt, "%s is missing, but %s says that it reached offset %d", a.dir, file, offset)
		}
	}
	if flushed := a.checkpoints.recoveryPoint; flushed > 0 && end > flushed {
		// After a clean stop, either the checkpoint or the segment is an older copy.
		l.add(withhold.Unverified, "%s extends beyond the recovery point", log.ActiveFile())
	}
	check(withhold.Damaged, checkpoint.RecoveryPointFile, a.checkpoints.recoveryPoint)
	check(a.rule.EndsEarly, checkpoint.HighWatermarkFile, a.checkpoints.highWatermark)
}
