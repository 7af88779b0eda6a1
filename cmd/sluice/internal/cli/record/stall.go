package record

import (
	"sync"
	"time"
)

// stall detects in-flight records that get no acknowledgement. kgo's delivery timeout does not work
// here: it counts from the record's timestamp, which may be years old in a copy.
type stall struct {
	mu      sync.Mutex
	limit   time.Duration
	timer   *time.Timer // runs while waiting is positive; each acknowledgement restarts it
	waiting int         // records sent and not yet answered
}

// newStall calls happened when records are in flight and none is acknowledged within limit.
func newStall(limit time.Duration, happened func()) *stall {
	s := &stall{limit: limit, timer: time.AfterFunc(limit, happened)}
	s.timer.Stop()
	return s
}

// sent counts a record as in flight.
func (s *stall) sent() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting++
	if s.waiting == 1 {
		s.timer.Reset(s.limit)
	}
}

// answered counts a record as acknowledged or failed.
func (s *stall) answered() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting--
	if s.waiting == 0 {
		s.timer.Stop()
	} else {
		s.timer.Reset(s.limit)
	}
}
