package journal

import (
	"sync/atomic"
	"time"
)

// A sync in place waits for the disk up to three times, and a frame once. On a fast disk, a second copy
// of the bytes costs less than those waits. On a slow one it would halve the rate of a stream. So the
// Syncer watches how long its larger rounds take.
const (
	// fastBytesPerSecond is twice the rate of a common cloud volume.
	fastBytesPerSecond = 250 << 20
	// minPacedBytes is the smallest round whose time says more about the disk's rate than its latency.
	minPacedBytes = 128 << 10
	// The disk counts as slow once the rounds are maxDelay behind that rate. One round adds at most
	// half, because a busy processor delays some. A lower cap would miss a disk that takes most frames
	// at once, and makes a few wait for the second copies.
	maxDelay = 50 * time.Millisecond
	// slowFor is the time until the next trial. A fast disk gains less from frames than a slow one loses.
	slowFor = 30 * time.Second
)

// pace decides whether the disk is fast. Syncer.mu guards it.
type pace struct {
	delay     time.Duration
	slowUntil time.Time
	slow      atomic.Bool // may be read without the mutex
}

// observe follows a round that has written bytes from began to ended.
func (p *pace) observe(bytes int64, began, ended time.Time) {
	if p.slow.Load() {
		p.slow.Store(ended.Before(p.slowUntil))
		return
	}
	if bytes < minPacedBytes {
		return
	}
	late := ended.Sub(began) - time.Duration(bytes*int64(time.Second)/fastBytesPerSecond)
	if p.delay = max(p.delay+min(late, maxDelay/2), 0); p.delay >= maxDelay {
		p.delay, p.slowUntil = 0, ended.Add(slowFor)
		p.slow.Store(true)
	}
}

// inPlaceBytesLocked returns the number of new bytes from which the next round syncs a log in place. A
// large round shares its waits among many bytes, so a second copy would not pay on any disk.
func (s *Syncer) inPlaceBytesLocked() int {
	limits := &s.o.Limits
	if s.pace.slow.Load() || s.queuedBytesLocked() > int64(limits.FrameBytes/2) {
		return limits.InPlaceBytes
	}
	return max(limits.InPlaceBytes, limits.FastInPlaceBytes)
}

func (s *Syncer) queuedBytesLocked() (bytes int64) {
	for _, l := range s.queue {
		bytes += l.bytes
	}
	return bytes
}

// OnFastDisk reports whether the directory's disk has kept up with the last large rounds.
func (l *Log) OnFastDisk() bool { return !l.syncer.pace.slow.Load() }
