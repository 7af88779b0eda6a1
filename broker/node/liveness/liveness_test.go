package liveness

import (
	"math"
	"slices"
	"testing"

	"sluice/replication/metadata"
)

const timeoutMs = 2000

type id = metadata.BrokerID

// cluster runs detectors in steps of a millisecond. Nodes are numbered from 1, and messages take no time.
type cluster struct {
	nowMs     int64
	detectors map[id]*Detector
	stopped   map[id]bool
	cut       map[[2]id]bool
	sent      int
}

func newCluster(nodes, voters id, timeouts map[id]int64) *cluster {
	c := &cluster{detectors: map[id]*Detector{}, stopped: map[id]bool{}, cut: map[[2]id]bool{}}
	var ids []id
	for n := range voters {
		ids = append(ids, n+1)
	}
	for n := range nodes {
		c.detectors[n+1] = New(n+1, max(timeouts[n+1], timeoutMs))
		c.detectors[n+1].SetVoters(ids, 0)
	}
	c.run(1)
	return c
}

// run returns the brokers that node 1 reports at the end.
func (c *cluster) run(ms int64) (silent []id) {
	for range ms {
		c.nowMs++
		for n := range id(len(c.detectors)) {
			c.step(n + 1)
		}
	}
	if c.stopped[1] {
		return nil
	}
	for _, s := range c.detectors[1].Silent(c.nowMs) {
		silent = append(silent, s.ID)
	}
	return silent
}

func (c *cluster) step(n id) {
	d := c.detectors[n]
	if c.stopped[n] || d.NextMs() > c.nowMs {
		return
	}
	for _, e := range d.Tick(7, c.nowMs) {
		c.sent++
		if c.stopped[e.To] || c.cut[[2]id{n, e.To}] {
			d.Failed(e)
		} else {
			d.Replied(e, c.detectors[e.To].Receive(e.Pulse, c.nowMs))
		}
	}
}

func TestSilent(t *testing.T) {
	for name, c := range map[string]struct {
		nodes, voters id
		timeouts      map[id]int64
		stopped       []id
		cut           [][2]id
		afterMs       int64
		want          []id
	}{
		"just before the timeout":     {nodes: 3, voters: 3, stopped: []id{3}, afterMs: timeoutMs - 1},
		"at the timeout":              {nodes: 3, voters: 3, stopped: []id{3}, afterMs: timeoutMs, want: []id{3}},
		"long after the timeout":      {nodes: 3, voters: 3, stopped: []id{3}, afterMs: 6 * timeoutMs},
		"two of five":                 {nodes: 5, voters: 5, stopped: []id{4, 5}, afterMs: timeoutMs, want: []id{4, 5}},
		"most brokers":                {nodes: 7, voters: 3, stopped: []id{4, 5, 6, 7}, afterMs: timeoutMs},
		"a single voter":              {nodes: 3, voters: 1, stopped: []id{3}, afterMs: timeoutMs},
		"one link":                    {nodes: 4, voters: 3, cut: [][2]id{{4, 1}}, afterMs: timeoutMs},
		"the links to two of three":   {nodes: 4, voters: 3, cut: [][2]id{{4, 1}, {4, 2}}, afterMs: timeoutMs, want: []id{4}},
		"the links to two of five":    {nodes: 6, voters: 5, cut: [][2]id{{6, 1}, {6, 2}}, afterMs: timeoutMs},
		"no witness can be asked":     {nodes: 3, voters: 3, stopped: []id{3}, cut: [][2]id{{1, 2}}, afterMs: timeoutMs},
		"within the broker's timeout": {nodes: 3, voters: 3, timeouts: map[id]int64{3: 5000}, stopped: []id{3}, afterMs: 4999},
		"at the broker's timeout":     {nodes: 3, voters: 3, timeouts: map[id]int64{3: 5000}, stopped: []id{3}, afterMs: 5000, want: []id{3}},
		"within a witness's timeout":  {nodes: 3, voters: 3, timeouts: map[id]int64{2: 8000}, stopped: []id{3}, afterMs: 5000},
	} {
		cluster := newCluster(c.nodes, c.voters, c.timeouts)
		for _, n := range c.stopped {
			cluster.stopped[n] = true
		}
		for _, link := range c.cut {
			cluster.cut[link] = true
		}
		if got := cluster.run(c.afterMs); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestSilent_OnlyARecentSignOfLifeRefutesIt(t *testing.T) {
	c := newCluster(3, 3, nil)
	c.stopped[3] = true
	for _, want := range []int64{timeoutMs / 2, timeoutMs * 3 / 4} {
		c.run(timeoutMs)
		if got := c.detectors[1].Silent(c.nowMs); len(got) != 1 || got[0].ForMs != want {
			t.Errorf("after %d ms: got %+v, want a silence of %d ms", c.nowMs, got, want)
		}
	}
}

func TestSilent_PausedVoterCountsAgain(t *testing.T) {
	for _, paused := range []id{1, 2} {
		c := newCluster(3, 3, nil)
		c.stopped[3] = true
		c.stopped[paused] = true
		c.run(timeoutMs / 2)
		c.stopped[paused] = false
		if got := c.run(timeoutMs * 2 / 3); got != nil {
			t.Errorf("node %d was paused, and node 1 reports %v", paused, got)
		}
		if got := c.run(timeoutMs / 2); !slices.Equal(got, []id{3}) {
			t.Errorf("node %d has run for a timeout, and node 1 reports %v", paused, got)
		}
	}
}

func TestSilent_EvidenceEnds(t *testing.T) {
	for name, end := range map[string]func(*cluster){
		"the broker returns":     func(c *cluster) { c.stopped[4] = false },
		"a witness hears it":     func(c *cluster) { c.stopped[4], c.cut[[2]id{4, 1}] = false, true },
		"the witnesses are lost": func(c *cluster) { c.cut[[2]id{1, 2}], c.cut[[2]id{1, 3}] = true, true },
	} {
		c := newCluster(4, 3, nil)
		c.stopped[4] = true
		if got := c.run(timeoutMs); !slices.Equal(got, []id{4}) {
			t.Fatalf("got %v", got)
		}
		end(c)
		if got := c.run(timeoutMs/2 + 1); got != nil {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestPulses_Rate(t *testing.T) {
	if next := newCluster(1, 1, nil).detectors[1].NextMs(); next != math.MaxInt64 {
		t.Errorf("a single node wakes at %d", next)
	}
	c := newCluster(3, 3, nil)
	c.sent = 0
	if c.run(timeoutMs); c.sent != 3*2*pulsesPerTimeout {
		t.Errorf("three nodes sent %d pulses in a timeout", c.sent)
	}

	d, sent := New(1, timeoutMs), 0
	d.SetVoters([]id{1, 2}, 0)
	for nowMs := int64(0); nowMs < 2*unsupportedTimeouts*timeoutMs; nowMs = d.NextMs() {
		for _, e := range d.Tick(7, nowMs) {
			sent++
			d.Unsupported(e, nowMs)
		}
	}
	if sent != 2 {
		t.Errorf("a voter that takes no pulses was sent %d", sent)
	}
}

func TestReceive_IsBounded(t *testing.T) {
	d := New(0, timeoutMs)
	for n := range id(2 * maxMembers) {
		d.Receive(Pulse{From: n, TimeoutMs: math.MaxInt64}, 0)
	}
	if len(d.members) != maxMembers || d.members[1].timeoutMs != MaxTimeoutMs {
		t.Errorf("%d members, with a timeout of %d", len(d.members), d.members[1].timeoutMs)
	}
}
