package sim

import (
	"container/heap"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"runtime/debug"

	"sluice/addon/bucket/catalog"
	"sluice/replication/metadata"
)

// world is one simulated cluster. Events run sequentially on one goroutine, with one source of
// randomness.
type world struct {
	scenario
	system system
	seed   uint64
	random *rand.Rand
	nowMs  int64
	queue  events
	serial int64
	nodes  []*node // by id, from 1 on
	links  links
	harm   harm
	// wellInformed clients look leaders up in the newest metadata, instead of that of any broker.
	wellInformed bool
	calm         bool            // fault injection has ended
	newest       *metadata.Image // that any node has published
	*history
	coordinator *coordinator
	readers     []*reader
	writing     int // producers that have not finished

	damaged []string // the kinds of file damage done so far

	deletedTo map[int]int64 // by partition: the highest offset of a DeleteRecords request
	over      bool          // the clients and the checks of replicas have ended

	bucket    *bucket                     // nil unless harm.tiered is set
	described map[string]*catalog.Segment // by the key of the manifest
	reached   map[string]bool             // the situations that the run has been in

	compaction compaction // the zero value unless harm.compacted is set

	tracing bool
	trace   []string
}

// startMs is the simulation's start time.
const startMs = 1_700_000_000_000

type event struct {
	atMs, serial int64
	do           func()
}

type events []event

func (e events) Len() int { return len(e) }
func (e events) Less(i, j int) bool {
	return e[i].atMs < e[j].atMs || e[i].atMs == e[j].atMs && e[i].serial < e[j].serial
}
func (e events) Swap(i, j int) { e[i], e[j] = e[j], e[i] }
func (e *events) Push(x any)   { *e = append(*e, x.(event)) }
func (e *events) Pop() any {
	old := *e
	last := old[len(old)-1]
	old[len(old)-1] = event{}
	*e = old[:len(old)-1]
	return last
}

// after schedules an event in ms milliseconds. Simultaneous events run in scheduling order.
func (w *world) after(ms int64, do func()) {
	w.serial++
	heap.Push(&w.queue, event{atMs: w.nowMs + max(0, ms), serial: w.serial, do: do})
}

// every repeats an event forever.
func (w *world) every(ms int64, do func()) {
	w.after(ms, func() {
		do()
		w.every(ms, do)
	})
}

// run runs events until untilMs or until ready returns true, and reports whether it did.
func (w *world) run(untilMs int64, ready func() bool) bool {
	for len(w.queue) > 0 && w.queue[0].atMs <= untilMs {
		e := heap.Pop(&w.queue).(event)
		w.nowMs = max(w.nowMs, e.atMs)
		e.do()
		if ready != nil && ready() {
			return true
		}
	}
	w.nowMs = max(w.nowMs, untilMs)
	return false
}

// between draws a number, both ends inclusive.
func (w *world) between(low, high int64) int64 { return low + w.random.Int64N(high-low+1) }

// chance is true with that probability.
func (w *world) chance(p float64) bool { return p > 0 && w.random.Float64() < p }

// Read makes the world a source of randomness for ids.
func (w *world) Read(b []byte) (int, error) {
	for i := 0; i < len(b); i += 8 {
		var word [8]byte
		binary.LittleEndian.PutUint64(word[:], w.random.Uint64())
		copy(b[i:], word[:])
	}
	return len(b), nil
}

// note adds a line to the trace, if tracing is on.
func (w *world) note(format string, args ...any) {
	if w.tracing {
		w.trace = append(w.trace, fmt.Sprintf("%8d  ", w.nowMs-startMs)+fmt.Sprintf(format, args...))
	}
}

// violation is a broken invariant. The first one ends the run.
type violation struct {
	rule string
	text string
	atMs int64 // since the start
}

func (v *violation) Error() string { return fmt.Sprintf("after %d ms: %s: %s", v.atMs, v.rule, v.text) }

// fail ends the run.
func (w *world) fail(rule, format string, args ...any) {
	panic(&violation{rule, fmt.Sprintf(format, args...), w.nowMs - startMs})
}

// play runs a seed to its end. broken is nil if all invariants held.
func play(seed uint64, h harm, tracing bool) (w *world, broken *violation) {
	w = newWorld(seed, h, tracing)
	defer func() {
		switch fault := recover().(type) {
		case nil:
		case *violation:
			broken = fault
		default:
			broken = &violation{rulePanic, fmt.Sprintf("%v\n%s", fault, debug.Stack()), w.nowMs - startMs}
		}
	}()
	defer func() {
		for _, n := range w.nodes {
			if n.broker != nil {
				n.broker.killTasks()
			}
		}
	}()
	w.live()
	return w, nil
}

const rulePanic = "no panic"

func newWorld(seed uint64, h harm, tracing bool) *world {
	w := &world{seed: seed, random: rand.New(rand.NewPCG(seed, 7)), nowMs: startMs, links: links{cut: map[link]bool{}}, harm: h, tracing: tracing}
	w.deletedTo, w.described, w.reached = map[int]int64{}, map[string]*catalog.Segment{}, map[string]bool{}
	w.scenario = drawScenario(w.random)
	if h.systems {
		w.system = drawSystem(seed)
	}
	if h.files {
		w.allowDamage()
	}
	if h.outages {
		w.allowOutages()
	}
	if h.compacted {
		w.allowCompaction()
	}
	w.note("%+v %+v", w.scenario, w.system)
	w.history, w.coordinator = newHistory(w), newCoordinator(w)
	return w
}

// boot starts the nodes and creates the topic.
func (w *world) boot() {
	for id := 1; id <= w.nodeCount(); id++ {
		n := &node{world: w, id: id, restores: map[int]int{}}
		w.nodes = append(w.nodes, n)
		n.format()
	}
	for _, n := range w.nodes {
		n.start()
	}
	w.createTopic()
}

// live boots the cluster, runs clients and faults, and finally heals all faults.
func (w *world) live() {
	if w.harm.tiered {
		w.startBucket()
	}
	w.boot()
	if w.harm.tiered {
		w.every(100, w.lookAtTiers)
	}
	w.links.loss, w.links.twice = w.loss, w.twice
	for id := range w.producers {
		w.startProducer(id + 1)
	}
	for id := range w.transactional {
		w.startTransactional(id)
	}
	w.startReader(false)
	w.startReader(true)
	w.every(20, w.look)
	w.after(w.faultPause(), w.fault)
	if w.harm.compacted {
		w.every(100, w.lookAtTables)
		w.after(w.between(300, 1500), func() { w.backUp(w.nodes[0], 0) })
		w.after(w.faultPause(), w.compactionFault)
	}
	switch {
	case w.harm.files:
		w.damageRounds()
	case w.harm.outages:
		w.outageRounds()
	default:
		w.run(w.nowMs+w.lifeMs, nil)
	}
	w.finish()
	if w.harm.tiered {
		w.finishTiered()
	}
}
