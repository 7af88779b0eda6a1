package removal

import (
	"math"
	"slices"
	"testing"

	"sluice/protocol/record"
	"sluice/replication/partition"
)

func TestBounds(t *testing.T) {
	compacted, partial := Bounds{RemovedTo: 10, CompactedTo: 20}, Bounds{RemovedTo: 10, CompactedTo: 20, Partial: true}
	for name, test := range map[string]struct{ got, want Bounds }{
		"opened as stored":                   {compacted.Opened(20, 0, 20), compacted},
		"opened after another's compaction":  {compacted.Opened(21, 0, 30), Bounds{RemovedTo: 21, CompactedTo: 21}},
		"opened without its end":             {compacted.Opened(20, 0, 19), Bounds{10, 19, true, 0}},
		"compacted further":                  {compacted.Compacted(15, 30), Bounds{RemovedTo: 15, CompactedTo: 30}},
		"compacted again from the start":     {compacted.Compacted(0, 5), compacted},
		"removal beyond the compacted range": {compacted.Compacted(40, 30), Bounds{RemovedTo: 40, CompactedTo: 40}},
		"truncated above the bounds":         {compacted.Truncated(20, 20), compacted},
		"truncated below both":               {compacted.Truncated(0, 5), Bounds{5, 5, true, 0}},
		"emptied":                            {compacted.Truncated(5, 5), Bounds{}},
		"partial and truncated":              {partial.Truncated(0, 25), partial},
		"partial and emptied":                {partial.Truncated(25, 25), Bounds{}},
		"settled":                            {partial.Settled(30), Bounds{RemovedTo: 30, CompactedTo: 30}},
		"settled at a lagging watermark":     {partial.Settled(15), Bounds{RemovedTo: 20, CompactedTo: 20}},
		"copied":                             {compacted.Copied(), Bounds{RemovedTo: 20, CompactedTo: 20}},
	} {
		if test.got != test.want {
			t.Errorf("%s: %+v, want %+v", name, test.got, test.want)
		}
	}
	if !compacted.SurvivesTruncation(20) || compacted.SurvivesTruncation(19) || partial.SurvivesTruncation(30) {
		t.Error("only a settled log survives a truncation, from the end of its compacted range on")
	}
}

// batchOf returns a batch that spans the offsets from base to last, and has the records at some of them.
func batchOf(t *testing.T, base, last int64, kept ...int64) []byte {
	o := record.Unattributed()
	o.BaseOffset = base
	builder := record.NewBuilder(o)
	for range last - base + 1 {
		builder.Add(record.Record{Value: []byte("v")})
	}
	whole, err := builder.Build()
	if err != nil {
		t.Fatal(err)
	}
	keep := func(v record.View) bool { return slices.Contains(kept, v.Offset) }
	filtered, _, err := new(record.Filter).Apply(nil, whole, record.Retention{Keep: keep, KeepEmpty: true})
	if err != nil {
		t.Fatal(err)
	}
	return filtered
}

func TestShowsCompaction(t *testing.T) {
	first := batchOf(t, 5, 6, 5, 6)
	for name, test := range map[string]struct {
		batches       []byte
		highWatermark int64
		want          bool
	}{
		"nothing":                      {nil, 100, false},
		"consecutive":                  {slices.Concat(first, batchOf(t, 7, 7, 7)), 100, false},
		"a partial batch":              {slices.Concat(first, batchOf(t, 9, 9, 9)[:20]), 100, false},
		"a gap at the start":           {batchOf(t, 6, 6, 6), 100, true},
		"a gap between batches":        {slices.Concat(first, batchOf(t, 8, 8, 8)), 8, true},
		"a gap in a batch":             {slices.Concat(first, batchOf(t, 7, 8, 8)), 100, true},
		"an empty batch":               {slices.Concat(first, batchOf(t, 7, 7)), 100, true},
		"a gap above a high watermark": {slices.Concat(first, batchOf(t, 8, 8, 8)), 7, false},
	} {
		if got := ShowsCompaction(test.batches, 5, test.highWatermark); got != test.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func fetchAt(offset int64) partition.FollowerFetch {
	return partition.FollowerFetch{Broker: 2, FetchOffset: offset}
}

func TestFollowers_Admit(t *testing.T) {
	const removedTo = 100
	copying := func(f *Followers) {
		f.Admit(fetchAt(0), removedTo, false)
		f.Admit(fetchAt(40), removedTo, false)
	}
	after := func(steps ...func(*Followers)) func(*Followers) {
		return func(f *Followers) {
			for _, step := range steps {
				step(f)
			}
		}
	}
	begin := func(to int64) func(*Followers) { return func(f *Followers) { f.BeginRemoval(to) } }
	for name, test := range map[string]struct {
		before func(*Followers)
		fetch  partition.FollowerFetch
		needed bool
		want   Verdict
	}{
		"has every removed record":        {after(), fetchAt(removedTo), false, Serve},
		"lacks the last":                  {after(), fetchAt(removedTo - 1), false, Restart},
		"must keep its log":               {after(), fetchAt(removedTo - 1), true, Refuse},
		"is empty":                        {after(), fetchAt(0), false, Serve},
		"goes on copying":                 {copying, fetchAt(50), false, Serve},
		"repeats a fetch":                 {copying, fetchAt(40), false, Serve},
		"goes back":                       {copying, fetchAt(39), false, Restart},
		"is another broker":               {copying, partition.FollowerFetch{Broker: 3, FetchOffset: 50}, false, Restart},
		"copies beside another":           {after(copying, func(f *Followers) { f.Admit(partition.FollowerFetch{Broker: 3}, removedTo, false) }), fetchAt(50), false, Serve},
		"has restarted":                   {copying, partition.FollowerFetch{Broker: 2, BrokerEpoch: 1, FetchOffset: 50}, false, Restart},
		"has followed another leader":     {copying, partition.FollowerFetch{Broker: 2, LeaderEpoch: 2, FetchOffset: 50}, false, Restart},
		"has passed a removal":            {after(copying, begin(40)), fetchAt(40), false, Serve},
		"is overtaken by a removal":       {after(copying, begin(41), (*Followers).EndRemoval), fetchAt(50), false, Restart},
		"begins during a removal":         {begin(41), fetchAt(0), false, Refuse},
		"begins during a second, smaller": {after(begin(41), begin(0)), fetchAt(0), false, Refuse},
		"begins after a removal":          {after(begin(41), (*Followers).EndRemoval), fetchAt(0), false, Serve},
	} {
		var f Followers
		test.before(&f)
		if got := f.Admit(test.fetch, removedTo, test.needed); got != test.want {
			t.Errorf("a follower that %s: verdict %d, want %d", name, got, test.want)
		}
	}
}

func TestFollowers_KeepFrom(t *testing.T) {
	const highWatermark, waitMs, none = 100, 1000, math.MaxInt64
	var f Followers
	for i, step := range []struct {
		nowMs, two, three, want int64
	}{
		{5000, 100, 100, none},
		{9000, -1, 100, -1}, // has not fetched from this leader
		{9500, 30, 20, 20},
		{10_499, 30, 20, 20},
		{10_500, 30, 20, none}, // neither has moved for waitMs
		{10_600, 0, 20, 0},     // one starts over
		{20_000, 50, 100, 50},
		{21_000, 50, 20, 20}, // the other had caught up in between
	} {
		followers := []partition.FollowerView{{Broker: 2, LogEndOffset: step.two}, {Broker: 3, LogEndOffset: step.three}}
		if got := f.KeepFrom(followers, highWatermark, step.nowMs, waitMs); got != step.want {
			t.Errorf("step %d: %d, want %d", i, got, step.want)
		}
	}
	if got := f.KeepFrom([]partition.FollowerView{{Broker: 4}}, highWatermark, 30_000, waitMs); got != 0 {
		t.Errorf("a new, empty follower: %d", got)
	}
}

func TestFollowers_KeepFrom_AcrossLeaderChanges(t *testing.T) {
	const highWatermark, waitMs = 100, 1000
	var f Followers
	followers := []partition.FollowerView{{Broker: 2, LogEndOffset: 20}, {Broker: 3, LogEndOffset: 30}}
	f.KeepFrom(followers, highWatermark, 0, waitMs)
	if got := f.KeepFrom(nil, highWatermark, 500, waitMs); got != math.MaxInt64 {
		t.Errorf("a follower keeps from %d", got)
	}
	f.InSync([]partition.BrokerID{1, 3})
	if got := f.KeepFrom(followers, highWatermark, waitMs, waitMs); got != 30 {
		t.Errorf("%d, want the offset of the follower that was in the ISR meanwhile", got)
	}
}

func TestBounds_AdmitsFrom(t *testing.T) {
	restored := Bounds{RemovedTo: 10, CompactedTo: 10, RestoredTo: 10}
	for b, want := range map[Bounds]int64{
		{}: 0, {RemovedTo: 10}: 10, restored: 11, restored.Compacted(30, 30): 30, restored.Truncated(0, 20): 11, restored.Truncated(0, 5): 6,
	} {
		if got := b.AdmitsFrom(); got != want {
			t.Errorf("%+v: %d, want %d", b, got, want)
		}
	}
}

func TestFile(t *testing.T) {
	b := Bounds{RemovedTo: 10, CompactedTo: 20, Partial: true, RestoredTo: 5}
	const want = `{"removed_to":10,"compacted_to":20,"partial":true,"restored_to":5,"crc32c":1906978043}` + "\n"
	content := b.Encode()
	if got, err := Decode(content); string(content) != want || got != b || err != nil {
		t.Fatalf("%s gives %+v, %v", content, got, err)
	}
	if got, err := Decode(Bounds{}.Encode()); got != (Bounds{}) || err != nil {
		t.Errorf("the file of a log with all its records gives %+v, %v", got, err)
	}
	for at := range len(content) - 1 {
		damaged := slices.Clone(content)
		damaged[at] ^= 1
		if got, err := Decode(damaged); err == nil {
			t.Errorf("%s gives %+v", damaged, got)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(Bounds{RemovedTo: 10, CompactedTo: 20}.Encode())
	f.Fuzz(func(t *testing.T, content []byte) {
		b, err := Decode(content)
		if err != nil {
			return
		}
		if again, err := Decode(b.Encode()); again != b || err != nil {
			t.Fatalf("%+v is read back as %+v, %v", b, again, err)
		}
	})
}
