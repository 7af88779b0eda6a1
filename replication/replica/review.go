package replica

import (
	"slices"

	"go.uber.org/zap"

	"sluice/replication/internal/withhold"
	"sluice/replication/metadata"
	"sluice/replication/partition"
)

// This file carries out package withhold's decisions for a suspect replica.

// maxUnverifiedWaitMs bounds how long a log with no sign of loss waits for its peers to report.
const maxUnverifiedWaitMs = 5000

// review advances a suspect replica, and reports whether it has started to lead.
func (r *Replica) review(nowMs int64) (leads bool) {
	if r.suspect.Load() == nil {
		return false
	}
	r.writer.Lock()
	s := r.suspect.Load() // again: another review may have ended the suspicion
	if s == nil || s.partition == nil || r.Gone() != nil {
		r.writer.Unlock()
		return false
	}
	var err error
	if s.partition.Leader == r.set.options.NodeID {
		err = r.reviewElectedLocked(s, nowMs)
	} else {
		err = r.reviewFollowerLocked(s, nowMs)
	}
	leads = r.writer.state.Leads()
	r.writer.Unlock()

	// A failing directory and the listeners both take the write lock, so the rest runs without it.
	if err != nil {
		_ = r.check(err) // logs it; the next review retries
	}
	r.set.assigner.check(r)
	if leads {
		r.changed()
	}
	return leads
}

func (r *Replica) reviewFollowerLocked(s *suspect, nowMs int64) error {
	if s.partition.Leader == metadata.NoBroker {
		view := r.viewLocked(s, nowMs)
		hasWaited := s.retryMs > 0 // until then, its peers may just be starting too
		s.steppedDown.Store(view.Blocked() || nowMs < s.retryMs || hasWaited && view.Alone())
		return nil
	}
	s.steppedDown.Store(s.unearnedISR)
	// A new leader's high watermark can lag, so reaching it does not justify a place in the ELR.
	if !s.caughtUp || s.unearnedISR || slices.Contains(s.partition.ELR, r.set.options.NodeID) {
		return nil
	}
	if err := r.trustLocked(s); err != nil {
		return err
	}
	r.writer.mayLack = false
	if s.loss.Load().known() {
		r.logger().Info("log restored from the leader", zap.Int64("log_end_offset", r.LogEndOffset()))
	}
	return nil
}

func (r *Replica) reviewElectedLocked(s *suspect, nowMs int64) error {
	if !r.set.directoryOnline(s.partition, r.set.options.NodeID) {
		// Only an operator's unclean election picks a replica whose directory is offline.
		return r.leadLocked(s, nowMs)
	}
	if s.steppedDown.Load() || r.writer.state.Proposing() {
		return nil // the controller has yet to act on the last decision
	}
	view := r.viewLocked(s, nowMs)
	if witness := view.Refuter(); witness != partition.NoBroker {
		return r.noteRefutedLocked(s, witness)
	}
	action, successor := view.Decide()
	switch action {
	case withhold.Wait:
	case withhold.Lead:
		return r.leadLocked(s, nowMs)
	case withhold.Nominate:
		theirs := s.reports[successor]
		r.logger().Warn("handing leadership to a replica with a more complete log",
			zap.Int32("successor", int32(successor)), zap.Int64("log_end_offset", view.Log.LogEndOffset),
			zap.Int64("successor_log_end_offset", theirs.log.LogEndOffset))
		s.vouched.Store(false)
		// The successor's election looks clean, although its log may be short too.
		r.reportLossLocked(s.partition, theirs.log)
		proposal := r.writer.state.ProposeSuccessor(partition.ISRMember{Broker: successor, Epoch: theirs.brokerEpoch}, r.set.brokerEpoch())
		r.propose(proposal)
	case withhold.StepDown:
		r.logger().Warn("declining leadership: log may be incomplete", zap.String("reason", s.loss.Load().Reason))
		s.steppedDown.Store(true)
		if view.WaitedMs >= view.TimeoutMs {
			s.retryMs = nowMs + view.TimeoutMs // an operator can elect only while there is no leader
		}
	}
	return nil
}

// noteRefutedLocked turns a doubt into a known loss, on which the next review decides.
func (r *Replica) noteRefutedLocked(s *suspect, witness partition.BrokerID) error {
	next := r.writer.ledger
	next.loss = *s.loss.Load()
	next.add(withhold.Short, "%s lacks committed records that broker %d has: the disk is from a snapshot, or has lost synced data",
		r.directory().dir.PartitionPath(r.partition()), witness)
	r.logLoss(next.loss, false)
	s.loss.Store(&next.loss)
	s.vouched.Store(false)
	r.writer.mayLack = true
	return r.saveLedgerLocked(next)
}

func (r *Replica) viewLocked(s *suspect, nowMs int64) withhold.View {
	v := withhold.View{
		Doubt: s.loss.Load().Doubt, Log: r.Position(), CommittedEnd: r.committedEnd(),
		WaitedMs: nowMs - s.electedMs, TimeoutMs: r.set.lagTimeMaxMs.Load(),
		Vouched:   s.vouched.Load() && !s.partition.Recovering,
		MinInSync: r.set.image.Load().Minimum(s.partition, r.config.Load().MinInSyncReplicas),
	}
	if r.config.Load().UncleanElection {
		v.MinInSync = 1 // or an eligible replica would wait, where one that is out of sync leads
	}
	if v.Vouched { // an epoch without records says nothing about a peer's log
		v.Log = r.positionBefore(r.LogEndOffset())
	}
	if v.Doubt == withhold.Unverified {
		v.TimeoutMs = min(v.TimeoutMs, maxUnverifiedWaitMs)
	}
	for _, broker := range s.partition.Replicas {
		id := partition.BrokerID(broker)
		if id == r.set.nodeID() {
			continue
		}
		member, _ := r.set.member(id)
		theirs, reported := s.reports[id]
		current := theirs.brokerEpoch == member.Epoch || theirs.brokerEpoch == partition.AnyBrokerEpoch
		v.Peers = append(v.Peers, withhold.Peer{
			ID: id, Serving: member.Serves, InISR: r.writer.state.InSync(id),
			InELR: slices.Contains(s.partition.ELR, broker), Online: r.set.directoryOnline(s.partition, broker),
			Reported: reported && current && member.Serves, Log: theirs.log, History: theirs.history,
		})
	}
	return v
}

// committedEnd returns the end of the committed records that the log has. The high watermark can lie in
// a gap, and a start raises it over missing first segments. It would then rule out a peer that has
// committed records of the gap, in favor of records that were never committed.
func (r *Replica) committedEnd() int64 {
	highWatermark := r.HighWatermark()
	if gap, ok := r.gapOffset(); ok && (r.holdsDiscarded() || highWatermark <= r.log().GapEnd(gap)) {
		return min(highWatermark, gap)
	}
	return highWatermark
}

// leadLocked accepts the log as it is and starts to lead in the current epoch.
func (r *Replica) leadLocked(s *suspect, nowMs int64) error {
	// Until then the ledger keeps the loss, so a restart cannot omit the precaution.
	if ready := r.set.options.BeforeLoss[r.topic]; ready != nil && s.loss.Load().known() && !ready() {
		return nil
	}
	if r.holdsDiscarded() {
		if err := r.dropLaterEpochsLocked(s.partition.LeaderEpoch); err != nil {
			return err
		}
	}
	// The acceptance is durable first. Otherwise a restart would put records in doubt that
	// followers and consumers have built on since.
	lost := r.Incomplete()
	if err := r.trustLocked(s); err != nil {
		return err
	}
	end, epoch := r.LogEndOffset(), s.partition.LeaderEpoch
	if lost != nil {
		r.logger().Error("leading with an incomplete log: no available replica has more",
			zap.Int64("log_end_offset", end), zap.Error(lost))
	}
	r.writer.state.AssumeLeadership(end, nowMs)
	r.log().AssignEpochStart(epoch, end)
	r.takeOverLocked(s.partition)
	r.reportRecoveredLocked(s.partition)
	r.advanceLocked(r.config.Load(), nowMs)
	// Readers take no lock, so the role is published after the epoch and the high watermark.
	r.role.Store(&role{leader: r.set.nodeID(), leaderEpoch: epoch, epochStartOffset: end})
	return nil
}

// trustLocked ends the suspicion, on disk too.
func (r *Replica) trustLocked(s *suspect) error {
	// Checkpoints beyond the log's end would be evidence of the same loss at the next start, so
	// they are lowered while the ledger still records it.
	if r.writer.ledger.Doubt > withhold.None {
		if err := r.set.checkpointer.lower(r); err != nil {
			return err
		}
	}
	if err := r.settleLocked(*s.loss.Load()); err != nil {
		return err
	}
	r.suspect.Store(nil)
	return nil
}
