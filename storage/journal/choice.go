package journal

// The faster way to sync about 100 KB of a log depends on the disk. A frame takes one write for the
// whole round, but its bytes reach the disk twice. A sync in place takes a write of each log and of
// its inode. Frames win only on a disk with spare bandwidth, so a Syncer measures both.

import "time"

const (
	// A frame doubles the writes, so its latency must be below this share of that in place.
	frameAdvantage = 0.9
	// maxPause is the most periods between two trials, each of which may slow the producers down.
	maxPause = 64
)

// A choice compares the latencies of the two ways, over periods of equal bytes. It is a deterministic core,
// and the zero value syncs in place.
type choice struct {
	frames bool // the way of this period
	trial  bool // this period tries the way that has lost the last comparison
	pause  int  // the periods between the last trial and the next one
	passed int  // of those

	bytes    int64   // of this period
	weighted float64 // the sum of their latencies
	standard float64 // the mean latency of the period before the trial
	inPlace  float64 // that of the latest period in place
}

// observe counts a round, whose first append has waited for the given time.
func (c *choice) observe(bytes int64, latency time.Duration, periodBytes int64) {
	c.bytes += bytes
	c.weighted += float64(bytes) * latency.Seconds()
	if c.bytes >= periodBytes {
		c.endPeriod(c.weighted / float64(c.bytes))
		c.bytes, c.weighted = 0, 0
	}
}

func (c *choice) endPeriod(latency float64) {
	if c.frames {
		latency /= frameAdvantage
	} else {
		c.inPlace = latency
	}
	switch {
	case !c.trial:
		c.passed++
		// Frames on a disk that has become slow must not wait for the end of a long pause.
		if c.passed >= c.pause || c.frames && latency > c.inPlace {
			c.frames, c.trial, c.standard = !c.frames, true, latency
		}
	case latency < c.standard: // the load may have changed instead, so the next trial comes soon
		c.trial, c.pause, c.passed = false, 1, 0
	default:
		c.frames, c.trial, c.pause, c.passed = !c.frames, false, min(max(4*c.pause, 2), maxPause), 0
	}
}
