package history

import (
	"errors"
	"iter"
	"slices"
)

// Metric is a kind of series. Brokers of different releases exchange the values.
type Metric string

// The metrics.
const (
	RecordsIn Metric = "records_in" // by topic
	BytesIn   Metric = "bytes_in"   // by topic
	BytesOut  Metric = "bytes_out"  // by topic

	LogStart      Metric = "log_start"      // by topic and partition, on the leader; absent while 0
	HighWatermark Metric = "high_watermark" // likewise
	Committed     Metric = "committed"      // by group, topic and partition, on the coordinator

	ShareLag   Metric = "share_lag"    // by group, topic and partition, on the leader
	QueueDepth Metric = "queue_depth"  // likewise
	QueueAgeMs Metric = "queue_age_ms" // likewise

	ProduceDurations Metric = "produce_durations" // requests by bucket
	CommitDurations  Metric = "commit_durations"  // likewise
)

// traffic reports whether a result has the metric's total over the topics, instead of each series.
func (m Metric) traffic() bool { return m == RecordsIn || m == BytesIn || m == BytesOut }

// Counts reports whether the metric is a counter, of which a result has the increase in each step.
func (m Metric) Counts() bool { return m.traffic() || m == ProduceDurations || m == CommitDurations }

// The limits of a query and its result.
const (
	maxSteps        = 720
	maxResultValues = 1 << 20
)

// Grid is a sequence of evenly spaced ticks.
type Grid struct {
	Last  Tick `json:"last"`
	Step  Tick `json:"step"`
	Count int  `json:"count"`
}

// At returns the tick with an index below Count.
func (g Grid) At(i int) Tick { return g.Last - Tick(g.Count-1-i)*g.Step }

// Unknowns returns a value for each tick.
func (g Grid) Unknowns() []int64 { return slices.Repeat([]int64{Unknown}, g.Count) }

// Query selects series. The store knows no ACLs, so the caller must name only what its user may see.
type Query struct {
	Grid
	Metrics []Metric `json:"metrics"`
	Topics  []string `json:"topics,omitempty"` // for the metrics that have a topic
	Group   string   `json:"group,omitempty"`  // for those that have a group, and for rebalances
}

// Result is a broker's response to a Query.
type Result struct {
	First  Tick     `json:"first"` // the start of the broker's history
	Last   Tick     `json:"last"`
	Series []Series `json:"series,omitempty"`
	// Incomplete means that a limit has left out series, so an absent one says nothing.
	Incomplete bool        `json:"incomplete,omitempty"`
	Rebalances []Rebalance `json:"rebalances,omitempty"`
}

// Series has a value for each tick of a grid.
type Series struct {
	Key
	Values []int64 `json:"values"`
}

// Covers reports whether the broker took a sample at or around the tick.
func (r Result) Covers(t Tick) bool { return r.First <= t && t <= r.Last }

// Query returns the selected series in no particular order.
func (s *Store) Query(q Query) (Result, error) {
	if q.Count < 1 || q.Count > maxSteps || q.Step < 1 || q.Step > maxSteps {
		return Result{}, errors.New("the steps of a history query are out of range")
	}
	topics := map[string]bool{"": true}
	for _, topic := range q.Topics {
		topics[topic] = true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	r := Result{First: s.first, Last: s.last, Incomplete: s.overflowed >= q.At(0), Rebalances: s.rebalances.of(q.Group)}
	values := map[Key][]int64{}
	for key, found := range s.candidatesLocked(q.Group, topics) {
		if !topics[key.Topic] || key.Group != "" && key.Group != q.Group || !slices.Contains(q.Metrics, key.Metric) {
			continue
		}
		if key.Metric.traffic() {
			key = Key{Metric: key.Metric}
		}
		if values[key] == nil && (len(values)+1)*q.Count > maxResultValues {
			r.Incomplete = true
			continue
		}
		if values[key] == nil {
			values[key] = q.Unknowns()
			r.Series = append(r.Series, Series{key, values[key]})
		}
		for i := range q.Count {
			values[key][i] = Add(values[key][i], r.valueOf(found, key.Metric, q.At(i), q.Step))
		}
	}
	return r, nil
}

// candidatesLocked yields the series of the sources that a query for a group and topics can match.
func (s *Store) candidatesLocked(group string, topics map[string]bool) iter.Seq2[Key, *series] {
	var sources []Source // topics has "", which adds the zero Source
	for topic := range topics {
		sources = append(sources, Source{Topic: topic})
	}
	if group != "" {
		sources = append(sources, Source{Group: group}, Source{Shares: true})
	}
	return func(yield func(Key, *series) bool) {
		for _, source := range sources {
			for key, found := range s.sources[source] {
				if !yield(key, found) {
					return
				}
			}
		}
	}
}

// valueOf returns a series' value at a tick or, for a counter, its increase in the step before it.
func (r Result) valueOf(s *series, m Metric, tick, step Tick) int64 {
	if !r.Covers(tick) || m.Counts() && !r.Covers(tick-step) {
		return Unknown
	}
	now := s.at(tick)
	if before := s.at(tick - step); m.Counts() && before > 0 && before <= now { // otherwise the counter was reset
		return now - before
	}
	return now
}

// Add adds two values, of which either can be Unknown. The sum is Unknown only if both are.
func Add(a, b int64) int64 {
	if a == Unknown || b == Unknown {
		return max(a, b)
	}
	return a + b
}
