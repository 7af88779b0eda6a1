package history

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// record takes a sample with the series of one source.
func record(store *Store, tick Tick, sample iter.Seq2[Key, int64]) {
	if _, ok := store.Begin(tick); ok {
		store.Update(Source{}, sample)
		store.End()
	}
}

// The store returns what a plain list of all samples would.
func TestSameAsKeepingEverySample(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var store Store
		gauge := Key{Metric: Committed, Group: "g", Topic: "t"}
		var ticks []Tick
		var values []int64
		tick := Tick(10_000)
		for range rapid.IntRange(1, 40).Draw(t, "samples") {
			tick += Tick(rapid.SampledFrom([]int{1, 1, 2, 300}).Draw(t, "gap"))
			value := rapid.Int64Range(Unknown, 2).Draw(t, "value")
			sample := map[Key]int64{{Metric: Committed, Group: "other", Topic: "t"}: 7, {Metric: Committed, Group: "g", Topic: "hidden"}: 7}
			if value != Unknown {
				sample[gauge] = value
			}
			all, _ := store.Begin(tick)
			if all || value != values[len(values)-1] || rapid.Bool().Draw(t, "repeats") {
				store.Update(Source{Group: "g"}, maps.All(sample))
			}
			store.End()
			ticks, values = append(ticks, tick), append(values, value)
		}
		q := Query{Grid: Grid{tick + 1, Tick(rapid.IntRange(1, 30).Draw(t, "step")), 40}, Metrics: []Metric{Committed}, Topics: []string{"t"}, Group: "g"}
		want, got := q.Unknowns(), q.Unknowns()
		for i := range want {
			if at, _ := slices.BinarySearch(ticks, q.At(i)+1); at > 0 && q.At(i) <= tick && q.At(i) >= tick-Tick(Span/Interval) {
				want[i] = values[at-1]
			}
		}
		r, _ := store.Query(q)
		for _, s := range r.Series {
			got = s.Values
			if s.Key != gauge {
				t.Fatalf("got the series %v", s.Key)
			}
		}
		if !slices.Equal(got, want) {
			t.Fatalf("got %v, want %v", got, want)
		}
	})
}

func TestLastValueHoldsAcrossAGap(t *testing.T) {
	var store Store
	record(&store, 1000, maps.All(map[Key]int64{{Metric: Committed}: 7}))
	record(&store, 1001+Tick(Span/Interval), maps.All(map[Key]int64{}))
	r, _ := store.Query(Query{Grid: Grid{1001, 1, 1}, Metrics: []Metric{Committed}})
	if len(r.Series) != 1 || r.Series[0].Values[0] != 7 {
		t.Errorf("got %v, want 7", r.Series)
	}
}

func TestTrafficIsTheIncreaseOverTopics(t *testing.T) {
	var store Store
	a, b := Key{Metric: RecordsIn, Topic: "a"}, Key{Metric: RecordsIn, Topic: "b"}
	for i, sample := range []map[Key]int64{{a: 10}, {a: 15, b: 100}, {a: 15, b: 101}, {a: 17}, {a: 3}} { // b is deleted, and a recreated
		record(&store, Tick(100+i), maps.All(sample))
	}
	r, _ := store.Query(Query{Grid: Grid{104, 1, 5}, Metrics: []Metric{RecordsIn}, Topics: []string{"a", "b"}})
	if got := fmt.Sprint(r.Series[0].Values); got != "[-1 105 1 2 3]" || len(r.Series) != 1 {
		t.Errorf("got %v", r.Series)
	}
}

func TestMemoryIsBounded(t *testing.T) {
	if testing.Short() {
		t.Skip("fills the store, on one goroutine")
	}
	var store Store
	for tick := range Tick(13) {
		record(&store, 100+tick, func(yield func(Key, int64) bool) {
			for i := range int32(maxSeries + 1) {
				yield(Key{Metric: HighWatermark, Index: i}, int64(tick))
			}
		})
	}
	r, _ := store.Query(Query{Grid: Grid{112, 1, 1}})
	if store.points > maxPoints || store.series != maxSeries || r.First == 100 || !r.Incomplete {
		t.Errorf("%d points in %d series; %+v", store.points, store.series, r)
	}
	record(&store, 50, maps.All(map[Key]int64{}))
	if len(store.sources) > 0 {
		t.Error("the series survived a clock that was set back")
	}
}

func TestSeriesThatWereLeftOutGetFreedRoom(t *testing.T) {
	var store Store
	late := func() { store.Update(Source{Group: "g"}, maps.All(map[Key]int64{{Metric: Committed, Group: "g"}: 7})) }
	store.Begin(100)
	store.Update(Source{}, func(yield func(Key, int64) bool) {
		for i := range int32(maxSeries) {
			yield(Key{Metric: HighWatermark, Index: i}, 1)
		}
	})
	late()
	store.End()
	if all, _ := store.Begin(101); all {
		t.Error("a full store asks for unchanged sources")
	}
	store.Update(Source{}, maps.All(map[Key]int64{}))
	store.End()
	end := 102 + Tick(Span/Interval)
	for _, tick := range []Tick{end - 1, end} {
		if all, _ := store.Begin(tick); all {
			late()
		}
		store.End()
	}
	r, _ := store.Query(Query{Grid: Grid{end, 1, 1}, Metrics: []Metric{Committed}, Group: "g"})
	if r.Incomplete || len(r.Series) != 1 || r.Series[0].Values[0] != 7 {
		t.Errorf("got %+v", r)
	}
}
