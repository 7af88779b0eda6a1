package cluster

import (
	"sync/atomic"
	"time"
)

// A rush briefly makes clients ten times as fast, so that a fault finds their requests in flight.
// Two cores could not serve all workloads at that rate for a whole run.
type rush struct {
	end atomic.Pointer[time.Time] // nil until the first call of extend
}

// extend makes the rush last for the next two seconds.
func (r *rush) extend() { r.end.Store(new(time.Now().Add(2 * time.Second))) }

// shorten returns how long a client with the given usual pause should pause now.
func (r *rush) shorten(pause time.Duration) time.Duration {
	if end := r.end.Load(); end != nil && time.Now().Before(*end) {
		return pause / 10
	}
	return pause
}
