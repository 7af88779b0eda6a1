package producer

import (
	"errors"

	"sluice/protocol/record"
)

// Duplicate is a batch that was appended before.
type Duplicate struct {
	FirstOffset int64
	LastOffset  int64 // inclusive
	TimestampMs int64 // its maximum
}

// Update is a batch's effect on the table. The zero value is a no-op.
type Update struct {
	id               record.ProducerID
	hasProducer      bool // false for a no-op
	epoch            record.ProducerEpoch
	batch            appended
	txn              bool // the batch belongs to a transaction
	marker           bool // the batch is a transaction marker, described by the following fields
	commit           bool
	coordinatorEpoch int32
}

// errNotMarker means that a producer's control batch is not a transaction marker.
var errNotMarker = errors.New("control batch of a producer is not an end-transaction marker")

// Prepare validates a batch whose offsets are assigned, without changing the table. It detects
// duplicates from a Client. transactionVersion applies to markers: from 2, each transaction has its
// own producer epoch. A Replication batch is rejected only if malformed.
func (t *Table) Prepare(b record.Batch, origin record.Origin, transactionVersion int16) (u Update, d Duplicate, duplicate bool, err error) {
	if !b.HasProducerID() {
		return Update{}, Duplicate{}, false, nil
	}
	u = Update{id: b.ProducerID(), hasProducer: true, epoch: b.ProducerEpoch(), txn: b.IsTransactional()}
	u.batch = appended{lastOffset: b.LastOffset(), timestampMs: b.MaxTimestamp(), lastSeq: b.LastSequence(), offsetDelta: b.LastOffsetDelta()}
	e := t.producers[u.id]
	if b.IsControl() {
		if b.Count() == 0 {
			return Update{}, Duplicate{}, false, nil // compaction removed the marker and its transaction
		}
		u, err = readMarker(u, b)
		if err != nil {
			return Update{}, Duplicate{}, false, err
		}
		if origin != record.Replication && e != nil {
			err = checkMarker(e, u, transactionVersion)
		}
		return u, Duplicate{}, false, err
	}
	if origin == record.Replication {
		// The leader has decided, and compaction may have left gaps in the sequence since. A follower
		// that refused the batch could never catch up.
		return u, Duplicate{}, false, nil
	}
	if e == nil {
		// The producer may have expired here and still be running, so any sequence can be its next.
		return u, Duplicate{}, false, nil
	}
	// A retry is out of sequence too, so it must be recognized before checkBatch refuses it. The
	// same sequences in another epoch are other records.
	if origin == record.Client && e.epoch == u.epoch {
		if a, ok := e.window.find(b.BaseSequence(), u.batch.lastSeq); ok {
			return Update{}, Duplicate{a.firstOffset(), a.lastOffset, a.timestampMs}, true, nil
		}
	}
	return u, Duplicate{}, false, checkBatch(e, u, b.BaseSequence(), origin)
}

// Continues reports whether next has the producer, the epoch and the sequence that follow previous,
// or neither has a producer. Without an epoch, sequences have no order, so next may be a duplicate.
func Continues(previous, next record.Batch) bool {
	if !previous.HasProducerID() {
		return !next.HasProducerID()
	}
	return next.ProducerID() == previous.ProducerID() && next.ProducerEpoch() == previous.ProducerEpoch() &&
		next.ProducerEpoch() != record.NoProducerEpoch && follows(previous.LastSequence(), next.BaseSequence())
}

// checkBatch validates a data batch against its producer's state.
func checkBatch(e *entry, u Update, baseSequence int32, origin record.Origin) error {
	offset := u.batch.firstOffset()
	if u.epoch < e.epoch {
		// The sender has been replaced, or has given this batch up.
		return &InvalidProducerEpoch{ProducerID: u.id, Epoch: u.epoch, CurrentEpoch: e.epoch, Offset: offset}
	}
	// A lower sequence would store records twice. A higher one would overtake a batch that is still to
	// be retried. A coordinator's own batches follow no sequence.
	numbered := origin == record.Client && e.epoch != record.NoProducerEpoch
	if numbered && !e.isNext(u.epoch, baseSequence) {
		return &OutOfOrderSequence{
			ProducerID: u.id, Epoch: u.epoch, Offset: offset, BaseSequence: baseSequence, LastSequence: e.window.lastSeq(), CurrentEpoch: e.epoch,
		}
	}
	if e.inTransaction() && !u.txn {
		// Consumers would get these records even if the transaction around them aborts.
		return &InvalidTxnState{ProducerID: u.id, Offset: offset}
	}
	return nil
}

// isNext reports whether a batch continues the entry's sequence, or begins that of a new epoch.
func (e *entry) isNext(epoch record.ProducerEpoch, baseSequence int32) bool {
	if epoch != e.epoch {
		return baseSequence == 0
	}
	return follows(e.window.lastSeq(), baseSequence)
}

// checkMarker refuses a late marker. A marker does not name its transaction, so it would commit or
// abort whichever one the producer has opened since.
func checkMarker(e *entry, u Update, transactionVersion int16) error {
	fenced := u.epoch < e.epoch
	if transactionVersion >= record.TransactionsV2 && u.epoch == e.epoch {
		// In version 2 a marker has the epoch of the next transaction, so one that is open in this
		// epoch is not the marker's. Only the highest epoch cannot be bumped. With no transaction
		// open, the marker is a harmless repeat.
		fenced = e.inTransaction() && u.epoch != maxProducerEpoch
	}
	if fenced {
		return &InvalidProducerEpoch{ProducerID: u.id, Epoch: u.epoch, CurrentEpoch: e.epoch, Offset: u.batch.firstOffset()}
	}
	if e.coordinatorEpoch > u.coordinatorEpoch {
		// Before version 2, transactions share a producer epoch, and only this stops a deposed coordinator.
		return &CoordinatorFenced{ProducerID: u.id, Offset: u.batch.firstOffset(), Epoch: u.coordinatorEpoch, CurrentEpoch: e.coordinatorEpoch}
	}
	return nil
}

const maxProducerEpoch record.ProducerEpoch = 1<<15 - 1

// readMarker decodes the batch's transaction marker into u.
func readMarker(u Update, b record.Batch) (Update, error) {
	for r, err := range b.Records(0) {
		if err != nil {
			return Update{}, err
		}
		c, err := record.ParseControl(r)
		if err != nil {
			return Update{}, err
		}
		m, ok := c.(record.EndTxnMarker)
		if !ok {
			return Update{}, errNotMarker
		}
		u.marker = true
		u.commit = m.Commit
		u.coordinatorEpoch = m.CoordinatorEpoch
		u.batch.timestampMs = r.TimestampMs
		return u, nil
	}
	return Update{}, errNotMarker
}
