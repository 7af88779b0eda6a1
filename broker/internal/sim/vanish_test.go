package sim

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"testing"

	"sluice/replication/metadata"
)

var vanishSeedsFlag = flag.Uint64("vanish-seeds", 1, "seeds for each case of the TestVanish tests")

// The simulator's timeouts are a quarter of the defaults, and so are these.
const (
	resumesWithinMs = 3000 / 4
	networkDelayMs  = 200 / 4
)

// layouts are the clusters of these tests, one for each seed in turn.
var layouts = []scenario{
	{brokers: 3, controllers: 3},
	{brokers: 5, controllers: 3},
	{brokers: 3, controllers: 3, apart: true},
	{brokers: 5, controllers: 5},
}

// loadedWorld boots a cluster in which every broker leads a partition, and starts producers and a reader.
func loadedWorld(seed uint64) *world {
	s := layouts[seed%uint64(len(layouts))]
	s.partitions, s.dynamic = s.brokers, seed%3 == 1
	w := quietWorld(seed, s)
	w.startProducer(1)
	w.startReader(false)
	w.every(20, w.look)
	w.run(w.nowMs+heartbeatMs, nil)
	return w
}

// forSeeds runs a case on new clusters. Each then recovers, and must have kept every invariant.
func forSeeds(t *testing.T, name string, run func(w *world) error) {
	t.Run(name, func(t *testing.T) {
		first := uint64(len(name)) // so that one seed per case still covers every layout
		for seed := first; seed < first+*vanishSeedsFlag; seed++ {
			func() {
				defer func() {
					if fault := recover(); fault != nil {
						t.Errorf("seed %d: %v", seed, fault)
					}
				}()
				w := loadedWorld(seed)
				if err := run(w); err != nil {
					t.Errorf("seed %d: %v", seed, err)
				}
				w.finish()
			}()
		}
	})
}

// bystander returns a broker that is not the active controller.
func (w *world) bystander() *node {
	active, _ := w.activeController()
	others := slices.DeleteFunc(slices.Clone(w.nodes[:w.brokers]), func(n *node) bool { return n == active })
	return others[w.random.IntN(len(others))]
}

func (w *world) active() *node {
	n, _ := w.activeController()
	return n
}

func (w *world) isolate(n *node) {
	for _, other := range w.nodes {
		w.links.cut[link{n.id, other.id}] = true
		w.links.cut[link{other.id, n.id}] = true
	}
}

// writableWithout reports whether the other nodes agree that no partition depends on a node.
func (w *world) writableWithout(gone *node) bool {
	return !slices.ContainsFunc(w.nodes, func(n *node) bool {
		topic, _ := n.controller.Image().Topic(topicName)
		leader, _, known := n.controller.Leader()
		return n != gone && (!known || int(leader.ID) == gone.id || slices.ContainsFunc(topic.Partitions, func(p metadata.Partition) bool {
			return p.Leader == metadata.NoBroker || slices.Contains(p.ISR, metadata.BrokerID(gone.id))
		}))
	})
}

// fencings counts from now on how often each broker is fenced.
func (w *world) fencings() map[int]int {
	counts, fenced := map[int]int{}, map[metadata.BrokerID]bool{}
	w.every(1, func() {
		for b := range w.metadata().Brokers() {
			if b.Fenced && !fenced[b.ID] {
				counts[int(b.ID)]++
			}
			fenced[b.ID] = b.Fenced
		}
	})
	return counts
}

func TestVanish_Node_IsReplacedInTime(t *testing.T) {
	ways := map[string]func(*world, *node){
		"freezes":    func(w *world, n *node) { n.frozenMs = w.nowMs + sessionTimeoutMs },
		"is cut off": func(w *world, n *node) { w.isolate(n) },
		"loses power": func(w *world, n *node) {
			w.isolate(n)
			w.links.cut[link{n.id, 0}] = true
			n.crash(true)
		},
	}
	for who, choose := range map[string]func(*world) *node{"a broker": (*world).bystander, "the active controller": (*world).active} {
		for how, vanish := range ways {
			forSeeds(t, who+" "+how, func(w *world) error {
				gone, fencings := choose(w), w.fencings()
				vanish(w, gone)
				if !w.run(w.nowMs+resumesWithinMs, func() bool { return w.writableWithout(gone) }) {
					return fmt.Errorf("the cluster still depends on node %d", gone.id)
				}
				w.run(w.nowMs+sessionTimeoutMs/2, nil)
				if delete(fencings, gone.id); len(fencings) > 0 {
					return fmt.Errorf("other brokers were fenced: %v", fencings)
				}
				return nil
			})
		}
	}
}

// Each disturbance lasts for three failover timeouts, and ends before a session could expire.
func TestVanish_Disturbance_FencesNobody(t *testing.T) {
	const lastsMs = 3 * failoverTimeoutMs
	for name, c := range map[string]struct {
		disturb  func(w *world)
		mayElect bool // the quorum's own timeouts replace the active controller
	}{
		"the network is slow": {disturb: func(w *world) { w.links.latencyMs = networkDelayMs }},
		"all processors are saturated": {disturb: func(w *world) {
			for _, n := range w.nodes {
				w.every(failoverTimeoutMs/2, func() {
					if !w.calm {
						n.frozenMs = w.nowMs + w.between(0, failoverTimeoutMs/4)
					}
				})
			}
		}},
		"a broker is slow": {disturb: func(w *world) { w.bystander().slowMs = 30 }},
		"a broker pauses again and again": {disturb: func(w *world) {
			n := w.bystander()
			for afterMs := int64(0); afterMs < lastsMs; afterMs += failoverTimeoutMs * 3 / 4 {
				w.after(afterMs, func() { n.frozenMs = w.nowMs + failoverTimeoutMs*2/3 })
			}
		}},
		"all nodes pause together": {mayElect: true, disturb: func(w *world) {
			for _, n := range w.nodes {
				n.frozenMs = w.nowMs + 2*failoverTimeoutMs + w.between(0, failoverTimeoutMs/2)
			}
		}},
		"only a broker's pulses to the voters are lost": {disturb: func(w *world) { w.bystander().pulses.lost = true }},
	} {
		forSeeds(t, name, func(w *world) error {
			_, epoch := w.activeController()
			fencings := w.fencings()
			c.disturb(w)
			w.run(w.nowMs+lastsMs, nil)
			if len(fencings) > 0 {
				return fmt.Errorf("brokers were fenced: %v", fencings)
			}
			if _, next := w.activeController(); next != epoch && !c.mayElect {
				return fmt.Errorf("the quorum's epoch went from %d to %d", epoch, next)
			}
			return nil
		})
	}
}

// A lasting one-way partition may cost the broker its session, but only once.
func TestVanish_OneWayPartition_DoesNotFlap(t *testing.T) {
	for name, cut := range map[string]func(w *world, n, other *node) link{
		"nobody hears a broker":                 func(_ *world, n, other *node) link { return link{n.id, other.id} },
		"a broker hears nobody":                 func(_ *world, n, other *node) link { return link{other.id, n.id} },
		"the active controller misses a broker": func(w *world, n, _ *node) link { return link{n.id, w.active().id} },
	} {
		forSeeds(t, name, func(w *world) error {
			_, epoch := w.activeController()
			n, fencings := w.bystander(), w.fencings()
			w.links.closed = map[link]bool{}
			for _, other := range w.nodes {
				w.links.cut[cut(w, n, other)] = true
			}
			w.run(w.nowMs+2*sessionTimeoutMs, nil)
			_, next := w.activeController()
			if next != epoch || len(fencings) > 0 && !maps.Equal(fencings, map[int]int{n.id: 1}) {
				return fmt.Errorf("node %d: fenced %v; the quorum's epoch went from %d to %d", n.id, fencings, epoch, next)
			}
			return nil
		})
	}
}

// A broker of Kafka, or one with its own session timeout, sends no pulses.
func TestVanish_BrokerWithoutPulses_KeepsItsSession(t *testing.T) {
	forSeeds(t, "after a restart", func(w *world) error {
		n := w.bystander()
		n.plain = true
		n.crash(false)
		w.resetConnections(n)
		n.start()
		if !w.run(w.nowMs+5*sessionTimeoutMs, func() bool { return w.isWell(n) }) {
			return fmt.Errorf("node %d does not return", n.id)
		}
		w.run(w.nowMs+heartbeatMs/2, nil)
		fencings := w.fencings()
		n.frozenMs = w.nowMs + 2*sessionTimeoutMs
		w.run(w.nowMs+sessionTimeoutMs-heartbeatMs, nil)
		if len(fencings) > 0 {
			return fmt.Errorf("fenced within the session: %v", fencings)
		}
		w.run(w.nowMs+2*heartbeatMs, nil)
		if fencings[n.id] != 1 {
			return fmt.Errorf("not fenced after the session: %v", fencings)
		}
		return nil
	})
}
