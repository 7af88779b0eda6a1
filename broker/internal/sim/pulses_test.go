package sim

import (
	"math"
	"slices"

	"sluice/broker/node/diskwatch"
	"sluice/broker/node/liveness"
	"sluice/replication/metadata"
	"sluice/replication/replica"
	"sluice/replication/transport"
)

// pulses mirrors lifecycle.Pulses and the node's standing. It belongs to one incarnation of a node.
type pulses struct {
	*node
	life     int
	detector *liveness.Detector
	decision liveness.Decision // the last one
	dueMs    int64             // its next scheduled tick, on the node's monotonic clock
	lost     bool              // its pulses to the voters do not arrive, although the node's other requests do
	disks    *diskWatch        // nil unless system.watchesDisks
	shut     bool              // the broker's listener refuses connections
}

func (n *node) newPulses() *pulses {
	p := &pulses{node: n, life: n.life, dueMs: math.MaxInt64, detector: liveness.New(liveness.Settings{
		ID: metadata.BrokerID(n.id), TimeoutMs: failoverTimeoutMs, SessionMs: sessionTimeoutMs, Listener: brokerListener,
	})}
	if n.system.watchesDisks {
		p.disks = p.newDiskWatch()
	}
	return p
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

// Excluded implements controller.Watcher.
func (p *pulses) Excluded() []metadata.Exclusion { return p.decision.Fenced }

// Hears implements controller.Watcher.
func (p *pulses) Hears(id metadata.BrokerID, epoch metadata.BrokerEpoch) bool {
	return p.detector.Hears(id, epoch, p.steadyMs())
}

// hurry may be called on nil.
func (p *pulses) hurry() {
	if p != nil {
		p.detector.Hurry(p.steadyMs())
		p.schedule()
	}
}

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
	p.after(max(nextMs-p.steadyMs(), 0), func() {
		if p.dueMs == nextMs {
			p.event(p.tick)
		}
	})
}

// forgiveAll ends the holds, which many faults in a row would have made longer than a run.
func (w *world) forgiveAll() {
	for _, n := range w.nodes {
		for id := range w.brokers {
			if n.up && n.pulses != nil {
				n.pulses.detector.Forgive(metadata.BrokerID(id + 1))
			}
		}
	}
}

// pass carries a pulse or its reply. TCP would repeat a lost one within the timeout, and one of the other
// messages' long delays would fence a broker in every few seconds, also in a healed cluster.
func (p *pulses) pass(l link, arrive func()) {
	if !p.links.cut[l] {
		p.after(p.links.latencyMs+p.between(0, 3), arrive)
	}
}

// listens reports whether the node's broker accepts connections.
func (n *node) listens() bool {
	return n.up && n.broker != nil && n.broker.handlers != nil && (n.pulses == nil || !n.pulses.shut)
}

func (n *node) minInSyncOf(string) int { return n.minInSync }

func (p *pulses) tick() {
	p.dueMs = math.MaxInt64
	view := liveness.View{Image: p.controller.Image(), MinInSync: p.minInSyncOf, Epoch: metadata.NoBrokerEpoch, AppliedOffset: p.controller.AppliedOffset()}
	if b := p.broker; b != nil && b.epoch >= 0 {
		view.Epoch, view.Listening, view.Overdue = metadata.BrokerEpoch(b.epoch), p.listens() && !p.stopping, b.overdue()
	}
	p.decision = p.detector.Tick(view, p.steadyMs())
	for _, e := range p.decision.Pulses {
		p.exchange(e)
	}
	if slices.ContainsFunc(p.decision.Fenced, func(e metadata.Exclusion) bool { return slices.Contains(view.Image.ActiveBrokers(), e.ID) }) {
		p.controller.FenceExcluded()
		p.do(0, func() {})
	}
	if p.decision.Successor != metadata.NoBroker {
		p.controller.StepDown(p.decision.Successor)
		p.do(0, func() {})
	}
	p.act()
}

// act mirrors Node.changeStanding.
func (p *pulses) act() {
	b := p.broker
	if b == nil || b.handlers == nil || p.stopping {
		return
	}
	stance := p.disks.stance()
	if y := (replica.Yielding{Leaves: stance == diskwatch.Yield || p.decision.Verdict.Yield, Resigns: p.decision.Verdict.Yield}); y != b.yielding {
		b.yielding = y
		b.set.SetYielding(y)
		p.do(0, func() {})
	}
	leaves := stance == diskwatch.Leave
	switch {
	case !p.shut && (p.decision.Stale != nil || leaves && b.fenced):
		p.shut = true
		p.closings++
		p.note("node %d refuses clients: %v", p.id, p.decision.Stale)
		p.resetBrokerConnections(p.node)
	case p.shut && p.decision.Stale == nil && !leaves:
		p.shut = false
		p.note("node %d admits clients", p.id)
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
	fail := func(f liveness.Failure) { finish(func() { p.detector.Failed(e, f, p.steadyMs()) }) }
	to, by := p.nodes[e.To-1], viaController
	if e.ToBroker {
		by = viaBroker
	}
	there, back := link{p.id, to.id}, link{to.id, p.id}
	p.after(failoverTimeoutMs, func() {
		if !done && p.links.closed != nil {
			p.links.closed[there] = true
		}
		fail(liveness.Failure{})
	})
	if p.lost && !e.ToBroker || p.links.blocked[port{there, by}] || !p.links.connect(there, back) {
		return
	}
	reply := func(r liveness.Reply, also func()) {
		p.pass(back, func() {
			finish(func() {
				p.detector.Replied(e, r, p.steadyMs())
				also()
			})
		})
	}
	report, sentMs := p.disks.report(), p.steadyMs()
	p.pass(there, func() {
		switch other := to.pulses; {
		case !to.up || e.ToBroker && !to.listens() || p.links.rejected[there]:
			p.pass(back, func() { fail(liveness.Failure{Cause: "refused", Refused: true}) })
		case other == nil:
			reply(liveness.Reply{From: e.To}, func() {})
		case e.ToBroker:
			other.event(func() { reply(liveness.Answer(e.To, to.controller.Image(), e.Pulse), func() {}) })
		default:
			other.event(func() {
				reply(other.detector.Receive(to.controller.Image(), e.Pulse, to.steadyMs()), other.disks.exchange(p.disks, report, sentMs))
			})
		}
	})
}
