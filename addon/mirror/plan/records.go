package plan

import (
	"iter"
	"slices"

	"sluice/addon/mirror/status"
)

// Record stands for a record or a transaction marker.
type Record struct {
	Offset int64
	Digest [32]byte // of all that a consumer sees
	// Producer is the ID of its transaction's producer. It is 0 unless Transactional.
	Producer      int64
	Transactional bool
	Aborts        bool // it is an abort marker
	Commits       bool // it is a commit marker
}

// Content says how to compare the records of a partition.
type Content struct {
	Compacted bool           // each cluster removes records at its own time
	Skipped   []status.Range // accepted gaps
	// Restored lets a record outside a transaction equal one inside that is not aborted, because a backup
	// keeps no transactions.
	Restored bool
}

func (c Content) equal(a, b Record) bool {
	if c.Restored && a.Transactional != b.Transactional {
		return a.Digest == b.Digest
	}
	return a == b
}

// mustCommit has the open transactions of one log whose records the other log delivers outside any: the
// first such offset, by producer.
type mustCommit map[int64]int64

// follow takes the records of both logs at one offset. Either is zero if its log has none. It returns
// the first offset that r aborts although the other log delivers it.
func (m mustCommit) follow(r, other Record) (first int64, aborted bool) {
	first, open := m[r.Producer]
	switch {
	case r.Aborts || r.Commits:
		delete(m, r.Producer)
	case !open && r.Transactional && !other.Transactional && r.Digest == other.Digest:
		m[r.Producer] = r.Offset
	}
	return first, open && r.Aborts
}

// Comparison is the result of Compare.
type Comparison struct {
	Equal    int64 // records that both have before the first difference
	EqualEnd int64 // the offset after the last of them
	// Difference describes the first difference, at Offset. It is empty if there is none.
	Difference string
	Offset     int64
}

// Compare reads the same range of both logs up to their first difference.
func (c Content) Compare(source, local iter.Seq[Record]) (result Comparison) {
	nextTheirs, stopTheirs := iter.Pull(source)
	defer stopTheirs()
	nextOurs, stopOurs := iter.Pull(local)
	defer stopOurs()
	theirs, hasTheirs := nextTheirs()
	ours, hasOurs := nextOurs()
	openThere, openHere := mustCommit{}, mustCommit{}
	for hasTheirs || hasOurs {
		var there, here Record // at offset
		offset, difference, lacks := ours.Offset, "", true
		switch {
		case !hasOurs || hasTheirs && theirs.Offset < ours.Offset:
			offset, difference = theirs.Offset, "lacks the source's record"
			there = theirs
			theirs, hasTheirs = nextTheirs()
		case !hasTheirs || ours.Offset < theirs.Offset:
			difference = "has a record that the source lacks"
			here = ours
			ours, hasOurs = nextOurs()
		default:
			lacks = false
			there, here = theirs, ours
			if !c.equal(theirs, ours) {
				difference = "has another record than the source"
			}
			theirs, hasTheirs = nextTheirs()
			ours, hasOurs = nextOurs()
		}
		first, aborted := openThere.follow(there, here)
		if !aborted {
			first, aborted = openHere.follow(here, there)
		}
		if aborted {
			offset, difference, lacks = first, "has a record that only one cluster has aborted", false
		}
		switch {
		case difference == "":
			result.Equal++
			result.EqualEnd = offset + 1
		case lacks && c.Compacted:
		case slices.ContainsFunc(c.Skipped, func(r status.Range) bool { return r.From <= offset && offset < r.To }):
		default:
			result.Difference, result.Offset = difference, offset
			return result
		}
	}
	return result
}

// FirstPlain takes a range in which a producer has one transaction on the source. It returns the first
// offset of that transaction at which the local log has a record too, and whether that one is outside any.
func FirstPlain(producer int64, source, local iter.Seq[Record]) (offset int64, plain bool) {
	nextOurs, stop := iter.Pull(local)
	defer stop()
	ours, hasOurs := nextOurs()
	for theirs := range source {
		for hasOurs && ours.Offset < theirs.Offset {
			ours, hasOurs = nextOurs()
		}
		if hasOurs && ours.Offset == theirs.Offset && theirs.Transactional && theirs.Producer == producer {
			return ours.Offset, !ours.Transactional
		}
	}
	return 0, false
}
