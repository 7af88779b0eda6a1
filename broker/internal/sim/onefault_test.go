package sim

import (
	"flag"
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/replication/metadata"
)

var oneFaultSeedsFlag = flag.Uint64("one-fault-seeds", 5, "seeds of TestOneFault")

// The simulator's timeouts are a quarter of the defaults, and so are these.
const (
	worksWithinMs  = 5000 / 4
	blipAtMostMs   = 6000 / 4
	longestHoldMs  = 160 * failoverTimeoutMs
	faultsPerSeed  = 4
	singleReplicas = "single"
)

// A oneFault begins a fault. The world's links and the nodes' pauses and stalls are healed when it ends.
type oneFault struct {
	name  string
	begin func(w *world, n, other *node, forMs int64)
	// ofAll means that work may wait for its end, and that it must then have cost nothing.
	ofAll bool
	// keepsSingles means that the node still reaches the active controller, and so keeps its partitions with one replica.
	keepsSingles bool
}

func (w *world) each(do func(*node)) {
	for _, n := range w.nodes {
		do(n)
	}
}

func (w *world) block(from, to *node, by listenerKind) {
	if from != to {
		w.links.blocked[port{link{from.id, to.id}, by}] = true
	}
}

var oneFaults = []oneFault{
	{name: "is killed", begin: func(w *world, n, _ *node, forMs int64) {
		n.crash(false)
		w.resetConnections(n)
		n.restart(forMs)
	}},
	{name: "freezes", begin: func(w *world, n, _ *node, forMs int64) { n.frozenMs = w.nowMs + forMs }},
	{name: "has a stalled disk", begin: func(w *world, n, _ *node, forMs int64) { n.stalledMs = w.nowMs + forMs }},
	{name: "is cut off", begin: func(w *world, n, _ *node, _ int64) { w.isolate(n) }},
	{name: "cannot send", begin: func(w *world, n, _ *node, _ int64) { w.each(func(o *node) { w.links.cut[link{n.id, o.id}] = true }) }},
	{name: "cannot receive", begin: func(w *world, n, _ *node, _ int64) { w.each(func(o *node) { w.links.cut[link{o.id, n.id}] = true }) }},
	{name: "loses a link", begin: func(w *world, n, other *node, _ int64) {
		w.links.cut[link{n.id, other.id}], w.links.cut[link{other.id, n.id}] = true, true
	}},
	{name: "loses one direction of a link", begin: func(w *world, n, other *node, _ int64) { w.links.cut[link{n.id, other.id}] = true }},
	{name: "has its broker port blocked", keepsSingles: true, begin: func(w *world, n, _ *node, _ int64) {
		w.each(func(o *node) { w.block(o, n, viaBroker) })
	}},
	{name: "reaches no broker port", keepsSingles: true, begin: func(w *world, n, _ *node, _ int64) {
		w.each(func(o *node) { w.block(n, o, viaBroker) })
	}},
	{name: "does not reach one broker port", keepsSingles: true, begin: func(w *world, n, other *node, _ int64) { w.block(n, other, viaBroker) }},
	{name: "has its controller port blocked", begin: func(w *world, n, _ *node, _ int64) {
		w.each(func(o *node) { w.block(o, n, viaController) })
	}},
	{name: "reaches no controller port", begin: func(w *world, n, _ *node, _ int64) {
		w.each(func(o *node) { w.block(n, o, viaController) })
	}},
	{name: "and all others lose each other", ofAll: true, begin: func(w *world, _, _ *node, _ int64) { w.each(w.isolate) }},
	{name: "and all others pause", ofAll: true, begin: func(w *world, _, _ *node, forMs int64) {
		w.each(func(n *node) { n.frozenMs = w.nowMs + forMs })
	}},
}

// TestOneFault draws faults of any length, one after another. Writes must go on, and a fault of all nodes
// must cost nothing but its own time.
func TestOneFault(t *testing.T) {
	first, last := uint64(1), *oneFaultSeedsFlag
	if *seedFlag != 0 {
		first, last = *seedFlag, *seedFlag
	}
	for seed := first; seed <= last; seed++ {
		s := append(layouts, scenario{brokers: 8, controllers: 3})[seed%uint64(len(layouts)+1)]
		s.partitions = s.brokers
		w := quietWorld(seed, s)
		w.tracing = *seedFlag != 0
		if err := w.playOneFaults(); err != nil {
			for _, line := range w.trace {
				t.Log(line)
			}
			t.Errorf("seed %d: %v", seed, err)
		}
	}
}

func (w *world) playOneFaults() (err error) {
	defer func() {
		if fault := recover(); fault != nil {
			err = fmt.Errorf("%v", fault)
		}
	}()
	w.wellInformed = true
	if w.chance(0.3) {
		w.administer(&kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{{Topic: singleReplicas, NumPartitions: int32(w.brokers), ReplicationFactor: 1}}})
	}
	w.startProducer(1)
	w.startReader(false)
	w.every(20, w.look)
	gap, fencings := w.gapOfWrites(), w.fencings()
	for range faultsPerSeed {
		w.electPreferred()
		f, forMs := oneFaults[w.random.IntN(len(oneFaults))], w.between(20, 2*sessionTimeoutMs)
		if f.ofAll {
			forMs = w.between(20, blipAtMostMs)
		}
		pair := w.random.Perm(len(w.nodes))
		n, other := w.nodes[pair[0]], w.nodes[pair[1]]
		what := fmt.Sprintf("node %d %s for %d ms (other: %d, controller: %d)", n.id, f.name, forMs, other.id, w.active().id)
		w.note("%s", what)
		if err := w.playOneFault(f, n, other, forMs, gap, fencings); err != nil {
			return fmt.Errorf("%s: %w", what, err)
		}
	}
	w.finish()
	return nil
}

func (w *world) playOneFault(f oneFault, n, other *node, forMs int64, gap *int64, fencings map[int]int) error {
	*gap = 0
	clear(fencings)
	w.each(func(n *node) { n.closings = 0 })
	w.links.closed, w.links.blocked = map[link]bool{}, map[port]bool{}
	f.begin(w, n, other, forMs)
	w.run(w.nowMs+forMs, nil)
	if singles, exists := w.metadata().Topic(singleReplicas); exists && f.keepsSingles {
		if slices.ContainsFunc(singles.Partitions, func(p metadata.Partition) bool { return p.Leader == metadata.NoBroker }) {
			return fmt.Errorf("a partition with one replica has no leader")
		}
	}
	w.links = links{cut: map[link]bool{}, punctual: true}
	w.note("it ends")
	w.run(w.nowMs+worksWithinMs, nil)
	if !w.run(w.nowMs+longestHoldMs, w.isWhole) {
		return fmt.Errorf("the cluster does not recover: %s", w.unsettled())
	}
	closings := 0
	w.each(func(n *node) { closings += n.closings })
	switch {
	case f.ofAll && (len(fencings) > 0 || closings > 0):
		return fmt.Errorf("fenced %v, and %d brokers closed their connections", fencings, closings)
	case f.ofAll && *gap > forMs+worksWithinMs, !f.ofAll && *gap > worksWithinMs:
		return fmt.Errorf("no write for %d ms", *gap)
	case len(fencings) > 1 || fencings[n.id]+fencings[other.id] > 1:
		return fmt.Errorf("fenced %v", fencings)
	case closings > 0 && len(fencings) == 0 && forMs < sessionTimeoutMs-failoverTimeoutMs:
		return fmt.Errorf("%d brokers closed their connections, although none was fenced", closings)
	}
	return nil
}

// isWhole reports whether every broker serves and is in sync.
func (w *world) isWhole() bool {
	topic, _ := w.metadata().Topic(topicName)
	return w.active() != nil &&
		!slices.ContainsFunc(w.nodes[:w.brokers], func(n *node) bool { return !w.isWell(n) || !n.listens() || n.broker.yielding.Leaves }) &&
		!slices.ContainsFunc(topic.Partitions, func(p metadata.Partition) bool {
			return len(p.ISR) < len(p.Replicas) || slices.Contains(p.Directories, metadata.DirectoryLost)
		})
}

// electPreferred gives each broker a partition again.
func (w *world) electPreferred() {
	w.administer(kmsg.NewPtrElectLeadersRequest())
	w.run(w.nowMs+w.between(failoverTimeoutMs, 2*failoverTimeoutMs), nil)
}

// gapOfWrites keeps the longest time without an acknowledged write. The caller may reset it.
func (w *world) gapOfWrites() *int64 {
	longest, count, sinceMs := int64(0), 0, w.nowMs
	w.every(5, func() {
		now := 0
		for _, acked := range w.acked {
			now += len(acked)
		}
		if now > count {
			count, sinceMs = now, w.nowMs
		}
		longest = max(longest, w.nowMs-sinceMs)
	})
	return &longest
}

func TestOneFault_FlappingLink_FencesOnce(t *testing.T) {
	for name, far := range map[string]func(*world, *node) *node{
		"to the active controller": func(w *world, _ *node) *node { return w.active() },
		"between other brokers": func(w *world, n *node) *node {
			return w.nodes[slices.IndexFunc(w.nodes, func(o *node) bool { return o != n && o != w.active() })]
		},
	} {
		forSeeds(t, name, func(w *world) error {
			n, fencings := w.bystander(), w.fencings()
			other := far(w, n)
			for range 5 {
				w.links.cut[link{n.id, other.id}], w.links.cut[link{other.id, n.id}] = true, true
				w.run(w.nowMs+3*failoverTimeoutMs/2, nil)
				clear(w.links.cut)
				w.run(w.nowMs+3*failoverTimeoutMs/2, nil)
			}
			want := 1
			if !other.isBroker { // no work needs that link
				want = 0
			}
			if len(fencings) != want || fencings[n.id]+fencings[other.id] != want {
				return fmt.Errorf("the link of %d and %d: fenced %v", n.id, other.id, fencings)
			}
			return nil
		})
	}
}

func TestOneFault_NodeThatIsBack_IsInSyncInTime(t *testing.T) {
	forSeeds(t, "after it was cut off", func(w *world) error {
		n := w.bystander()
		w.isolate(n)
		w.run(w.nowMs+2*sessionTimeoutMs, nil)
		if n.listens() {
			return fmt.Errorf("node %d still takes clients", n.id)
		}
		clear(w.links.cut)
		if !w.run(w.nowMs+worksWithinMs, w.isWhole) {
			return fmt.Errorf("node %d: %s", n.id, w.unsettled())
		}
		return nil
	})
}

// Kafka's brokers go on without their controllers, and so must these.
func TestOneFault_SilentControllers_CloseNothing(t *testing.T) {
	w := quietWorld(1, scenario{brokers: 3, controllers: 3, apart: true, partitions: 3})
	w.startProducer(1)
	gap := w.gapOfWrites()
	for _, n := range w.nodes[w.brokers:] {
		w.isolate(n)
	}
	w.run(w.nowMs+2*sessionTimeoutMs, nil)
	if *gap > failoverTimeoutMs/2 || slices.ContainsFunc(w.nodes, func(n *node) bool { return n.closings > 0 }) {
		t.Errorf("no write for %d ms, or a broker has closed its connections", *gap)
	}
}

// The controller would end all sessions, and the other voters would tell the brokers so.
func TestOneFault_ControllerThatNoBrokerReaches_Resigns(t *testing.T) {
	for offset := range 2 {
		w := quietWorld(1, scenario{brokers: 3, controllers: 3, apart: true, partitions: 3})
		w.startProducer(1)
		gap, fencings := w.gapOfWrites(), w.fencings()
		active, epoch := w.activeController()
		others := slices.DeleteFunc(slices.Clone(w.nodes[w.brokers:]), func(n *node) bool { return n == active })
		w.links.blocked = map[port]bool{}
		for _, n := range w.nodes[:w.brokers] {
			w.block(n, active, viaController)
			w.block(n, others[offset], viaController)
		}
		w.run(w.nowMs+2*sessionTimeoutMs, nil)
		if _, next := w.activeController(); *gap > failoverTimeoutMs/2 || len(fencings) > 0 || next != epoch+1 {
			t.Errorf("no write for %d ms; fenced %v; %d elections", *gap, fencings, next-epoch)
		}
	}
}
