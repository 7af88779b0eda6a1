package controller

import (
	"context"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/replication/metadata"
)

// Applying metadata can be slow: it recovers logs and creates directories. Subscribers therefore
// run in the background, and block neither the quorum nor other nodes' requests.

// subscribers holds the Subscribe callbacks.
type subscribers struct {
	running sync.WaitGroup
	mu      struct {
		sync.Mutex
		all   []*subscriber
		moved chan struct{} // closed and cleared after each delivery
		ended bool
	}
}

// subscriber is one callback and its backlog, guarded by subscribers.mu.
type subscriber struct {
	call      func(*metadata.Delta)
	steps     []*metadata.Delta // not yet delivered
	coalesced bool              // steps[0] coalesces several deltas and has only Prev and Next
	busy      bool              // a goroutine is draining steps
	offset    int64             // of the last image delivered
	begun     bool              // the initial delivery is complete
}

// maxSteps limits a subscriber's backlog. A longer one is coalesced by comparing images.
const maxSteps = 1024

// Subscribe calls f inline with the delta from an empty image to the current one, and with any
// published meanwhile. Later deltas arrive in the background, sequentially and in order, until Run
// or Close returns. f must not call Subscribe or wait for Do.
func (c *Controller) Subscribe(f func(*metadata.Delta)) {
	s := &c.subscribers
	empty := metadata.NewMachine(metadata.Settings{ClusterID: c.options.Machine.ClusterID}).Image()
	s.mu.Lock()
	one := &subscriber{call: f, steps: []*metadata.Delta{{Prev: empty, Next: c.image.Load()}}, coalesced: true, busy: true}
	s.mu.all = append(s.mu.all, one)
	s.mu.Unlock()
	s.follow(one)
	s.mu.Lock()
	defer s.mu.Unlock()
	one.begun = true
}

// publish stores a committed image and queues its delta for the subscribers.
func (c *Controller) publish(d *metadata.Delta) {
	s := &c.subscribers
	s.mu.Lock()
	c.image.Store(d.Next)
	var idle []*subscriber
	for _, one := range s.mu.all {
		if len(one.steps) == maxSteps {
			one.steps, one.coalesced = []*metadata.Delta{{Prev: one.steps[0].Prev, Next: d.Next}}, true
		} else {
			one.steps = append(one.steps, d)
		}
		if !one.busy {
			one.busy = true
			idle = append(idle, one)
		}
	}
	s.mu.Unlock()
	for _, one := range idle {
		s.begin(one, c.options.Background)
	}
}

// begin starts background delivery to a subscriber.
func (s *subscribers) begin(one *subscriber, background func(func())) {
	if background != nil {
		background(func() { s.follow(one) })
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.mu.ended {
		s.running.Go(func() { s.follow(one) })
	}
}

// follow drains a subscriber's backlog.
func (s *subscribers) follow(one *subscriber) {
	for d := s.next(one); d != nil; d = s.next(one) {
		one.call(d)
		s.mu.Lock()
		one.offset = d.Next.Offset()
		if s.mu.moved != nil {
			close(s.mu.moved)
			s.mu.moved = nil
		}
		s.mu.Unlock()
	}
}

// next dequeues a subscriber's next delta, or returns nil.
func (s *subscribers) next(one *subscriber) *metadata.Delta {
	s.mu.Lock()
	if len(one.steps) == 0 || s.mu.ended {
		one.busy = false
		s.mu.Unlock()
		return nil
	}
	d, coalesced := one.steps[0], one.coalesced
	one.steps, one.coalesced = slices.Delete(one.steps, 0, 1), false
	s.mu.Unlock()
	if coalesced {
		return metadata.DeltaBetween(d.Prev, d.Next)
	}
	return d
}

// AppliedOffset is the offset of the last metadata record that all subscribers have applied.
func (c *Controller) AppliedOffset() int64 {
	s := &c.subscribers
	s.mu.Lock()
	defer s.mu.Unlock()
	applied := c.image.Load().Offset()
	for _, one := range s.mu.all {
		if one.begun {
			applied = min(applied, one.offset)
		}
	}
	return applied
}

// AwaitApplied returns nil once AppliedOffset has reached offset, or the controller has stopped. There
// must be a subscriber.
func (c *Controller) AwaitApplied(ctx context.Context, offset int64) error {
	return c.subscribers.await(ctx, c.stopped, offset)
}

// await waits until all subscribers have applied offset, or the controller stops. It skips those in
// their initial delivery, which may include recovering all logs.
func (s *subscribers) await(ctx context.Context, stopped <-chan struct{}, offset int64) error {
	for {
		s.mu.Lock()
		behind := slices.ContainsFunc(s.mu.all, func(one *subscriber) bool { return one.begun && one.offset < offset })
		if s.mu.moved == nil {
			s.mu.moved = make(chan struct{})
		}
		moved := s.mu.moved
		s.mu.Unlock()
		if !behind {
			return nil
		}
		select {
		case <-moved:
		case <-stopped:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// forNode reports whether a response goes to another node. Those must not wait for subscribers, or
// a broker's session could expire. Clients do wait, so that they can produce to a topic right after
// creating it.
func forNode(response kmsg.Response) bool {
	switch response.(type) {
	case *kmsg.BrokerRegistrationResponse, *kmsg.BrokerHeartbeatResponse, *kmsg.ControllerRegistrationResponse, *kmsg.AlterPartitionResponse,
		*kmsg.AssignReplicasToDirsResponse, *kmsg.AllocateProducerIDsResponse:
		return true
	}
	return false
}

// end stops deliveries and waits for those in progress.
func (s *subscribers) end() {
	s.mu.Lock()
	s.mu.ended = true
	s.mu.Unlock()
	s.running.Wait()
}
