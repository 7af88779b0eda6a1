package pull

// A truncation that removes records syncs its log, and a former leader may have some to remove in each
// partition. No other partition is fetched meanwhile, so those of one response run together.

import (
	"sluice/protocol/record"
	"sluice/replication/internal/removal"
	"sluice/replication/partition"
)

// truncateFunc is a Log's Truncate or StartAt.
type truncateFunc func(leaderEpoch record.LeaderEpoch, offset int64) (partition.Position, error)

// truncation is a call that a response has asked for, and then its result.
type truncation struct {
	part   *part
	call   truncateFunc
	offset int64
	at     partition.Position
	err    error
}

// diverged truncates the log towards its common prefix with the leader's. end is the end of the
// leader's largest epoch at or below the follower's last epoch. If the follower lacks that epoch,
// the next fetch narrows it further (KIP-279, KIP-595).
func (p *Plan) diverged(one *part, end partition.EpochEnd) {
	if end == removal.StartOver {
		p.truncateLater(one, func(epoch record.LeaderEpoch, _ int64) (partition.Position, error) { return one.Log.StartOver(epoch) }, 0)
		return
	}
	own, at := one.Log.LocalEpochEnd(end.LeaderEpoch), one.Log.Position()
	to := min(own.EndOffset, at.LogEndOffset)
	switch own.LeaderEpoch {
	case end.LeaderEpoch:
		to = min(to, end.EndOffset)
	case record.NoLeaderEpoch: // all local records are from later epochs that the leader lacks
		to = min(at.LogStartOffset, end.EndOffset)
	}
	p.truncateLater(one, one.Log.Truncate, to)
}

func (p *Plan) truncateLater(one *part, call truncateFunc, offset int64) {
	p.truncations = append(p.truncations, truncation{part: one, call: call, offset: offset})
}

func (p *Plan) runTruncations(nowMs int64) {
	due := p.truncations
	if len(due) == 0 {
		return
	}
	p.truncations = nil
	p.settings.Together(len(due), func(i int) {
		t := &due[i]
		t.at, t.err = t.call(t.part.LeaderEpoch, t.offset)
	})
	for _, t := range due {
		if p.parts[t.part.Key] == t.part { // a malformed response can name a partition twice
			p.truncated(t.part, t.at, t.err, nowMs)
		}
	}
}

func (p *Plan) truncated(one *part, at partition.Position, err error, nowMs int64) {
	if err != nil {
		p.handleLogError(one, "truncate", err, nowMs)
		return
	}
	one.state = fetching
	one.moved(at)
	p.change(one)
}

// inOrder is the default of Settings.Together.
func inOrder(n int, do func(i int)) {
	for i := range n {
		do(i)
	}
}
