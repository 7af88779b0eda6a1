package report

import (
	"context"
	"maps"
	"slices"
	"time"

	"sluice/addon/console/call"
	"sluice/addon/console/history"
	"sluice/broker/peer/noderpc"
	"sluice/client/groups"
	"sluice/protocol/topicpartition"
)

// Past is the brokers' histories on one grid.
type Past struct {
	history.Query
	Results     map[int32]history.Result
	Unreachable []int32
	// Merged has each series once. The brokers' counters are added; of any other value the highest
	// counts, since two brokers may both report a partition while it moves.
	Merged map[history.Key][]int64
}

// ReadPast asks brokers for their history. The caller must have checked that the user may see it.
func ReadPast(c *call.Call, brokers []int32, q history.Query) Past {
	type answered struct {
		grid history.Grid
		history.Result
	}
	timeless := q
	timeless.Last = 0
	all, unreachable := call.Question[answered]{
		Key: ReportQuery{History: &timeless}.key(),
		Ask: func(ctx context.Context, broker int32) (answered, error) {
			var r brokerReport
			err := c.Node.Brokers.Sender(broker).CallJSON(ctx, noderpc.Report, ReportQuery{History: &q}, &r)
			return answered{q.Grid, r.History}, err // empty from a release without a history
		},
	}.AskSome(c, brokers)
	p := Past{Query: q, Results: map[int32]history.Result{}, Unreachable: unreachable, Merged: map[history.Key][]int64{}}
	for broker, a := range all {
		p.Results[broker] = a.Result
		age := int((q.Last - a.grid.Last) / q.Step) // a late broker's response is on an earlier grid
		for _, s := range a.Series {
			p.merge(s.Key, s.Values[min(max(0, age), len(s.Values)):])
		}
	}
	return p
}

func (p Past) merge(key history.Key, values []int64) {
	if p.Merged[key] == nil {
		p.Merged[key] = p.Unknowns()
	}
	for i, value := range values[:min(len(values), p.Count)] {
		if key.Metric.Counts() {
			p.Merged[key][i] = history.Add(p.Merged[key][i], value)
		} else {
			p.Merged[key][i] = max(p.Merged[key][i], value)
		}
	}
}

func (p Past) Value(key history.Key, i int) int64 {
	if values := p.Merged[key]; values != nil {
		return values[i]
	}
	return history.Unknown
}

func (p Past) Incomplete() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(p.Results)), func(r history.Result) bool { return r.Incomplete })
}

// GroupPast returns the history of a group in those of its topics that the user may describe.
func GroupPast(c *call.Call, g *groups.Group, topics []string, grid history.Grid) Past {
	metrics := []history.Metric{history.LogStart, history.HighWatermark, history.Committed}
	if g.Type == groups.Share {
		metrics = []history.Metric{history.HighWatermark, history.ShareLag}
	}
	return ReadPast(c, c.Brokers, history.Query{Grid: grid, Metrics: metrics, Topics: topics, Group: g.ID})
}

// Positions returns where a group stood at a point of the grid, in the partitions for which that is
// known. It is empty for the time before the group's first commit, unless the group has none yet.
func (p Past) Positions(g *groups.Group, i int) map[topicpartition.Name]groups.Partition {
	positions := map[topicpartition.Name]groups.Partition{}
	if p.Incomplete() || g.Type != groups.Share && !p.Results[g.Coordinator.NodeID].Covers(p.At(i)) {
		return positions
	}
	commits, hasCommitted := false, false
	for key := range p.Merged {
		place := topicpartition.Of(key.Topic, key.Index)
		at := func(m history.Metric, group string) int64 {
			return p.Value(history.Key{Metric: m, Group: group, Topic: key.Topic, Index: key.Index}, i)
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

// GridUntilNow ends at a multiple of step, so that a chart's points stay the same as it moves on.
func GridUntilNow(step history.Tick, count int) history.Grid {
	last := history.TickAt(time.Now().Add(-sampleDelay))
	return history.Grid{Last: last - last%step, Step: step, Count: count}
}

// sampleDelay is how long after a tick every broker is expected to have its sample.
const sampleDelay = 500 * time.Millisecond
