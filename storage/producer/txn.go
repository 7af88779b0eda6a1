package producer

import (
	"cmp"
	"math"
	"slices"
	"sync/atomic"
)

// transactions tracks the transactions that hold back the last stable offset: open ones, and those
// with a possibly unreplicated marker. Readers use the published snapshot.
type transactions struct {
	open      []int64                  // first offsets, ascending
	ended     []endedTxn               // in the order of their markers
	published atomic.Pointer[unstable] // replaced after each change of open or ended
}

// endedTxn is a transaction whose marker is in the log.
type endedTxn struct {
	firstOffset int64
	lastOffset  int64 // of the marker
}

// unstable is an immutable snapshot of transactions.
type unstable struct {
	firstOpen int64 // math.MaxInt64 if none is open
	ended     []endedTxn
}

func (x *transactions) begin(firstOffset int64) {
	i, _ := slices.BinarySearch(x.open, firstOffset)
	x.open = slices.Insert(x.open, i, firstOffset)
	x.publish()
}

// end records a marker and returns the last stable offset once it is replicated. It drops markers
// below the high watermark.
func (x *transactions) end(firstOffset, lastOffset, highWatermark int64) int64 {
	if i, found := slices.BinarySearch(x.open, firstOffset); found {
		x.open = slices.Delete(x.open, i, i+1)
	}
	// Appending is safe: published snapshots keep their old slice length.
	x.ended = append(x.ended[x.replicated(highWatermark):], endedTxn{firstOffset, lastOffset})
	x.publish()
	if len(x.open) > 0 {
		return x.open[0]
	}
	return lastOffset + 1
}

// replicated counts the markers below the high watermark, which are the first ones.
func (x *transactions) replicated(highWatermark int64) int { return countBelow(x.ended, highWatermark) }

func countBelow(ended []endedTxn, offset int64) int {
	i, _ := slices.BinarySearchFunc(ended, offset, func(e endedTxn, offset int64) int { return cmp.Compare(e.lastOffset, offset) })
	return i
}

// dropReplicated drops the markers below the high watermark once many have accumulated, as after
// opening a log.
func (x *transactions) dropReplicated(highWatermark int64) {
	const many = 64
	if n := x.replicated(highWatermark); n > many {
		x.ended = slices.Clone(x.ended[n:])
		x.publish()
	}
}

func (x *transactions) publish() {
	u := &unstable{firstOpen: math.MaxInt64, ended: x.ended}
	if len(x.open) > 0 {
		u.firstOpen = x.open[0]
	}
	x.published.Store(u)
}

// firstUnstable returns the first offset of a transaction with no marker below the high watermark,
// or math.MaxInt64.
func (x *transactions) firstUnstable(highWatermark int64) int64 {
	u := x.published.Load()
	if u == nil {
		return math.MaxInt64
	}
	first := u.firstOpen
	// A marker at or above the high watermark may still be truncated, so consumers cannot rely on it.
	for _, e := range u.ended[countBelow(u.ended, highWatermark):] {
		first = min(first, e.firstOffset)
	}
	return first
}
