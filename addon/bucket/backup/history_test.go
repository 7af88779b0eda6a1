package backup

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/objstore"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
	"sluice/storage/producer"
	"sluice/storage/vfs"
)

const week = 7 * day

func expect(t *testing.T, got any, want string) {
	t.Helper()
	if fmt.Sprint(got) != want {
		t.Errorf("got  %v\nwant %s", got, want)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// simulate thins after each of a cluster's states, and returns those that stay. parts gives each its parts.
func simulate(running, interval, history time.Duration, parts func(key string) map[string]int64) (states []outline) {
	for at := time.Duration(0); at <= running; at += interval {
		states = slices.Insert(states, 0, outline{key: at.String(), runMs: at.Milliseconds(), parts: parts(at.String())})
		kept := thin(states, nil, history)
		states = slices.DeleteFunc(states, func(o outline) bool { return !kept[o.key] })
	}
	return states
}

func noParts(string) map[string]int64 { return nil }

func TestThin_KeepsAWeek(t *testing.T) {
	states := simulate(20*day, 5*time.Minute, week, noParts)
	age := func(i int) time.Duration { return time.Duration(states[0].runMs-states[i].runMs) * time.Millisecond }
	for i := 1; i < len(states); i++ {
		limit := day
		switch {
		case i < Kept:
			limit = 5 * time.Minute
		case age(i-1) < day:
			limit = time.Hour
		case age(i-1) < week:
			limit = 6 * time.Hour
		}
		if age(i)-age(i-1) > limit {
			t.Errorf("no state is between the ages %v and %v", age(i-1), age(i))
		}
	}
	if oldest := age(len(states) - 1); oldest < week || oldest > week+day || len(states) > 75 {
		t.Errorf("%d states reach back %v", len(states), oldest)
	}
	expect(t, len(simulate(2*day, 5*time.Minute, 0, noParts)), "24")
}

func TestThin_BoundsTheCopies(t *testing.T) {
	states := simulate(20*day, 5*time.Minute, week, func(key string) map[string]int64 { return map[string]int64{key: 10 << 30} })
	if len(states) > Kept+8+extraCopies || states[0].runMs-states[len(states)-1].runMs < week.Milliseconds() {
		t.Errorf("%d whole copies stay, the oldest of %s", len(states), states[len(states)-1].key)
	}
}

func TestThin_KeepsWhatIsNeeded(t *testing.T) {
	var states []outline
	for i := range Kept + 5 {
		states = append(states, outline{key: fmt.Sprint(i), history: fmt.Sprint(i >= Kept+3)})
	}
	states[Kept+2] = outline{key: "damaged", damaged: true}
	kept := thin(states, map[string]bool{"25": true}, 0)
	expect(t, []bool{kept["23"], kept["24"], kept["25"], kept["damaged"], kept["27"], kept["28"]}, "[true false true false true false]")
}

func newStore(t *testing.T) objstore.Store {
	return objstore.NewDirectory(vfs.OS(), t.TempDir(), "")
}

// The uploaders' clocks are a month ahead or behind now and then.
func TestWrongClocks_PruneAndHideNothing(t *testing.T) {
	history := func(seed uint64, wrong int) (all []time.Time) {
		store, generation, random := newStore(t), uuid.UUID{1}, rand.New(rand.NewPCG(seed, 0))
		var pruner Pruner
		const rounds = 100
		for i := range rounds {
			clock := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC).Add(time.Duration(i) * 2 * time.Hour)
			if i > 0 && i < rounds-3 && random.IntN(100) < wrong {
				clock = clock.Add(time.Duration(60*random.IntN(2)-30) * day)
			}
			stored, err := ReadStored(t.Context(), store, generation)
			must(t, err)
			var state State
			state.Stamp(stored, int64(i+1), clock.UnixMilli(), (2 * time.Hour).Milliseconds())
			must(t, PutState(t.Context(), store, generation, state))
			must(t, pruner.Prune(t.Context(), store, generation, &state, week))
		}
		summaries, err := ListStates(t.Context(), store)
		must(t, err)
		for _, s := range summaries {
			all = append(all, s.Taken)
		}
		return all
	}
	want := fmt.Sprint(history(0, 0))
	for seed := range uint64(2) {
		expect(t, history(seed, 15), want)
	}
}

func TestListStates_OrdersGenerations(t *testing.T) {
	for _, test := range []struct {
		name   string
		terms  [2]int64 // of a state with a time in the future, and of its successor's
		writer byte
		first  byte
	}{
		{"by term", [2]int64{1, 2}, 0, 2},
		{"a release with terms follows one without", [2]int64{0, 2}, 0, 2},
		{"the last writer of an earlier release", [2]int64{0, 0}, 2, 2},
		{"also after a downgrade", [2]int64{5, 0}, 2, 2},
		{"a writer with terms is ordered by them", [2]int64{5, 2}, 2, 1},
		{"by time, if nothing else tells", [2]int64{0, 0}, 0, 1},
	} {
		t.Run(test.name, func(t *testing.T) {
			store := newStore(t)
			must(t, PutState(t.Context(), store, uuid.UUID{1}, State{Term: test.terms[0], TakenMs: 9000}))
			must(t, PutState(t.Context(), store, uuid.UUID{2}, State{Term: test.terms[1], TakenMs: 1000}))
			entries, err := listStates(t.Context(), store, uuid.UUID{test.writer})
			must(t, err)
			expect(t, entries[0].Generation[0], fmt.Sprint(test.first))
		})
	}
}

func TestPrune_KeepsTheSchemasOfKeptStates(t *testing.T) {
	store, generation := newStore(t), uuid.UUID{1}
	var keys []string
	for i := range int64(Kept + 4) {
		key, err := PutSchemas(t.Context(), store, generation, i, nil)
		must(t, err)
		keys = append(keys, key)
		state := State{TakenMs: i, Schemas: key, Lost: &Lost{Schemas: keys[0]}}
		must(t, PutState(t.Context(), store, generation, state))
	}
	must(t, Repair{State: StateKey(generation, 2)}.Put(t.Context(), store, generation))
	must(t, new(Pruner).Prune(t.Context(), store, generation, &State{}, 0))
	var kept []bool
	for _, key := range keys[:5] {
		exists, err := Exists(t.Context(), store, key)
		must(t, err)
		kept = append(kept, exists)
	}
	expect(t, kept, "[true false true false true]")
}

func TestStateAt_SkipsUnusableStates(t *testing.T) {
	at := func(key string, ms int64) Entry { return Entry{Key: key, Taken: time.UnixMilli(ms)} }
	key, err := stateAt([]Summary{
		{Entry: at("later", 9)}, {Entry: at("damaged", 5), Damaged: true}, {Entry: at("unfinished", 4), Unfinished: true}, {Entry: at("whole", 3)}, {Entry: at("older", 1)},
	}, time.UnixMilli(5))
	expect(t, fmt.Sprint(key, " ", err), "whole <nil>")
}

func TestSegmentsUntil(t *testing.T) {
	segment := func(end int64, epoch record.LeaderEpoch, uploadedMs int64) *catalog.Segment {
		return &catalog.Segment{EndOffset: end, Epochs: []catalog.Epoch{{Epoch: epoch}}, StartedMs: uploadedMs}
	}
	for name, test := range map[string]struct {
		segments []*catalog.Segment
		ends     []LogEnd
		want     string
	}{
		"uploaded by then":                 {[]*catalog.Segment{segment(5, 0, 100), segment(9, 0, 101)}, nil, "[5]"},
		"written before the state":         {[]*catalog.Segment{segment(5, 0, 200), segment(9, 0, 200)}, []LogEnd{{Offset: 7}}, "[5]"},
		"a clock that is ahead is no hole": {[]*catalog.Segment{segment(5, 0, 900), segment(9, 1, 50)}, nil, "[5 9]"},
		"a later unclean election":         {[]*catalog.Segment{segment(9, 0, 50), segment(5, 1, 200)}, nil, "[9]"},
	} {
		var ends []int64
		for _, c := range segmentsUntil(test.segments, test.ends, 100) {
			ends = append(ends, c.EndOffset)
		}
		t.Run(name, func(t *testing.T) { expect(t, ends, test.want) })
	}
}

func TestRewind(t *testing.T) {
	at := func(offsets map[string]int64, short ...string) checkpoint {
		state := &State{Topics: []Topic{{Name: "in"}}}
		for _, name := range slices.Sorted(maps.Keys(offsets)) {
			state.Groups = append(state.Groups, Group{Name: name, Offsets: []Offset{{Topic: "in", Offset: offsets[name]}}})
		}
		return checkpoint{state, short}
	}
	type g = map[string]int64
	lost, replaced := at(g{"a": 9, "b": 9}), at(g{"a": 5})
	lost.Lost = &Lost{Groups: []LostGroup{{Name: "a"}}}
	replaced.Topics[0].ID = uuid.UUID{1}
	for name, test := range map[string]struct {
		checkpoints []checkpoint
		want        string
	}{
		"everything is back":          {[]checkpoint{at(g{"a": 9})}, "[9] [] []"},
		"back to a covered state":     {[]checkpoint{at(g{"a": 9}, "out"), at(g{"a": 7}, "out"), at(g{"a": 5})}, "[5] [{a 4}] []"},
		"never forward":               {[]checkpoint{at(g{"a": 2}, "out"), at(g{"a": 5})}, "[2] [] []"},
		"a new group starts over":     {[]checkpoint{at(g{"a": 9}, "out"), at(g{})}, "[0] [{a 9}] []"},
		"so does one in a new topic":  {[]checkpoint{at(g{"a": 9}, "out"), replaced}, "[0] [{a 9}] []"},
		"no state covers a partition": {[]checkpoint{at(g{"a": 9}, "out", "stuck"), at(g{"a": 7}, "stuck"), at(g{"a": 5}, "stuck")}, "[7] [{a 2}] [stuck]"},
		"a lost group has older ends": {[]checkpoint{lost, at(g{"a": 9, "b": 1}, "out"), at(g{"a": 5, "b": 1})}, "[5 9] [{a 4}] []"},
	} {
		r := rewind(test.checkpoints)
		var offsets []int64
		for _, g := range r.Groups {
			offsets = append(offsets, g.Offsets[0].Offset)
		}
		t.Run(name, func(t *testing.T) { expect(t, fmt.Sprint(offsets, r.Moved, r.Uncovered), test.want) })
	}
}

func TestCheckpoint_CountsOpenTransactionsAndOnlyBackedUpTopics(t *testing.T) {
	tiered := Topic{Name: "out", ID: uuid.UUID{1}, Configs: map[string]string{tieredKey: "true"}}
	state := &State{Topics: []Topic{tiered, {Name: "plain", ID: uuid.UUID{2}}}, Ends: map[uuid.UUID][]LogEnd{{1}: {{Offset: 5}, {Offset: 6}}, {2}: {{Offset: 6}}}}
	h := &Head{Open: []producer.State{{CurrentTxnFirstOffset: 5}}}
	h.EndOffset = 9
	expect(t, checkpointOf(state, func(*Topic, int32) (int64, bool) { return h.StableEnd(), true }).short, "[out-1]")
}
