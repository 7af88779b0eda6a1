package fault

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"

	"sluice/broker/testhook/target"
)

// maxFaults limits a Set, exhausted faults included.
const maxFaults = 1000

// Rule is a fault in a Set. Its exported fields do not change.
type Rule struct {
	Fault
	Code    int16         // of Error, or 0
	Removed chan struct{} // closed on removal, which ends the delays in progress

	key    int16      // of API
	hits   int64      // guarded by Set.mu; at most Count, unless that is 0
	random *rand.Rand // guarded by Set.mu; seeded with Seed, so that the draws repeat
}

func (r *Rule) armed() bool { return r.Count == 0 || r.hits < r.Count }

// Set is the faults of all nodes in a process. The zero value is empty.
type Set struct {
	armed atomic.Bool // some rule can still hit; written under mu

	mu     sync.Mutex
	rules  []*Rule // oldest first; at most maxFaults
	lastID int64   // only grows, so an ID is never reused
}

// Armed reports whether any fault can still hit. It takes no lock, and s may be nil.
func (s *Set) Armed() bool { return s != nil && s.armed.Load() }

// Add validates a fault and assigns its ID.
func (s *Set) Add(f Fault) (Status, error) {
	if err := f.validate(); err != nil {
		return Status{}, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.rules) == maxFaults {
		return Status{}, fmt.Errorf("there are already %d faults; clear some", maxFaults)
	}
	s.lastID++
	f.ID = s.lastID
	r := &Rule{Fault: f, Removed: make(chan struct{}), random: rand.New(rand.NewPCG(uint64(f.Seed), 0))}
	r.key, _ = target.APIKey(f.API)
	r.Code, _ = target.ErrorCode(f.Error)
	s.rules = append(s.rules, r)
	s.armed.Store(true)
	return Status{Fault: f}, nil
}

// List returns the faults, oldest first.
func (s *Set) List() []Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := make([]Status, len(s.rules))
	for i, r := range s.rules {
		list[i] = Status{r.Fault, r.hits}
	}
	return list
}

// Remove removes a fault and reports whether it existed.
func (s *Set) Remove(id int64) bool { return s.remove(func(r *Rule) bool { return r.ID == id }) }

// Clear removes all faults.
func (s *Set) Clear() { s.remove(func(*Rule) bool { return true }) }

func (s *Set) remove(match func(*Rule) bool) (found bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.rules {
		if match(r) {
			close(r.Removed)
			found = true
		}
	}
	s.rules = slices.DeleteFunc(s.rules, match)
	s.armed.Store(slices.ContainsFunc(s.rules, (*Rule).armed))
	return found
}

// Header is what selects faults apart from a request's targets.
type Header struct {
	Key      int16
	Node     int32
	ClientID string
	Internal bool // sent by Sluice itself; only a fault that names the client ID hits it
}

// Candidates returns the armed rules that match a header, oldest first.
func (s *Set) Candidates(h Header) (rules []*Rule) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.rules {
		if r.armed() && (r.API == "" || r.key == h.Key) && (r.Node == nil || *r.Node == h.Node) &&
			(r.ClientID == "" && !h.Internal || r.ClientID == h.ClientID) {
			rules = append(rules, r)
		}
	}
	return rules
}

// Hit counts and returns the first candidate that matches a target and wins its draw, or nil.
func (s *Set) Hit(candidates []*Rule, targets []target.Target) *Rule {
	for _, r := range candidates {
		if slices.ContainsFunc(targets, r.Matches) && s.draw(r) {
			return r
		}
	}
	return nil
}

func (s *Set) draw(r *Rule) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !r.armed() || r.Probability != nil && r.random.Float64() >= *r.Probability {
		return false
	}
	r.hits++
	s.armed.Store(slices.ContainsFunc(s.rules, (*Rule).armed))
	return true
}
