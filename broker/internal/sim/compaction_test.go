package sim

import (
	"context"
	"flag"
	"fmt"
	"hash/crc32"
	"maps"
	"math"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/record"
	"sluice/replication/metadata"
	"sluice/replication/partition"
	"sluice/replication/pull"
	"sluice/replication/replica"
	"sluice/storage/checkpoint"
	"sluice/storage/compact"
)

var compactionSeedsFlag = flag.Int("compaction-seeds", 8, "how many seeds TestCompaction plays")

const ruleSameTable = "each replica that may lead gives read_committed the committed keys and last stable offset"

// What a run with a compacted topic can go through.
const (
	reachedStartOver = "a replica copies the partition again"
	reachedBackup    = "a replica returns from a backup"
	reachedExpiry    = "a tombstone expires"
)

// TestCompaction adds compaction, long absences, backups and clock jumps to the faults of TestCluster.
func TestCompaction(t *testing.T) {
	h := harm{compacted: true, systems: true}
	if *seedFlag != 0 {
		explain(t, *seedFlag, h)
		return
	}
	reached := map[string]int{}
	seeds := []uint64{15} // few seeds make a replica start over
	for i := range uint64(*compactionSeedsFlag) {
		seeds = append(seeds, *firstFlag+i)
	}
	for _, seed := range seeds {
		w, broken := play(seed, h, false)
		if broken != nil {
			t.Errorf("seed %d, %v\nto see the run: go test ./broker/internal/sim -run 'TestCompaction$' -seed %d -v", seed, broken, seed)
		}
		for situation := range w.reached {
			reached[situation]++
		}
	}
	t.Log(reached)
	for _, situation := range []string{reachedStartOver, reachedBackup, reachedExpiry} {
		if reached[situation] == 0 {
			t.Errorf("no seed has reached: %s", situation)
		}
	}
}

// The invariant notices a follower that goes on where it stopped, as Kafka's does.
func TestCompaction_NoticesAStaleReplica(t *testing.T) {
	h := harm{compacted: true, copy: func(l pull.Log) pull.Log { return &unaware{Log: l} }}
	for seed := uint64(1); seed <= 40; seed++ {
		if _, broken := play(seed, h, false); broken != nil && broken.rule == ruleSameTable {
			return
		}
	}
	t.Fatal("no seed finds it")
}

// unaware pretends to start over, and then skips the batches that it has.
type unaware struct {
	pull.Log
	pretends bool
	offset   int64 // the end that it reports while it pretends
}

func (u *unaware) Position() partition.Position {
	if u.pretends {
		return partition.Position{LogEndOffset: u.offset, LastEpoch: record.NoLeaderEpoch, HighWatermark: u.offset}
	}
	return u.Log.Position()
}

func (u *unaware) StartOver(record.LeaderEpoch) (partition.Position, error) {
	u.pretends, u.offset = true, 0
	return u.Position(), nil
}

func (u *unaware) AppendFetched(f partition.Fetched, nowMs int64) (partition.Position, error) {
	for end := u.Log.Position().LogEndOffset; u.pretends; {
		b, rest, err := record.Split(f.Batches)
		if err != nil {
			return u.Position(), nil //nolint:nilerr // the end of the response
		}
		if b.BaseOffset() >= end {
			u.pretends, f.FetchOffset = false, end
			break
		}
		u.offset, f.Batches = b.NextOffset(), rest
	}
	return u.Log.AppendFetched(f, nowMs)
}

// compaction is what a seed selects for a compacted topic.
type compaction struct {
	keys                             uint32
	deleteRetentionMs, replicaWaitMs int64
	mapBytes                         int64
	deletes                          bool // cleanup.policy also has delete
}

func (w *world) allowCompaction() {
	w.compaction = compaction{
		keys: uint32(w.between(5, 200)), deleteRetentionMs: w.between(0, 300), replicaWaitMs: w.between(1, 600),
		mapBytes: []int64{1 << 7, 1 << 16}[w.random.IntN(2)], deletes: w.chance(0.3),
	}
	w.transactional = max(w.transactional, 1)
	if w.chance(0.7) { // writes go on during an absence, and a backup loses nothing
		w.replicas, w.minInSync, w.flushed = 3, 1+w.random.IntN(2), true
		w.faultsMs *= 2
	}
	w.lifeMs += 4000
	w.note("%+v", w.compaction)
}

func (c compaction) configure(t *replica.TopicConfig) {
	t.Log.Compact, t.Log.Delete, t.Log.RetentionMs = true, c.deletes, -1
	t.Compaction = compact.Policy{MinCleanableRatio: 0.01, MaxLagMs: math.MaxInt64, DeleteRetentionMs: c.deleteRetentionMs}
}

func (c compaction) cleaner() replica.CleanerConfig {
	return replica.CleanerConfig{
		Enable: true, Threads: 1, DedupeBufferBytes: c.mapBytes, LoadFactor: 0.9, IOBufferBytes: 8192,
		IOMaxBytesPerSecond: math.MaxFloat64, ReplicaWaitMs: c.replicaWaitMs,
	}
}

// keyOf returns the key of the record with that value, and whether the record is a tombstone.
func (c compaction) keyOf(value string) (key string, tombstone bool) {
	sum := crc32.ChecksumIEEE([]byte(value))
	return fmt.Sprint(sum / 3 % c.keys), sum%3 == 0
}

// newRecord returns the record for a value. A tombstone has the value in a header.
func (w *world) newRecord(value string, timestampMs int64) record.Record {
	if !w.harm.compacted {
		return record.Record{TimestampMs: timestampMs, Value: []byte(value)}
	}
	key, tombstone := w.compaction.keyOf(value)
	if tombstone {
		return record.Record{TimestampMs: timestampMs, Key: []byte(key), Headers: []record.Header{{Value: []byte(value)}}}
	}
	return record.Record{TimestampMs: timestampMs, Key: []byte(key), Value: []byte(value)}
}

func valueOf(r record.Record) string {
	if len(r.Headers) > 0 {
		return string(r.Headers[0].Value)
	}
	return string(r.Value)
}

// compact runs the cleaner, once the history has the records that it may remove.
func (b *broker) compact() {
	for p := range b.partitions {
		r := b.local(p)
		if r == nil {
			continue
		}
		if !b.isObservable(r) {
			return
		}
		b.lookAt(b.node, p, r)
	}
	_ = b.set.CleanNow(context.Background()) // it fails only if the context ends
}

func (n *node) isObservable(r *replica.Replica) bool {
	return !n.dead() && n.disk.fault == [2]diskFault{} && r.Incomplete() == nil
}

// compactionFault injects one of the faults that only matter to compaction.
func (w *world) compactionFault() {
	if w.calm {
		return
	}
	w.after(w.between(500, 2500), w.compactionFault)
	const dayMs = 24 * 60 * 60 * 1000
	n := w.nodes[w.random.IntN(w.brokers)]
	switch kind := w.random.IntN(4); {
	case kind == 0:
		n.wallAheadMs = w.between(-3*dayMs, 3*dayMs)
		w.note("the clock of node %d is %d ms ahead", n.id, n.wallAheadMs)
	case kind == 1:
		w.backUp(n, w.random.IntN(w.partitions))
	case n.up && w.mayEnd(n):
		n.crash(false)
		w.resetConnections(n)
		n.restart(w.between(2000, 5000))
	}
}

// backUp copies a partition's directory, and later puts the copy back if other replicas have the records.
func (w *world) backUp(n *node, p int) {
	if !w.isWell(n) {
		return
	}
	older, restores := n.filesOf(p), n.restores[p]
	var restore func()
	restore = func() {
		// After another restore, the journal has segments with the backup's names and other contents. Its
		// replay would damage those, which a read reports, and which only TestDamage repairs.
		if w.calm || !w.flushed || w.replicas < 3 || n.restores[p] != restores {
			return
		}
		// The backup must be the only loss that the cluster has to survive.
		if !w.fullISR(p) || !w.isWell(n) || n.broker.local(p) == nil {
			w.after(100, restore)
			return
		}
		dirs := map[string]bool{}
		for _, name := range slices.Concat(slices.Collect(maps.Keys(older)), slices.Collect(maps.Keys(n.filesOf(p)))) {
			dirs[path.Dir(name)] = true
		}
		if len(older) == 0 || len(dirs) > 1 { // the replica has moved
			return
		}
		for _, job := range n.broker.set.Jobs() {
			job.Do() // as in halt
		}
		n.crash(false)
		w.note("node %d gets partition %d back from a backup", n.id, p)
		for _, name := range slices.Sorted(maps.Keys(n.filesOf(p))) {
			n.mustDamage(n.disk.Remove(name))
		}
		for _, name := range slices.Sorted(maps.Keys(older)) {
			n.mustDamage(checkpoint.WriteFile(n.disk.Mem, name, older[name]))
		}
		w.reached[reachedBackup] = true
		n.restores[p]++
		n.restart(w.between(0, 1500))
	}
	w.after(w.between(200, 2000), restore)
}

// startedOver reports whether a replica's high watermark has fallen because it discarded its log.
func (h *history) startedOver(n *node, p int, known *at, highWatermark int64) bool {
	_, hasGap := h.givenUp[p] // A leader that has copied a gap cannot know whether that held a marker.
	if !h.harm.compacted && !hasGap || highWatermark >= known.highWatermark {
		return false
	}
	if h.mayLead(n, p) {
		h.fail(ruleMonotonic, "node %d, partition %d: a replica that may lead has discarded its log", n.id, p)
	}
	h.reached[reachedStartOver] = true
	return true
}

// mayLead reports whether the controller counts on a node's present incarnation to have all committed records.
func (w *world) mayLead(n *node, p int) bool {
	t, _ := w.metadata().Topic(topicName)
	registered, found := w.metadata().Broker(metadata.BrokerID(n.id))
	electable := slices.Concat(t.Partitions[p].ISR, t.Partitions[p].ELR)
	return found && int64(registered.Epoch) == n.broker.epoch && !n.wounded && slices.Contains(electable, metadata.BrokerID(n.id))
}

// lookAtTables checks ruleSameTable.
func (w *world) lookAtTables() {
	for _, n := range w.nodes[:w.brokers] {
		for p := range w.partitions {
			if r := n.broker.local(p); r != nil && n.isObservable(r) && w.mayLead(n, p) {
				w.lookAt(n, p, r)
				w.checkStableOffset(n, p, r)
				w.checkTable(n, p, r)
			}
		}
	}
}

// checkStableOffset checks that the last stable offset waits for no transaction whose marker is committed, and
// passes none that is undecided. In between, a restart forgets that a marker is not committed yet.
func (h *history) checkStableOffset(n *node, p int, r *replica.Replica) {
	lowest, highest := r.HighWatermark(), r.HighWatermark()
	open := map[record.ProducerID]int64{}
	for offset, s := range h.committed[p][:r.HighWatermark()] {
		if _, begun := open[s.producer]; s.value == "" {
			delete(open, s.producer)
		} else if s.transactional && !begun {
			open[s.producer] = int64(offset)
		}
	}
	for _, first := range open {
		lowest = min(lowest, first)
		name, _, _ := strings.Cut(h.committed[p][first].value, "/")
		// A log that starts inside a transaction may not know of it.
		if _, decided := h.coordinator.commits[name]; !decided && first >= r.LogStartOffset() {
			highest = min(highest, first)
		}
	}
	if got := r.LastStableOffset(); got < lowest || got > highest {
		h.fail(ruleSameTable, "node %d, partition %d: last stable offset %d, want %d to %d", n.id, p, got, lowest, highest)
	}
}

func (h *history) checkTable(n *node, p int, r *replica.Replica) {
	start, stable := r.LogStartOffset(), r.LastStableOffset()
	want, got, unsettled := map[string]string{}, map[string]string{}, map[string]bool{}
	apply := func(table map[string]string, value string) {
		key, tombstone := h.compaction.keyOf(value)
		table[key] = value
		if tombstone {
			delete(table, key)
		}
	}
	deletions := map[string]bool{} // the keys whose last record is a tombstone that the replica has not shown
	for offset := start; offset < min(r.LogEndOffset(), int64(len(h.committed[p]))); offset++ {
		value := h.committed[p][offset].value
		if value == "" || !h.coordinator.isCommitted(value) {
			continue
		}
		key, tombstone := h.compaction.keyOf(value)
		if offset >= stable { // an earlier leader may have compacted in favor of it
			unsettled[key] = true
			continue
		}
		apply(want, value)
		deletions[key] = tombstone
	}
	for _, value := range h.readCommitted(n, p, r, start, stable) {
		apply(got, value)
		key, _ := h.compaction.keyOf(value)
		delete(deletions, key)
	}
	for key := range h.compaction.keys {
		key := fmt.Sprint(key)
		if got[key] != want[key] && !unsettled[key] {
			h.fail(ruleSameTable, "node %d, partition %d: key %s is %q, want %q", n.id, p, key, got[key], want[key])
		}
		if deletions[key] {
			h.reached[reachedExpiry] = true
		}
	}
}

// readCommitted returns the values that a read_committed consumer gets from a replica.
func (h *history) readCommitted(n *node, p int, r *replica.Replica, from, to int64) []string {
	consumer := &reader{world: h.world, committed: true, next: make([]int64, h.partitions), values: make([][]string, h.partitions)}
	consumer.next[p] = from
	for consumer.next[p] < to {
		offset := consumer.next[p]
		var page kmsg.FetchResponseTopicPartition
		for rest := h.batches(n, p, r, offset); len(rest) > 0 && record.Batch(rest).BaseOffset() < to; rest = rest[record.SizeOf(rest):] {
			page.RecordBatches = append(page.RecordBatches, rest[:record.SizeOf(rest)]...)
		}
		if len(page.RecordBatches) == 0 {
			break
		}
		aborted, err := r.AbortedTransactions(offset, to)
		if err != nil {
			h.fail(ruleSameTable, "node %d, partition %d: %v", n.id, p, err)
		}
		for _, t := range aborted {
			page.AbortedTransactions = append(page.AbortedTransactions,
				kmsg.FetchResponseTopicPartitionAbortedTransaction{ProducerID: int64(t.ProducerID), FirstOffset: t.FirstOffset})
		}
		consumer.take(p, n, &page)
	}
	return consumer.values[p]
}
