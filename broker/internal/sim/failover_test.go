package sim

import (
	"slices"
	"testing"

	"sluice/protocol/record"
	"sluice/replication/metadata"
)

// quietWorld boots a cluster with replication factor 3, and no clients or faults.
func quietWorld(seed uint64, s scenario) *world {
	w := newWorld(seed, harm{}, false)
	w.system.pulses, w.system.watchesDisks = true, true
	s.directories, s.replicas, s.minInSync, s.elr = 1, 3, 2, true
	w.scenario, w.links.punctual = s, true
	w.history = newHistory(w)
	w.boot()
	w.run(w.nowMs+2*heartbeatMs+w.between(0, heartbeatMs), nil)
	return w
}

// activeController returns the active controller and its epoch, or nil.
func (w *world) activeController() (*node, record.LeaderEpoch) {
	for _, n := range w.nodes {
		if n.up && n.controller.Active() {
			_, epoch, _ := n.controller.Leader()
			return n, epoch
		}
	}
	return nil, record.NoLeaderEpoch
}

// fencedEverywhere reports whether every running node knows that a broker is fenced.
func (w *world) fencedEverywhere(gone *node) bool {
	return !slices.ContainsFunc(w.nodes, func(n *node) bool {
		b, _ := n.controller.Image().Broker(metadata.BrokerID(gone.id))
		return n.up && !b.Fenced
	})
}

func TestFailover_KilledController_WaitsForNoTimeout(t *testing.T) {
	for seed := range uint64(40) {
		voters := 3 + 2*int(seed%2)
		w := quietWorld(seed, scenario{brokers: voters, controllers: voters, partitions: 3, dynamic: seed%4 < 2})
		killed, epoch := w.activeController()
		killed.crash(false)
		w.resetConnections(killed)
		if !w.run(w.nowMs+electionTimeoutMs, func() bool { return w.fencedEverywhere(killed) }) {
			t.Errorf("seed %d: the killed node is not fenced within an election timeout", seed)
		}
		if _, next := w.activeController(); next != epoch+1 {
			t.Errorf("seed %d: the epoch went from %d to %d", seed, epoch, next)
		}
	}
}

func TestFailover_LiveController_IsNotReplaced(t *testing.T) {
	for name, disturb := range map[string]func(w *world, leader *node){
		"pauses": func(w *world, leader *node) {
			w.every(fetchTimeoutMs, func() { leader.frozenMs = w.nowMs + fetchTimeoutMs/2 })
		},
		"loses its connections": func(w *world, leader *node) {
			w.every(fetchTimeoutMs/2, func() { w.resetConnections(leader) })
		},
		"refuses one voter": func(w *world, leader *node) {
			w.links.rejected = map[link]bool{{leader.id%3 + 1, leader.id}: true}
		},
	} {
		for seed := range uint64(10) {
			w := quietWorld(seed, scenario{brokers: 3, controllers: 3, partitions: 3})
			leader, epoch := w.activeController()
			disturb(w, leader)
			w.run(w.nowMs+10*fetchTimeoutMs, nil)
			if _, next := w.activeController(); next != epoch {
				t.Errorf("the leader %s, seed %d: the epoch went from %d to %d", name, seed, epoch, next)
			}
		}
	}
}
