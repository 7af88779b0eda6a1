package sim

import (
	"slices"

	"sluice/protocol/record"
	"sluice/replication/partition"
	"sluice/replication/replica"
	"sluice/storage/producer"
)

const ruleRetries = "each of a producer's last five batches gets its original offsets"

// series identifies the batches that a producer numbers together.
type series struct {
	partition int
	producer  record.ProducerID
	epoch     record.ProducerEpoch
}

// skipped is a range of offsets that compaction had removed before a node copied them.
type skipped struct {
	partition int
	from, to  int64
}

// notingGaps is a follower's log that adds to its node's skipped ranges.
type notingGaps struct {
	*replica.Replica
	node *node
}

func (l notingGaps) AppendFetched(f partition.Fetched, nowMs int64) (partition.Position, error) {
	l.node.noteGaps(int(l.Index()), f.FetchOffset, f.Batches)
	return l.Replica.AppendFetched(f, nowMs)
}

// noteGaps adds the offsets that are missing before each of the batches, and returns the offset after them.
func (n *node) noteGaps(p int, next int64, batches []byte) int64 {
	for b, rest, err := record.Split(batches); err == nil; b, rest, err = record.Split(rest) {
		if b.BaseOffset() > next {
			n.skipped = append(n.skipped, skipped{p, next, b.BaseOffset()})
		}
		next = b.NextOffset()
	}
	return next
}

// noteGapsOfMove precedes a move to another log directory, which copies the log as compaction has left it.
func (h *history) noteGapsOfMove(n *node, p int) {
	r := n.broker.local(p)
	if !h.harm.compacted || r == nil || !n.isObservable(r) {
		return
	}
	for next := r.LogStartOffset(); next < r.LogEndOffset(); {
		next = n.noteGaps(p, next, h.batches(n, p, r, next))
	}
}

// retryLastBatches sends a new leader's log the acknowledged batches that a producer with five in flight
// could still retry. A duplicate changes nothing, so the run goes on as it would have.
func (h *history) retryLastBatches(n *node, p int, r *replica.Replica, epoch record.LeaderEpoch) {
	if h.harm.files {
		return // a log that has lost files can have lost its producers too
	}
	log := r.Tiered().Log
	for _, state := range log.ActiveProducers(h.nowMs) {
		writes := h.writes[series{p, state.ProducerID, state.ProducerEpoch}]
		end := 1 + slices.IndexFunc(writes, func(x *write) bool { return x.batch.LastSequence() == state.LastSequence })
		for _, x := range writes[max(end-producer.WindowBatches, 0):end] {
			offset, acknowledged := h.acked[p][x.values[0]]
			if !acknowledged || offset < max(log.LogStartOffset(), h.deletedTo[p]) {
				continue
			}
			if h.harm.compacted && x.transactional != "" {
				continue // compaction keeps only the last batch of transactions that have ended
			}
			neverCopied := func(s skipped) bool { return s.partition == p && s.from <= offset && offset < s.to }
			if x.batch.LastSequence() != state.LastSequence && slices.ContainsFunc(n.skipped, neverCopied) {
				continue // docs/reference/durability.md names this limit
			}
			info, err := log.AppendAsLeader(slices.Clone(x.batch), epoch, record.Client, h.nowMs)
			if log.Stopped() == nil && (err != nil || !info.Duplicate || info.BaseOffset != offset) {
				h.fail(ruleRetries, "node %d, partition %d: %s is at %d, but its retry gets %+v, %v", n.id, p, x.values[0], offset, info, err)
			}
		}
	}
}
