package producer

// Producers that take turns are forgotten just before their next write, and each write would search the
// log. The table therefore keeps a small note on a forgotten producer that has written more than once. The
// note recognizes only the producer's next batch. Any other batch, such as a retry, still needs a search.

import (
	"cmp"
	"slices"

	"sluice/protocol/record"
)

const (
	noteBytes = 32
	// notesPerEntry makes the notes take about as much memory as the entries at their limit.
	notesPerEntry = 8
	// maxNoteLists bounds the work of a look-up.
	maxNoteLists = 64
)

// A note is an entry without its window. The producer has no open transaction.
type note struct {
	id               record.ProducerID
	lastOffset       int64 // of its last batch or marker
	lastSeq          int32
	coordinatorEpoch int32
	epoch            record.ProducerEpoch
	outdated         bool // the producer has had an entry since
}

// notes are those of one table. No producer has more than one that is not outdated.
type notes struct {
	lists [][]note // one for each Trim, oldest first; each is sorted by ID
	count int      // the sum of their lengths
}

// deservesNote is false for a producer's first batch. An application that creates a producer for each
// request would otherwise displace the notes of producers that do return.
func (e *entry) deservesNote() bool {
	last, ok := e.window.last()
	return ok && last.firstSeq() > 0
}

func (e *entry) note(id record.ProducerID) note {
	return note{id: id, lastOffset: e.lastOffset(), lastSeq: e.window.lastSeq(), coordinatorEpoch: e.coordinatorEpoch, epoch: e.epoch}
}

// add takes the notes of one Trim, least recently active first, and drops the oldest beyond limit.
func (ns *notes) add(list []note, limit int) {
	list = slices.Clone(list[max(len(list)-limit, 0):])
	if len(list) > 0 {
		slices.SortFunc(list, func(a, b note) int { return cmp.Compare(a.id, b.id) })
		ns.lists = append(ns.lists, list)
		ns.count += len(list)
	}
	for ns.count > limit || len(ns.lists) > maxNoteLists {
		ns.count -= len(ns.lists[0])
		ns.lists = slices.Delete(ns.lists, 0, 1)
	}
}

// find returns a producer's note that is not outdated, or nil.
func (ns *notes) find(id record.ProducerID) *note {
	for _, list := range ns.lists {
		i, found := slices.BinarySearchFunc(list, id, func(n note, id record.ProducerID) int { return cmp.Compare(n.id, id) })
		if found && !list[i].outdated {
			return &list[i]
		}
	}
	return nil
}

// expects reports whether b is the next batch of the note's producer. n may be nil.
func (n *note) expects(b record.Batch) bool {
	return n != nil && b.ProducerEpoch() == n.epoch && follows(n.lastSeq, b.BaseSequence())
}

// entry returns an entry with what the note knows. Its window is empty. n may be nil.
func (n *note) entry() *entry {
	e := newEntry()
	if n != nil {
		e.epoch = n.epoch
		e.coordinatorEpoch = n.coordinatorEpoch
		e.markerBound = n.lastOffset
	}
	return e
}

// entryFor returns the entry of b's producer, or one from the note that has spared b the search, or nil.
func (t *Table) entryFor(b record.Batch) *entry {
	if e := t.producers[b.ProducerID()]; e != nil {
		return e
	}
	if n := t.forgotten.notes.find(b.ProducerID()); n.expects(b) {
		return n.entry()
	}
	return nil
}

// Bytes returns about the memory of the table's entries and notes.
func (t *Table) Bytes() int64 {
	return int64(t.Len())*EntryBytes + int64(t.forgotten.notes.count)*noteBytes
}
