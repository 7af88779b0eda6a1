// Package history keeps the last hour of one broker's counters and offsets, for the console's charts
// and diagnoses.
//
// A broker records only what it knows itself, such as the offsets of the partitions that it leads
// and the commits of the groups that it coordinates. A console joins the brokers' series when a
// page asks, so an idle cluster exchanges nothing. Samples are taken at multiples of Interval on the
// system clock, which lines them up across brokers.
//
// A series stores only its changes, so an idle one has a single point. If the points exceed their
// limit, the history gets shorter. A sample names only the sources that have changed, so idle series
// cost no time either.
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

// A Source is a set of series that are sampled together. At most one field is set, and the zero
// value stands for the broker itself.
type Source struct {
	Topic  string // its traffic and logs
	Group  string // its committed offsets
	Shares bool   // all share partitions
}

// Store is one broker's history. The zero value is empty and ready to use. One goroutine takes the
// samples, each with Begin, any number of calls to Update, and End.
type Store struct {
	rebalances rebalanceLog

	mu      sync.Mutex
	sources map[Source]map[Key]*series // nil until the first sample; no inner map is empty
	// series and points count what sources holds.
	series, points int
	// first and last are the ticks that the history covers. End advances both.
	first, last Tick
	taking      Tick // Begin sets it; queries do not see its points until End
	trimmed     Tick // of the last trimLocked
	// partial has the sources whose last update lost a series to maxSeries.
	partial map[Source]struct{}
	// overflowed is the last tick at which partial was not empty, or 0.
	overflowed Tick
}

// series is a step function.
type series struct {
	// points ascend by tick, and neighbours differ in value. The series is Unknown before its first
	// point. trimLocked leaves at most one before the store's first tick.
	points []point
	seen   Tick // of the last update that had the series
}

type point struct {
	tick  Tick
	value int64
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

// Begin starts the sample of a tick. If the store has that sample already, ok is false and the
// caller must do nothing. If all is true, it must update the unchanged sources too.
func (s *Store) Begin(tick Tick) (all, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.sources == nil, tick < s.last: // the system clock was set back
		s.sources, s.partial = map[Source]map[Key]*series{}, map[Source]struct{}{}
		s.series, s.points = 0, 0
		s.first, s.last, s.trimmed = tick, tick-1, tick
		s.overflowed = 0
		all = true
	case tick == s.last:
		return false, false
	default:
		all = len(s.partial) > 0 && s.series < maxSeries // there is room for series that were left out
	}
	s.taking = tick
	return all, true
}

// Update sets the values of a source, which hold until its next update. Series that the sample lacks
// become Unknown. Update holds the store's lock while it iterates, so sample must not wait.
func (s *Store) Update(source Source, sample iter.Seq2[Key, int64]) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.partial, source)
	own := s.sources[source]
	complete := true
	for key, value := range sample {
		found := own[key]
		if found == nil && s.series >= maxSeries {
			complete = false
			continue
		}
		if own == nil {
			own = map[Key]*series{}
			s.sources[source] = own
		}
		if found == nil {
			found = new(series)
			own[key] = found
			s.series++
		}
		s.setLocked(found, value)
		found.seen = s.taking
	}
	if !complete {
		s.partial[source] = struct{}{}
	}
	for _, found := range own {
		if found.seen < s.taking {
			s.setLocked(found, Unknown)
		}
	}
}

func (s *Store) setLocked(found *series, value int64) {
	if len(found.points) == 0 || found.points[len(found.points)-1].value != value {
		found.points = append(found.points, point{s.taking, value})
		s.points++
	}
}

// trimTicks is how often End looks at every series, unless the points exceed their limit.
const trimTicks = Tick(5 * time.Minute / Interval)

// End completes the sample.
func (s *Store) End() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last = s.taking
	if len(s.partial) > 0 {
		s.overflowed = s.last
	}
	s.first = max(s.first, s.last-Tick(Span/Interval))
	if s.points > maxPoints || s.last-s.trimmed >= trimTicks {
		s.trimLocked()
	}
	for s.points > maxPoints {
		s.first += 1 + (s.last-s.first)/8
		s.trimLocked()
	}
}

// trimLocked drops what precedes the first tick, and the series that had ended by then.
func (s *Store) trimLocked() {
	s.trimmed = s.last
	s.series, s.points = 0, 0
	for source, own := range s.sources {
		for key, found := range own {
			if stale := found.after(s.first) - 1; stale > 0 {
				found.points = slices.Delete(found.points, 0, stale)
			}
			if len(found.points) == 1 && found.points[0].value == Unknown {
				delete(own, key)
				continue
			}
			if cap(found.points) > 2*len(found.points)+2 {
				found.points = slices.Clone(found.points)
			}
			s.series++
			s.points += len(found.points)
		}
		if len(own) == 0 {
			delete(s.sources, source)
		}
	}
}
