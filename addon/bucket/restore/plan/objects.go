package plan

import (
	"cmp"
	"slices"
)

// A Copy is a finished remote segment that a cluster's catalog lists. Its end offset is exclusive.
type Copy struct {
	StartOffset, EndOffset int64
	Stored                 bool // the store still has it
	Archived               bool // but cannot read it until the operator has restored it
}

// Unreadable describes the offsets of a partition that only lost segments had. Consumers stop there, and a new
// replica cannot begin.
type Unreadable struct {
	// SkipTo is the first offset that the store or the leader has, if lost segments precede it. Otherwise it is 0.
	SkipTo int64
	// Stops means that consumers stop at StopOffset even so, which only deleting stored records would pass.
	Stops      bool
	StopOffset int64
}

// FindUnreadable compares a partition's copies with the start offsets of its log, and of the part on the leader's disk.
func FindUnreadable(copies []Copy, logStartOffset, localStartOffset int64) (u Unreadable) {
	copies = slices.SortedFunc(slices.Values(copies), func(a, b Copy) int { return cmp.Compare(a.StartOffset, b.StartOffset) })
	// firstReadable returns the first offset from the given one on that a stored copy or the leader has.
	firstReadable := func(from int64) int64 {
		if i := slices.IndexFunc(copies, func(c Copy) bool { return c.Stored && c.EndOffset > from }); i >= 0 {
			return max(from, min(copies[i].StartOffset, localStartOffset))
		}
		return max(from, localStartOffset)
	}
	start := firstReadable(logStartOffset)
	for _, c := range copies {
		from := max(c.StartOffset, logStartOffset)
		needed := from < c.EndOffset && from < localStartOffset
		// Another copy of the same offsets makes up for a lost one.
		lost := needed && !c.Stored && firstReadable(from) != from
		switch {
		case lost && from < start:
			u.SkipTo = start
		case (lost || needed && c.Archived) && !u.Stops:
			u.Stops = true
			u.StopOffset = from
		}
	}
	return u
}
