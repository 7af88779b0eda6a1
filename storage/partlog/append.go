package partlog

import (
	"errors"

	"sluice/protocol/record"
	"sluice/storage/producer"
	"sluice/storage/segment"
)

// AppendInfo is the result of an append.
type AppendInfo struct {
	BaseOffset      int64
	LastOffset      int64 // inclusive; BaseOffset - 1 if nothing was appended
	LogAppendTimeMs int64 // set for LogAppendTime, and for a duplicate to the original's time; else record.NoTimestamp
	LogStartOffset  int64
	MaxTimestampMs  int64 // record.NoTimestamp if there is none
	Duplicate       bool  // nothing was appended; the offsets are those of the first append
	Rolled          bool  // a new segment was begun
}

// AppendAsLeader appends one batch that has passed record.Validate. It sets b's base offset and
// epoch in place and, on a LogAppendTime topic, its timestamp to nowMs unless already set. b is not
// retained.
//
// Errors are *TooLarge, those of package producer, *Fault and ErrClosed. After a *Fault the
// reopened log may contain the batch; the result describes that case.
func (l *Log) AppendAsLeader(b record.Batch, epoch record.LeaderEpoch, o Origin, nowMs int64) (AppendInfo, error) {
	return l.appendAsLeader(b, epoch, appendOptions{origin: o}, nowMs)
}

// AppendTransactional is AppendAsLeader for a transactional batch. It returns
// *producer.InvalidTxnState if the transaction is not open in this log and v requires a
// verification that the batch lacks.
func (l *Log) AppendTransactional(b record.Batch, epoch record.LeaderEpoch, o Origin, v record.Verification, nowMs int64) (AppendInfo, error) {
	return l.appendAsLeader(b, epoch, appendOptions{origin: o, transactional: true, verification: v}, nowMs)
}

// AppendOversize is AppendAsLeader, or AppendTransactional for a transactional batch, without the
// limit of MaxMessageBytes. The batch must still fit a segment.
func (l *Log) AppendOversize(b record.Batch, epoch record.LeaderEpoch, o Origin, v record.Verification, nowMs int64) (AppendInfo, error) {
	return l.appendAsLeader(b, epoch, appendOptions{origin: o, transactional: b.IsTransactional(), verification: v, oversize: true}, nowMs)
}

// AppendMarker is AppendAsLeader for a transaction marker. From transaction version 2, each
// transaction has its own producer epoch (KIP-890). MaxMessageBytes does not apply: a refused marker
// would leave its transaction open, which blocks the producer and the partition's committed readers.
func (l *Log) AppendMarker(b record.Batch, epoch record.LeaderEpoch, transactionVersion int16, nowMs int64) (AppendInfo, error) {
	return l.appendAsLeader(b, epoch, appendOptions{origin: Coordinator, transactionVersion: transactionVersion, oversize: true}, nowMs)
}

// appendOptions holds a batch's origin and transaction state.
type appendOptions struct {
	origin             Origin
	transactionVersion int16               // of a marker
	transactional      bool                // the batch may open a transaction; false for a marker
	oversize           bool                // MaxMessageBytes does not apply
	verification       record.Verification // of a transactional batch
}

func (l *Log) appendAsLeader(b record.Batch, epoch record.LeaderEpoch, o appendOptions, nowMs int64) (AppendInfo, error) {
	l.mu.Lock()
	info, err := l.appendBatchLocked(b, epoch, o, nowMs)
	prepare := err == nil && l.wantsPreparingLocked(info.MaxTimestampMs)
	l.mu.Unlock()
	if err != nil {
		return info, err
	}
	return info, l.afterAppend(info.Rolled, prepare)
}

// appendBatchLocked is AppendAsLeader without flushing.
func (l *Log) appendBatchLocked(b record.Batch, epoch record.LeaderEpoch, o appendOptions, nowMs int64) (AppendInfo, error) {
	if err := l.writable(); err != nil {
		return AppendInfo{}, err
	}
	l.atLocked(nowMs)
	c := l.config.Load()
	if len(b) > c.MaxMessageBytes && !o.oversize {
		return AppendInfo{}, &TooLarge{Bytes: len(b), Max: c.MaxMessageBytes}
	}
	if len(b) > c.SegmentBytes {
		return AppendInfo{}, &TooLarge{Bytes: len(b), Max: c.SegmentBytes, Segment: true}
	}
	base := l.end.Load()
	b.SetBaseOffset(base)
	b.SetLeaderEpoch(epoch)
	if c.LogAppendTime && b.TimestampType() != record.LogAppendTime {
		b.SetLogAppendTime(nowMs)
	}
	info := AppendInfo{BaseOffset: base, LastOffset: b.LastOffset(), LogAppendTimeMs: record.NoTimestamp, LogStartOffset: l.logStart.Load(), MaxTimestampMs: b.MaxTimestamp()}
	if b.TimestampType() == record.LogAppendTime {
		info.LogAppendTimeMs = info.MaxTimestampMs
	}
	// The producer's state must be back before the checks, or they would take its retry for a new batch.
	historyKnown := true
	if o.origin == Client {
		historyKnown = l.recallProducerLocked(b)
	}
	duplicate, isDuplicate, err := l.prepareLocked(b, o.origin, o.transactionVersion)
	// A duplicate opens no transaction, so it is acknowledged even after its marker.
	if o.transactional && !isDuplicate {
		if txnErr := l.producers.CheckVerified(b, o.origin, o.verification); txnErr != nil {
			err = txnErr
		}
	}
	if err != nil {
		return AppendInfo{}, err
	}
	if isDuplicate {
		// The original may not be replicated yet. With its offsets, acks=all waits for it again.
		info.Duplicate = true
		info.BaseOffset = duplicate.FirstOffset
		info.LastOffset = duplicate.LastOffset
		info.LogAppendTimeMs = duplicate.TimestampMs
		info.MaxTimestampMs = duplicate.TimestampMs
		return info, nil
	}
	info.Rolled, err = l.maybeRollLocked(c, run{bytes: len(b), first: base, last: info.LastOffset, maxTimestampMs: info.MaxTimestampMs})
	if err != nil {
		return AppendInfo{}, l.failed("roll", err)
	}
	if epoch >= 0 {
		l.epochs.Assign(epoch, base)
	}
	active := l.last()
	if err := l.writeLocked(active, b, c); err != nil {
		return info, l.failed("append", err)
	}
	if err := l.applyLocked(b, active); err != nil {
		return info, l.failed("append to the transaction index", err)
	}
	l.appendedLocked(len(b), info.LastOffset+1)
	if !historyKnown {
		// Refusing the batch would stop a producer that has only been idle, so the operator is told.
		l.reportPossibleDuplicateLocked(b)
	}
	return info, nil
}

// prepareLocked is producer.Table.Prepare. It also recognizes a batch that was in flight to the last leader.
func (l *Log) prepareLocked(b record.Batch, origin record.Origin, transactionVersion int16) (producer.Duplicate, bool, error) {
	_, duplicate, isDuplicate, err := l.producers.Prepare(b, origin, transactionVersion)
	if _, outOfOrder := errors.AsType[*producer.OutOfOrderSequence](err); !outOfOrder {
		return duplicate, isDuplicate, err
	}
	latest, _ := l.epochs.Latest()
	duplicate, isDuplicate = l.producers.DuplicateBefore(latest.StartOffset, b, l.visitFrom)
	if isDuplicate {
		err = nil
	}
	return duplicate, isDuplicate, err
}

// applyLocked records in the producer state a batch that has been written to s.
func (l *Log) applyLocked(b record.Batch, s *segment.Segment) error {
	txn, ended, err := l.producers.Advance(b, l.nowMs)
	if err != nil {
		return err
	}
	if ended && txn.Aborted {
		// Aborted records stay in the log. Only this index tells read_committed consumers to skip them.
		return s.AppendAborted(segment.AbortedTxn{
			ProducerID: txn.ProducerID, FirstOffset: txn.FirstOffset, LastOffset: txn.LastOffset, LastStableOffset: txn.LastStableOffset,
		})
	}
	return nil
}

// appendedLocked publishes the last bytes of the active segment, whose batches end at the offset end.
// Readers take no lock, so the batches must have been written and applied.
func (l *Log) appendedLocked(bytes int, end int64) {
	l.countProducersLocked()
	l.busy = true
	l.last().NoteVerified(int64(bytes), l.clock())
	l.end.Store(end)
	if l.syncing.Load() {
		active := l.last()
		l.journal.Appended(active, active.Size()-int64(bytes), active.Size(), end)
	}
	if len(l.removals) > 0 && l.removals[0].atMs <= l.nowMs {
		if err := l.removePendingLocked(l.nowMs); err != nil {
			_ = l.failed("remove deleted segments", err) // fails the next append; this one succeeded
		}
	}
}

// afterAppend runs any due flush and prepares the next roll. The caller does not hold mu.
func (l *Log) afterAppend(rolled, prepare bool) error {
	l.trimProducersIfDue()
	if prepare {
		l.background(l.prepareRoll)
	}
	if rolled {
		if err := l.flushRolled(); err != nil {
			return err
		}
	}
	every := l.config.Load().FlushMessages
	if end := l.end.Load(); every > 1 && !l.syncing.Load() && end-l.recoveryPoint.Load() >= every {
		return l.flushTo(end)
	}
	return nil
}

// run is a sequence of batches that is appended to one segment in one write.
type run struct {
	bytes          int
	first, last    int64 // offsets, inclusive
	maxTimestampMs int64
}
