package history

import (
	"slices"
	"sync"
)

// maxRebalances is the number of rebalances that a broker remembers, of all its groups.
const maxRebalances = 1024

// Rebalance is the start of a group's rebalance.
type Rebalance struct {
	TimeMs int64  `json:"time_ms"`
	Group  string `json:"-"`
	Cause  string `json:"cause"`
}

// rebalanceLog has a lock of its own, so that a coordinator never waits for a sample or a query.
type rebalanceLog struct {
	mu     sync.Mutex
	recent []Rebalance // the last maxRebalances, oldest first
}

// Rebalanced records a rebalance.
func (s *Store) Rebalanced(r Rebalance) {
	l := &s.rebalances
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.recent) == maxRebalances {
		l.recent = slices.Delete(l.recent, 0, 1)
	}
	l.recent = append(l.recent, r)
}

func (l *rebalanceLog) of(group string) (found []Rebalance) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.recent {
		if r.Group == group && group != "" {
			found = append(found, r)
		}
	}
	return found
}
