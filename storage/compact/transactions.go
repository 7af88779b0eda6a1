package compact

import (
	"cmp"
	"slices"

	"sluice/protocol/record"
	"sluice/storage/segment"
)

// transactions tracks which batches were aborted and which markers have no records left. Batches
// arrive in offset order, and a transaction's index entry is added before its first batch.
type transactions struct {
	pending   []segment.AbortedTxn // not yet reached, by first offset
	aborted   map[record.ProducerID]*abortedTxn
	committed map[record.ProducerID]bool // producers with a batch of a committed transaction
	// kept is called at the marker of each aborted transaction that still had batches. May be nil.
	kept func(segment.AbortedTxn) error
}

// abortedTxn is an aborted transaction whose marker has not been reached.
type abortedTxn struct {
	entry segment.AbortedTxn
	seen  bool // one of its batches was seen
}

func newTransactions() *transactions {
	return &transactions{aborted: map[record.ProducerID]*abortedTxn{}, committed: map[record.ProducerID]bool{}}
}

// add registers aborted transactions. Duplicates are allowed.
func (t *transactions) add(entries []segment.AbortedTxn) {
	if len(entries) == 0 {
		return
	}
	t.pending = append(t.pending, entries...)
	slices.SortStableFunc(t.pending, func(a, b segment.AbortedTxn) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
}

// reach activates the transactions that start at or before offset.
func (t *transactions) reach(offset int64) {
	n := 0
	for ; n < len(t.pending) && t.pending[n].FirstOffset <= offset; n++ {
		if id := t.pending[n].ProducerID; t.aborted[id] == nil {
			t.aborted[id] = &abortedTxn{entry: t.pending[n]}
		}
	}
	t.pending = t.pending[n:]
}

// records reports whether a batch of records was aborted.
func (t *transactions) records(b record.Batch) (aborted bool) {
	t.reach(b.LastOffset())
	if !b.IsTransactional() {
		return false
	}
	if x := t.aborted[b.ProducerID()]; x != nil {
		x.seen = true
		return true
	}
	t.committed[b.ProducerID()] = true
	return false
}

// control reports whether a control batch is the marker of a transaction with no batches left.
func (t *transactions) control(b record.Batch) (idle bool, err error) {
	t.reach(b.LastOffset())
	for r, err := range b.Records(0) {
		if err != nil {
			return false, err
		}
		c, err := record.ParseControl(r)
		if err != nil {
			return false, err
		}
		marker, ok := c.(record.EndTxnMarker)
		if !ok {
			return false, nil
		}
		return t.end(b.ProducerID(), marker.Commit)
	}
	return true, nil // compaction has already removed the marker
}

func (t *transactions) end(id record.ProducerID, commit bool) (idle bool, err error) {
	if commit {
		idle = !t.committed[id]
		delete(t.committed, id)
		return idle, nil
	}
	x := t.aborted[id]
	delete(t.aborted, id)
	if x == nil || !x.seen {
		return true, nil
	}
	if t.kept != nil {
		err = t.kept(x.entry)
	}
	return false, err
}
