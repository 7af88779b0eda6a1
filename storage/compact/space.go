package compact

// A compaction needs disk space for one step, which is the replacement of one group of segments. But replaced
// segments stay for file.delete.delay.ms, so without care it would need space for all that it writes in that time.

import (
	"errors"
	"math"
	"path"

	"sluice/storage/partlog"
)

// ErrNoSpace means that the replacement of a segment would have filled the disk.
var ErrNoSpace = errors.New("the disk lacks the space to rewrite a segment")

// othersBytes is the space that a step leaves for the writers of other logs.
const othersBytes = 16 << 20

// freeBytes returns math.MaxInt64 if the free space is unknown. A write then finds out.
func freeBytes(run *partlog.Cleaning) int64 {
	fsys, name := run.TemporaryFile()
	if _, free, err := fsys.Usage(path.Dir(name)); err == nil && free >= 0 {
		return free
	}
	return math.MaxInt64
}

// reclaim removes the log's replaced segments now, if the next step of this or another log may need their space.
func (w *rewriter) reclaim(stepBytes int64) error {
	if freeBytes(w.run) >= 2*max(stepBytes, int64(w.task.SegmentBytes))+othersBytes {
		return nil
	}
	return w.task.Log.Purge()
}

// mergedBytes limits a group of small segments, whose replacement might otherwise not fit.
func (w *rewriter) mergedBytes() int64 { return min(int64(w.task.SegmentBytes), freeBytes(w.run)/2) }

// spareBytes returns the space that a step which begins now must leave. It is less than othersBytes on a disk
// that is nearly full, because only a compaction may be able to free that.
func (w *rewriter) spareBytes() int64 { return min(othersBytes, freeBytes(w.run)/4) }
