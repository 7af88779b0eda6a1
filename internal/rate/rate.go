// Package rate measures byte rates against a limit. Callers pass in the time.
package rate

import (
	"math"
	"sync"
)

// Unlimited is the rate of a throttle that is not set.
const Unlimited int64 = math.MaxInt64

// Throttle is a shared byte rate limit. As in Kafka, the rate is the sum of the recent sample
// windows divided by their duration. It is safe for concurrent use.
type Throttle struct {
	mu struct {
		sync.Mutex
		rate     int64 // bytes per second
		windowMs int64
		windows  int
		samples  []sample // oldest first
	}
}

type sample struct{ fromMs, bytes int64 }

// Set sets the limit, and the number and length of the sample windows.
func (t *Throttle) Set(bytesPerSecond int64, windows int, windowMs int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.rate, t.mu.windows, t.mu.windowMs = bytesPerSecond, max(1, windows), max(1, windowMs)
}

// Took records bytes sent or received.
func (t *Throttle) Took(bytes int, nowMs int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.rate == Unlimited {
		t.mu.samples = nil
		return
	}
	t.expireLocked(nowMs)
	if n := len(t.mu.samples); n > 0 && nowMs < t.mu.samples[n-1].fromMs+t.mu.windowMs {
		t.mu.samples[n-1].bytes += int64(bytes)
		return
	}
	t.mu.samples = append(t.mu.samples, sample{fromMs: nowMs, bytes: int64(bytes)})
}

// Exceeded reports whether the measured rate is above the limit.
func (t *Throttle) Exceeded(nowMs int64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.rate == Unlimited {
		return false
	}
	t.expireLocked(nowMs)
	if len(t.mu.samples) == 0 {
		return false
	}
	total := int64(0)
	for _, s := range t.mu.samples {
		total += s.bytes
	}
	elapsedMs := max(nowMs-t.mu.samples[0].fromMs, t.mu.windowMs)
	return float64(total)*1000/float64(elapsedMs) > float64(t.mu.rate)
}

func (t *Throttle) expireLocked(nowMs int64) {
	oldest := nowMs - int64(t.mu.windows)*t.mu.windowMs
	for len(t.mu.samples) > 0 && t.mu.samples[0].fromMs <= oldest {
		t.mu.samples = t.mu.samples[1:]
	}
}
