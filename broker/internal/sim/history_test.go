package sim

import (
	"bytes"
	"fmt"
	"hash/fnv"
	"slices"
	"strconv"
	"strings"

	"sluice/protocol/logrecord"
	"sluice/protocol/record"
	"sluice/replication/metadata"
	"sluice/replication/partition"
	"sluice/replication/replica"
)

// history records observations of the cluster, and checks each new one against the earlier ones.
type history struct {
	*world
	// committed holds each partition's records seen below any high watermark, by offset.
	committed [][]seen
	acked     []map[string]int64  // by partition: value → acknowledged offset
	writes    map[series][]*write // in the order of their sequences
	givenUp   map[int]gap         // by partition: the records that all replicas have lost
	leaders   map[leadership]int  // the leader of each partition and of the quorum, by epoch
	epochs    map[int]record.LeaderEpoch
	images    map[int64]uint64         // of the cluster, by offset
	at        map[*replica.Replica]*at // the last observed state of each replica in its broker's current incarnation
}

type seen struct {
	value         string // empty: a marker
	producer      record.ProducerID
	transactional bool
	epoch         record.LeaderEpoch
	by            int // node that showed it first
	atMs          int64
}

type leadership struct {
	partition int // metadataLog for that of the quorum
	epoch     record.LeaderEpoch
}

const metadataLog = -1

// at is a replica's last observed position.
type at struct {
	read, highWatermark int64
	epoch               record.LeaderEpoch
	retriedBelow        record.LeaderEpoch // retryLastBatches has run in the epochs below this one in which it led
}

func newHistory(w *world) *history {
	h := &history{world: w, writes: map[series][]*write{}, givenUp: map[int]gap{}, leaders: map[leadership]int{}, epochs: map[int]record.LeaderEpoch{}, images: map[int64]uint64{}, at: map[*replica.Replica]*at{}}
	for range w.partitions {
		h.committed = append(h.committed, nil)
		h.acked = append(h.acked, map[string]int64{})
	}
	return h
}

// The invariants, as named in a failure.
const (
	ruleOneLeader     = "one leader for an epoch"
	ruleMonotonic     = "epochs and high watermarks do not go back"
	ruleOffsets       = "log start ≤ last stable offset ≤ high watermark ≤ log end"
	ruleCommittedStay = "what was seen below a high watermark stays, on every replica"
	ruleAcknowledged  = "an acknowledged record is where its producer was told"
	ruleSequences     = "no sequence gap or duplicate of a producer"
	ruleEqualLogs     = "replicas are equal in the end"
	ruleOneMetadata   = "the metadata at an offset is the same on every node"
	ruleReadCommitted = "read_committed shows what is committed, once, and nothing else"
	ruleSettles       = "a healed cluster is whole again"
)

// lead records a leader.
func (h *history) lead(of leadership, id int) {
	if other, led := h.leaders[of]; led && other != id {
		h.fail(ruleOneLeader, "partition %d (%d is the metadata log): nodes %d and %d both lead in epoch %d", of.partition, metadataLog, other, id, of.epoch)
	}
	h.leaders[of] = id
}

// published records a node's metadata image.
func (h *history) published(n *node, image *metadata.Image) {
	if n.dead() {
		return
	}
	hash := fnv.New64a()
	var bytes []byte
	image.SnapshotRecords(func(r logrecord.ClusterRecord) {
		bytes = logrecord.AppendCluster(bytes[:0], r, r.MaxVersion())
		_, _ = hash.Write(bytes) // it cannot fail
	})
	sum := hash.Sum64()
	if before, known := h.images[image.Offset()]; known && before != sum {
		h.fail(ruleOneMetadata, "node %d has other metadata at offset %d than one before it", n.id, image.Offset())
	}
	h.images[image.Offset()] = sum
}

// metadata returns the newest image of any node.
func (w *world) metadata() *metadata.Image {
	for _, n := range w.nodes {
		if n.dead() || n.controller == nil {
			continue
		}
		if image := n.controller.Image(); w.newest == nil || image.Offset() > w.newest.Offset() {
			w.traceChanges(image)
			w.newest = image
		}
	}
	return w.newest
}

// traceChanges traces the changes to the topic's partitions.
func (h *history) traceChanges(image *metadata.Image) {
	if !h.tracing || h.newest == nil {
		return
	}
	after, _ := image.Topic(topicName)
	if before, _ := h.newest.Topic(topicName); before != after && after != nil {
		for i, p := range after.Partitions {
			if before == nil || before.Partitions[i].PartitionEpoch != p.PartitionEpoch {
				h.note("offset %d of the metadata: partition %d has leader %d in epoch %d, in sync %v of %v, adding %v, removing %v, eligible %v, last known %v",
					image.Offset(), i, p.Leader, p.LeaderEpoch, p.ISR, p.Replicas, p.Adding, p.Removing, p.ELR, p.LastKnownELR)
			}
		}
	}
}

// look checks every node's leaders, offsets and committed records.
func (w *world) look() {
	if w.over {
		return
	}
	w.heal()
	for _, n := range w.nodes {
		if n.up {
			w.lookAtQuorum(n)
		}
		if n.up && n.disk.fault == [2]diskFault{} {
			for p := range w.partitions {
				if r := n.broker.local(p); r != nil && r.Incomplete() == nil {
					w.lookAt(n, p, r)
				}
			}
		}
	}
}

func (h *history) lookAtQuorum(n *node) {
	_, epoch, _ := n.controller.Leader()
	if before := h.epochs[n.id]; epoch < before {
		h.fail(ruleMonotonic, "node %d: epoch %d of the metadata quorum after %d", n.id, epoch, before)
	}
	h.epochs[n.id] = epoch
	if n.controller.Active() {
		h.lead(leadership{metadataLog, epoch}, n.id)
	}
}

func (h *history) lookAt(n *node, p int, r *replica.Replica) {
	start, stable, high, end := r.LogStartOffset(), r.LastStableOffset(), r.HighWatermark(), r.LogEndOffset()
	if start > stable || stable > high || high > end {
		h.fail(ruleOffsets, "node %d, partition %d: start %d, last stable %d, high watermark %d, end %d", n.id, p, start, stable, high, end)
	}
	leader, epoch := r.Leader()
	if leader == partition.BrokerID(n.id) {
		h.lead(leadership{p, epoch}, n.id)
	}
	known := h.at[r]
	if known == nil || h.startedOver(n, p, known, high) {
		known = &at{read: start}
		h.at[r] = known
	}
	if epoch < known.epoch || high < known.highWatermark {
		h.fail(ruleMonotonic, "node %d, partition %d: epoch %d after %d, high watermark %d after %d", n.id, p, epoch, known.epoch, high, known.highWatermark)
	}
	known.epoch, known.highWatermark = epoch, high
	if leader == partition.BrokerID(n.id) && epoch >= known.retriedBelow {
		known.retriedBelow = epoch + 1
		h.retryLastBatches(n, p, r, epoch)
	}
	if h.harm.tiered { // the copies of deleted records may be gone before this replica hears of it
		start = max(start, min(h.deletedTo[p], r.Tiered().Log.LocalLogStartOffset()))
	}
	known.read = h.read(n, p, r, max(known.read, start), high)
}

// read compares a replica's records with those seen on others.
func (h *history) read(n *node, p int, r *replica.Replica, from, to int64) int64 {
	for from < to {
		batches := h.batches(n, p, r, from)
		for len(batches) > 0 {
			b, rest, err := record.Split(batches)
			if err != nil {
				h.fail(ruleCommittedStay, "node %d, partition %d: %v", n.id, p, err)
			}
			h.skipped(n, p, from, min(b.BaseOffset(), to))
			for rec, err := range b.Records(1 << 20) {
				if err != nil {
					h.fail(ruleCommittedStay, "node %d, partition %d: %v", n.id, p, err)
				}
				if rec.Offset >= from && rec.Offset < to {
					value := valueOf(rec)
					if b.IsControl() {
						value = ""
					}
					h.see(n, p, rec.Offset, value, b)
					from = rec.Offset + 1
				}
			}
			h.skipped(n, p, from, min(b.NextOffset(), to))
			from = max(from, b.NextOffset())
			if batches = rest; b.NextOffset() >= to {
				return to
			}
		}
	}
	return from
}

// batches reads what a replica has at an offset.
func (h *history) batches(n *node, p int, r *replica.Replica, offset int64) []byte {
	if r.Tiered().Log.Offloaded(offset) {
		return h.offloaded(n, p, r, offset)
	}
	_, slice, err := r.Read(partition.ReadQuery{
		Offset: offset, MaxBytes: 1 << 20, AtLeastOne: true, LeaderEpoch: record.NoLeaderEpoch, LastFetchedEpoch: record.NoLeaderEpoch,
		AnyReplica: true, Isolation: partition.ReadLogEnd,
	})
	if err != nil || slice.Bytes == 0 {
		h.fail(ruleCommittedStay, "node %d, partition %d: nothing can be read at %d, below the end %d: %v", n.id, p, offset, r.LogEndOffset(), err)
	}
	defer slice.Close()
	batches := make([]byte, slice.Bytes)
	if _, err := slice.File.ReadAt(batches, slice.Position); err != nil {
		h.fail(ruleCommittedStay, "node %d, partition %d: read at %d: %v", n.id, p, offset, err)
	}
	return batches
}

func (h *history) see(n *node, p int, offset int64, value string, in record.Batch) {
	all, epoch := h.committed[p], in.LeaderEpoch()
	if offset > int64(len(all)) {
		h.fail(ruleCommittedStay, "node %d, partition %d: offset %d follows %d", n.id, p, offset, len(all))
	}
	if offset == int64(len(all)) {
		h.committed[p] = append(all, seen{value, in.ProducerID(), in.IsTransactional(), epoch, n.id, h.nowMs - startMs})
		return
	}
	if was := all[offset]; was.value != value || was.epoch != epoch {
		h.fail(ruleCommittedStay, "node %d, partition %d: offset %d is %q of epoch %d; node %d showed %q of epoch %d at %d ms",
			n.id, p, offset, value, epoch, was.by, was.value, was.epoch, was.atMs)
	}
}

// acknowledged records a producer's acknowledgement.
func (h *history) acknowledged(p int, values []string, base int64) {
	for i, v := range values {
		h.acked[p][v] = base + int64(i)
	}
}

// committedEnd returns the highest offset known to be committed.
func (h *history) committedEnd(p int) int64 {
	end := int64(len(h.committed[p]))
	for _, offset := range h.acked[p] {
		end = max(end, offset+1)
	}
	for _, n := range h.nodes {
		if r := n.broker.local(p); n.up && r != nil {
			end = max(end, r.HighWatermark())
		}
	}
	return end
}

// finish heals all faults and checks the final state against the history.
func (w *world) finish() {
	w.calm = true
	w.links = links{cut: map[link]bool{}}
	w.note("all is healed")
	w.forgiveAll()
	for _, n := range w.nodes {
		n.disk.fault, n.disk.crashIn = [2]diskFault{}, 0
		n.disk.SetFreeBytes(-1)
		n.slowMs, n.frozenMs = 0, 0
		switch {
		case !n.up:
			n.start()
		case slices.ContainsFunc(n.dirs, failed):
			n.crash(false) // as if an operator replaced the disk and restarted the broker
			n.start()
		}
	}
	w.removeNamesake()
	var why string
	if !w.run(w.nowMs+60_000, func() bool { why = w.unsettled(); return why == "" }) {
		w.fail(ruleSettles, "%s", why)
	}
	w.look()
	w.compareAcknowledged()
	if w.harm.compacted { // the replicas' batches differ, and the readers have missed some records
		w.lookAtTables()
		return
	}
	w.compareLogs()
	w.compareTransactions()
}

// unsettled describes what has not converged yet.
func (w *world) unsettled() string {
	t, found := w.metadata().Topic(topicName)
	if !found {
		return "the topic is gone"
	}
	for b := range w.metadata().Brokers() {
		if b.Fenced {
			return fmt.Sprintf("broker %d is fenced", b.ID)
		}
	}
	for p, registered := range t.Partitions {
		if registered.Leader == metadata.NoBroker || len(registered.ISR) < len(registered.Replicas) || len(registered.Adding)+len(registered.Removing) > 0 {
			return fmt.Sprintf("partition %d: %+v", p, registered)
		}
		leader := w.nodes[registered.Leader-1].broker.local(p)
		for _, id := range registered.Replicas {
			r := w.nodes[id-1].broker.local(p)
			if r == nil || leader == nil {
				return fmt.Sprintf("partition %d: broker %d or the leader has no replica: %+v", p, id, registered)
			}
			// Followers delete up to their leader's log start offset. A new leader may still have
			// records that an earlier one deleted.
			if r.HighWatermark() != r.LogEndOffset() || r.LogEndOffset() != leader.LogEndOffset() || r.LogStartOffset() < leader.LogStartOffset() {
				return fmt.Sprintf("partition %d: the replica of broker %d has %d to %d, committed up to %d, the leader %d to %d: %+v", p, id,
					r.LogStartOffset(), r.LogEndOffset(), r.HighWatermark(), leader.LogStartOffset(), leader.LogEndOffset(), registered)
			}
		}
	}
	return w.unfinished()
}

// compareLogs checks that all replicas are byte-identical from their highest log start offset on.
func (h *history) compareLogs() {
	t, _ := h.metadata().Topic(topicName)
	for p, registered := range t.Partitions {
		var start int64
		if h.harm.tiered {
			start = h.deletedTo[p]
		}
		for _, id := range registered.Replicas {
			start = max(start, h.nodes[id-1].broker.local(p).LogStartOffset())
		}
		var first []byte
		for i, id := range registered.Replicas {
			n := h.nodes[id-1]
			r := n.broker.local(p)
			var all []byte
			for at := start; at < r.LogEndOffset(); {
				part := h.batches(n, p, r, at)
				all = append(all, part...)
				for len(part) > 0 {
					b, rest, err := record.Split(part)
					if err != nil {
						h.fail(ruleEqualLogs, "node %d: %v", id, err)
					}
					at, part = b.NextOffset(), rest
				}
			}
			if i == 0 {
				first = all
			} else if !bytes.Equal(first, all) {
				h.fail(ruleEqualLogs, "partition %d: the logs of nodes %d and %d differ", p, registered.Replicas[0], id)
			}
		}
	}
}

// compareAcknowledged checks that each record is at its acknowledged offset, without gaps or duplicates.
func (h *history) compareAcknowledged() {
	for p, all := range h.committed {
		found, next := map[string]int64{}, map[string]int{}
		for offset, s := range all {
			if s.value == "" {
				continue
			}
			by, sequence, _ := strings.CutLast(s.value, "/")
			if sequence != strconv.Itoa(next[by]) {
				h.fail(ruleSequences, "partition %d: %s at offset %d, where number %d was to follow", p, s.value, offset, next[by])
			}
			next[by]++
			found[s.value] = int64(offset)
		}
		for v, offset := range h.acked[p] {
			if is, ok := found[v]; !ok || is != offset {
				h.fail(ruleAcknowledged, "partition %d: %s was acknowledged at %d and is at %d (%v)", p, v, offset, is, ok)
			}
		}
	}
}
