package metrics

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"pgregory.net/rapid"
)

type sent struct {
	row    int
	labels []string
	value  float64
}

// without is PromQL's `sum without` or `max without`.
func without(s subject, all []sent, dropped []string) map[string]float64 {
	result := map[string]float64{}
	for _, one := range all {
		labels := model.Metric{model.MetricNameLabel: model.LabelValue(table[one.row].Name)}
		for i, name := range table[one.row].Labels {
			if !slices.Contains(dropped, name) {
				labels[model.LabelName(name)] = model.LabelValue(one.labels[i])
			}
		}
		if key := labels.String(); slices.Contains(s.maxima, one.row) {
			result[key] = max(result[key], one.value)
		} else {
			result[key] += one.value
		}
	}
	return result
}

func parse(t *rapid.T, text string) map[string]float64 {
	parser := expfmt.NewTextParser(model.LegacyValidation)
	families, err := parser.TextToMetricFamilies(strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	samples, err := expfmt.ExtractSamples(&expfmt.DecodeOptions{}, slices.Collect(maps.Values(families))...)
	if err != nil {
		t.Fatal(err)
	}
	result := map[string]float64{}
	for _, s := range samples {
		result[s.Metric.String()] = float64(s.Value)
	}
	return result
}

// In any order, the page has what a query would make of all series, with as many labels as fit.
func TestPage_SumsAsPrometheusWould(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s, limit := rapid.SampledFrom(subjects[:]).Draw(t, "subject"), rapid.IntRange(1, 20).Draw(t, "limit")
		all := rapid.SliceOfDistinct(rapid.Custom(func(t *rapid.T) sent {
			row := rapid.SampledFrom(s.rows()).Draw(t, "row")
			n := len(table[row].Labels)
			labels := rapid.SliceOfN(rapid.SampledFrom([]string{"a", "ab", "b", "\"\n"}), n, n).Draw(t, "labels")
			return sent{row, labels, float64(rapid.IntRange(0, 9).Draw(t, "value"))}
		}), func(one sent) string { return fmt.Sprint(one.row, one.labels) }).Draw(t, "series")

		var text strings.Builder
		p := newPage(&text, expfmt.NewFormat(expfmt.TypeTextPlain), limit)
		for _, one := range all {
			p.send(one.row, one.value, one.labels...)
		}
		p.flush()

		dropped := 0
		for dropped < len(s.drops) && len(without(s, all, s.drops[:dropped])) > limit {
			dropped++
		}
		if got, want := parse(t, text.String()), without(s, all, s.drops[:dropped]); !maps.Equal(got, want) {
			t.Fatalf("got %v, want %v", got, want)
		}
	})
}

// A metric that names a partition, a topic or a group has as many series as the cluster has of those.
func TestSubjects_HaveEveryMetricThatGrows(t *testing.T) {
	p := newPage(io.Discard, expfmt.NewFormat(expfmt.TypeTextPlain), 1)
	for row, r := range table {
		var drops []string
		if tally := p.families[row].tally; tally != nil {
			drops = tally.drops
		}
		for _, name := range []string{"partition", "topic", "group"} {
			// These two describe a few failures, and are useless without the names.
			if slices.Contains(r.Labels, name) != slices.Contains(drops, name) && row != damagedOffsets && r.Name != "sluice_recent_refusals" {
				t.Errorf("%s and its subject differ in the label %s", r.Name, name)
			}
		}
	}
}

func TestPage_HoldsNoMoreThanTheLimit(t *testing.T) {
	b := New("")
	b.SetState(State{Lags: func(yield func(Lag) bool) {
		for i := range 5000 {
			yield(Lag{Group: fmt.Sprint(i / 10), Topic: "t", Partition: int32(i % 10)})
		}
	}})
	p := newPage(io.Discard, expfmt.NewFormat(expfmt.TypeTextPlain), 100)
	b.collect(p)
	if p.mostHeld != 101 {
		t.Errorf("it has held %d series", p.mostHeld)
	}
}

func TestHandler_SummedCountersKeepDeletedTopics(t *testing.T) {
	b := New("")
	b.SetMaxSeries(func() int { return 6 })
	for _, name := range []string{"a", "b", "c"} {
		b.AddTopic(name).Produced(1, 10)
	}
	b.ForgetTopic("c")
	b.ForgetTopic("c")
	wantLines(t, b, "sluice_topic_bytes_in_total 30", `sluice_metrics_summed_labels{subject="traffic"} 1`, `sluice_metrics_summed_labels{subject="offsets"} 0`)
	b.ForgetTopic("b")
	wantLines(t, b, `sluice_topic_bytes_in_total{topic="a"} 10`, `sluice_metrics_summed_labels{subject="traffic"} 0`)
}

func TestLag_Stalled(t *testing.T) {
	for lag, want := range map[Lag]bool{
		{Records: 2, StuckMs: stallMs}:                                   true,
		{Records: 2, StuckMs: stallMs, HasAge: true, AgeMs: stallMs}:     true,
		{Records: 2, StuckMs: stallMs, HasAge: true, AgeMs: stallMs - 1}: false,
		{Records: 2, StuckMs: stallMs - 1}:                               false,
		{Records: 1, StuckMs: stallMs}:                                   false,
		{Records: 2, StuckMs: stallMs, Unknown: true}:                    false,
	} {
		if lag.stalled() != want {
			t.Errorf("%+v: want %v", lag, want)
		}
	}
}
