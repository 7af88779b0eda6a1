package sim

import (
	"flag"
	"path"
	"slices"
	"testing"

	"sluice/replication/metadata"
	"sluice/storage/checkpoint"
	"sluice/storage/vfs"
)

var outageSeedsFlag = flag.Int("outage-seeds", 30, "how many seeds TestOutage plays")

const ruleTwoServe = "two of three replicas serve after a power failure"

// The ways in which one disk differs after an outage.
const (
	allIntact   = "all disks are intact"
	emptyDisk   = "a disk is empty"
	dropsSynced = "a drive has dropped flushed data"
	oldSnapshot = "a disk is from a snapshot"
)

// TestOutage cuts the power of all brokers, and starts two of them long before the third. Besides the
// rules of TestCluster, those two must commit new records unless one of their disks is at fault.
func TestOutage(t *testing.T) {
	h := harm{outages: true, systems: true}
	if *seedFlag != 0 {
		explain(t, *seedFlag, h)
		return
	}
	reached := map[string]int{}
	for seed := *firstFlag; seed < *firstFlag+uint64(*outageSeedsFlag); seed++ {
		w, broken := play(seed, h, false)
		if broken != nil {
			t.Errorf("seed %d, %v\nto see the run: go test ./broker/internal/sim -run TestOutage -seed %d -v", seed, broken, seed)
		}
		for kind := range w.reached {
			reached[kind]++
		}
	}
	for _, kind := range []string{allIntact, emptyDisk, dropsSynced, oldSnapshot} {
		if reached[kind] == 0 {
			t.Errorf("no seed has an outage after which %s", kind)
		}
	}
}

// allowOutages selects the default replication, and the faults that end no process.
func (w *world) allowOutages() {
	w.brokers, w.replicas, w.minInSync, w.flushed, w.elr = 3, 3, 2, true, true
	if !w.apart {
		w.controllers, w.spare = 3, 0
	}
	w.onlyFaults("a link is cut in one direction", "a node is alone", "a node is slow", "a node stands still", "a leader is elected")
}

func (w *world) outageRounds() {
	for range 2 {
		kind := []string{allIntact, allIntact, emptyDisk, dropsSynced, oldSnapshot}[w.random.IntN(5)]
		order := w.random.Perm(w.brokers)
		first, second, third := w.nodes[order[0]], w.nodes[order[1]], w.nodes[order[2]]
		victim := w.nodes[w.random.IntN(w.brokers)]
		if !w.cutPower(kind, victim) {
			return
		}
		w.reached[kind] = true
		first.start()
		w.pass(0, 3000)
		second.start()
		if kind == allIntact || victim == third {
			w.expectCommits()
		}
		w.pass(0, 3000)
		third.start()
	}
}

// cutPower ends all brokers at once, and changes the victim's disk. It reports false if the replicas did
// not all return from the last outage in time. One disk may be at fault only while two others are complete.
func (w *world) cutPower(kind string, victim *node) bool {
	inSync := func() bool {
		for p := range w.partitions {
			if !w.fullISR(p) {
				return false
			}
		}
		return true
	}
	if !w.run(w.nowMs+20_000, inSync) {
		return false
	}
	w.pass(300, 1500)
	older := victim.disk.CrashClone(vfs.CrashConfig{})
	if kind == dropsSynced {
		w.pass(0, 200)
	} else {
		w.pass(200, 3000)
	}
	// A replica that had declined to lead after the last outage can hear only now that it must leave the ELR.
	t, _ := w.metadata().Topic(topicName)
	oneEligible := slices.ContainsFunc(t.Partitions, func(p metadata.Partition) bool { return len(p.ISR)+len(p.ELR) < 2 })
	if (kind != allIntact || oneEligible) && !w.run(w.nowMs+20_000, inSync) {
		return false
	}
	w.note("outage: %s (node %d)", kind, victim.id)
	for _, n := range w.nodes[:w.brokers] {
		n.crash(true)
	}
	switch kind {
	case emptyDisk:
		victim.replaceData(nil)
	case dropsSynced, oldSnapshot:
		victim.replaceData(older)
	}
	return true
}

// replaceData gives a stopped node the log directories of another disk, or empty ones. It keeps the
// metadata log, which has tests of its own.
func (n *node) replaceData(from *vfs.Mem) {
	kept := []string{"__cluster_metadata-0", checkpoint.MetaPropertiesFile, "bootstrap.checkpoint"}
	for _, dir := range n.paths() {
		entries, err := n.disk.ReadDir(dir)
		n.mustDamage(err)
		for _, e := range entries {
			if !slices.Contains(kept, e.Name()) {
				n.mustDamage(n.disk.RemoveAll(path.Join(dir, e.Name())))
			}
		}
		if from != nil {
			n.copyTree(from, dir, kept)
		}
	}
}

func (n *node) copyTree(from *vfs.Mem, dir string, except []string) {
	n.mustDamage(n.disk.MkdirAll(dir, 0o755))
	entries, err := from.ReadDir(dir)
	n.mustDamage(err)
	for _, e := range entries {
		switch name := path.Join(dir, e.Name()); {
		case slices.Contains(except, e.Name()):
		case e.IsDir():
			n.copyTree(from, name, nil)
		default:
			content, err := checkpoint.ReadFile(from, name, checkpoint.MaxBytes)
			n.mustDamage(err)
			n.mustDamage(checkpoint.WriteFile(n.disk.Mem, name, content))
		}
	}
	n.mustDamage(n.disk.SyncDir(dir))
}

// expectCommits suspends the other faults until every partition has a leader that can commit. With lost
// messages, two voters may never keep a controller for long enough.
func (w *world) expectCommits() {
	weights := w.weights
	w.weights, w.links.loss = nil, 0
	commits := func() bool {
		t, _ := w.metadata().Topic(topicName)
		for p, registered := range t.Partitions {
			isUp := func(id int) bool { return w.isWell(w.nodes[id-1]) }
			if len(registered.ISR) != 2 || !isUp(int(registered.ISR[0])) || !isUp(int(registered.ISR[1])) || registered.Leader < 0 {
				return false
			}
			r := w.nodes[registered.Leader-1].broker.local(p)
			if leader, _ := r.Leader(); int(leader) != int(registered.Leader) || r.HighWatermark() < int64(len(w.committed[p])) {
				return false
			}
		}
		return true
	}
	if !w.run(w.nowMs+30_000, commits) {
		t, _ := w.metadata().Topic(topicName)
		w.fail(ruleTwoServe, "%+v", t.Partitions)
	}
	w.weights, w.links.loss = weights, w.loss
}
