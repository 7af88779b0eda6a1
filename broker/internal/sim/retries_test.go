package sim

import (
	"slices"

	"sluice/protocol/record"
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
			info, err := log.AppendAsLeader(slices.Clone(x.batch), epoch, record.Client, h.nowMs)
			if log.Stopped() == nil && (err != nil || !info.Duplicate || info.BaseOffset != offset) {
				h.fail(ruleRetries, "node %d, partition %d: %s is at %d, but its retry gets %+v, %v", n.id, p, x.values[0], offset, info, err)
			}
		}
	}
}
