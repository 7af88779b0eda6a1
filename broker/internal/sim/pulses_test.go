package sim

import (
	"math"

	"sluice/broker/node/liveness"
	"sluice/replication/metadata"
	"sluice/replication/transport"
)

// pulses mirrors lifecycle.Pulses. It belongs to one incarnation of a node.
type pulses struct {
	*node
	life     int
	detector *liveness.Detector
	dueMs    int64 // its next scheduled tick, on the node's monotonic clock
	lost     bool  // its pulses do not arrive, although the node's other requests do
}

func (n *node) newPulses() *pulses {
	return &pulses{node: n, life: n.life, detector: liveness.New(metadata.BrokerID(n.id), failoverTimeoutMs), dueMs: math.MaxInt64}
}

// SetVoters implements controller.Watcher.
func (p *pulses) SetVoters(voters []transport.Node) {
	var ids []metadata.BrokerID
	for _, v := range voters {
		ids = append(ids, metadata.BrokerID(v.ID))
	}
	p.detector.SetVoters(ids, p.steadyMs())
	p.schedule()
}

// Silent implements controller.Watcher.
func (p *pulses) Silent() []metadata.Silence { return p.detector.Silent(p.steadyMs()) }

// event runs an event of the pulses' own goroutines. It waits for a processor, but not for the disk.
func (p *pulses) event(what func()) {
	waitMs := int64(0)
	if p.slowMs > 0 {
		waitMs = p.between(0, p.slowMs)
	}
	var attempt func()
	attempt = func() {
		switch {
		case !p.up || p.node.life != p.life:
		case p.frozenMs > p.world.nowMs:
			p.after(p.frozenMs-p.world.nowMs, attempt)
		default:
			what()
			p.schedule()
		}
	}
	p.after(waitMs, attempt)
}

func (p *pulses) schedule() {
	nextMs := p.detector.NextMs()
	if nextMs >= p.dueMs {
		return
	}
	p.dueMs = nextMs
	p.after(nextMs-p.steadyMs(), func() {
		if p.dueMs == nextMs {
			p.event(p.tick)
		}
	})
}

func (p *pulses) tick() {
	p.dueMs = math.MaxInt64
	epoch := metadata.NoBrokerEpoch
	if self, registered := p.controller.Image().Broker(metadata.BrokerID(p.id)); registered {
		epoch = self.Epoch
	}
	for _, e := range p.detector.Tick(epoch, p.steadyMs()) {
		p.exchange(e)
	}
}

// exchange sends a pulse, and passes its outcome to the detector by the timeout at the latest.
func (p *pulses) exchange(e liveness.Envelope) {
	done := false
	finish := func(outcome func()) {
		if !done {
			done = true
			p.event(outcome)
		}
	}
	p.after(failoverTimeoutMs, func() { finish(func() { p.detector.Failed(e) }) })
	if p.lost {
		return
	}
	to := p.nodes[e.To-1]
	back := link{to.id, p.id}
	p.send(link{p.id, to.id}, func() {
		switch voter := to.pulses; {
		case !to.up:
			p.carry(back, func() { finish(func() { p.detector.Failed(e) }) })
		case voter == nil:
			p.carry(back, func() { finish(func() { p.detector.Unsupported(e, p.steadyMs()) }) })
		default:
			voter.event(func() {
				reply := voter.detector.Receive(e.Pulse, voter.steadyMs())
				p.send(back, func() { finish(func() { p.replied(e, reply) }) })
			})
		}
	})
}

func (p *pulses) replied(e liveness.Envelope, reply liveness.Reply) {
	if p.detector.Replied(e, reply) {
		p.controller.FenceSilent()
		p.do(0, func() {})
	}
}
