package replica

import (
	"errors"
	"slices"
	"sync/atomic"

	"go.uber.org/zap"

	"sluice/protocol/ext/losswire"
	"sluice/protocol/record"
	"sluice/replication/internal/withhold"
	"sluice/replication/metadata"
	"sluice/replication/partition"
	"sluice/storage/vfs"
)

// suspect is the state of a replica whose log may lack committed records; package withhold
// describes the protocol. A replica becomes suspect only when its log is opened. It is trusted
// again once it has caught up with a leader, has the best log, or is elected by the operator.
//
// The goroutine that applies metadata, the handlers of followers' Fetch requests, the fetcher and
// the periodic review all change it, each under the replica's write lock. The atomic fields are
// also read without that lock.
type suspect struct {
	// loss is never nil, and its Doubt is never None. A truncation replaces it to clear GapOffset.
	loss atomic.Pointer[loss]
	// steppedDown makes the assigner report metadata.DirectoryLost, so that the replica is not
	// elected. The review sets it when the replica declines leadership, and clears it when the
	// replica has left the ISR or, without a leader, can stand for election again.
	steppedDown atomic.Bool
	// vouched is withhold.View.Vouched, and keeps the replica in the ELR when it stands for election
	// again. The audit sets it. A known loss clears it, and so does a nomination, or a successor that
	// declines would be nominated for ever.
	vouched atomic.Bool

	// partition is the last registration, and nil before the first.
	partition *metadata.Partition
	// electedMs is when the current leader epoch was registered. The wait for peers starts then.
	electedMs int64
	// retryMs is when the replica stands for election again. It is set when that wait times out.
	retryMs int64
	// reports holds the followers' latest Fetch requests. A new leader epoch clears it.
	reports map[partition.BrokerID]report
	// unearnedISR is true while the replica is in the ISR because it was elected, not because a
	// leader saw it catch up. An election sets it, and leaving the ISR clears it.
	unearnedISR bool
	// caughtUp is set by a fetch that reaches the leader's high watermark. A new leader epoch
	// clears it.
	caughtUp bool
}

// report is what a follower's Fetch request revealed.
type report struct {
	brokerEpoch partition.BrokerEpoch
	log         partition.Position
	history     *losswire.History // nil if the follower has sent none
}

// Incomplete returns an error that names the file if the log is known to lack records and has not
// been restored from another replica yet.
func (r *Replica) Incomplete() error {
	if s := r.suspect.Load(); s != nil {
		if l := s.loss.Load(); l.known() {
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

// isOnlyLastLeader reports whether the controller may elect this replica as the last leader although it has
// taken it out of the ISR and the ELR. Other members of the ELR make no difference: they can drop out later.
func (r *Replica) isOnlyLastLeader() bool {
	p, ok := r.metadata()
	self := r.set.options.NodeID
	return ok && slices.Contains(p.LastKnownELR, self) && !slices.Contains(slices.Concat(p.ISR, p.ELR), self)
}

// lastResort is isOnlyLastLeader for a partition that has other replicas.
func (r *Replica) lastResort() bool {
	p, ok := r.metadata()
	return ok && len(p.Replicas) > 1 && r.isOnlyLastLeader()
}

// distrust acts on the audit of a log that was just opened. It runs before the replica is published
// and its checkpoints are lowered, so a known loss is durable before its evidence is gone.
func (r *Replica) distrust(f findings) error {
	r.writer.Lock()
	defer r.writer.Unlock()
	r.writer.ledger = f.stored
	p, ok := r.metadata()
	if !ok {
		return nil
	}
	alone := len(p.Replicas) == 1
	f.current = f.current.withoutForeign(r.LogStartOffset(), r.LogEndOffset(), alone)
	l := f.current.loss
	needsOperator := alone && l.Doubt == withhold.Damaged
	needsPrecaution := l.known() && r.set.options.BeforeLoss[r.topic] != nil
	withholds := l.Doubt > withhold.None && r.set.canResign() && (!alone || needsOperator || needsPrecaution)
	if !withholds {
		return r.continueWithLocked(f)
	}
	// An unverified log costs no write here: a kill is evidence again, and saveDoubt covers a stop.
	next := f.withoutNewLoss(r.LogEndOffset())
	if l.known() {
		if !alone || needsOperator { // leadLocked logs the rest
			r.logLoss(l, alone)
		}
		if err := r.syncPartitionDir(); err != nil {
			return err
		}
		next = f.current
	}
	if err := r.saveLedgerLocked(next); err != nil {
		return err
	}
	s := &suspect{reports: map[partition.BrokerID]report{}}
	s.loss.Store(&l)
	s.vouched.Store(!r.writer.mayLack && l.GapOffset == nil)
	r.suspect.Store(s)
	r.set.suspects.add(r)
	return nil
}

// continueWithLocked trusts a log at once: it is complete, or no other replica can be asked.
func (r *Replica) continueWithLocked(f findings) error {
	l := f.current.loss
	var err error
	switch {
	case l.known():
		// The gaps stay unaccepted, so that a later start can still fetch them from a peer.
		r.logger().Error("log has lost records; continuing with the rest", zap.String("reason", l.Reason))
		err = r.saveLedgerLocked(f.withoutNewLoss(r.LogEndOffset()))
	case l.GapOffset != nil:
		r.logger().Warn("log has gaps that an earlier release accepted", zap.Int64("first_missing_offset", *l.GapOffset))
		err = r.settleLocked(l)
	default:
		err = r.saveLedgerLocked(f.current.settled(nil))
	}
	if vfs.Passing(err) {
		return nil // retention must be able to free the disk; the next start writes the ledger
	}
	return err
}

func (r *Replica) logLoss(l loss, alone bool) {
	message := "log has lost records; it will not lead while another replica has more"
	if alone {
		message = "log has lost records and has no other replica; partition is offline"
	}
	r.logger().Error(message, zap.String("reason", l.Reason), zap.String("next_step", r.advice(alone)))
}

func (r *Replica) advice(alone bool) string {
	accept := "accept the loss with `sluice cluster elect " + r.topic + " --unclean`"
	if alone {
		return "stop the broker and replace the partition directory with a backup, or " + accept
	}
	return "start all other replicas; if one is permanently lost and the partition has no leader, " + accept
}

// registerLocked takes a new registration of the partition. The caller holds the replica's write lock.
func (s *suspect) registerLocked(p *metadata.Partition, self metadata.BrokerID, nowMs int64) {
	if s.partition == nil || p.LeaderEpoch != s.partition.LeaderEpoch {
		clear(s.reports)
		s.electedMs = nowMs
		s.caughtUp = false
	}
	s.partition = p
	switch {
	case p.Leader == self:
		s.unearnedISR = true
	case !slices.Contains(p.ISR, self):
		s.unearnedISR = false
	}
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
	}, f.History}
}

// History returns what a follower tells a new leader about its log.
func (r *Replica) History() losswire.History {
	at := r.Position()
	h := losswire.History{HighWatermark: at.HighWatermark, CommittedEpoch: r.positionBefore(at.HighWatermark).LastEpoch}
	epochs := r.log().Epochs()
	for _, e := range epochs[max(0, len(epochs)-losswire.MaxEpochs):] {
		h.Epochs = append(h.Epochs, losswire.EpochStart{Epoch: e.Epoch, Offset: e.StartOffset})
	}
	return h
}

// isVouched reports whether the replica is a suspect only because of a crash that should have lost nothing.
func (r *Replica) isVouched() bool {
	s := r.suspect.Load()
	return s != nil && s.vouched.Load()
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
