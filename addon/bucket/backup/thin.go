package backup

// Which states stay. Their age is how long the cluster has run since (State.RunMs), so neither a wrong clock
// nor a long stop deletes one early.

import (
	"time"
)

const (
	day = 24 * time.Hour
	// The states between the daily ones may hold parts of copies that no other state needs, of up to
	// extraCopies times the size of the newest state's copies, or minExtraBytes if that is more.
	extraCopies   = 2
	minExtraBytes = 1 << 30
)

// slots has the periods of which the last state stays, in the order of their importance.
var slots = []struct {
	length   time.Duration
	within   time.Duration // of the present; 0 for the whole history
	optional bool          // the state stays only while its copies are within the limit
}{
	{length: day},
	{length: time.Hour, within: day, optional: true},
	{length: 6 * time.Hour, within: 7 * day, optional: true},
}

// An outline is what pruning needs to know about a state.
type outline struct {
	key     string
	damaged bool
	runMs   int64
	history string
	schemas []string         // the keys that it names
	parts   map[string]int64 // the size of each part of its copies, by key
}

func outlineOf(key string, s *State) outline {
	o := outline{key: key, runMs: s.RunMs, history: s.History, schemas: []string{s.Schemas}, parts: map[string]int64{}}
	if s.Lost != nil {
		o.schemas = append(o.schemas, s.Lost.Schemas)
	}
	for _, c := range s.Copies() {
		for _, p := range c.Parts {
			o.parts[p.Key] = p.Bytes
		}
	}
	return o
}

// thinning is the choice so far.
type thinning struct {
	kept  map[string]bool // the keys of the states
	parts map[string]bool // and of the parts that they name
}

// cost returns the bytes of a state's parts that no kept state names.
func (t thinning) cost(o outline) (bytes int64) {
	for key, size := range o.parts {
		if !t.parts[key] {
			bytes += size
		}
	}
	return bytes
}

func (t thinning) keep(o outline) {
	t.kept[o.key] = true
	for key := range o.parts {
		t.parts[key] = true
	}
}

// thin returns the keys of the states that stay, given all of a generation, the newest first. Those that
// are needed stay at any age.
func thin(states []outline, needed map[string]bool, history time.Duration) map[string]bool {
	t := thinning{kept: map[string]bool{}, parts: map[string]bool{}}
	budget := max(extraCopies*t.cost(states[0]), minExtraBytes)
	var intact []outline
	for i, o := range states {
		// Only the last state before a fork leads back to the segments that the fork has set aside.
		endsHistory := !o.damaged && len(intact) > 0 && o.history != intact[len(intact)-1].history
		if i < Kept || needed[o.key] || endsHistory {
			t.keep(o)
		}
		if !o.damaged {
			intact = append(intact, o)
		}
	}
	if history <= 0 {
		return t.kept
	}
	for _, slot := range slots {
		within := history
		if slot.within > 0 {
			within = min(history, slot.within)
		}
		for _, o := range lastOfEach(intact, slot.length, within) {
			switch cost := t.cost(o); {
			case !slot.optional:
				t.keep(o)
			case cost <= budget:
				budget -= cost
				t.keep(o)
			}
		}
	}
	return t.kept
}

// lastOfEach returns the last state of each period. It ends with the first one that is older than within,
// because that one describes the cluster at that age.
func lastOfEach(states []outline, period, within time.Duration) (last []outline) {
	for i, o := range states {
		if i > 0 && o.runMs/period.Milliseconds() == states[i-1].runMs/period.Milliseconds() {
			continue
		}
		last = append(last, o)
		if states[0].runMs-o.runMs >= within.Milliseconds() {
			break
		}
	}
	return last
}
