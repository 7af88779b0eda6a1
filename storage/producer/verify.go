package producer

import (
	"math"

	"sluice/protocol/record"
)

// HasOpenTransaction reports whether the producer, in that epoch, has a transaction open here.
func (t *Table) HasOpenTransaction(id record.ProducerID, epoch record.ProducerEpoch) bool {
	e := t.producers[id]
	return e != nil && e.txnFirstOffset != noTxn && e.epoch == epoch
}

// Fenced returns an error if the epoch is below the producer's last known one.
func (t *Table) Fenced(id record.ProducerID, epoch record.ProducerEpoch) error {
	if e := t.producers[id]; e != nil && epoch < e.epoch {
		return &InvalidProducerEpoch{ProducerID: id, Epoch: epoch, CurrentEpoch: e.epoch, Offset: t.end}
	}
	return nil
}

// CheckVerified validates a transactional batch, with offsets assigned, against the coordinator's
// verification. A transaction already open here needs none.
func (t *Table) CheckVerified(b record.Batch, origin record.Origin, v record.Verification) error {
	id, epoch := b.ProducerID(), b.ProducerEpoch()
	e := t.entryFor(b)
	if e != nil && e.txnFirstOffset != noTxn && e.epoch == epoch {
		return nil
	}
	switch {
	case e != nil && epoch < e.epoch:
		return &InvalidProducerEpoch{ProducerID: id, Epoch: epoch, CurrentEpoch: e.epoch, Offset: b.BaseOffset()}
	case v.Required && (v.AsOf < 0 || v.TransactionVersion < record.TransactionsV2 && e != nil && e.lastMarkerOffset >= v.AsOf):
		return &InvalidTxnState{ProducerID: id, Offset: b.BaseOffset(), Unverified: true}
	case origin == record.Client && e == nil && b.BaseSequence() > t.maxFirstSequence(id, epoch, v.TransactionVersion):
		return &OutOfOrderSequence{
			ProducerID: id, Epoch: epoch, Offset: b.BaseOffset(), BaseSequence: b.BaseSequence(), LastSequence: record.NoSequence, CurrentEpoch: epoch,
		}
	}
	return nil
}

// expected is the lowest first sequence that a producer has attempted.
type expected struct {
	epoch    record.ProducerEpoch
	sequence int32
	atMs     int64
}

// Expect records the sequence of a batch awaiting transaction verification. If verification fails,
// later batches must not overtake its retry, which could then never be appended.
func (t *Table) Expect(id record.ProducerID, epoch record.ProducerEpoch, sequence int32, nowMs int64) {
	if t.producers[id] != nil {
		return
	}
	x, ok := t.expected[id]
	if ok && (epoch < x.epoch || epoch == x.epoch && sequence >= x.sequence) {
		return
	}
	if t.expected == nil {
		t.expected = make(map[record.ProducerID]expected)
	}
	t.expected[id] = expected{epoch, sequence, nowMs}
}

// maxFirstSequence is the highest sequence that a producer without an entry may begin with.
func (t *Table) maxFirstSequence(id record.ProducerID, epoch record.ProducerEpoch, transactionVersion int16) int32 {
	if transactionVersion >= record.TransactionsV2 {
		return 0
	}
	if x, ok := t.expected[id]; ok && x.epoch == epoch {
		return x.sequence
	}
	return math.MaxInt32
}
