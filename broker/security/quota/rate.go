package quota

import (
	"math"
	"slices"
)

// window is the period over which a rate is measured. Times in this package are seconds in a
// float64, so that extreme configs and quotas cannot overflow.
type window struct{ samples, sampleSeconds float64 }

func (w window) seconds() float64 { return w.samples * w.sampleSeconds }

// minSeconds is the shortest period that a rate is averaged over.
func (w window) minSeconds() float64 { return max(w.samples-1, 1) * w.sampleSeconds }

type sample struct{ start, lastEvent, sum float64 }

// sampledRate is a rate over a sliding window of samples.
type sampledRate struct {
	window  window
	samples []sample // oldest first
}

func (r *sampledRate) add(amount, now float64) {
	if amount == 0 {
		return
	}
	if n := len(r.samples); n == 0 || now-r.samples[n-1].start >= r.window.sampleSeconds {
		r.expire(now)
		r.samples = append(r.samples, sample{start: now})
	}
	last := &r.samples[len(r.samples)-1]
	last.lastEvent = now
	last.sum += amount
}

func (r *sampledRate) expire(now float64) {
	r.samples = slices.DeleteFunc(r.samples, func(s sample) bool { return now-s.lastEvent >= r.window.seconds() })
}

// measure returns the usage in the window and the period it covers. As in Kafka, a short history
// is padded with whole empty samples.
func (r *sampledRate) measure(now float64) (sum, seconds float64) {
	r.expire(now)
	for _, s := range r.samples {
		sum, seconds = sum+s.sum, max(seconds, now-s.start)
	}
	if least := r.window.minSeconds(); seconds < least {
		seconds = least + math.Mod(seconds, r.window.sampleSeconds)
	}
	return sum, seconds
}

// delay returns the pause that would bring the rate, including extra, down to limit.
func (r *sampledRate) delay(extra, limit, now float64) float64 {
	sum, seconds := r.measure(now)
	return max((sum+extra)/limit-seconds, 0)
}
