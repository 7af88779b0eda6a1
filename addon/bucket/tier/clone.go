package tier

// A snapshot of a running broker's disks has the store's newest term, so a clone that starts from it would
// begin the next one and fence the original. The disks look like those of a crash, but the original goes on
// storing heartbeats. So after a crash, a broker watches those before it first writes.

import (
	"context"
	"sync/atomic"

	"sluice/addon/bucket/term"
	"sluice/addon/bucket/tier/ownership"
	"sluice/internal/clock"
)

// samplesPerWatch is how often a broker reads the heartbeats during a watch in which none changes.
const samplesPerWatch = 6

// original is what a broker knows about another that runs on the original of its disks.
type original struct {
	found atomic.Pointer[FencedError]

	turn     chan struct{} // holds a token while a caller watches; guards the rest
	watch    ownership.CloneWatch
	ruledOut bool
}

// ruleOutOriginal waits until the broker is known to be no clone, and returns a *FencedError if it is one.
// The next call continues the watch of one whose context has ended.
func (s *Service) ruleOutOriginal(ctx context.Context) error {
	if !s.o.Crashed || s.renewed.Load() {
		return nil
	}
	o := &s.original
	select {
	case o.turn <- struct{}{}:
		defer func() { <-o.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	for !o.ruledOut {
		if fenced := o.found.Load(); fenced != nil {
			return fenced
		}
		claim := s.Claim()
		if claim.Number == 0 { // the cluster has never written
			o.ruledOut = true
			break
		}
		seen, err := s.sample(ctx)
		if err != nil {
			return err
		}
		o.watch = o.watch.With(claim, seen, term.HeartbeatKey(int32(s.o.NodeID)), s.isPeers)
		switch o.watch.Judge() {
		case ownership.Alive:
			o.found.Store(&FencedError{URL: s.o.Store.URL(""), Newest: seen.Last.Newest, Claim: claim, Clone: true})
		case ownership.Silent:
			o.ruledOut = true
		case ownership.Undecided:
			if err := clock.Sleep(ctx, s.o.Clock, seen.CloneWait()/samplesPerWatch); err != nil {
				return err
			}
		}
	}
	return nil
}

// isPeers reports whether a heartbeat is that of another running broker of this cluster.
func (s *Service) isPeers(key string, h term.Heartbeat) bool {
	for b := range s.o.Image().Brokers() {
		if key == term.HeartbeatKey(int32(b.ID)) {
			return b.ID != s.o.NodeID && !b.Fenced && (h.Incarnation.IsZero() || h.Incarnation == b.IncarnationID)
		}
	}
	return false
}
