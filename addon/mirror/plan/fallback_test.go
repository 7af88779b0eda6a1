package plan

import (
	"maps"
	"testing"
	"time"

	"sluice/protocol/topicpartition"
)

var (
	processor               = Group{Name: "g"}
	inputTopic, outputTopic = topicpartition.Of("in", 0), topicpartition.Of("out", 0)
)

// A release is a checkpoint of processor, which reads inputTopic and writes outputTopic.
type release struct {
	at          time.Duration
	offset      int64 // in the input
	end, copied int64 // of the output, on the source and here
}

func fallbackAfter(releases ...release) *Fallback {
	var f Fallback
	for _, r := range releases {
		f.Advance(Checkpoint{
			At:        r.at,
			Positions: map[Group]Positions{processor: {inputTopic: {Offset: r.offset, Metadata: "released"}}},
			Ends:      map[topicpartition.Name]int64{outputTopic: r.end},
		}, Logs{outputTopic: {End: r.copied, Stable: r.copied}})
	}
	return &f
}

func TestFallback_OffersARecentCheckpointWhoseOutputIsCopied(t *testing.T) {
	const s, stays = time.Second, 99
	for name, test := range map[string]struct {
		releases []release
		want     int64
	}{
		"nothing is copied":           {[]release{{s, 1, 10, 0}, {2 * s, 2, 20, 0}}, stays},
		"the copy is up to date":      {[]release{{s, 1, 10, 10}, {2 * s, 2, 20, 20}}, stays},
		"the copy halts":              {[]release{{s, 1, 10, 10}, {2 * s, 2, 20, 10}, {3 * s, 3, 30, 10}}, 1},
		"it halts for the limit":      {[]release{{s, 1, 10, 10}, {s + MaxSetBack, 2, 20, 10}}, 1},
		"it halts for longer":         {[]release{{s, 1, 10, 10}, {2*s + MaxSetBack, 2, 20, 10}}, stays},
		"the copy lags":               {[]release{{s, 1, 10, 0}, {2 * s, 2, 20, 0}, {3 * s, 3, 30, 10}}, 1},
		"it shrinks and catches up":   {[]release{{s, 1, 10, 10}, {2 * s, 2, 20, 0}, {3 * s, 3, 30, 20}}, 2},
		"the first end is unknown":    {[]release{{s, 1, -1, 0}, {2 * s, 2, 20, 0}, {3 * s, 3, 30, 20}}, 2},
		"a candidate is too old":      {[]release{{s, 1, 10, 0}, {2*s + MaxSetBack, 2, 20, 0}, {3*s + MaxSetBack, 3, 30, 20}}, 2},
		"a candidate is at the limit": {[]release{{s, 1, 10, 0}, {s + MaxSetBack, 2, 20, 0}, {s + MaxSetBack, 2, 20, 10}}, 1},
	} {
		last := LastCopy{Positions: Positions{inputTopic: {Offset: stays}}, Logs: Logs{inputTopic: {End: 100}}}
		if got := fallbackAfter(test.releases...).Lower(processor, last).Positions[inputTopic].Offset; got != test.want {
			t.Errorf("%s: the group goes to %d, want %d", name, got, test.want)
		}
	}
}

// haltedFallback offers the offset 5.
func haltedFallback() *Fallback {
	return fallbackAfter(release{time.Second, 5, 10, 10}, release{2 * time.Second, 8, 20, 10})
}

func TestFallback_LowersOnlyALaterOffsetInAComparableCopy(t *testing.T) {
	for name, test := range map[string]struct {
		last, want Positions
		diverged   bool
	}{
		"later":    {last: Positions{inputTopic: {Offset: 8}}, want: Positions{inputTopic: {Offset: 5, Metadata: "released"}}},
		"equal":    {last: Positions{inputTopic: {Offset: 5}}, want: Positions{inputTopic: {Offset: 5}}},
		"earlier":  {last: Positions{inputTopic: {Offset: 4}}, want: Positions{inputTopic: {Offset: 4}}},
		"diverged": {last: Positions{inputTopic: {Offset: 8}}, want: Positions{inputTopic: {Offset: 8}}, diverged: true},
		"missing":  {},
	} {
		last := LastCopy{Positions: test.last, Logs: Logs{inputTopic: {End: 100, Diverged: test.diverged}}}
		if got := haltedFallback().Lower(processor, last).Positions; !maps.Equal(got, test.want) {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}

func TestFallback_RestoresOnlyFromItsOffsetOrAnEarlierOne(t *testing.T) {
	for offset, want := range map[int64]bool{4: true, 5: true, 6: false} {
		if haltedFallback().Restores(map[Group]Positions{processor: {inputTopic: {Offset: offset}}}) != want {
			t.Errorf("from offset %d: %t", offset, !want)
		}
	}
	if haltedFallback().Restores(nil) {
		t.Error("a group without an offset restores its output")
	}
}

func TestFallback_PromisesNothingWithoutAnEarlierOffset(t *testing.T) {
	for name, test := range map[string]struct {
		fallback  *Fallback
		positions map[Group]Positions
	}{
		"a group has begun since the checkpoint": {haltedFallback(), map[Group]Positions{{Name: "new"}: {inputTopic: {}}}},
		"no checkpoint's output is copied":       {new(Fallback), map[Group]Positions{}},
	} {
		test.fallback.Advance(Checkpoint{At: time.Minute, Positions: test.positions, Ends: map[topicpartition.Name]int64{outputTopic: 30}}, nil)
		if test.fallback.Restores(test.positions) {
			t.Errorf("%s, but the output is restored", name)
		}
	}
}

func TestForgetGroup_LeavesNoOffsetForALaterGroupOfItsName(t *testing.T) {
	f := fallbackAfter(release{at: time.Second, offset: 1}, release{at: time.Minute, offset: 2, end: 1})
	c := Checkpoints{Released: Checkpoint{Positions: map[Group]Positions{processor: {inputTopic: {Offset: 1}}}}}
	c.held = []Checkpoint{{Positions: maps.Clone(c.Released.Positions)}}
	f.ForgetGroup(processor)
	c.ForgetGroup(processor)
	for i, one := range []Checkpoint{f.covered, f.candidate, f.released, c.Released, c.held[0]} {
		if one.Positions == nil || len(one.Positions) > 0 {
			t.Errorf("checkpoint %d has %v", i, one.Positions)
		}
	}
}
