package sim

import (
	"math/rand/v2"
	"strings"

	"sluice/storage/vfs"
)

// system is what a seed selects besides its scenario. It has its own source of randomness, so that a
// seed plays the same scenario with and without it. The zero value is Linux with injected errors.
type system struct {
	rules vfs.Rules
	// fills makes a full disk run out of pages at any point, and get them back as files are removed.
	// Otherwise every write to the directory fails.
	fills bool
	// acceptsGap begins a run with damaged files with a segment that all replicas lose.
	acceptsGap bool
	// pulses enables the fast failover from nodes that fall silent.
	pulses bool
	// watchesDisks, with pulses, makes a node hand over its partitions while its disk stalls.
	watchesDisks bool
}

func drawSystem(seed uint64) system {
	r := rand.New(rand.NewPCG(seed, 11))
	linux, macOS, windows := vfs.Rules{}, vfs.Rules{FoldCase: true}, vfs.Rules{FoldCase: true, WindowsSharing: true}
	s := system{rules: []vfs.Rules{linux, linux, macOS, windows}[r.IntN(4)], fills: r.IntN(2) == 0, acceptsGap: r.IntN(2) == 0, pulses: r.IntN(3) > 0}
	s.rules.Reserves = s.rules == linux && !s.fills // busy logs then buffer their appends
	return s
}

// passingTopic names the topic that comes and goes. Where case is folded, its directories have the
// names of the main topic's.
func (s system) passingTopic() string {
	if s.rules.FoldCase {
		return strings.ToUpper(topicName)
	}
	return "passing"
}

// fill leaves a node's volume at most a few pages, until its first directory is repaired.
func (w *world) fill(n *node) {
	free := w.between(0, 8) * 4096
	n.disk.fault[0] = exhausted
	n.disk.ailed = true
	n.disk.SetFreeBytes(free)
	w.note("node %d has %d bytes free", n.id, free)
	w.after(w.between(50, 3000), func() { w.repair(n, 0) })
}

// removeNamesake deletes the passing topic where it can keep a broker from storing the main one.
func (w *world) removeNamesake() {
	if !w.system.rules.FoldCase {
		return
	}
	w.every(500, func() {
		if _, found := w.metadata().Topic(w.system.passingTopic()); found {
			w.changeTopics()
		}
	})
}
