package producer

import (
	"cmp"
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
	window          window // empty if only markers are known in this epoch
	lastTimestampMs int64  // of the last batch or marker
	appendedMs      int64  // when this replica applied it, or record.NoTimestamp if Advance was not used
	txnFirstOffset  int64  // listed in transactions.open, or noTxn if no transaction is open
	// markerBound is at or above the offset of the producer's last known marker, or record.NoOffset.
	// A marker sets it exactly. A note and a snapshot lack that offset, and give the last one that
	// they cover: a bound that is too high can refuse a batch, but cannot let a late one in.
	markerBound      int64
	coordinatorEpoch int32                // of the last marker, or noCoordinatorEpoch
	epoch            record.ProducerEpoch // of the last batch or marker
}

const (
	noTxn              = -1
	noCoordinatorEpoch = -1
)

func newEntry() *entry {
	return &entry{
		epoch: record.NoProducerEpoch, coordinatorEpoch: noCoordinatorEpoch,
		txnFirstOffset: noTxn, markerBound: record.NoOffset, lastTimestampMs: record.NoTimestamp, appendedMs: record.NoTimestamp,
	}
}

func (e *entry) inTransaction() bool { return e.txnFirstOffset != noTxn }

// enter switches to epoch. Sequences restart in each epoch, so the old window would take new batches
// for duplicates.
func (e *entry) enter(epoch record.ProducerEpoch) {
	if e.epoch != epoch {
		e.window.clear()
		e.epoch = epoch
	}
}

// Table is a log's producer state up to EndOffset. Only LastStableOffset is safe for concurrent
// use.
type Table struct {
	producers     map[record.ProducerID]*entry   // nil while empty
	expected      map[record.ProducerID]expected // for producers without an entry; nil while empty
	txns          transactions
	end           int64        // see EndOffset
	gapEnd        int64        // where the last gap that Advance has seen between two batches ends, or 0
	highWatermark atomic.Int64 // the largest one passed to LastStableOffset

	forgotten forgotten // covers every producer that Trim has removed and that has not expired since
	limit     int       // see SetLimit
	trimmed   int       // see TakeTrimmed
}

// EndOffset returns the exclusive end of the applied batches.
func (t *Table) EndOffset() int64 { return t.end }

// SetEndOffset records that all batches below offset have been applied.
func (t *Table) SetEndOffset(offset int64) { t.end = offset }

// Reset empties the table and sets its end offset.
func (t *Table) Reset(offset int64) {
	t.producers, t.end, t.gapEnd = nil, offset, 0
	t.forgotten = forgotten{}
	t.txns.open, t.txns.ended = nil, nil
	t.txns.publish()
	t.highWatermark.Store(0)
}

// TakeOver moves from's state into t, atomically for LastStableOffset. from must not be used
// afterwards.
func (t *Table) TakeOver(from *Table) {
	t.producers, t.end, t.gapEnd = from.producers, from.end, from.gapEnd
	t.forgotten = from.forgotten
	t.trimmed += from.trimmed
	t.txns.open, t.txns.ended = from.txns.open, from.txns.ended
	t.highWatermark.Store(0)
	t.txns.publish()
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

// Apply records an appended batch. ended is true if it completed a transaction. The producer will expire
// by the batch's timestamp alone, so a log uses Advance.
func (t *Table) Apply(u Update) (c Completed, ended bool) { return t.apply(u, record.NoTimestamp) }

func (t *Table) apply(u Update, appendedMs int64) (c Completed, ended bool) {
	if !u.hasProducer {
		return Completed{}, false
	}
	if u.marker && u.id == ResetID {
		// An open transaction still needs its entry, to end.
		maps.DeleteFunc(t.producers, func(_ record.ProducerID, e *entry) bool { return !e.inTransaction() })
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
		t.txns.dropReplicated(t.highWatermark.Load())
	}
	e.enter(u.epoch)
	e.lastTimestampMs = u.batch.timestampMs
	e.appendedMs = appendedMs
	if u.marker {
		return t.applyMarker(e, u)
	}
	e.window.add(u.batch)
	// Only the first batch opens the transaction: its marker releases only one offset.
	if u.txn && !e.inTransaction() {
		e.txnFirstOffset = u.batch.firstOffset()
		t.txns.begin(e.txnFirstOffset)
	}
	return Completed{}, false
}

func (t *Table) applyMarker(e *entry, u Update) (c Completed, ended bool) {
	e.coordinatorEpoch = u.coordinatorEpoch
	e.markerBound = u.batch.lastOffset
	if !e.inTransaction() {
		// The coordinator has repeated the marker, or the transaction wrote nothing here.
		return Completed{}, false
	}
	c = Completed{ProducerID: u.id, FirstOffset: e.txnFirstOffset, LastOffset: u.batch.lastOffset, Aborted: !u.commit}
	e.txnFirstOffset = noTxn
	c.LastStableOffset = t.txns.end(c.FirstOffset, c.LastOffset, t.highWatermark.Load())
	return c, true
}

// LastStableOffset is the smaller of the high watermark and the first offset of the oldest
// transaction that is open, or whose marker is at or above the high watermark.
func (t *Table) LastStableOffset(highWatermark int64) int64 {
	for {
		seen := t.highWatermark.Load()
		if seen >= highWatermark || t.highWatermark.CompareAndSwap(seen, highWatermark) {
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
