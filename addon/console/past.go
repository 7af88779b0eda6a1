package console

import (
	"context"
	"maps"
	"slices"

	"sluice/addon/console/history"
	"sluice/broker/peer/noderpc"
	"sluice/client/groups"
	"sluice/protocol/topicpartition"
)

// past is the brokers' histories on one grid.
type past struct {
	history.Query
	results     map[int32]history.Result
	unreachable []int32
	// merged has each series once. The brokers' counters are added; of any other value the highest
	// counts, since two brokers may both report a partition while it moves.
	merged map[history.Key][]int64
}

// past asks brokers for their history. The caller must have checked that the user may see it.
func (c *call) past(brokers []int32, q history.Query) past {
	type answered struct {
		grid history.Grid
		history.Result
	}
	timeless := q
	timeless.Last = 0
	all, unreachable := question[answered]{
		key: reportQuery{History: &timeless}.key(),
		ask: func(ctx context.Context, broker int32) (answered, error) {
			var r brokerReport
			err := c.node.Brokers.Sender(broker).CallJSON(ctx, noderpc.Report, reportQuery{History: &q}, &r)
			return answered{q.Grid, r.History}, err // empty from a release without a history
		},
	}.askSome(c, brokers)
	p := past{Query: q, results: map[int32]history.Result{}, unreachable: unreachable, merged: map[history.Key][]int64{}}
	for broker, a := range all {
		p.results[broker] = a.Result
		age := int((q.Last - a.grid.Last) / q.Step) // a late broker's response is on an earlier grid
		for _, s := range a.Series {
			p.merge(s.Key, s.Values[min(max(0, age), len(s.Values)):])
		}
	}
	return p
}

func (p past) merge(key history.Key, values []int64) {
	if p.merged[key] == nil {
		p.merged[key] = p.Unknowns()
	}
	for i, value := range values[:min(len(values), p.Count)] {
		if key.Metric.Counts() {
			p.merged[key][i] = history.Add(p.merged[key][i], value)
		} else {
			p.merged[key][i] = max(p.merged[key][i], value)
		}
	}
}

func (p past) value(key history.Key, i int) int64 {
	if values := p.merged[key]; values != nil {
		return values[i]
	}
	return history.Unknown
}

func (p past) incomplete() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(p.results)), func(r history.Result) bool { return r.Incomplete })
}

// groupPast returns the history of a group in those of its topics that the user may describe.
func (c *call) groupPast(g *groups.Group, topics []string, grid history.Grid) past {
	metrics := []history.Metric{history.LogStart, history.HighWatermark, history.Committed}
	if g.Type == groups.Share {
		metrics = []history.Metric{history.HighWatermark, history.ShareLag}
	}
	return c.past(c.brokers, history.Query{Grid: grid, Metrics: metrics, Topics: topics, Group: g.ID})
}

// positions returns where a group stood at a point of the grid, in the partitions for which that is
// known. It is empty for the time before the group's first commit, unless the group has none yet.
func (p past) positions(g *groups.Group, i int) map[topicpartition.Name]groups.Partition {
	positions := map[topicpartition.Name]groups.Partition{}
	if p.incomplete() || g.Type != groups.Share && !p.results[g.Coordinator.NodeID].Covers(p.At(i)) {
		return positions
	}
	commits, hasCommitted := false, false
	for key := range p.merged {
		place := topicpartition.Of(key.Topic, key.Index)
		at := func(m history.Metric, group string) int64 {
			return p.value(history.Key{Metric: m, Group: group, Topic: key.Topic, Index: key.Index}, i)
		}
		then := groups.Partition{
			Topic: key.Topic, Partition: key.Index, Committed: at(history.Committed, g.ID),
			Start: max(0, at(history.LogStart, "")), End: at(history.HighWatermark, ""), Lag: at(history.ShareLag, g.ID),
		}
		commits = commits || key.Metric == history.Committed
		hasCommitted = hasCommitted || then.Committed != groups.Unknown
		if then.End == history.Unknown && then.Committed > 0 { // its leader has no history; others are empty
			continue
		}
		then.End = max(0, then.End)
		if g.Type != groups.Share {
			then.Lag = then.Unread()
		}
		if then.Lag != groups.Unknown {
			positions[place] = then
		}
	}
	if commits && !hasCommitted {
		clear(positions)
	}
	return positions
}
