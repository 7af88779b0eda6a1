package replica

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"

	"sluice/replication/internal/recovery"
	"sluice/storage/checkpoint"
	"sluice/storage/logdir"
	"sluice/storage/partlog"
	"sluice/storage/segment"
	"sluice/storage/vfs"
)

// lossFile holds a loss in the partition's directory. Opening a log repairs its files and lowers
// its checkpoints, so without it a second restart would find no evidence. Kafka ignores the file.
const (
	lossFile         = "sluice-recovery"
	maxLossFileBytes = 64 << 10
)

// loss describes the records that a log lacks. The zero value means that it lacks none.
type loss struct {
	Doubt  recovery.Doubt `json:"doubt,omitempty"`
	Reason string         `json:"reason,omitempty"` // names the file
	// GapOffset is the first missing offset if records follow it, otherwise nil.
	GapOffset *int64 `json:"gap_offset,omitempty"`
	// AcceptedTo is the offset below which gaps are final, because the replica has led with them.
	AcceptedTo int64 `json:"accepted_to,omitempty"`

	saved bool // lossFile holds a doubt
}

func readLoss(fsys vfs.FS, dir string) (loss, error) {
	var l loss
	name := path.Join(dir, lossFile)
	content, err := checkpoint.ReadFile(fsys, name, maxLossFileBytes)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return l, nil
	case err != nil && !errors.As(err, new(*checkpoint.Corrupt)):
		return l, &partlog.Fault{Op: "read", Path: name, Err: err}
	case json.Unmarshal(content, &l) != nil, l.Doubt < recovery.None, l.Doubt > recovery.Damaged,
		l.GapOffset != nil && *l.GapOffset < 0:
		l = loss{Doubt: recovery.Damaged, Reason: name + " is corrupt"}
	}
	l.saved = l.Doubt != recovery.None
	return l, nil
}

// save makes l durable in dir. The zero value removes the file.
func (l *loss) save(fsys vfs.FS, dir string) (err error) {
	name := path.Join(dir, lossFile)
	if *l != (loss{}) {
		content, _ := json.Marshal(l) // cannot fail for these types
		err = checkpoint.WriteFile(fsys, name, append(content, '\n'))
	} else if err = fsys.Remove(name); err == nil || errors.Is(err, fs.ErrNotExist) {
		err = fsys.SyncDir(dir)
	}
	if err != nil {
		return &partlog.Fault{Op: "write", Path: name, Err: err}
	}
	return nil
}

// add records evidence. The first of the strongest findings gives the reason.
func (l *loss) add(doubt recovery.Doubt, format string, args ...any) {
	if doubt > l.Doubt {
		l.Doubt, l.Reason = doubt, fmt.Sprintf(format, args...)
	}
}

func (l *loss) addGap(doubt recovery.Doubt, gap *partlog.Gap) {
	if gap == nil || gap.To <= l.AcceptedTo {
		return
	}
	l.add(doubt, "%s is missing or incomplete: offsets %d to %d are gone", gap.File, gap.From, gap.To-1)
	if l.GapOffset == nil || gap.From < *l.GapOffset {
		l.GapOffset = &gap.From
	}
}

// audit compares a log that the broker held before its restart with the checkpoints.
type audit struct {
	fs          vfs.FS
	dir         string // of the partition
	exists      bool
	compacted   bool
	checkpoints checkpoints
	head        *partlog.Gap
}

// beginAudit collects the evidence that opening the log destroys.
func (d *directory) beginAudit(fsys vfs.FS, tp logdir.TopicPartition, exists bool, config *TopicConfig) audit {
	a := audit{fs: fsys, dir: d.dir.PartitionPath(tp), exists: exists, compacted: config.Log.Compact, checkpoints: d.found(tp)}
	if exists && !a.compacted {
		a.head = partlog.MissingHead(fsys, a.dir, a.checkpoints.logStartOffset)
	}
	checkpointed := a.checkpoints.recoveryPoint > 0 || a.checkpoints.highWatermark > 0
	if !exists && checkpointed && (d.strays[tp] || d.dir.AwaitsRemoval(tp)) {
		a.checkpoints = unknown // they describe an earlier topic of this name
	}
	return a
}

// afterOpen returns what the log lacks, including what an earlier start found. electable
// says whether the metadata counts on this replica to hold all committed records.
func (a *audit) afterOpen(log *partlog.Log, electable bool) (loss, error) {
	l, err := readLoss(a.fs, a.dir)
	if err != nil {
		return l, err
	}
	// After an unclean stop, only the recovery point proves that records reached the disk.
	unflushed := recovery.Damaged
	if !a.checkpoints.clean {
		unflushed = recovery.Short
		l.add(recovery.Unverified, "unclean shutdown")
	}
	for _, gap := range log.Losses() {
		l.addGap(recovery.Damaged, &gap)
	}
	l.addGap(recovery.Damaged, log.DisplacedEnd(max(a.checkpoints.recoveryPoint, a.checkpoints.highWatermark)))
	l.addGap(unflushed, a.head)
	if !a.compacted {
		gap, err := log.FirstGap(max(a.checkpoints.cleanedTo, l.AcceptedTo))
		if err != nil {
			return l, err
		}
		l.addGap(recovery.Damaged, gap)
	}
	a.checkEnd(&l, log, unflushed)
	if !a.exists && !a.checkpoints.clean && electable {
		l.add(recovery.Short, "%s is missing", a.dir)
	}
	if l.GapOffset != nil && *l.GapOffset >= log.LogEndOffset() {
		l.GapOffset = nil // recovery has cut the log there
	}
	return l, nil
}

func (a *audit) checkEnd(l *loss, log *partlog.Log, unflushed recovery.Doubt) {
	end := log.LogEndOffset()
	check := func(doubt recovery.Doubt, file string, offset int64) {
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
		l.add(recovery.Unverified, "%s extends beyond the recovery point", log.ActiveFile())
	}
	check(recovery.Damaged, checkpoint.RecoveryPointFile, a.checkpoints.recoveryPoint)
	check(unflushed, checkpoint.HighWatermarkFile, a.checkpoints.highWatermark)
}
