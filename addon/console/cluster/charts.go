package cluster

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/addon/console/call"
	grouppage "sluice/addon/console/groups"
	"sluice/addon/console/history"
	"sluice/addon/console/report"
	"sluice/broker/metrics"
	"sluice/client/groups"
)

const (
	chartPoints = 120
)

type chartQuery struct {
	Kind    string `query:"kind" json:"-" doc:"cluster, broker, topic, group or queue."`
	Name    string `query:"name" json:"-"`
	Minutes int    `query:"minutes" json:"-" doc:"From 1 to 60, which is the default."`
	call.Shown
}

// ShownTopic makes the route check the ID of a topic.
func (q chartQuery) ShownTopic() (name, id string) { return q.Name, q.TopicID }

type charts struct {
	EndMs       int64                `json:"end_ms" doc:"The time of the last point."`
	StepMs      int64                `json:"step_ms"`
	SinceMs     int64                `json:"since_ms" doc:"The start of the longest history of a broker."`
	Series      map[string][]float64 `json:"series" doc:"Rates are per second, and -1 is unknown."`
	Incomplete  bool                 `json:"incomplete" doc:"The cluster has more series than the brokers keep."`
	Unreachable []int32              `json:"unreachable"`
}

func readCharts(c *call.Call, q chartQuery) (charts, error) {
	if q.Minutes < 0 || q.Minutes > 60 {
		return charts{}, call.BadRequest("minutes must be from 1 to 60")
	}
	span := history.Span
	if q.Minutes > 0 {
		span = time.Duration(q.Minutes) * time.Minute
	}
	step := max(1, span/history.Interval/chartPoints)
	grid := report.GridUntilNow(history.Tick(step), int(span/history.Interval/step))
	switch q.Kind {
	case "cluster":
		return clusterCharts(c, grid)
	case "broker":
		return brokerCharts(c, grid, q.Name)
	case "topic":
		_, err := c.TopicMetadata(q.Name)
		if err != nil {
			return charts{}, err
		}
		return chartsOf(report.ReadPast(c, c.Brokers, history.Query{Grid: grid, Metrics: trafficMetrics(), Topics: []string{q.Name}})), nil
	case "group", "queue":
		return groupCharts(c, grid, q.Name, q.Kind == "queue")
	}
	return charts{}, call.BadRequest("kind must be cluster, broker, topic, group or queue")
}

func trafficMetrics() []history.Metric {
	return []history.Metric{history.RecordsIn, history.BytesIn, history.BytesOut}
}

// clusterQuery covers the topics that the user may describe and, if the user may describe the
// cluster, its requests.
func clusterQuery(c *call.Call, grid history.Grid) (history.Query, error) {
	q := history.Query{Grid: grid, Metrics: trafficMetrics()}
	topics, err := c.Metadata()
	if err != nil {
		return q, err
	}
	for _, t := range topics {
		if t.ErrorCode == 0 && !t.IsInternal {
			q.Topics = append(q.Topics, *t.Topic)
		}
	}
	allowed, err := c.MayDescribeCluster()
	if allowed {
		q.Metrics = append(q.Metrics, history.ProduceDurations, history.CommitDurations)
	}
	return q, err
}

func clusterCharts(c *call.Call, grid history.Grid) (charts, error) {
	q, err := clusterQuery(c, grid)
	if err != nil {
		return charts{}, err
	}
	return chartsOf(report.ReadPast(c, c.Brokers, q)), nil
}

func brokerCharts(c *call.Call, grid history.Grid, name string) (charts, error) {
	if err := c.RequireClusterDescribe(); err != nil {
		return charts{}, err
	}
	id, err := c.RunningBroker(name)
	if err != nil {
		return charts{}, err
	}
	q, err := clusterQuery(c, grid)
	if err != nil {
		return charts{}, err
	}
	return chartsOf(report.ReadPast(c, []int32{id}, q)), nil
}

func groupCharts(c *call.Call, grid history.Grid, name string, isQueue bool) (charts, error) {
	g, err := grouppage.FindGroup(c, name)
	if failed, ok := errors.AsType[*kerr.Error](err); isQueue && ok && failed.Code == kerr.GroupIDNotFound.Code {
		// The queue is not started, and so has no history.
		g, err = &groups.Group{}, nil
	}
	if err != nil {
		return charts{}, err
	}
	topics := grouppage.DescribableTopics(c, []*groups.Group{g})
	if isQueue {
		q := history.Query{Grid: grid, Metrics: []history.Metric{history.QueueDepth, history.QueueAgeMs}, Topics: topics, Group: name}
		return chartsOf(report.ReadPast(c, c.Brokers, q)), nil
	}
	p := report.GroupPast(c, g, topics, grid)
	out, lags := chartsOf(p), grid.Unknowns()
	for i := range lags {
		for _, partition := range p.Positions(g, i) {
			lags[i] = groups.AddLag(lags[i], partition.Lag)
		}
	}
	out.Series["lag"] = scaled(lags, 1)
	return out, nil
}

// chartsOf returns the charts of the queried metrics, other than a group's lag.
func chartsOf(p report.Past) charts {
	step := time.Duration(p.Step) * history.Interval
	first := p.Last
	for _, r := range p.Results {
		if r.First > 0 {
			first = min(first, r.First)
		}
	}
	out := charts{
		EndMs: p.Last.Time().UnixMilli(), StepMs: step.Milliseconds(), SinceMs: first.Time().UnixMilli(),
		Series: map[string][]float64{}, Incomplete: p.Incomplete(), Unreachable: p.Unreachable,
	}
	for _, m := range p.Metrics {
		switch m {
		case history.RecordsIn, history.BytesIn, history.BytesOut:
			out.Series[string(m)] = scaled(traffic(p, m, first), 1/step.Seconds())
		case history.QueueDepth:
			out.Series[string(m)] = scaled(combine(p, m, history.Add), 1)
		case history.QueueAgeMs:
			out.Series[string(m)] = scaled(combine(p, m, func(a, b int64) int64 { return max(a, b) }), 1)
		case history.ProduceDurations:
			out.Series["produce_p99_ms"] = percentile99(p, m)
		case history.CommitDurations:
			out.Series["commit_p99_ms"] = percentile99(p, m)
		default:
		}
	}
	return out
}

// traffic is 0 rather than unknown where the history has no series, since it omits unused topics.
func traffic(p report.Past, m history.Metric, first history.Tick) []int64 {
	values := combine(p, m, history.Add)
	for i := range values {
		if p.At(i)-p.Step >= first {
			values[i] = max(0, values[i])
		}
	}
	return values
}

// combine reduces all series of a metric to one.
func combine(p report.Past, m history.Metric, reduce func(a, b int64) int64) []int64 {
	total := p.Unknowns()
	for key, values := range p.Merged {
		for i := 0; key.Metric == m && i < len(values); i++ {
			total[i] = reduce(total[i], values[i])
		}
	}
	return total
}

// percentile99 interpolates within a bucket of a histogram, as Prometheus does. Its unit is ms.
func percentile99(p report.Past, m history.Metric) []float64 {
	const buckets = 32 // more than a histogram has
	totals := combine(p, m, history.Add)
	out := scaled(p.Unknowns(), 1)
	for i, total := range totals {
		rank := 0.99 * float64(total)
		for bucket := 0; total > 0 && bucket < buckets; bucket++ {
			requests := float64(max(0, p.Value(history.Key{Metric: m, Index: int32(bucket)}, i)))
			if requests >= rank {
				upperMs := float64(metrics.DurationBound(bucket)) / float64(time.Millisecond)
				out[i] = upperMs / 2 * (1 + rank/requests)
				break
			}
			rank -= requests
		}
	}
	return out
}

// scaled multiplies the values that are known.
func scaled(values []int64, factor float64) []float64 {
	out := make([]float64, len(values))
	for i, value := range values {
		out[i] = history.Unknown
		if value != history.Unknown {
			out[i] = float64(value) * factor
		}
	}
	return out
}
