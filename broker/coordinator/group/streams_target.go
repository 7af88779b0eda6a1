package group

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"sluice/broker/coordinator/internal/streams"
	"sluice/protocol/logrecord"
)

// The events that start a rebalance only in a streams group.
const (
	memberChanged         = "member metadata changed"
	topologyTopicsChanged = "topics of the topology changed"
	assignorConfigChanged = "assignment configs changed"
)

// advanceEpoch bumps the group epoch if why names an event or the assignor's other inputs changed.
func (g *streamsGroup) advanceEpoch(o *op, cfg *StreamsConfig, why cause) {
	next := g.current
	next.MetadataHash, next.ValidatedTopologyEpoch = g.topology.hash, g.topology.epoch
	if g.topology.layout.Problem != nil {
		next.ValidatedTopologyEpoch = logrecord.NoTopologyEpoch
	}
	next.AssignmentConfigs = []logrecord.KeyValue{{Key: "num.standby.replicas", Value: strconv.Itoa(cfg.StandbyReplicas)}}
	if len(cfg.RackAwareTags) > 0 {
		next.AssignmentConfigs = append(next.AssignmentConfigs,
			logrecord.KeyValue{Key: "rack.aware.assignment.tags", Value: strings.Join(cfg.RackAwareTags, ",")})
	}
	switch {
	case why.event != "":
	case next.MetadataHash != g.current.MetadataHash, next.ValidatedTopologyEpoch != g.current.ValidatedTopologyEpoch:
		why.event = topologyTopicsChanged
	case !slices.Equal(next.AssignmentConfigs, g.current.AssignmentConfigs):
		why.event = assignorConfigChanged
	default:
		return
	}
	g.bumpEpoch(o, next, why)
}

func (g *streamsGroup) bumpEpoch(o *op, next logrecord.StreamsGroupEpoch, why cause) {
	next.Epoch++
	o.write(g, logrecord.KeyStreamsGroupEpoch, "", &next)
	o.reportRebalance(g.id, next.Epoch, why)
}

// updateTarget runs the assignor if the target is stale, or returns the reason for waiting. While
// the topology cannot run, every member's target is empty.
func (g *streamsGroup) updateTarget(o *op, cfg *StreamsConfig) (delay *streams.Status) {
	switch {
	case g.initialDelay.Scheduled():
		return streams.Statusf(streams.AssignmentDelayed, "Assignment delayed due to the configured initial rebalance delay.")
	case g.target.Epoch >= g.current.Epoch:
		return nil
	case o.tooSoonToAssign(g.target, cfg.AssignmentIntervalMs, len(g.members)):
		return streams.Statusf(streams.AssignmentDelayed, "Assignment delayed due to the configured assignment interval.")
	}
	ids := sortedKeys(g.members)
	input := make([]streams.Member, len(ids))
	for i, id := range ids {
		m := g.members[id]
		input[i] = streams.Member{Process: m.ProcessID, Previous: g.targets[id], Offsets: m.offsets}
		for _, key := range cfg.RackAwareTags {
			value, _ := m.tag(key)
			input[i].Tags = append(input[i].Tags, value)
		}
	}
	for i, target := range streams.Assign(g.topology.layout.Subtopologies, input, cfg.StandbyReplicas) {
		if previous, ok := g.targets[ids[i]]; !ok || !maps.Equal(previous, target) {
			o.write(g, logrecord.KeyStreamsTargetAssignment, ids[i], target.Record())
		}
	}
	o.write(g, logrecord.KeyStreamsTargetEpoch, "", &logrecord.TargetEpoch{Epoch: g.current.Epoch, TimestampMs: o.nowMs})
	return nil
}

// endInitialDelay computes the first target assignment without waiting for a heartbeat.
func (g *streamsGroup) endInitialDelay(o *op) {
	if len(g.members) > 0 {
		cfg := new(o.env.Streams(g.id))
		g.advanceEpoch(o, cfg, cause{})
		g.updateTarget(o, cfg)
	}
}

// reconcile moves m one step towards its target and reports whether its assignment changed.
func (g *streamsGroup) reconcile(o *op, m *streamsMember, owned streams.Set) bool {
	if m.Reached(g.target.Epoch) {
		return false
	}
	before := m.Progress
	next := m.Next(g.targets[m.id], g.target.Epoch, owned, func(r streams.Replica) bool { return g.isBlocked(m, r) })
	if next.Equal(before) {
		return false
	}
	o.write(g, logrecord.KeyStreamsCurrentAssignment, m.id, next.Record())
	if revoke := &o.timeoutsOf(g, m.id).revoke; next.State == streams.Unrevoked {
		o.startTimer(revoke, m.RebalanceTimeoutMs)
	} else {
		o.stopTimer(revoke)
	}
	return !maps.Equal(before.Assigned, next.Assigned)
}

// isBlocked reports whether another member must release the task first. A task is active on one
// member at most. It is also on one member of each process at most: they share a state directory.
func (g *streamsGroup) isBlocked(m *streamsMember, r streams.Replica) bool {
	own := 0
	for _, role := range []streams.Role{streams.Active, streams.Standby, streams.Warmup} {
		if m.Holds(r.As(role)) {
			own++
		}
	}
	return g.hosted[hostedTask{r.Task, m.ProcessID}] > own || r.Role == streams.Active && g.active[r.Task] > 0 && !m.Holds(r)
}
