package ownership

// Whether the store's writer is alive. Its clock may be wrong, so a broker only compares what the store has
// at two moments on its own monotonic clock.

import (
	"fmt"
	"maps"
	"time"

	"sluice/addon/bucket/term"
)

const (
	minHeartbeatPeriod = time.Second
	// maxHeartbeatPeriod trades an idle cluster's requests against the wait of a take-over. It must not
	// exceed maxStatedPeriod, or a reader would take a live writer for gone.
	maxHeartbeatPeriod = 30 * time.Second
	maxCheckPause      = 2 * time.Minute
	// A writer is gone after missedHeartbeats periods and heartbeatSlack, which is for its requests.
	missedHeartbeats = 3
	heartbeatSlack   = 2 * time.Second
	// maxStatedPeriod keeps a damaged object from making a command wait for ever.
	maxStatedPeriod = time.Minute
)

// HeartbeatPeriod returns the pause between the heartbeats of a broker that uploads states at an interval.
func HeartbeatPeriod(stateInterval time.Duration) time.Duration {
	return min(max(stateInterval, minHeartbeatPeriod), maxHeartbeatPeriod)
}

// CheckPause returns for how long a check of the owner spares an idle broker the next one. It covers
// only heartbeats: every other write has a check of its own.
func CheckPause(stateInterval time.Duration) time.Duration {
	return min(stateInterval-HeartbeatPeriod(stateInterval), maxCheckPause)
}

// Sample is one reading of the objects that a live writer changes.
type Sample struct {
	Newest     term.Term
	Heartbeats map[string]term.Heartbeat
	// Began and Ended bracket the reading, on the reader's monotonic clock.
	Began, Ended time.Duration
}

// showsWriterSince passes over the heartbeats of an earlier term. Their cluster has yet to notice that it
// is replaced, and may be the one that asks.
func (s Sample) showsWriterSince(before Sample) bool {
	for key, h := range s.Heartbeats {
		replaced := 0 < h.Term && h.Term < s.Newest.Number
		if h != before.Heartbeats[key] && !replaced {
			return true
		}
	}
	return s.Newest.ID != before.Newest.ID
}

// Observation sums up a broker's samples. The zero value has none.
type Observation struct {
	Last Sample
	// Changes counts the samples in which the writer had changed something.
	Changes int

	sampled bool          // Last is set
	since   time.Duration // when the first sample that equals Last ended
}

// With returns the observation after another sample.
func (o Observation) With(s Sample) Observation {
	changed := s.Newest.ID != o.Last.Newest.ID || !maps.Equal(s.Heartbeats, o.Last.Heartbeats)
	if o.sampled && s.showsWriterSince(o.Last) {
		o.Changes++
	}
	if !o.sampled || changed { // a replaced cluster's heartbeat may have overwritten the writer's
		o.since = s.Ended
	}
	o.sampled = true
	o.Last = s
	return o
}

// period returns the longest pause that the writer has announced, or 0 if it stores no heartbeats.
func (o Observation) period() time.Duration {
	ms := o.Last.Newest.HeartbeatMs
	for _, h := range o.Last.Heartbeats {
		// An earlier cluster's heartbeats stay in the store. The writer's own may have slowed since its term.
		if h.Generation == o.Last.Newest.Generation {
			ms = max(ms, h.PeriodMs)
		}
	}
	// An earlier release still begins terms while it uploads.
	if ms <= 0 && o.Changes > 0 {
		return maxHeartbeatPeriod
	}
	return time.Duration(min(max(ms, 0), maxStatedPeriod.Milliseconds())) * time.Millisecond
}

// Liveness is what an observation says about the writer.
type Liveness int

// The results of Judge.
const (
	Undecided Liveness = iota // take another sample
	Alive
	Silent
)

// Judge decides for a command. before is Changes after the command's first sample. An earlier change proves
// nothing, because the operator may have stopped the writer since. Earlier silence counts.
//
// A dry run must answer promptly, so it waits only if there is a sign of life, and then for less time.
func (o Observation) Judge(before int, dryRun bool) Liveness {
	period := o.period()
	// A slow reading is not silence: the writer may have changed an object just after it was read.
	silence := o.Last.Began - o.since
	switch {
	case o.Changes > before:
		return Alive
	case period == 0: // waiting would show nothing; Unproven says so
		return Silent
	case dryRun && (o.Changes == 0 || silence >= period+heartbeatSlack):
		return Silent
	case silence >= missedHeartbeats*period+heartbeatSlack:
		return Silent
	}
	return Undecided
}

// Writer is what a store says about the cluster that used it last.
type Writer struct {
	Owner  string // the cluster ID in sluice-owner, if that is not the ID of the cluster that asks
	Newest term.Term
	// OtherStates means that another generation has stored a state.
	OtherStates bool
}

func (w Writer) String() string {
	switch {
	case w.Newest.ClusterID != "":
		return fmt.Sprintf("cluster %q", w.Newest.ClusterID)
	case w.Owner != "":
		return fmt.Sprintf("cluster %q", w.Owner)
	}
	return "another cluster with this cluster's ID"
}

// Unproven returns the damage of taking the store from a writer whose silence proves nothing, if any.
func (w Writer) Unproven() []string {
	hasTerm := w.Newest.Number > 0
	switch {
	case w.Newest.HeartbeatMs > 0:
		return nil
	case hasTerm && w.Newest.Token.IsZero(): // the term is damaged, which stops every writer
		return nil
	case !hasTerm && w.Owner == "" && !w.OtherStates: // the store has been emptied
		return nil
	}
	return []string{fmt.Sprintf("the backup of %s, if that still runs. The store cannot show whether it does, because it has an earlier release "+
		"or has never uploaded: make sure that it is stopped", w)}
}
