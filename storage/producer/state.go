// Package producer holds a partition's producer state: recent sequence numbers for duplicate
// detection, epochs for fencing, and open transactions.
//
// Prepare validates a batch without side effects, and Apply records it after the append. Callers
// serialize access to a Table; only LastStableOffset may run concurrently.
package producer

import (
	"cmp"
	"errors"
	"maps"
	"math"
	"slices"
	"sync/atomic"

	"sluice/protocol/record"
)

// State describes one producer for DescribeProducers.
type State struct {
	ProducerID            record.ProducerID
	ProducerEpoch         record.ProducerEpoch
	LastSequence          int32 // record.NoSequence if there is no batch in the window
	LastTimestampMs       int64 // of the last batch or marker
	CoordinatorEpoch      int32 // of the last end-transaction marker; -1 if there was none
	CurrentTxnFirstOffset int64 // -1 if no transaction is open
}

// entry is one producer's state.
type entry struct {
	window           window
	lastTimestampMs  int64
	txnFirstOffset   int64 // noTxn if no transaction is open
	lastMarkerOffset int64 // of the last marker since the log was opened, or a note's lastOffset, or noTxn
	coordinatorEpoch int32
	epoch            record.ProducerEpoch
}

const (
	noTxn              = -1
	noCoordinatorEpoch = -1
)

func newEntry() *entry {
	return &entry{epoch: record.NoProducerEpoch, coordinatorEpoch: noCoordinatorEpoch, txnFirstOffset: noTxn, lastMarkerOffset: noTxn, lastTimestampMs: record.NoTimestamp}
}

// enter switches to epoch, and clears the sequence window if it differs.
func (e *entry) enter(epoch record.ProducerEpoch) {
	if e.epoch != epoch {
		e.window.clear()
		e.epoch = epoch
	}
}

func (e *entry) expired(nowMs, expirationMs int64) bool {
	return e.txnFirstOffset == noTxn && nowMs-e.lastTimestampMs >= expirationMs
}

// Table is a log's producer state up to EndOffset. Only LastStableOffset is safe for concurrent
// use.
type Table struct {
	producers map[record.ProducerID]*entry   // nil while empty
	expected  map[record.ProducerID]expected // for producers without an entry; nil while empty
	txns      transactions
	end       int64
	seen      atomic.Int64 // the largest high watermark passed to LastStableOffset

	forgotten forgotten // covers every producer that Trim has removed and that has not expired since
	limit     int       // see SetLimit
	trimmed   int       // see TakeTrimmed
}

// expected is the lowest first sequence that a producer has attempted.
type expected struct {
	epoch    record.ProducerEpoch
	sequence int32
	atMs     int64
}

// EndOffset returns the exclusive end of the applied batches.
func (t *Table) EndOffset() int64 { return t.end }

// SetEndOffset records that all batches below offset have been applied.
func (t *Table) SetEndOffset(offset int64) { t.end = offset }

// Reset empties the table and sets its end offset.
func (t *Table) Reset(offset int64) {
	t.producers, t.end = nil, offset
	t.forgotten = forgotten{}
	t.txns.open, t.txns.ended = nil, nil
	t.txns.publish()
	t.seen.Store(0)
}

// TakeOver moves from's state into t, atomically for LastStableOffset. from must not be used
// afterwards.
func (t *Table) TakeOver(from *Table) {
	t.producers, t.end = from.producers, from.end
	t.forgotten = from.forgotten
	t.trimmed += from.trimmed
	t.txns.open, t.txns.ended = from.txns.open, from.txns.ended
	t.seen.Store(0)
	t.txns.publish()
}

// Duplicate is a batch that was appended before.
type Duplicate struct {
	FirstOffset int64
	LastOffset  int64 // inclusive
	TimestampMs int64 // its maximum
}

// Update is a batch's effect on the table. The zero value is a no-op.
type Update struct {
	id          record.ProducerID
	has         bool // the batch has a producer id
	epoch       record.ProducerEpoch
	batch       appended
	txn         bool // the batch belongs to a transaction
	marker      bool // the batch is a transaction marker, described by the following fields
	commit      bool
	coordinator int32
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
	u = Update{id: b.ProducerID(), has: true, epoch: b.ProducerEpoch(), txn: b.IsTransactional()}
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
	if origin == record.Replication || e == nil {
		return u, Duplicate{}, false, nil
	}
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
		return &InvalidProducerEpoch{ProducerID: u.id, Epoch: u.epoch, CurrentEpoch: e.epoch, Offset: offset}
	}
	if origin == record.Client && e.epoch != record.NoProducerEpoch {
		expected := baseSequence == 0 // in a new epoch
		if u.epoch == e.epoch {
			expected = follows(e.window.lastSeq(), baseSequence)
		}
		if !expected {
			return &OutOfOrderSequence{ProducerID: u.id, Epoch: u.epoch, Offset: offset, BaseSequence: baseSequence, LastSequence: e.window.lastSeq(), CurrentEpoch: e.epoch}
		}
	}
	if e.txnFirstOffset != noTxn && !u.txn {
		return &InvalidTxnState{ProducerID: u.id, Offset: offset}
	}
	return nil
}

// checkMarker validates a transaction marker against its producer's state.
func checkMarker(e *entry, u Update, transactionVersion int16) error {
	fenced := u.epoch < e.epoch
	if transactionVersion >= record.TransactionsV2 && u.epoch == e.epoch {
		// The marker's epoch is one above its batches', unless it is a retry or the epochs are exhausted.
		fenced = e.txnFirstOffset != noTxn && u.epoch != lastProducerEpoch
	}
	if fenced {
		return &InvalidProducerEpoch{ProducerID: u.id, Epoch: u.epoch, CurrentEpoch: e.epoch, Offset: u.batch.firstOffset()}
	}
	if e.coordinatorEpoch > u.coordinator {
		return &CoordinatorFenced{ProducerID: u.id, Offset: u.batch.firstOffset(), Epoch: u.coordinator, CurrentEpoch: e.coordinatorEpoch}
	}
	return nil
}

const lastProducerEpoch record.ProducerEpoch = 1<<15 - 1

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
		u.marker, u.commit, u.coordinator, u.batch.timestampMs = true, m.Commit, m.CoordinatorEpoch, r.TimestampMs
		return u, nil
	}
	return Update{}, errNotMarker
}

// Completed is a transaction that a marker has ended.
type Completed struct {
	ProducerID       record.ProducerID
	FirstOffset      int64
	LastOffset       int64 // of the marker, inclusive
	Aborted          bool
	LastStableOffset int64 // its value once the marker is replicated
}

// ResetID is the producer of a marker on which the table forgets all producers. No cluster hands it out. A
// mirror appends that marker when it stops, because the IDs before it are another cluster's.
const ResetID record.ProducerID = math.MaxInt64

// Apply records an appended batch. ended is true if it completed a transaction.
func (t *Table) Apply(u Update) (c Completed, ended bool) {
	if !u.has {
		return Completed{}, false
	}
	if u.marker && u.id == ResetID {
		// An open transaction still needs its entry, to end.
		maps.DeleteFunc(t.producers, func(_ record.ProducerID, e *entry) bool { return e.txnFirstOffset == noTxn })
		t.forgotten = forgotten{}
		return Completed{}, false
	}
	e := t.producers[u.id]
	if e == nil {
		e = t.forgotten.notes.find(u.id).entry()
		t.insert(u.id, e)
	}
	// A search may have restored the entry since Expect. If that sequence stayed, the table would refuse
	// every later one after forgetting the producer again.
	delete(t.expected, u.id)
	if len(t.txns.ended) > 0 {
		t.txns.forget(t.seen.Load())
	}
	e.enter(u.epoch)
	e.lastTimestampMs = u.batch.timestampMs
	if u.marker {
		e.coordinatorEpoch, e.lastMarkerOffset = u.coordinator, u.batch.lastOffset
		if e.txnFirstOffset == noTxn {
			return Completed{}, false
		}
		c = Completed{ProducerID: u.id, FirstOffset: e.txnFirstOffset, LastOffset: u.batch.lastOffset, Aborted: !u.commit}
		e.txnFirstOffset = noTxn
		c.LastStableOffset = t.txns.end(c.FirstOffset, c.LastOffset, t.seen.Load())
		return c, true
	}
	e.window.add(u.batch)
	if u.txn && e.txnFirstOffset == noTxn {
		e.txnFirstOffset = u.batch.firstOffset()
		t.txns.begin(e.txnFirstOffset)
	}
	return Completed{}, false
}

// LastStableOffset is the smaller of the high watermark and the first offset of the oldest
// transaction that is open, or whose marker is at or above the high watermark.
func (t *Table) LastStableOffset(highWatermark int64) int64 {
	for {
		seen := t.seen.Load()
		if seen >= highWatermark || t.seen.CompareAndSwap(seen, highWatermark) {
			return min(highWatermark, t.txns.firstUnstable(highWatermark))
		}
	}
}

// Active lists the producers by id.
func (t *Table) Active() []State {
	states := make([]State, 0, len(t.producers))
	for id, e := range t.producers {
		states = append(states, State{id, e.epoch, e.window.lastSeq(), e.lastTimestampMs, e.coordinatorEpoch, e.txnFirstOffset})
	}
	slices.SortFunc(states, func(a, b State) int { return cmp.Compare(a.ProducerID, b.ProducerID) })
	return states
}

// Expire forgets the producers without an open transaction that were last seen expirationMs ago or earlier.
func (t *Table) Expire(nowMs, expirationMs int64) {
	for id, e := range t.producers {
		if e.expired(nowMs, expirationMs) {
			delete(t.producers, id)
		}
	}
	if len(t.producers) == 0 {
		t.producers = nil // a map does not return the memory of deleted keys
	}
	if nowMs-t.forgotten.timestampMs >= expirationMs {
		t.forgotten = forgotten{}
	}
	for id, x := range t.expected {
		if nowMs-x.atMs >= expirationMs {
			delete(t.expected, id)
		}
	}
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

// HasOpenTransaction reports whether the producer, in that epoch, has a transaction open here.
func (t *Table) HasOpenTransaction(id record.ProducerID, epoch record.ProducerEpoch) bool {
	e := t.producers[id]
	return e != nil && e.txnFirstOffset != noTxn && e.epoch == epoch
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

// Fenced returns an error if the epoch is below the producer's last known one.
func (t *Table) Fenced(id record.ProducerID, epoch record.ProducerEpoch) error {
	if e := t.producers[id]; e != nil && epoch < e.epoch {
		return &InvalidProducerEpoch{ProducerID: id, Epoch: epoch, CurrentEpoch: e.epoch, Offset: t.end}
	}
	return nil
}
