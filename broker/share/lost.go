package share

// What a leader does if its log, or the share coordinator's, has lost records. Package afterloss lists
// all such repairs.

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"sluice/broker/afterloss"
	"sluice/broker/backend"
	"sluice/broker/coordinator/sharestate"
	"sluice/protocol/record"
	"sluice/replication/partition"
)

// LostFrom returns the offset from which a saved state can refer only to records that the log has
// lost, or sharestate.NothingLost. An administrator's reset has no LogEpoch, and is never doubted.
func LostFrom(replica backend.Replica, leaderEpoch record.LeaderEpoch, saved sharestate.State) (int64, error) {
	if saved.LogEpoch == nil || *saved.LogEpoch >= int32(leaderEpoch) {
		return sharestate.NothingLost, nil
	}
	end, err := replica.EndOffsetForEpoch(leaderEpoch, record.LeaderEpoch(*saved.LogEpoch))
	if err != nil || end.EndOffset < 0 {
		return sharestate.NothingLost, replicaError(err)
	}
	return end.EndOffset, nil
}

// lacksLogEpoch reports whether a state should be saved although it has not changed, so that the next
// leader can check it. That is so after a reset to an offset which the log has reached.
func (p *sharePartition) lacksLogEpoch(saved sharestate.State) bool {
	if saved.LogEpoch != nil || saved.StartOffset <= 0 {
		return false
	}
	end, err := p.replica.Readable(partition.ReadQuery{LeaderEpoch: p.leaderEpoch, Isolation: partition.ReadLogEnd})
	return err == nil && !sharestate.Reaches(saved, end)
}

// readState reads the saved state, which also fences earlier leaders. It initializes the state again
// if the share coordinator has lost it: the group coordinator does so only once.
func (p *sharePartition) readState() (sharestate.State, error) {
	l := p.leader
	read := sharestate.Request{Op: sharestate.Read, Key: p.key, LeaderEpoch: int32(p.leaderEpoch)}
	saved, err := l.State.Do(p.ctx, read)
	if !errors.Is(err, kerr.InvalidRequest) {
		return saved, err
	}
	// Otherwise a fetch could start a group that has never subscribed, or bring back a deleted state.
	if !afterloss.IsInitialized(p.ctx, l.State.Brokers, l.Image(), p.key) {
		return saved, err
	}
	start, err := p.startAfterLostState()
	if err != nil {
		return saved, err
	}
	// Any state that has appeared since the read has a higher state epoch, and fences this request.
	_, err = l.State.Do(p.ctx, sharestate.Request{Op: sharestate.Initialize, Key: p.key, StartOffset: start})
	if err == nil {
		p.logger().Warn("the share coordinator has lost the group's state; starting again", zap.Int64("start_offset", start))
	} else if !errors.Is(err, kerr.FencedStateEpoch) {
		return saved, err
	}
	return l.State.Do(p.ctx, read)
}

// startAfterLostState returns a start offset that skips no record of this leader's epoch.
func (p *sharePartition) startAfterLostState() (int64, error) {
	l := p.leader
	start, err := afterloss.EpochStart(p.replica, p.leaderEpoch)
	// By default, a queue on a topic of another name does not run the records from before its creation.
	if err != nil || l.QueueSettings(p.key.Group) != nil && p.topic != p.key.Group {
		return start, replicaError(err)
	}
	reset, err := offsetAt(p.replica, p.leaderEpoch, l.Settings(p.key.Group).ResetTimestamp(l.logNowMs()))
	return min(start, reset), err
}
