package cluster

import (
	"flag"
	"testing"
	"time"
)

var soakFor = flag.Duration("soak", 10*time.Minute, "duration of TestSoak")

// TestSoak runs every feature at once, while topics, groups and connections come and go and nodes
// fail. It audits every record, and fails if a process, a disk or the bucket keeps growing.
//
// A restart would hide a leak, so only node 3 restarts while the gauges are sampled. Nodes 1 and 2
// are paused instead, which moves their roles too. All nodes restart before and after that time.
func TestSoak(t *testing.T) {
	const sampleInterval, samplesPerFault = 5 * time.Second, 8
	m := startMixed(t, mixedSetup{outages: true})
	g := newGauges(m)
	defer g.judge() // also after a failed audit, so that a long run is not wasted
	m.startMirrorChurn(m.startMirror("mirrored"))
	m.startChurn()
	m.awaitWorkloads()
	m.restartEach(t)

	faults := []harm{
		{"kill node 3", func(n *nemesis, t *testing.T) { n.kill(t, n.Nodes[2:]) }},
		{"pause the active controller", func(n *nemesis, t *testing.T) { n.pause(t, n.controller(t)) }},
		{"restart node 3", func(n *nemesis, _ *testing.T) { n.Nodes[2].Restart() }},
		{"pause a node", func(n *nemesis, t *testing.T) { n.pause(t, n.some(1)) }},
	}
	for round := 0; time.Since(g.began) < *soakFor; round++ {
		fault := faults[round%len(faults)]
		t.Logf("%v: %s", time.Since(g.began).Round(time.Second), fault.name)
		m.schemas.noteFault(fault.name)
		fault.do(m.nemesis, t)
		m.WaitReady()
		for range samplesPerFault {
			sleep(t.Context(), sampleInterval)
			m.check()
			g.sample(0, 1)
		}
	}
	m.schemas.noteFault("kill all")
	m.kill(t, m.Nodes)
	m.WaitReady()
	m.finish()
}
