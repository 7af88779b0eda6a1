package replica

import (
	"sluice/protocol/record"
	"sluice/replication/commitkey"
	"sluice/replication/partition"
)

// This file decides when a leader may acknowledge an append.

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

// CommittedOrAlone is Committed for acks=1. Such an append waits for the followers too, or any change
// of leader could lose it. But it stays available: while the ISR is below its minimum or a follower
// is slow, the leader's own sync is enough.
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
	if state.AnswersAlone(r.config.Load().MinInSyncReplicas) {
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

// AnswerAlone ends the wait of acks=1 for the followers until they have caught up.
func (r *Replica) AnswerAlone() {
	r.writer.Lock()
	r.writer.state.FollowersAreSlow(r.log().Synced(), r.set.LagClockMs())
	r.writer.Unlock()
	r.set.options.Changed(commitkey.Of(r.serial))
}
