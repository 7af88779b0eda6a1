package replica

import (
	"errors"
	"slices"
	"sync/atomic"

	"go.uber.org/zap"

	"sluice/protocol/record"
	"sluice/replication/internal/recovery"
	"sluice/replication/metadata"
	"sluice/replication/partition"
)

// suspect is the state of a replica whose log may lack committed records; package recovery
// describes the protocol. A replica becomes suspect only when its log is opened. It is trusted
// again once it has caught up with a leader, has the best log, or is elected by the operator.
//
// The replica's write lock guards the fields that are not atomic, and all changes.
type suspect struct {
	loss        atomic.Pointer[loss]
	steppedDown atomic.Bool // the replica is to be assigned to metadata.DirectoryLost

	partition *metadata.Partition // as last registered
	electedMs int64               // when the current leader epoch was registered
	retryMs   int64               // when a replica that timed out stands for election again
	reports   map[partition.BrokerID]report
	// unearnedISR is set while the replica is in the ISR because it was elected, not because a
	// leader saw it catch up.
	unearnedISR bool
	caughtUp    bool // it has reached the high watermark of the current leader
}

// report is what a follower's Fetch request revealed.
type report struct {
	brokerEpoch partition.BrokerEpoch
	log         partition.Position
}

// maxUnverifiedWaitMs bounds how long a log with no sign of loss waits for its peers to report.
const maxUnverifiedWaitMs = 5000

// Incomplete returns an error that names the file if the log is known to lack records and has not
// been restored from another replica yet.
func (r *Replica) Incomplete() error {
	if s := r.suspect.Load(); s != nil {
		if l := s.loss.Load(); l.Doubt > recovery.Unverified {
			return errors.New(l.Reason)
		}
	}
	return nil
}

// gapOffset returns the first missing offset of a log that has records after it.
func (r *Replica) gapOffset() (offset int64, ok bool) {
	if s := r.suspect.Load(); s != nil {
		if gap := s.loss.Load().GapOffset; gap != nil {
			return *gap, true
		}
	}
	return 0, false
}

// electable reports whether the replica is in the ISR or the ELR, or is the last known leader.
func (r *Replica) electable() bool {
	p, ok := r.metadata()
	return ok && slices.Contains(slices.Concat(p.ISR, p.ELR, p.LastKnownELR), r.set.options.NodeID)
}

// distrust acts on the audit of a log that was just opened.
func (r *Replica) distrust(l loss) error {
	p, ok := r.metadata()
	if !ok || l.Doubt == recovery.None {
		return nil
	}
	alone, known := len(p.Replicas) == 1, l.Doubt > recovery.Unverified
	if !r.set.canResign() || alone && l.Doubt < recovery.Damaged {
		if known {
			r.logger().Error("log has lost records; continuing with the rest", zap.String("reason", l.Reason))
		}
		return nil
	}
	if known {
		message := "log has lost records; it will not lead while another replica has more"
		if alone {
			message = "log has lost records and has no other replica; partition is offline"
		}
		r.logger().Error(message, zap.String("reason", l.Reason), zap.String("next_step", r.advice(alone)))
		if err := errors.Join(r.syncPartitionDir(), r.saveLoss(l)); err != nil {
			return err
		}
		l.saved = true
	}
	s := &suspect{reports: map[partition.BrokerID]report{}}
	s.loss.Store(&l)
	r.suspect.Store(s)
	r.set.suspects.add(r)
	return nil
}

func (r *Replica) advice(alone bool) string {
	accept := "accept the loss with `sluice cluster elect " + r.topic + " --unclean`"
	if alone {
		return "stop the broker and replace the partition directory with a backup, or " + accept
	}
	return "start all other replicas; if one is permanently lost and the partition has no leader, " + accept
}

func (r *Replica) saveLoss(l loss) error {
	return l.save(r.set.options.FS, r.directory().dir.PartitionPath(r.partition()))
}

// saveDoubt keeps a clean shutdown from vouching for a log that is still unverified.
func (r *Replica) saveDoubt() error {
	if s := r.suspect.Load(); s != nil && !s.loss.Load().saved {
		return r.saveLoss(*s.loss.Load())
	}
	return nil
}

// register takes a new registration of the partition.
func (s *suspect) register(p *metadata.Partition, self metadata.BrokerID, nowMs int64) {
	if s.partition == nil || p.LeaderEpoch != s.partition.LeaderEpoch {
		clear(s.reports)
		s.electedMs, s.caughtUp = nowMs, false
	}
	s.partition = p
	s.unearnedISR = p.Leader == self || s.unearnedISR && slices.Contains(p.ISR, self)
}

// noteFollower records the position in a Fetch request that the replica refuses to serve.
func (r *Replica) noteFollower(q partition.ReadQuery) {
	s := r.suspect.Load()
	if s == nil {
		return
	}
	r.writer.Lock()
	defer r.writer.Unlock()
	f, p := q.Follower, s.partition
	if p == nil || q.LeaderEpoch != p.LeaderEpoch || !slices.Contains(p.Replicas, metadata.BrokerID(f.Broker)) {
		return
	}
	s.reports[f.Broker] = report{f.BrokerEpoch, partition.Position{
		LogStartOffset: f.LogStartOffset, LogEndOffset: f.FetchOffset, LastEpoch: q.LastFetchedEpoch,
	}}
}

// review advances a suspect replica, and reports whether it has started to lead.
func (r *Replica) review(nowMs int64) (leads bool) {
	if r.suspect.Load() == nil {
		return false
	}
	r.writer.Lock()
	s := r.suspect.Load()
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
		s.steppedDown.Store(r.viewLocked(s, nowMs).Blocked() || nowMs < s.retryMs)
		return nil
	}
	s.steppedDown.Store(s.unearnedISR)
	// A new leader's high watermark can lag, so reaching it does not justify a place in the ELR.
	if !s.caughtUp || s.unearnedISR || slices.Contains(s.partition.ELR, r.set.options.NodeID) {
		return nil
	}
	incomplete := r.Incomplete() != nil
	if err := r.trustLocked(s); err != nil {
		return err
	}
	if incomplete {
		r.logger().Info("log restored from the leader", zap.Int64("log_end_offset", r.LogEndOffset()))
	}
	return nil
}

func (r *Replica) reviewElectedLocked(s *suspect, nowMs int64) error {
	if !r.set.directoryOnline(s.partition, r.set.options.NodeID) {
		// Only an operator's unclean election picks a replica whose directory is offline.
		return r.leadLocked(s, nowMs)
	}
	state := r.writer.state
	if s.steppedDown.Load() || state.Proposing() {
		return nil
	}
	view := r.viewLocked(s, nowMs)
	switch action, successor := view.Decide(); action {
	case recovery.Wait:
	case recovery.Lead:
		return r.leadLocked(s, nowMs)
	case recovery.Nominate:
		theirs := s.reports[successor]
		r.logger().Warn("handing leadership to a replica with a more complete log",
			zap.Int32("successor", int32(successor)), zap.Int64("log_end_offset", view.Log.LogEndOffset),
			zap.Int64("successor_log_end_offset", theirs.log.LogEndOffset))
		r.propose(state.ProposeSuccessor(partition.ISRMember{Broker: successor, Epoch: theirs.brokerEpoch}, r.set.brokerEpoch()))
	case recovery.StepDown:
		r.logger().Warn("declining leadership: log may be incomplete", zap.String("reason", s.loss.Load().Reason))
		s.steppedDown.Store(true)
		if view.WaitedMs >= view.TimeoutMs {
			s.retryMs = nowMs + view.TimeoutMs // an operator can elect only while there is no leader
		}
	}
	return nil
}

func (r *Replica) viewLocked(s *suspect, nowMs int64) recovery.View {
	v := recovery.View{
		Doubt: s.loss.Load().Doubt, Log: r.Position(), CommittedEnd: r.HighWatermark(),
		WaitedMs: nowMs - s.electedMs, TimeoutMs: r.set.lagTimeMaxMs.Load(),
	}
	if v.Doubt == recovery.Unverified {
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
		v.Peers = append(v.Peers, recovery.Peer{
			ID: id, Serving: member.Serves, InISR: r.writer.state.InSync(id),
			Eligible: member.Serves && slices.Contains(s.partition.ELR, broker) && r.set.directoryOnline(s.partition, broker),
			Reported: reported && current && member.Serves, Log: theirs.log,
		})
	}
	return v
}

// leadLocked accepts the log as it is and starts to lead in the current epoch.
func (r *Replica) leadLocked(s *suspect, nowMs int64) error {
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
	r.advanceLocked(r.config.Load(), nowMs)
	r.role.Store(&role{leader: r.set.nodeID(), leaderEpoch: epoch, epochStartOffset: end})
	return nil
}

// trustLocked ends the suspicion, on disk too.
func (r *Replica) trustLocked(s *suspect) error {
	if l := s.loss.Load(); l.saved {
		rest := loss{AcceptedTo: l.AcceptedTo}
		if l.GapOffset != nil {
			rest.AcceptedTo = r.LogEndOffset()
		}
		if err := r.set.checkpointer.lower(r); err != nil {
			return err
		}
		if err := r.saveLoss(rest); err != nil {
			return err
		}
	}
	r.suspect.Store(nil)
	return nil
}

// closeGapLocked records that a truncation has removed the gap and everything after it.
func (r *Replica) closeGapLocked() error {
	if _, ok := r.gapOffset(); !ok {
		return nil
	}
	s := r.suspect.Load()
	l := *s.loss.Load()
	l.GapOffset = nil
	s.loss.Store(&l)
	return r.saveLoss(l)
}

// positionBefore returns the position that the log would have if it ended at offset.
func (r *Replica) positionBefore(offset int64) partition.Position {
	at := partition.Position{
		LogStartOffset: min(r.LogStartOffset(), offset), LogEndOffset: offset,
		HighWatermark: min(r.HighWatermark(), offset), LastEpoch: record.NoLeaderEpoch,
	}
	if offset > at.LogStartOffset {
		at.LastEpoch = r.log().EpochForOffset(offset - 1)
	}
	return at
}
