package compact

// Throttle limits an I/O rate. The zero value is ready. It is not safe for concurrent use.
type Throttle struct {
	sinceMs int64
	spent   float64
	begun   bool
}

const throttlePeriodMs = 1000

// Spend records bytes read or written at nowMs, and returns the pause in milliseconds that keeps
// the rate.
func (t *Throttle) Spend(bytes int64, bytesPerSecond float64, nowMs int64) (pauseMs int64) {
	if !t.begun || nowMs < t.sinceMs {
		t.begun, t.sinceMs, t.spent = true, nowMs, 0
	}
	t.spent += float64(bytes)
	elapsed := nowMs - t.sinceMs
	const longestMs = 60 * 60 * 1000
	if needs := t.spent / bytesPerSecond * 1000; needs > float64(elapsed) {
		pauseMs = int64(min(needs-float64(elapsed), longestMs))
	}
	if elapsed+pauseMs >= throttlePeriodMs {
		// Unused quota does not carry over.
		t.sinceMs, t.spent = nowMs+pauseMs, 0
	}
	return pauseMs
}
