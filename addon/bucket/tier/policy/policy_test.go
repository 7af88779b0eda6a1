package policy

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"sluice/addon/bucket/catalog"
	"sluice/protocol/logrecord"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
	"sluice/storage/partlog"
)

// copyOf describes a segment of 100 bytes for each offset, whose newest record has the time of its end.
func copyOf(start, end int64, state catalog.State) *catalog.Segment {
	return &catalog.Segment{
		ID: uuid.UUID{byte(start), byte(end), byte(state), 1}, StartOffset: start, EndOffset: end, Bytes: int32(100 * (end - start)), MaxTimestampMs: end,
		Epochs: []catalog.Epoch{{StartOffset: start}}, MetadataOffset: 5, State: state,
	}
}

// viewOf is a log with local segments at 20, 30 and 40, which ends at 45.
func viewOf(t *testing.T, copies ...*catalog.Segment) *View {
	v := &View{
		NowMs: 1000, MetadataOffset: 5, TimeoutMs: 1000, IntervalMs: 10,
		Log:    partlog.Config{Tiered: true, Delete: true, RetentionMs: -1, RetentionBytes: -1, LocalRetentionMs: -1, LocalRetentionBytes: -1},
		Remote: &catalog.Partition{}, History: []catalog.Epoch{{}}, LogEndOffset: 45,
		AgedMs: func(int64) int64 { return 0 }, LocalLogStartOffset: 20, HighWatermark: 45, LastStableOffset: 45,
	}
	var c catalog.Catalog
	for i, s := range copies {
		records := []logrecord.RemoteRecord{s.Announcement()}
		for state := catalog.Copied; state <= s.State; state++ {
			records = append(records, s.Transition(state, 0, 0))
		}
		for _, r := range records {
			if err := c.Apply(int64(i), r); err != nil {
				t.Fatal(err)
			}
		}
	}
	c.Publish(func(_ topicpartition.Key, p *catalog.Partition) { v.Remote = p })
	v.CopiedEnd = v.CopiedTo(20)
	for _, end := range []int64{30, 40, 45} {
		if start := max(v.CopiedEnd, (end-1)/10*10); start < end {
			v.Parts = append(v.Parts, partlog.Part{StartOffset: start, EndOffset: end, Bytes: 100 * (end - start), NewestMs: end, Active: end == 45})
		}
	}
	return v
}

const (
	copying, copied, deleting, deleted = catalog.Copying, catalog.Copied, catalog.Deleting, catalog.Deleted
)

func TestRetainFrom(t *testing.T) {
	type copies = []*catalog.Segment
	chain := copies{copyOf(0, 10, copied), copyOf(10, 20, copied), copyOf(20, 30, copied)}
	bytes := func(n int64) func(*View) { return func(v *View) { v.Log.RetentionBytes = n } }
	ms := func(n int64) func(*View) { return func(v *View) { v.Log.RetentionMs = n } }
	for name, test := range map[string]struct {
		copies copies
		change func(*View)
		want   int64
	}{
		"records in both tiers count once (KAFKA-20732)": {chain, bytes(3501), 0},
		"overlapping copies count once":                  {append(copies{copyOf(5, 25, copied)}, chain...), bytes(3501), 0},
		"unfinished copies do not count (KAFKA-17062)":   {append(copies{copyOf(30, 40, copying)}, chain...), bytes(3501), 0},
		"by size":                                  {chain, bytes(3500), 10},
		"by time":                                  {chain, ms(975), 20},
		"not by a clock that no other confirms":    {chain, func(v *View) { v.Log.RetentionMs, v.NowMs, v.AheadMs = 75_000, 1e9, Ahead(1e9, 15_015) }, 10},
		"records without a copy stay":              {chain, ms(1), 30},
		"unless uploads are disabled":              {chain, func(v *View) { v.Log.RetentionMs, v.CopyDisabled = 1, true }, 45},
		"not without the delete policy":            {chain, func(v *View) { v.Log.RetentionMs, v.Log.Delete = 1, false }, 0},
		"not beyond a new leader's high watermark": {chain, func(v *View) { v.Log.RetentionMs, v.HighWatermark = 1, 25 }, 20},
		"an earlier leader has deleted a copy":     {copies{copyOf(0, 10, deleted), chain[1]}, ms(-1), 10},
		"a copy is missing for no known reason":    {chain[1:], ms(-1), 0},
		"a deleted copy hides no readable record":  {copies{chain[0], chain[1], copyOf(5, 40, deleted)}, ms(-1), 0},
		"nor a local one":                          {copies{copyOf(0, 40, deleting)}, ms(-1), 20},
	} {
		v := viewOf(t, test.copies...)
		test.change(v)
		if got := v.RetainFrom(); got != test.want {
			t.Errorf("%s: %d, want %d", name, got, test.want)
		}
	}
}

func TestNext(t *testing.T) {
	for name, test := range map[string]struct {
		copiedTo int64
		change   func(*View)
		want     Step
	}{
		"a closed segment":       {20, func(*View) {}, Upload},
		"an open transaction":    {20, func(v *View) { v.LastStableOffset = 29 }, Wait},
		"a lag in time":          {20, func(v *View) { v.CopyLagMs, v.CopyLagBytes = 971, -1 }, Wait},
		"that has passed":        {20, func(v *View) { v.CopyLagMs, v.CopyLagBytes = 970, -1 }, Upload},
		"a lag in bytes":         {20, func(v *View) { v.CopyLagMs, v.CopyLagBytes = -1, 1501 }, Wait},
		"that of local limits":   {20, func(v *View) { v.CopyLagMs, v.CopyLagBytes, v.Log.LocalRetentionBytes = -1, -1, 1500 }, Upload},
		"the age bound wins":     {20, func(v *View) { v.CopyLagMs, v.CopyLagBytes, v.MaxAgeMs, v.WaitedMs = -1, -1, 100, 90 }, Upload},
		"a young active segment": {40, func(v *View) { v.MaxAgeMs, v.WaitedMs = 100, 89 }, Wait},
		"an old one":             {40, func(v *View) { v.MaxAgeMs, v.WaitedMs = 100, 90 }, Roll},
		"with nothing stable":    {40, func(v *View) { v.MaxAgeMs, v.WaitedMs, v.LastStableOffset = 100, 90, 40 }, Wait},
		"no copy for a follower": {40, func(v *View) { v.History = []catalog.Epoch{{}, {Epoch: 1, StartOffset: 35}} }, Roll},
	} {
		v := viewOf(t, copyOf(0, test.copiedTo, copied))
		test.change(v)
		if got := v.Next(); got != test.want {
			t.Errorf("%s: step %d, want %d", name, got, test.want)
		}
	}
}

func TestObsolete(t *testing.T) {
	below, live, unfinishedBelow, unfinished := copyOf(0, 10, copied), copyOf(10, 30, copied), copyOf(1, 10, copying), copyOf(11, 30, copying)
	replaced := copyOf(41, 90, copied)
	replaced.Epochs[0].Epoch = 7
	for name, test := range map[string]struct {
		change func(*View)
		want   []int64 // start offsets
	}{
		"usually":                     {func(*View) {}, []int64{0, 1}},
		"with stale metadata":         {func(v *View) { v.MetadataOffset, v.Log.Tiered, v.DeleteOnDisable = 4, false, true }, nil},
		"turned off":                  {func(v *View) { v.Log.Tiered, v.DeleteOnDisable = false, true }, []int64{0, 1, 10, 11, 41}},
		"turned off without the flag": {func(v *View) { v.Log.Tiered = false }, []int64{0, 1}},
		"only the flag":               {func(v *View) { v.DeleteOnDisable = true }, []int64{0, 1}},
		"another history has expired": {func(v *View) { v.Log.RetentionMs = 1 }, []int64{0, 1, 41}},
	} {
		v := viewOf(t, below, live, unfinishedBelow, unfinished, replaced)
		v.LogStartOffset = 15
		test.change(v)
		var got []int64
		for _, s := range v.Obsolete() {
			got = append(got, s.StartOffset)
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%s: %v, want %v", name, got, test.want)
		}
	}
}

func TestArrivals_NeverUnderestimates(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	var a Arrivals
	var arrived []int64 // by offset
	offset := 0
	for nowMs := int64(10); nowMs < 50_000; nowMs += 10 {
		for range random.IntN(3) {
			arrived = append(arrived, nowMs-5)
		}
		stuck := nowMs > 10_000 && nowMs < 30_000
		if !stuck && random.IntN(5) == 0 {
			offset = len(arrived) - random.IntN(min(2, len(arrived)-offset)+1)
		}
		got, want := a.Observe(int64(offset), int64(len(arrived)), 1, nowMs), int64(0)
		if offset < len(arrived) {
			want = nowMs - arrived[offset]
		}
		if got < want || got > want+10 && (nowMs < 10_000 || nowMs > 31_000) || len(a.marks) > maxMarks {
			t.Fatalf("at %d: %d ms, want %d", nowMs, got, want)
		}
	}
}

func TestErasable_WaitsForTheRequestsOfAnAbandonedUpload(t *testing.T) {
	const timeoutMs, uploadMs = 10, 100
	for abandonedMs, lastMs := range map[int64]int64{1: 2 * (timeoutMs + uploadMs), 1000: 1000 + 2*timeoutMs} {
		upload := copyOf(0, 10, copying)
		upload.StartedMs, upload.Bytes = 0, uploadMs*slowestBytesPerMs
		var c catalog.Catalog
		if err := errors.Join(c.Apply(0, upload.Announcement()), c.Apply(1, upload.Transition(catalog.Deleting, 1, abandonedMs))); err != nil {
			t.Fatal(err)
		}
		c.Publish(func(_ topicpartition.Key, p *catalog.Partition) { upload = p.Find(upload) })
		erasableAt := func(nowMs int64) bool { return Moment{NowMs: nowMs, TimeoutMs: timeoutMs}.Erasable(upload) }
		if erasableAt(lastMs) || !erasableAt(lastMs+1) {
			t.Errorf("abandoned at %d, it does not wait until %d", abandonedMs, lastMs)
		}
	}
}

func TestRetainFrom_CountsFromTheUploadOfABackfill(t *testing.T) {
	backfill := copyOf(10, 20, copied)
	backfill.StartedMs = 900
	v := viewOf(t, copyOf(0, 10, copied), backfill)
	v.Log.RetentionMs = 500
	for fromWrite, want := range map[bool]int64{true: 10, false: 20} {
		v.Log.RetainsFromWrite = fromWrite
		if got := v.RetainFrom(); got != want {
			t.Errorf("from the write: %t: %d, want %d", fromWrite, got, want)
		}
	}
}

func TestRetainFrom_SparesWhatAQueueNeeds(t *testing.T) {
	for _, bySize := range []bool{false, true} {
		v := viewOf(t, copyOf(0, 10, copied), copyOf(10, 20, copied))
		v.Log.RetentionMs, v.Log.WaitsForQueues, v.Log.SizeWaits, v.NeededFrom = 500, true, true, 10
		if bySize {
			v.Log.RetentionMs, v.Log.RetentionBytes = -1, 0
		}
		if start, expired := v.RetainFrom(), v.ExpiredTo(); start != 10 || expired != 20 {
			t.Errorf("by size: %t: it keeps the records from %d, and those before %d have expired", bySize, start, expired)
		}
	}
}
