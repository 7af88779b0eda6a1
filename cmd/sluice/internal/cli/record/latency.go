package record

import (
	"math/bits"
	"time"
)

// latencies is a histogram with 16 buckets per power of two, so percentiles are at most 6.25% too
// high.
type latencies struct {
	buckets [latencyBuckets]int64
	n       int64
	most    time.Duration
}

const (
	latencySubBits = 4
	latencyBuckets = 64 << latencySubBits
)

func latencyBucket(us uint64) int {
	if us < 1<<latencySubBits {
		return int(us)
	}
	shift := bits.Len64(us) - 1 - latencySubBits
	return (shift+1)<<latencySubBits + int(us>>shift) - 1<<latencySubBits
}

// latencyBound is the highest duration, in microseconds, of a bucket.
func latencyBound(bucket int) uint64 {
	if bucket < 1<<latencySubBits {
		return uint64(bucket)
	}
	shift := bucket>>latencySubBits - 1
	return uint64(bucket&(1<<latencySubBits-1)+1<<latencySubBits+1)<<shift - 1
}

func (l *latencies) add(d time.Duration) {
	l.buckets[latencyBucket(uint64(max(d, 0).Microseconds()))]++
	l.n++
	l.most = max(l.most, d)
}

// percentile returns the latency in ms at the quantile part, from 0 to 1.
func (l *latencies) percentile(part float64) float64 {
	wanted, seen := int64(part*float64(l.n)), int64(0)
	for bucket, n := range l.buckets {
		seen += n
		if seen > wanted {
			return min(float64(latencyBound(bucket))/1000, float64(l.most.Microseconds())/1000)
		}
	}
	return float64(l.most.Microseconds()) / 1000
}
