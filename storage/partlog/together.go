package partlog

import (
	"errors"
	"sync"

	"sluice/protocol/record"
	"sluice/storage/producer"
)

// ErrNotTogether means that AppendTogether appended nothing, and that the caller must append the
// batches one by one.
var ErrNotTogether = errors.New("the batches cannot share a write")

// joinBuffers holds the buffers in which AppendTogether joins batches.
var joinBuffers = sync.Pool{New: func() any { return new([]byte) }}

// AppendTogether is AppendAsLeader for one or more batches of a client, in one write. It leaves the
// same files as appending them one by one, and the result spans them all.
//
// It serves only the plain case, and returns ErrNotTogether if any batch is rejected, a duplicate,
// transactional, from another producer, due a log append time, or possibly the first of a segment.
// The other errors are *Fault and ErrClosed.
func (l *Log) AppendTogether(batches []record.Batch, epoch record.LeaderEpoch, nowMs int64) (AppendInfo, error) {
	l.mu.Lock()
	info, err := l.appendTogetherLocked(batches, epoch, nowMs)
	prepare := err == nil && l.wantsPreparingLocked(info.MaxTimestampMs)
	l.mu.Unlock()
	if err != nil {
		return info, err
	}
	return info, l.afterAppend(false, prepare)
}

func (l *Log) appendTogetherLocked(batches []record.Batch, epoch record.LeaderEpoch, nowMs int64) (AppendInfo, error) {
	if err := l.writable(); err != nil {
		return AppendInfo{}, err
	}
	l.atLocked(nowMs)
	c := l.config.Load()
	r := assignOffsets(batches, l.end.Load(), epoch)
	if !l.acceptsAllLocked(c, batches) || !l.last().Takes(l.rollQueryLocked(c, r), len(batches)) {
		return AppendInfo{}, ErrNotTogether
	}
	joined := joinBuffers.Get().(*[]byte)
	defer joinBuffers.Put(joined)
	*joined = (*joined)[:0]
	for _, b := range batches {
		*joined = append(*joined, b...)
	}
	if epoch >= 0 {
		l.epochs.Assign(epoch, r.first)
	}
	info := AppendInfo{
		BaseOffset: r.first, LastOffset: r.last, LogStartOffset: l.logStart.Load(),
		LogAppendTimeMs: record.NoTimestamp, MaxTimestampMs: r.maxTimestampMs,
	}
	if err := l.appendRunLocked(*joined, c); err != nil {
		// A short write can leave whole batches, which recovery would keep although their producer
		// got an error. They stay if this fails or only the index has failed, as after any *Fault.
		_ = l.last().DropFailedWrite()
		return info, l.failed("append", err)
	}
	l.appendedLocked(r.bytes, r.last+1)
	return info, nil
}

// assignOffsets numbers the batches from base, and sets their epoch.
func assignOffsets(batches []record.Batch, base int64, epoch record.LeaderEpoch) run {
	r := run{first: base, last: base - 1, maxTimestampMs: record.NoTimestamp}
	for _, b := range batches {
		b.SetBaseOffset(r.last + 1)
		b.SetLeaderEpoch(epoch)
		r.bytes += len(b)
		r.last = b.LastOffset()
		r.maxTimestampMs = max(r.maxTimestampMs, b.MaxTimestamp())
	}
	return r
}

// acceptsAllLocked reports whether the batches are plain and would all be appended. The producer
// state decides on the first batch, and each other one must continue its predecessor. The state
// therefore changes only after the write, and a failure has nothing to undo.
func (l *Log) acceptsAllLocked(c *Config, batches []record.Batch) bool {
	for i, b := range batches {
		switch {
		case len(b) > c.MaxMessageBytes, b.IsTransactional(), b.IsControl():
			return false
		case c.LogAppendTime, b.TimestampType() == record.LogAppendTime:
			return false
		case i > 0 && !producer.Continues(batches[i-1], b):
			return false
		}
	}
	if l.producers.MayHaveForgotten(batches[0]) { // only a single append searches for the producer
		return false
	}
	_, _, duplicate, err := l.producers.Prepare(batches[0], record.Client, 0)
	return err == nil && !duplicate
}
