package sharestate

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"sluice/protocol/logrecord"
)

// Batch is a run of offsets with the same state.
type Batch = logrecord.ShareBatch

// normalize turns any batches into sorted, disjoint ones at or above start.
func normalize(batches []Batch, start int64) []Batch {
	if len(batches) <= 1 {
		return overlay(batches, nil, start)
	}
	half := len(batches) / 2
	return overlay(normalize(batches[:half], start), normalize(batches[half:], start), start)
}

// overlay merges two lists of sorted, disjoint batches from start on. Where they overlap, the
// higher delivery count wins, and then the later state.
func overlay(a, b []Batch, start int64) (merged []Batch) {
	for at := max(start, 0); at < math.MaxInt64; {
		x, y := front(&a, at), front(&b, at)
		if cmp.Or(cmp.Compare(y.First, x.First), cmp.Compare(x.Deliveries, y.Deliveries), cmp.Compare(x.State, y.State)) < 0 {
			x, y = y, x
		}
		if x.First == math.MaxInt64 {
			break
		}
		if y.First > x.First {
			x.Last = min(x.Last, y.First-1)
		} else {
			x.Last = min(x.Last, y.Last, math.MaxInt64-1)
		}
		if n := len(merged) - 1; n >= 0 && x.First == at && merged[n].State == x.State && merged[n].Deliveries == x.Deliveries {
			merged[n].Last = x.Last
		} else {
			merged = append(merged, x)
		}
		at = x.Last + 1
	}
	return merged
}

// patch is overlay for a short update of a long list, such as a queue's. It merges only the batches
// that the update touches or adjoins, and copies the others.
func patch(base, update []Batch, start int64) []Batch {
	base = base[sort.Search(len(base), func(i int) bool { return base[i].Last >= start }):]
	from, to := 0, 0
	if len(update) > 0 {
		from = sort.Search(len(base), func(i int) bool { return base[i].Last >= update[0].First-1 })
		to = sort.Search(len(base), func(i int) bool { return base[i].First-1 > update[len(update)-1].Last })
	}
	merged := slices.Concat(base[:from], overlay(base[from:to], update, start), base[to:])
	if len(merged) > 0 {
		merged[0].First = max(merged[0].First, start)
	}
	return merged
}

// front drops the batches below an offset and returns the next one, clipped to it. At the end of
// the list it returns a batch that starts at math.MaxInt64.
func front(list *[]Batch, at int64) Batch {
	for len(*list) > 0 {
		b := (*list)[0]
		b.First = max(b.First, at)
		if b.First <= b.Last {
			return b
		}
		*list = (*list)[1:]
	}
	return Batch{First: math.MaxInt64}
}
