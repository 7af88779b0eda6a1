package tier

// Retention compares timestamps with this broker's clock. If that were days ahead, records would expire early,
// so a leader expires only what the clock of another broker confirms.

import (
	"slices"
	"sync"
	"time"

	"sluice/addon/bucket/tier/policy"
	"sluice/replication/metadata"
)

const (
	// clockWitnesses is how many brokers are asked. With two, one clock that is behind delays nothing.
	clockWitnesses = 2
	clockPause     = 10 * time.Second
)

// peerClock is the latest time that other brokers have reported.
type peerClock struct {
	mu      sync.Mutex
	running bool
	asked   bool          // an attempt has ended
	askedAt time.Duration // on Options.Clock; when the last one began
	known   bool          // one has had a response
	baseMs  int64         // their time when Options.Clock's Elapsed was zero
}

// otherBrokers returns the active brokers, beginning after this one so that the requests are spread.
func (s *Service) otherBrokers() []metadata.BrokerID {
	if s.o.PeerTimeMs == nil {
		return nil
	}
	all := s.o.Image().ActiveBrokers()
	slices.Sort(all)
	at, _ := slices.BinarySearch(all, s.o.NodeID)
	return slices.DeleteFunc(slices.Concat(all[at:], all[:at]), func(id metadata.BrokerID) bool { return id == s.o.NodeID })
}

// aheadMs returns policy.Moment.AheadMs.
func (s *Service) aheadMs(nowMs int64) int64 {
	c := &s.peerClock
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.known:
		return policy.Ahead(nowMs, c.baseMs+s.o.Clock.Elapsed().Milliseconds())
	case !c.asked && s.o.PeerTimeMs != nil:
		return nowMs // nothing expires by time before the first attempt has ended
	}
	return 0
}

// compareClocksIfDue asks other brokers for the time in the background.
func (s *Service) compareClocksIfDue() {
	c, now := &s.peerClock, s.o.Clock.Elapsed()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running || c.asked && now-c.askedAt < clockPause {
		return
	}
	c.askedAt = now
	others := s.otherBrokers()
	if len(others) == 0 {
		c.asked = true
		return
	}
	c.running = true
	s.spawn(func() { s.compareClocks(others[:min(len(others), clockWitnesses)]) })
}

func (s *Service) compareClocks(others []metadata.BrokerID) {
	var bases []int64
	for _, id := range others {
		ctx, cancel := s.withTimeout(s.ctx)
		theirsMs, err := s.o.PeerTimeMs(ctx, id)
		cancel()
		if err == nil { // Kafka does not tell
			bases = append(bases, theirsMs-s.o.Clock.Elapsed().Milliseconds())
		}
	}
	c := &s.peerClock
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running = false
	c.asked = true
	if len(bases) > 0 {
		c.known = true
		c.baseMs = slices.Max(bases)
	}
}
