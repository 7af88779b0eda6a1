package replica

// New records get the offsets of lost ones, to which groups may still refer. Only a replica knows that its
// log may have lost some, and only the controller that it was out of sync. This file passes both on to
// package afterloss. No other change of leader is reported, because a false alarm can repeat records.

import (
	"sluice/protocol/ext/losswire"
	"sluice/replication/lastrun"
	"sluice/replication/metadata"
	"sluice/replication/partition"
)

// mayLackAfter reports whether a log that was just audited may have lost acknowledged records. A crash
// alone loses none that were synced.
func (r *Replica) mayLackAfter(f findings, rule lastrun.Rule) bool {
	// The audit lets a single replica from a cold backup pass, since no other can have more.
	fromBackup := rule.Eligible && r.isOnlyLastLeader()
	return rule.Loses || f.current.known() || f.stored.Unreported || fromBackup
}

// isElected reports whether the metadata names this broker as the leader.
func (r *Replica) isElected() bool {
	p, ok := r.metadata()
	return ok && p.Leader == r.set.options.NodeID
}

// takeOverLocked begins a leader epoch. It precedes the publication of the role, or a commit of new
// records could be older than the takeover.
func (r *Replica) takeOverLocked(p *metadata.Partition) {
	r.reportLossLocked(p, r.positionBefore(r.LogEndOffset()))
	r.writer.mayLack = false
}

// reportLossLocked reports the log with which the partition continues, if records may be lost.
func (r *Replica) reportLossLocked(p *metadata.Partition, log partition.Position) {
	mayHaveLost := (r.writer.mayLack || p.Recovering) && p.LeaderEpoch > 0 // epoch 0 has had no earlier log
	if report := r.set.options.AfterLoss; report != nil && mayHaveLost {
		report(r.topic, r.topicID, losswire.Takeover{
			Partition: r.index, EndOffset: log.LogEndOffset, LastEpoch: max(log.LastEpoch, 0), LeaderEpoch: p.LeaderEpoch,
		})
	}
}

// reportRecoveredLocked has the controller clear its mark of an unclean election. Without followers
// nothing else would, and each later leader epoch would look like a loss.
func (r *Replica) reportRecoveredLocked(p *metadata.Partition) {
	if p.Recovering && r.writer.state.Leads() {
		r.propose(r.writer.state.ProposeRecovered(r.set.brokerEpoch()))
	}
}
