package catalog

// A history is a list of leader epochs in which both the epochs and the offsets strictly ascend.

import (
	"cmp"
	"slices"

	"sluice/protocol/record"
)

// ValidHistory reports whether epochs from a store are a history.
func ValidHistory(epochs []Epoch) bool {
	before := Epoch{Epoch: record.NoLeaderEpoch, StartOffset: record.NoOffset}
	for _, e := range epochs {
		if e.Epoch <= before.Epoch || e.StartOffset <= before.StartOffset {
			return false
		}
		before = e
	}
	return true
}

// EpochsBetween returns the part of a history that covers the offsets from one to another (exclusive).
func EpochsBetween(history []Epoch, from, to int64) (part []Epoch) {
	for i, e := range history {
		e.StartOffset = max(e.StartOffset, from)
		if e.StartOffset < to && (i+1 == len(history) || e.StartOffset < history[i+1].StartOffset) {
			part = append(part, e)
		}
	}
	return part
}

// ExtendBack prepends to a history those earlier epochs that fit before it. They must be sorted by
// epoch, and then by offset. Where two of them claim an offset, the later leader's counts.
func ExtendBack(history, earlier []Epoch) []Epoch {
	reversed := slices.Clone(history)
	slices.Reverse(reversed)
	for _, e := range slices.Backward(earlier) {
		switch first := len(reversed) - 1; {
		case first < 0:
			reversed = append(reversed, e)
		case e.Epoch > reversed[first].Epoch || e.StartOffset >= reversed[first].StartOffset:
		case e.Epoch == reversed[first].Epoch:
			reversed[first] = e
		default:
			reversed = append(reversed, e)
		}
	}
	slices.Reverse(reversed)
	return reversed
}

// Completed returns the lineage with the epochs that the finished copies have for the offsets before its
// history. Without them, a copy of replaced records would be as valid there as the one that replaces it.
func (l Lineage) Completed() Lineage {
	var copied []Epoch
	for _, s := range l.Remote.Copies {
		copied = append(copied, EpochsBetween(s.Epochs, s.StartOffset, min(s.EndOffset, l.LogEndOffset))...)
	}
	slices.SortFunc(copied, func(a, b Epoch) int {
		return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.StartOffset, b.StartOffset))
	})
	l.History = ExtendBack(l.History, copied)
	return l
}
