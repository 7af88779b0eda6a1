// Package history keeps the last hour of one broker's counters and offsets, for the console's charts
// and diagnoses.
//
// A broker records only what it knows itself, such as the offsets of the partitions that it leads
// and the commits of the groups that it coordinates. A console joins the brokers' series when a
// page asks, so an idle cluster exchanges nothing. Samples are taken at multiples of Interval on the
// system clock, which lines them up across brokers.
//
// A series stores only its changes, so an idle one has a single point. If the points exceed their
// limit, the history gets shorter.
//
// A Store is safe for concurrent use, and takes the time as an argument.
package history

import (
	"iter"
	"slices"
	"sync"
	"time"
)

const (
	// Interval is the time between two samples.
	Interval = 5 * time.Second
	// Span is how far the history reaches back.
	Span = time.Hour

	// The limits, which amount to about 25 MiB.
	maxSeries = 50_000
	maxPoints = 500_000
)

// Unknown stands for a value that the broker did not have at the time. Others are not negative.
const Unknown = -1

// Tick numbers the samples: it is the Unix time divided by Interval.
type Tick int64

// TickAt returns the last tick at or before t.
func TickAt(t time.Time) Tick { return Tick(t.UnixMilli() / Interval.Milliseconds()) }

// Time returns the time of the tick's sample.
func (t Tick) Time() time.Time { return time.UnixMilli(int64(t) * Interval.Milliseconds()) }

// Key names a series. The metric determines which of the other fields are set.
type Key struct {
	Metric Metric `json:"metric"`
	Group  string `json:"group,omitempty"`
	Topic  string `json:"topic,omitempty"`
	Index  int32  `json:"index,omitempty"` // a partition, or a bucket of a histogram
}

// Store is one broker's history. The zero value is empty and ready to use.
type Store struct {
	rebalances rebalanceLog

	mu     sync.Mutex
	series map[Key]*series // nil until the first sample
	// first and last are the ticks that the history covers. Record advances both.
	first, last Tick
	// overflowed is the last tick at which a series was left out because of maxSeries, or 0.
	overflowed Tick
}

// series is a step function.
type series struct {
	// points ascend by tick, and neighbours differ in value. At most one precedes the store's first
	// tick. The series is Unknown before its first point.
	points []point
	seen   Tick // of the last sample that had the series
}

type point struct {
	tick  Tick
	value int64
}

func (s *series) set(tick Tick, value int64) {
	if len(s.points) == 0 || s.points[len(s.points)-1].value != value {
		s.points = append(s.points, point{tick, value})
	}
}

// after returns the index of the first point after tick.
func (s *series) after(tick Tick) int {
	i, _ := slices.BinarySearchFunc(s.points, tick+1, func(p point, t Tick) int { return int(p.tick - t) })
	return i
}

func (s *series) at(tick Tick) int64 {
	if i := s.after(tick); i > 0 {
		return s.points[i-1].value
	}
	return Unknown
}

// Record adds a sample. Series that it lacks become Unknown. It holds the store's lock while it
// iterates, so sample must not wait.
func (s *Store) Record(tick Tick, sample iter.Seq2[Key, int64]) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.series == nil, tick < s.last: // the system clock was set back
		s.series = map[Key]*series{}
		s.first = tick
		s.overflowed = 0
	case tick == s.last:
		return
	}
	s.last = tick
	for key, value := range sample {
		found := s.series[key]
		if found == nil && len(s.series) >= maxSeries {
			s.overflowed = tick
			continue
		}
		if found == nil {
			found = new(series)
			s.series[key] = found
		}
		found.set(tick, value)
		found.seen = tick
	}
	s.first = max(s.first, tick-Tick(Span/Interval))
	for s.trimLocked() > maxPoints {
		s.first += 1 + (s.last-s.first)/8
	}
}

// trimLocked ends the series that the last sample lacked, drops what precedes the first tick, and
// returns the number of points that are left.
func (s *Store) trimLocked() (points int) {
	for key, found := range s.series {
		if found.seen < s.last {
			found.set(s.last, Unknown)
		}
		// A value holds until the next sample, which can be long after the one that had it.
		if found.seen < s.first && found.at(s.first) == Unknown {
			delete(s.series, key)
			continue
		}
		if stale := found.after(s.first) - 1; stale > 0 {
			found.points = slices.Delete(found.points, 0, stale)
		}
		if cap(found.points) > 2*len(found.points)+2 {
			found.points = slices.Clone(found.points)
		}
		points += len(found.points)
	}
	return points
}
