package sim

import (
	"flag"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"sluice/protocol/record"
	"sluice/replication/metadata"
	"sluice/replication/partition"
	"sluice/replication/replica"
	"sluice/storage/checkpoint"
)

var damageSeedsFlag = flag.Int("damage-seeds", 30, "how many seeds TestDamage plays")

// TestDamage stops brokers, damages one replica's files, and checks the same rules as TestCluster.
func TestDamage(t *testing.T) {
	if *seedFlag != 0 {
		explain(t, *seedFlag, harm{files: true, systems: true})
		return
	}
	done := map[string]int{}
	for seed := *firstFlag; seed < *firstFlag+uint64(*damageSeedsFlag); seed++ {
		w, broken := play(seed, harm{files: true, systems: true}, false)
		if broken != nil {
			t.Errorf("seed %d, %v\nto see the run: go test ./broker/internal/sim -run TestDamage -seed %d -v", seed, broken, seed)
		}
		for _, kind := range w.damaged {
			done[kind]++
		}
	}
	t.Log(done)
	if kinds := len(damageKinds) + 1; len(done) < kinds {
		t.Errorf("only %d of %d kinds of damage were done", len(done), kinds)
	}
}

// In these seeds a segment is replaced by a copy from before a truncation: the active segment by
// one of equal length, and a closed segment by a shorter one.
func TestDamage_OlderCopyWithDivergedRecords(t *testing.T) {
	for _, seed := range []uint64{2557, 2572} {
		if _, broken := play(seed, harm{files: true}, false); broken != nil {
			t.Errorf("seed %d, %v", seed, broken)
		}
	}
}

// In these seeds a node stops while it receives a snapshot of the metadata, under Windows' file rules.
func TestDamage_StopDuringSnapshotTransfer(t *testing.T) {
	for _, seed := range []uint64{1386, 1978} {
		if _, broken := play(seed, harm{files: true, systems: true}, false); broken != nil {
			t.Errorf("seed %d, %v", seed, broken)
		}
	}
}

// In this seed the leader has copied a gap, and makes a late follower start over.
func TestDamage_LateFollowerOfALogWithAGap(t *testing.T) {
	w, broken := play(13947, harm{files: true, systems: true}, false)
	if broken != nil || !w.reached[reachedStartOver] {
		t.Errorf("the seed has reached %v: %v", w.reached, broken)
	}
}

var damageKinds = []string{"deleted", "emptied", "truncated", "flipped", "older copy", "segment deleted", "directory deleted"}

// lostEverywhere is the one kind of damage that affects all replicas.
const lostEverywhere = "segment deleted everywhere"

// allowDamage restricts the scenario so that the damaged replica is the only one to lose records.
func (w *world) allowDamage() {
	w.replicas, w.minInSync, w.flushed = 3, 1+w.random.IntN(2), true
	harmless := []string{
		"a link is cut in one direction", "a node is alone", "the network loses much", "a node is slow",
		"a clock is set", "a leader is elected", "another topic comes or goes", "records are deleted",
	}
	if w.system.acceptsGap {
		w.transactional = 0 // a gap may take a transaction's marker with it
		harmless = slices.DeleteFunc(harmless, func(name string) bool { return name == "records are deleted" })
	}
	w.onlyFaults(harmless...)
}

func (w *world) onlyFaults(names ...string) {
	for i, kind := range faults {
		if !slices.Contains(names, kind.name) {
			w.weights[i] = 0
		}
	}
}

// acknowledgedEnd returns the offset of the first record that its producer may still retry. A replica
// that is rebuilt after such a record was deleted cannot recognize the retry as a duplicate.
func (w *world) acknowledgedEnd(p int) int64 {
	for offset, s := range w.committed[p] {
		if _, acked := w.acked[p][s.value]; !acked && s.value != "" {
			return int64(offset)
		}
	}
	return int64(len(w.committed[p]))
}

// damageRounds damages a replica, waits until it has recovered, and repeats that. After an accepted
// gap, the next victim is the replica that accepted it.
func (w *world) damageRounds() {
	accepted := false
	if w.system.acceptsGap {
		const severalSegments = 80 // records
		for waits := 0; waits < 20 && w.consumedEnd(0) < severalSegments; waits++ {
			w.pass(300, 700)
		}
		accepted = w.awaitFullISR(0) && w.loseEverywhere(0)
	}
	for range 2 {
		w.pass(200, 1000)
		p := w.random.IntN(w.partitions)
		if accepted {
			p = 0
		}
		if !w.awaitFullISR(p) {
			return
		}
		w.damageRound(p, accepted)
		accepted = false
	}
	w.pass(0, 2000)
}

func (w *world) awaitFullISR(p int) bool {
	return w.run(w.nowMs+10_000, func() bool { return w.fullISR(p) })
}

func (w *world) pass(minMs, maxMs int64) { w.run(w.nowMs+w.between(minMs, maxMs), nil) }

// fullISR reports whether all replicas of p are in the ISR in their brokers' current lives.
func (w *world) fullISR(p int) bool {
	t, _ := w.metadata().Topic(topicName)
	isr := t.Partitions[p].ISR
	return len(isr) == w.replicas && !slices.ContainsFunc(isr, func(id metadata.BrokerID) bool {
		n := w.nodes[id-1]
		return !w.isWell(n) || n.broker.local(p) == nil || n.broker.local(p).Incomplete() != nil
	})
}

// damageRound stops some or all replicas of p. The last to stop, which the controller trusts most,
// is the victim: with ofFirst the first replica, otherwise any.
func (w *world) damageRound(p int, ofFirst bool) {
	t, _ := w.metadata().Topic(topicName)
	var nodes []*node
	var logs []*replica.Replica
	order := w.random.Perm(w.replicas)
	if ofFirst {
		slices.Sort(order)
	}
	for _, i := range order {
		n := w.nodes[t.Partitions[p].Replicas[i]-1]
		nodes, logs = append(nodes, n), append(logs, n.broker.local(p))
	}
	victim, clean := nodes[0], w.chance(0.5)
	older := victim.filesOf(p)
	w.pass(100, 600)
	if w.chance(0.25) {
		nodes = nodes[:1]
	}
	for _, n := range slices.Backward(nodes) {
		n.halt(clean)
	}
	if hasSurvivor(logs[0], logs[1:]) {
		victim.damageFile(p, older, clean)
	}
	for _, i := range w.random.Perm(len(nodes)) {
		nodes[i].start()
		w.pass(0, 1500)
		if victim.up && w.chance(0.25) {
			victim.halt(w.chance(0.5))
			victim.start()
		}
	}
}

// hasSurvivor reports whether the best of the other replicas has all that the victim knows to be committed.
// With min.insync.replicas=1 there may be none, or a shorter log from a later epoch may hide it.
func hasSurvivor(victim *replica.Replica, others []*replica.Replica) bool {
	var logs []partition.Position
	for _, r := range others {
		logs = append(logs, r.Position())
	}
	v, at := victim.Position(), slices.MaxFunc(logs, partition.Completeness(logs))
	return at.HighWatermark >= v.HighWatermark || at.LastEpoch == v.LastEpoch && at.LogEndOffset >= v.HighWatermark
}

// halt stops or kills a node and leaves it down. It writes the checkpoints before a kill: a loss
// beyond them is found only if the peers return promptly, which these scenarios do not ensure.
func (n *node) halt(clean bool) {
	if clean {
		n.turn(n.life, func() { n.stop(1 << 40) })
		n.run(n.world.nowMs+60_000, func() bool { return !n.up })
		return
	}
	if n.broker.opened {
		for _, job := range n.broker.set.Jobs() {
			job.Do()
		}
	}
	n.crash(false)
}

// filesOf returns the contents of the files of partition p, by path.
func (n *node) filesOf(p int) map[string][]byte {
	files := map[string][]byte{}
	for _, root := range n.paths() {
		dir := fmt.Sprintf("%s/%s-%d", root, topicName, p)
		entries, _ := n.disk.ReadDir(dir) // only one root has it
		for _, e := range entries {
			name := path.Join(dir, e.Name())
			content, err := checkpoint.ReadFile(n.disk.Mem, name, checkpoint.MaxBytes)
			n.mustDamage(err)
			files[name] = content
		}
	}
	return files
}

func (n *node) mustDamage(err error) {
	if err != nil {
		n.fail("files can be damaged", "node %d: %v", n.id, err)
	}
}

// damageFile does one random kind of damage to partition p on a stopped node.
func (n *node) damageFile(p int, older map[string][]byte, clean bool) {
	files := n.filesOf(p)
	kind := damageKinds[n.random.IntN(len(damageKinds))]
	logsOnly := n.chance(0.7) || kind == "segment deleted"
	// Recovery reads only the last segment, after a kill. Other flips are the scrubber's to find.
	lastOnly := kind == "flipped" && !clean && logsOnly
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(files)), func(name string) bool {
		isLog := strings.HasSuffix(name, ".log")
		if kind == "flipped" {
			return len(files[name]) == 0 || isLog != lastOnly
		}
		return len(files[name]) == 0 || isLog != logsOnly || kind == "older copy" && slices.Equal(older[name], files[name])
	})
	if len(names) == 0 {
		return
	}
	name := names[n.random.IntN(len(names))]
	if lastOnly {
		name = names[len(names)-1]
	}
	n.note("damage on node %d: %s: %s", n.id, name, kind)
	n.damaged = append(n.damaged, kind)
	content, at := files[name], n.random.IntN(len(files[name]))
	switch kind {
	case "deleted":
		n.mustDamage(n.disk.Remove(name))
		return
	case "directory deleted":
		n.mustDamage(n.disk.RemoveAll(path.Dir(name)))
		return
	case "segment deleted":
		n.deleteSegment(name)
		return
	case "emptied":
		content = nil
	case "truncated":
		content = content[:at]
	case "older copy":
		content = older[name]
	case "flipped":
		if lastOnly {
			at = endOfBatch(content, at) - 1 // the CRC does not cover the first header fields
		}
		content[at] ^= 0xff
	}
	n.mustDamage(checkpoint.WriteFile(n.disk.Mem, name, content))
}

func (n *node) deleteSegment(logFile string) {
	for _, suffix := range []string{".log", ".index", ".timeindex", ".txnindex", ".snapshot"} {
		n.mustDamage(n.disk.RemoveAll(strings.TrimSuffix(logFile, ".log") + suffix))
	}
}

// endOfBatch returns the end of the batch that contains position.
func endOfBatch(segment []byte, position int) (end int) {
	for end <= position {
		b, _, err := record.Split(segment[end:])
		if err != nil {
			return len(segment)
		}
		end += len(b)
	}
	return end
}
