package diskwatch

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
	"sluice/replication/isr"
	"sluice/replication/metadata"
)

const (
	timeoutMs = 2000
	stepMs    = 25
	seeds     = 12
)

// A disk returns when a sync that begins now ends.
type disk func(r *rand.Rand, node metadata.BrokerID, dir int, probe bool, nowMs int64) (endMs int64)

func healthy(r *rand.Rand, _ metadata.BrokerID, _ int, _ bool, nowMs int64) int64 {
	return nowMs + r.Int64N(20)
}

// during lets each sync in the first directory of some nodes take tookMs, within a period.
func during(fromMs, toMs, tookMs int64, nodes ...metadata.BrokerID) disk {
	return func(r *rand.Rand, node metadata.BrokerID, dir int, probe bool, nowMs int64) int64 {
		if nowMs >= fromMs && nowMs < toMs && dir == 0 && slices.Contains(nodes, node) {
			return min(nowMs+tookMs, toMs+r.Int64N(100))
		}
		return healthy(r, node, dir, probe, nowMs)
	}
}

type operation struct {
	beganMs, endMs int64
	probe          bool
}

type node struct {
	*Watch
	running  [][]operation // by directory
	samples  []Sample
	phaseMs  int64
	decision Decision
	changes  []string // of the stance
	changeMs []int64
	resigned bool
}

// A world has brokers 1 to 3 with two directories each. The first has the metadata, unless it is set otherwise.
type world struct {
	r       *rand.Rand
	cluster Cluster
	nodes   map[metadata.BrokerID]*node
	ids     []metadata.BrokerID
	disk    disk
	idle    []metadata.BrokerID // these have no work of their own
	mute    bool                // no pulses, as with release 0.10
	nowMs   int64
}

func dirID(i int) uuid.UUID { return uuid.UUID{0: 7, 15: byte(i + 1)} }

// imageOf has a partition for each ISR. Its replicas are all three brokers, or the only one in the ISR.
func imageOf(t *testing.T, dir int, isrs ...[]int32) *metadata.Image {
	t.Helper()
	records := []logrecord.ClusterRecord{&logrecord.TopicRecord{Name: "t", TopicID: dirID(9)}}
	for id := range int32(3) {
		records = append(records, &logrecord.RegisterBrokerRecord{BrokerID: id + 1})
	}
	for i, inSync := range isrs {
		p := logrecord.NewPartitionRecord()
		p.TopicID, p.PartitionID, p.Replicas, p.ISR, p.Leader = dirID(9), int32(i), []int32{1, 2, 3}, inSync, inSync[0]
		if len(inSync) == 1 {
			p.Replicas = inSync
		}
		p.Directories = slices.Repeat([]uuid.UUID{dirID(dir)}, len(p.Replicas))
		records = append(records, p)
	}
	m := metadata.NewMachine(metadata.Settings{})
	for offset, r := range records {
		if err := m.Replay(int64(offset), r); err != nil {
			t.Fatal(err)
		}
	}
	return m.Publish(1).Next
}

var all = []int32{1, 2, 3}

func newWorld(t *testing.T, seed uint64, d disk, voters ...metadata.BrokerID) *world {
	w := &world{r: rand.New(rand.NewPCG(seed, 1)), disk: d, nodes: map[metadata.BrokerID]*node{}}
	w.cluster = Cluster{Voters: voters, Image: imageOf(t, 0, all), MinInSync: func(string) int { return isr.Unset }}
	w.ids = slices.Compact(slices.Sorted(slices.Values(append([]metadata.BrokerID{1, 2, 3}, voters...))))
	for _, id := range w.ids {
		w.nodes[id] = &node{
			Watch:   New(id, []Dir{{ID: dirID(0), Metadata: true}, {ID: dirID(1)}}, timeoutMs, 0),
			running: make([][]operation, 2), samples: make([]Sample, 2), phaseMs: stepMs * w.r.Int64N(20),
		}
	}
	return w
}

func (w *world) begin(id metadata.BrokerID, dir int, probe bool) {
	n := w.nodes[id]
	if !slices.ContainsFunc(n.running[dir], func(o operation) bool { return o.probe == probe }) {
		n.running[dir] = append(n.running[dir], operation{w.nowMs, w.disk(w.r, id, dir, probe, w.nowMs), probe})
	}
}

func (w *world) run(untilMs int64) *world {
	for ; w.nowMs < untilMs; w.nowMs += stepMs {
		for _, id := range w.ids {
			w.step(id, w.nodes[id])
		}
	}
	return w
}

func (w *world) step(id metadata.BrokerID, n *node) {
	for dir := range n.running {
		s := &n.samples[dir]
		s.Running, s.OldestMs = false, 0
		n.running[dir] = slices.DeleteFunc(n.running[dir], func(o operation) bool {
			if o.endMs > w.nowMs {
				s.Running, s.OldestMs = true, max(s.OldestMs, w.nowMs-o.beganMs)
				return false
			}
			if took := o.endMs - o.beganMs; !s.Synced || took < s.FastestMs {
				s.Synced, s.FastestMs = true, took
			}
			return true
		})
		if !slices.Contains(w.idle, id) && w.r.IntN(3) == 0 {
			w.begin(id, dir, false)
		}
	}
	ticks := (w.nowMs+n.phaseMs)%n.IntervalMs() == 0
	if ticks {
		w.tick(id, n)
	}
	if w.mute || (w.nowMs+n.phaseMs)%(timeoutMs/4) != 0 && (!ticks || !n.Troubled()) {
		return
	}
	for _, to := range w.cluster.Voters {
		if pulse := n.Report(w.nowMs); to != id {
			w.nodes[to].Hear(id, pulse, w.nowMs)
			n.Hear(to, w.nodes[to].Reply(pulse, w.nowMs), w.nowMs)
		}
	}
}

func (w *world) tick(id metadata.BrokerID, n *node) {
	before := n.decision.Stance
	n.decision = n.Tick(n.samples, w.cluster, w.nowMs)
	n.resigned = n.resigned || n.decision.Resign
	for dir := range n.samples {
		n.samples[dir].Synced = false
	}
	for _, dir := range n.decision.Probe {
		w.begin(id, dir, true)
	}
	if s := n.decision.Stance; s != before {
		n.changes, n.changeMs = append(n.changes, [...]string{"serve", "yield", "leave"}[s]), append(n.changeMs, w.nowMs)
	}
}

func (w *world) expect(t *testing.T, want string) {
	t.Helper()
	got := fmt.Sprint(w.nodes[1].changes, w.nodes[2].changes, w.nodes[3].changes)
	if got != want {
		t.Fatalf("at %d ms, the stances were %s, want %s", w.nowMs, got, want)
	}
}

func eachSeed(t *testing.T, test func(t *testing.T, seed uint64, voters []metadata.BrokerID)) {
	for _, voters := range [][]metadata.BrokerID{{1, 2, 3}, {7, 8, 9}, {3}} {
		for seed := range uint64(seeds) {
			if !t.Run(fmt.Sprint(voters, seed), func(t *testing.T) { test(t, seed, voters) }) {
				return
			}
		}
	}
}

func TestWatch_LeavesOnceAndReturns(t *testing.T) {
	eachSeed(t, func(t *testing.T, seed uint64, voters []metadata.BrokerID) {
		for tookMs, withinMs := range map[int64]int64{1 << 30: 2750, 1500: 3600, 600: 3600} {
			w := newWorld(t, seed, during(5000, 60_000, tookMs, 1), voters...)
			if seed%2 == 0 {
				w.idle = []metadata.BrokerID{2, 3, 7, 8, 9}
			}
			w.run(6800).expect(t, "[] [] []")
			w.run(5000+withinMs).expect(t, "[leave] [] []")
			w.run(69_000).expect(t, "[leave] [] []")
			w.run(72_000).expect(t, "[leave serve] [] []")
			if !w.nodes[1].resigned || w.nodes[2].resigned {
				t.Fatal("the wrong node would resign")
			}
		}
	})
}

func TestWatch_InnocentNodesStay(t *testing.T) {
	eachSeed(t, func(t *testing.T, seed uint64, voters []metadata.BrokerID) {
		for name, d := range map[string]disk{
			"one volume stalls":  during(5000, 6500+int64(seed)*125, 1<<30, 1, 2, 3),
			"one volume is slow": during(5000, 20_000, 400+int64(seed)*150, 1, 2, 3),
			"a short stall":      during(5000, 6700, 1<<30, 1),
			"a long sync": func(r *rand.Rand, node metadata.BrokerID, dir int, probe bool, nowMs int64) int64 {
				if node == 1 && !probe {
					return nowMs + 15_000
				}
				return healthy(r, node, dir, probe, nowMs)
			},
		} {
			w := newWorld(t, seed, d, voters...)
			if seed%2 == 0 {
				w.idle = []metadata.BrokerID{2, 3}
			}
			t.Log(name)
			w.run(25_000).expect(t, "[] [] []")
		}
	})
}

// Half an hour in which a sync takes 100 ms on average, with a long tail, and one in 200 takes over a second.
func TestWatch_SlowButHealthyDisksStay(t *testing.T) {
	for seed := range uint64(2) {
		newWorld(t, seed, func(r *rand.Rand, _ metadata.BrokerID, _ int, _ bool, nowMs int64) int64 {
			if r.IntN(200) == 0 {
				return nowMs + 1000 + r.Int64N(700)
			}
			return nowMs + int64(100*r.ExpFloat64())
		}, 1, 2, 3).run(30*60_000).expect(t, "[] [] []")
	}
}

func TestWatch_StaysUnlessOthersCanTakeOver(t *testing.T) {
	for name, change := range map[string]func(*world){
		"the others tell nothing":      func(w *world) { w.mute = true },
		"it is the only voter":         func(w *world) { w.cluster.Voters = []metadata.BrokerID{1} },
		"the ISR is at its minimum":    func(w *world) { w.cluster.Image = imageOf(t, 0, []int32{1, 2}) },
		"it has the only replica":      func(w *world) { w.cluster.Image = imageOf(t, 0, []int32{1}) },
		"it is no broker":              func(w *world) { w.cluster.Image = nil },
		"another disk has stalled":     func(w *world) { w.disk = during(1000, 60_000, 1<<30, 1, 2) },
		"the directory is offline":     func(w *world) { w.nodes[1].samples[0].Offline = true },
		"all replicas must be in sync": func(w *world) { w.cluster.MinInSync = func(string) int { return 3 } },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 1, during(1000, 60_000, 1<<30, 1), 1, 2, 3)
			change(w)
			w.run(20_000).expect(t, "[] [] []")
		})
	}
}

// With its metadata log stalled, a broker does not see the ISRs that it has joined or the topics that it has got.
func TestWatch_BrokerInNoISR(t *testing.T) {
	for _, isrs := range [][][]int32{nil, {{2, 3}}} {
		for want, stalled := range map[string][]metadata.BrokerID{"[leave] [] []": {1}, "[] [] []": {1, 2, 3}} {
			w := newWorld(t, 1, during(1000, 60_000, 1<<30, stalled...), 7, 8, 9)
			w.cluster.Image = imageOf(t, 0, isrs...)
			w.run(20_000).expect(t, want)
		}
	}
}

func TestWatch_YieldingBrokerLeavesIfItCannotApplyMetadata(t *testing.T) {
	for tookMs, want := range map[int64]string{1 << 30: "[yield leave] [] []", 800: "[yield] [] []"} {
		w := newWorld(t, 1, during(1000, 60_000, tookMs, 1), 1, 2, 3)
		w.cluster.Image = imageOf(t, 1, all, []int32{1})
		w.nodes[1].dirs[0].Metadata, w.nodes[1].dirs[1].Metadata = false, true
		w.cluster.ApplyingMs = timeoutMs/2 - 1
		w.run(10_000).expect(t, "[yield] [] []")
		w.cluster.ApplyingMs++
		w.run(20_000).expect(t, want)
		if resigned := w.nodes[1].resigned; resigned != (tookMs > timeoutMs) {
			t.Errorf("with syncs of %d ms, it resigns: %v", tookMs, resigned)
		}
	}
}

func TestWatch_PartitionWithoutAnotherReplica(t *testing.T) {
	const stalled = 1 << 30
	for name, c := range map[string]struct {
		tookMs           int64
		dir, metadataDir int // directory 0 has the fault
		want             string
	}{
		"on a slow disk":                 {800, 0, 0, "[yield] [] []"},
		"on the stalled disk":            {stalled, 0, 1, "[leave] [] []"},
		"beside the stalled disk":        {stalled, 1, 1, "[yield] [] []"},
		"beside a stalled metadata disk": {stalled, 1, 0, "[leave] [] []"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 1, during(1000, 60_000, c.tookMs, 1), 1, 2, 3)
			w.cluster.Image = imageOf(t, c.dir, all, []int32{1})
			for i := range w.nodes[1].dirs {
				w.nodes[1].dirs[i].Metadata = i == c.metadataDir
			}
			w.run(20_000).expect(t, c.want)
		})
	}
}

func TestWatch_SlowNodeHelpsOutUntilItStalls(t *testing.T) {
	w := newWorld(t, 1, during(1000, 600_000, 800, 1), 1, 2, 3)
	w.run(10_000).expect(t, "[leave] [] []")
	w.cluster.Image = imageOf(t, 0, []int32{2, 3}, []int32{1})
	w.run(11_000).expect(t, "[leave yield] [] []")
	w.disk = during(0, 600_000, 1<<30, 1)
	w.run(60_000).expect(t, "[leave yield leave] [] []")
}

// The disk stalls only when its node serves, as one does that cannot take the load.
func TestWatch_RelapsesDoubleTheHold(t *testing.T) {
	w := newWorld(t, 1, nil, 1, 2, 3)
	w.disk = func(r *rand.Rand, node metadata.BrokerID, dir int, probe bool, nowMs int64) int64 {
		if node == 1 && w.nodes[1].decision.Stance == Serve {
			return nowMs + 3000
		}
		return healthy(r, node, dir, probe, nowMs)
	}
	var holds []int64
	for pair := range slices.Chunk(w.run(1_200_000).nodes[1].changeMs, 2) {
		if len(pair) == 2 {
			holds = append(holds, (pair[1]-pair[0])/10_000*10)
		}
	}
	if fmt.Sprint(holds) != "[10 20 40 80 160 320 320]" {
		t.Errorf("the node stayed away for %v s", holds)
	}
}

func TestWatch_PauseIsNoStall(t *testing.T) {
	w := New(1, []Dir{{}}, timeoutMs, 0)
	w.Tick([]Sample{{Running: true, OldestMs: 60_000}}, Cluster{}, 60_000)
	if c, _ := w.Condition(0); c != Fine {
		t.Errorf("the disk is %s", c)
	}
	if d := w.Tick([]Sample{{}}, Cluster{}, 60_125); !d.Idle || d.Probe != nil {
		t.Errorf("without work: %+v", d)
	}
}

func TestWatch_KnowsOfBoundedPeers(t *testing.T) {
	w := New(0, nil, timeoutMs, 0)
	for id := range metadata.BrokerID(2 * maxPeers) {
		w.Hear(id+1, Report{Good: true}, 0)
	}
	if n := len(w.Reply(Report{Troubled: true}, 0).OthersGood); n != maxPeers {
		t.Errorf("it knows %d nodes", n)
	}
	w.Hear(-7, Report{Good: true}, timeoutMs)
	if got := w.Reply(Report{Troubled: true}, timeoutMs).OthersGood; !slices.Equal(got, []metadata.BrokerID{-7}) {
		t.Errorf("later it knows %d nodes", len(got))
	}
}
