package replica

import (
	"go.uber.org/zap"

	"sluice/protocol/record"
	"sluice/replication/partition"
	"sluice/storage/backlog"
)

// This file decides when a leader may take an append, and when it may acknowledge it.

// Backlog returns the unsynced bytes of the replica's directory, or nil if its appends need no sync.
func (r *Replica) Backlog() *backlog.Backlog {
	if now := r.current.Load(); now.log.Syncing() {
		return now.dir.syncer.Backlog()
	}
	return nil
}

// Leads reports whether this broker leads the partition.
func (r *Replica) Leads() bool {
	_, err := r.leading(record.NoLeaderEpoch)
	return err == nil
}

// Committed reports whether an acks=all append is committed. It fails if this broker has lost
// leadership since the append, or the committing ISR is below min.insync.replicas.
func (r *Replica) Committed(appended partition.AppendResult) (bool, error) {
	// A former leader's high watermark may never reach the batch, and the producer would wait for
	// its timeout instead of retrying at the new leader.
	if _, err := r.leading(record.NoLeaderEpoch); err != nil {
		return r.afterLeading(appended, err)
	}
	if r.highWatermark.Load() <= appended.LastOffset {
		return false, nil
	}
	// The offsets are committed, but leadership may have left and returned since the append, and
	// they may now hold another leader's records.
	r.writer.Lock()
	defer r.writer.Unlock()
	return true, r.writer.state.CheckCommitted(appended.LeaderEpoch, r.config.Load().MinInSyncReplicas)
}

// CommittedOrAlone is Committed for acks=1. Such an append waits for the ISR too, or any change of
// leader could lose it. But while the ISR is below a minimum that somebody has set, the leader's own
// sync is enough, as in Kafka.
func (r *Replica) CommittedOrAlone(appended partition.AppendResult) (bool, error) {
	if _, err := r.leading(record.NoLeaderEpoch); err != nil {
		return r.afterLeading(appended, err)
	}
	r.writer.Lock()
	defer r.writer.Unlock()
	state := r.writer.state
	if err := state.CheckCommitted(appended.LeaderEpoch, 1); err != nil {
		return false, err
	}
	minimum := r.config.Load().MinInSyncReplicas
	if state.UnderMinimum(minimum) && !partition.NeedsMinimum(1, minimum) {
		return r.log().Synced() > appended.LastOffset, nil
	}
	return state.HighWatermark() > appended.LastOffset, nil
}

// afterLeading decides on an append whose leader has stepped down with err. The only replica keeps
// its synced records, as when a single node stops. An error would make the producer store them twice.
func (r *Replica) afterLeading(appended partition.AppendResult, err error) (bool, error) {
	r.writer.Lock()
	defer r.writer.Unlock()
	if r.Gone() == nil && r.writer.state.OnlyReplica() && r.log().Synced() > appended.LastOffset {
		return true, nil
	}
	return false, err
}

// EnoughHave reports whether min.insync.replicas members of the ISR have a synced append.
func (r *Replica) EnoughHave(appended partition.AppendResult) bool {
	r.writer.Lock()
	defer r.writer.Unlock()
	return r.writer.state.EnoughHave(appended.LastOffset+1, r.config.Load().MinInSyncReplicas)
}

// RemoveSlowFollowers has the controller remove the followers that lack a synced append from the ISR,
// if EnoughHave it. It does not wait, and does nothing while another change of the ISR is pending.
func (r *Replica) RemoveSlowFollowers(appended partition.AppendResult) {
	r.writer.Lock()
	s, state := r.set, r.writer.state
	p := state.ProposeWithoutSlow(appended.LastOffset+1, r.config.Load().MinInSyncReplicas, s.LagClockMs(), s.lagTimeMaxMs.Load(), s.brokerEpoch())
	if p != nil {
		r.logger().Info("shrinking ISR: followers delay a write with acks=1",
			zap.Any("isr", state.Registration().ISR), zap.Any("proposed_isr", p.ISR), zap.Int64("offset", appended.LastOffset))
	}
	r.advanceLocked(r.config.Load(), r.set.options.NowMs()) // it may have waited for a follower outside the ISR
	r.writer.Unlock()
	r.propose(p)
	r.changed()
}
