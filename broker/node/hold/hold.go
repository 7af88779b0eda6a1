// Package hold decides when a broker that was taken out of service may return. A fault that comes and goes
// would otherwise cost an outage and two elections each time.
//
// A Hold is a deterministic core. It is not safe for concurrent use.
package hold

// In timeouts of the failover.
const (
	first   = 5
	longest = 160
	// relapseWithin is the time after a return in which the next hold is twice as long.
	relapseWithin = 300
)

// A Hold is the time without a fault that a broker must wait for. The zero value has never begun.
type Hold struct {
	lengthMs int64
	endedMs  int64
}

// Begin chooses the length.
func (h *Hold) Begin(timeoutMs, nowMs int64) {
	if h.lengthMs > 0 && nowMs-h.endedMs < relapseWithin*timeoutMs {
		h.lengthMs = min(2*h.lengthMs, longest*timeoutMs)
	} else {
		h.lengthMs = first * timeoutMs
	}
}

// Over reports whether a fault that was last seen at faultMs is long enough ago.
func (h *Hold) Over(faultMs, nowMs int64) bool { return nowMs-faultMs >= h.lengthMs }

// End records the broker's return.
func (h *Hold) End(nowMs int64) { h.endedMs = nowMs }
