package metrics

import (
	"io"
	"math"
	"strings"
	"testing"

	"github.com/prometheus/common/expfmt"
	"pgregory.net/rapid"
)

func TestEncoder_TextEqualsTheLibrarys(t *testing.T) {
	values := rapid.OneOf(rapid.Float64(),
		rapid.SampledFrom([]float64{0, 1, -1, 999999, 1e6, 1234567, math.NaN(), math.Inf(1), math.Inf(-1)}))
	labels := rapid.OneOf(rapid.String(), rapid.SampledFrom([]string{"", `a\"b`, "\n", "\xff", "}"}))
	rapid.Check(t, func(t *rapid.T) {
		var ours, theirs strings.Builder
		format := expfmt.NewFormat(expfmt.TypeTextPlain)
		direct, library := newPage(&ours, format, 30), newPage(&theirs, format, 30)
		library.isText = false
		for row, r := range table {
			if r.Kind == Histogram {
				continue
			}
			for range rapid.IntRange(0, 2).Draw(t, "series") {
				value, labels := values.Draw(t, "value"), rapid.SliceOfN(labels, len(r.Labels), len(r.Labels)).Draw(t, "labels")
				direct.send(row, value, labels...)
				library.send(row, value, labels...)
			}
		}
		direct.flush()
		library.flush()
		if ours.String() != theirs.String() {
			t.Fatalf("got\n%s\nwant\n%s", &ours, &theirs)
		}
	})
}

func TestPage_AllocatesOnceForAllSeriesOfAPartition(t *testing.T) {
	topics := make([]string, 100)
	for i := range topics {
		topics[i] = strings.Repeat("t", 1+i)
	}
	allocations := func(partitions int) float64 {
		b := New("")
		b.SetState(State{Partitions: func(yield func(Partition) bool) {
			for i := range partitions {
				yield(Partition{Topic: topics[i%100], Partition: int32(i / 100), Leader: true})
			}
		}})
		return testing.AllocsPerRun(2, func() { b.collect(newPage(io.Discard, expfmt.NewFormat(expfmt.TypeTextPlain), math.MaxInt)) })
	}
	if each := (allocations(2000) - allocations(1000)) / 1000; each > 1.1 {
		t.Errorf("%.1f allocations for each partition", each)
	}
}
