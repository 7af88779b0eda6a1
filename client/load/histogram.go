package load

import (
	"math/bits"
	"sync"
	"time"
)

const (
	subBits    = 6
	subBuckets = 1 << subBits // for each power of two
	buckets    = (64 - subBits) * subBuckets
)

// A Histogram counts durations in 64 buckets for each power of two, so a quantile is at most 1.6% too
// high. The zero value is empty.
type Histogram struct {
	mu      sync.Mutex
	counts  [buckets]uint64
	total   uint64        // the sum of counts
	longest time.Duration // of those added, exactly
}

func bucketOf(d time.Duration) int {
	ns := uint64(max(d, 0))
	if ns < subBuckets {
		return int(ns)
	}
	shift := bits.Len64(ns) - 1 - subBits
	return shift*subBuckets + int(ns>>shift)
}

// upperBound returns the longest duration in a bucket.
func upperBound(bucket int) time.Duration {
	if bucket < subBuckets {
		return time.Duration(bucket)
	}
	shift := bucket/subBuckets - 1
	next := uint64(subBuckets+bucket%subBuckets+1) << shift
	return time.Duration(next - 1)
}

// Add counts a duration. A negative one counts as 0.
func (h *Histogram) Add(d time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.counts[bucketOf(d)]++
	h.total++
	h.longest = max(h.longest, d)
}

// Count returns the number of durations.
func (h *Histogram) Count() uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.total
}

// Quantile returns a duration that the share q of all, from 0 to 1, does not exceed. Quantile(1) is
// the exact maximum. An empty Histogram returns 0.
func (h *Histogram) Quantile(q float64) time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	rank := uint64(q * float64(h.total))
	var seen uint64
	for bucket, n := range h.counts[:] {
		seen += n
		if seen > rank {
			return min(upperBound(bucket), h.longest)
		}
	}
	return h.longest
}
