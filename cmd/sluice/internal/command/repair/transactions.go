package repair

import (
	"cmp"
	"slices"

	"sluice/protocol/record"
	"sluice/storage/segment"
	"sluice/storage/vfs"
)

// Transaction is the surviving batches of a transaction whose end marker may be in a lost range.
// Left alone, they would take the outcome of the producer's next transaction, or block
// read_committed consumers forever.
type Transaction struct {
	ProducerID              record.ProducerID
	FirstOffset, LastOffset int64
	// Aborted is true if the transaction index records the abort. Otherwise the outcome is unknown.
	Aborted bool
}

func (t Transaction) contains(b record.Batch) bool {
	return b.IsTransactional() && b.ProducerID() == t.ProducerID && t.FirstOffset <= b.BaseOffset() && b.BaseOffset() <= t.LastOffset
}

// Undecided reports whether the outcome of a transaction is unknown.
func (p *Plan) Undecided() bool {
	return slices.ContainsFunc(p.Transactions, func(t Transaction) bool { return !t.Aborted })
}

// tracker follows each producer's open transaction through a log.
type tracker struct {
	aborted  []segment.AbortedTxn
	open     map[record.ProducerID]*openTransaction
	orphaned []Transaction
}

type openTransaction struct {
	Transaction
	lostOffsets int64 // since its last batch
	markerLost  bool  // one of them may have been its marker
}

func (p *Plan) findTransactions() error {
	t := tracker{aborted: p.indexedAborts(), open: map[record.ProducerID]*openTransaction{}}
	for _, s := range p.segments {
		if err := p.walk(s, t.batch, t.lost); err != nil {
			return err
		}
	}
	for _, open := range t.open {
		if open.markerLost {
			t.orphan(open.Transaction)
		}
	}
	slices.SortFunc(t.orphaned, func(a, b Transaction) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
	p.Transactions = t.orphaned
	return nil
}

func (t *tracker) batch(b record.Batch) error {
	if !b.IsTransactional() {
		return nil
	}
	id := b.ProducerID()
	// A marker belongs to a later transaction only if both a marker and a record were lost before it.
	if open := t.open[id]; open != nil && open.markerLost && (!b.IsControl() || open.lostOffsets > 1) {
		t.orphan(open.Transaction)
	}
	if b.IsControl() {
		delete(t.open, id)
		return nil
	}
	first := b.BaseOffset()
	if open := t.open[id]; open != nil {
		first = open.FirstOffset
	}
	t.open[id] = &openTransaction{ProducerID: id, FirstOffset: first, LastOffset: b.LastOffset()}
	return nil
}

func (t *tracker) lost(f vfs.File, r Range) {
	offsets := r.EndOffset - r.FirstOffset
	marker := r.MayHoldMarker(f)
	for id, open := range t.open {
		othersAbort := offsets == 1 && slices.ContainsFunc(t.aborted, func(a segment.AbortedTxn) bool {
			return a.LastOffset == r.FirstOffset && a.ProducerID != id
		})
		open.lostOffsets += offsets
		open.markerLost = open.markerLost || marker && !othersAbort
	}
}

func (t *tracker) orphan(txn Transaction) {
	txn.Aborted = slices.ContainsFunc(t.aborted, func(a segment.AbortedTxn) bool {
		return a.ProducerID == txn.ProducerID && a.FirstOffset <= txn.LastOffset && txn.LastOffset < a.LastOffset
	})
	t.orphaned = append(t.orphaned, txn)
	delete(t.open, txn.ProducerID)
}

// indexedAborts reads the transaction indexes. What it cannot read leaves outcomes unknown.
func (p *Plan) indexedAborts() (aborted []segment.AbortedTxn) {
	for _, s := range p.segments {
		info, err := p.FS.Stat(p.path(s.base, segment.TxnSuffix))
		if err != nil {
			continue
		}
		loaded := segment.Load(
			segment.Options{FS: p.FS, Dir: p.Dir, BaseOffset: s.base, Handles: segment.NewHandles(1)},
			segment.Files{Log: s.size, Offsets: -1, Times: -1, Txns: info.Size()})
		_ = loaded.Aborted(func(t segment.AbortedTxn) bool {
			aborted = append(aborted, t)
			return true
		})
		loaded.Close()
	}
	return aborted
}
