package delivery

import (
	"slices"
	"sort"
)

// maxGivenUpRanges bounds a givenUp to 64 KiB.
const maxGivenUpRanges = 4096

// givenUp holds every offset that has a dead letter, in ascending ranges that do not touch. It may
// hold others too: those that an earlier leader has finished, and those between its oldest ranges.
// The holder of a late claim thus never hears that a record is done while a dead letter of it lives on.
type givenUp []Range

// from returns the index of the first range that ends at or after an offset.
func (g givenUp) from(offset int64) int {
	return sort.Search(len(g), func(i int) bool { return g[i].Last >= offset })
}

func (g givenUp) holds(offset int64) bool {
	i := g.from(offset)
	return i < len(g) && g[i].First <= offset
}

func (g givenUp) with(r Range) givenUp {
	if r.Len() <= 0 {
		return g
	}
	first := g.from(r.First - 1)
	end := first
	for ; end < len(g) && g[end].First-1 <= r.Last; end++ {
		r = Range{min(r.First, g[end].First), max(r.Last, g[end].Last)}
	}
	g = slices.Replace(g, first, end, r)
	if len(g) > maxGivenUpRanges {
		g[1].First = g[0].First
		return g[1:]
	}
	return g
}
