package coordhost

import (
	"maps"

	"go.uber.org/zap"

	"sluice/broker/afterloss"
	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/machine"
	"sluice/internal/assert"
	"sluice/protocol/ext/losswire"
	"sluice/protocol/record"
)

// maxRegexJobs limits the goroutines that match regexes at any moment.
const maxRegexJobs = 2

// regexStepsPerTurn is the number of topic names a job matches before waiting jobs get a turn.
const regexStepsPerTurn = 64

// outside carries out a machine's request. It runs on the partition's goroutine and does not block.
func (g *Groups) outside(partition int32, _ record.LeaderEpoch, request any) {
	switch r := request.(type) {
	case group.Rebalance:
		g.reportRebalance(r)
	case losswire.StaleOffset:
		afterloss.LogStale(g.log, r)
	case *group.RegexJob:
		g.regexJobs.Go(func() { g.resolveRegexes(partition, r) })
	default:
		assert.That(false, "group machine requested a %T", request)
	}
}

func (g *Groups) reportRebalance(r group.Rebalance) {
	g.mu.Lock()
	g.rebalances[r.Type]++
	g.mu.Unlock()
	g.rebalanced(r)

	fields := []zap.Field{
		zap.String("group", r.Group), zap.String("type", r.Type), zap.String("cause", r.Cause),
		zap.Int32("epoch", r.Epoch), zap.Int("members", r.Members),
	}
	if r.MemberID != "" {
		fields = append(fields, zap.String("member_id", r.MemberID))
	}
	if r.Reason != "" {
		fields = append(fields, zap.String("client_reason", r.Reason))
	}
	g.log.Info("rebalancing group", fields...)
}

// Rebalances yields the number of rebalances since the start, by group type.
func (g *Groups) Rebalances(yield func(groupType string, n int64) bool) {
	g.mu.Lock()
	counts := maps.Clone(g.rebalances)
	g.mu.Unlock()
	maps.All(counts)(yield)
}

func (g *Groups) resolveRegexes(partition int32, job *group.RegexJob) {
	g.regexTurns <- struct{}{}
	steps := 0
	finished := job.Run(func() bool {
		if steps++; steps%regexStepsPerTurn == 0 {
			<-g.regexTurns
			g.regexTurns <- struct{}{}
		}
		return !g.closed.Load()
	})
	<-g.regexTurns
	if !finished {
		return
	}
	g.Report(partition, func(m *group.Machine, nowMs int64) (machine.Effects, error) {
		return m.RegexesResolved(nowMs, job), nil
	}, func(err error) {
		if err != nil && !g.closed.Load() {
			g.log.Warn("failed to store the topics that match a group's regex; its coordinator will retry",
				zap.String("group", job.Group()), zap.Error(err))
		}
	})
}
