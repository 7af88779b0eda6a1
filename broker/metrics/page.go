package metrics

import (
	"maps"
	"slices"
	"strings"

	"github.com/prometheus/common/expfmt"

	"sluice/internal/base/assert"
)

// A page receives the series of one scrape, and writes them when it is flushed.
//
// The format wants the series of a metric together, while a source yields all metrics of one
// partition or group. So the page keeps values until the source has ended. It never keeps more than
// maxSeries of a subject, or one for each metric and state: beyond that, it gives up the subject's
// next label and merges the series that it has.
type page struct {
	encoder   expfmt.Encoder
	maxSeries int
	err       error // the first failure to write; nothing is written after it
	mostHeld  int   // the highest number of series that a subject has had

	families [rowCount]family
	tallies  [len(subjects)]tally
	key      []byte // scratch
}

// A family holds the series of one metric since the last flush.
type family struct {
	// index has the position in values of each series. Its key is the label values, each followed
	// by labelEnd. A label that is summed over has an empty value.
	index      map[string]int
	values     []float64
	histograms map[string]*histogram // instead of the two fields above

	summed  uint8  // has bit i if the row's label i is summed over
	tally   *tally // nil unless the metric belongs to a subject
	highest bool   // merged series keep their highest value
}

// A tally is the state of a subject.
type tally struct {
	*subject
	series  int // that its families hold
	dropped int // the labels drops[:dropped] are summed over; it only rises
}

// labelEnd does not occur in UTF-8.
const labelEnd = "\xff"

func newPage(encoder expfmt.Encoder, maxSeries int) *page {
	p := &page{encoder: encoder, maxSeries: maxSeries}
	for i := range subjects {
		p.tallies[i].subject = &subjects[i]
		for _, row := range subjects[i].rows() {
			p.families[row].tally = &p.tallies[i]
			p.families[row].highest = slices.Contains(subjects[i].maxima, row)
		}
	}
	return p
}

// send adds a counter or gauge series. labels are the values of the row's labels, in order.
func (p *page) send(row int, value float64, labels ...string) {
	p.add(row, value, labels)
	t := p.families[row].tally
	if t == nil {
		return
	}
	p.mostHeld = max(p.mostHeld, t.series)
	for t.series > p.maxSeries && t.dropped < len(t.drops) {
		p.dropLabel(t)
	}
}

// sendHistogram adds a histogram series, in seconds.
func (p *page) sendHistogram(row int, h *histogram, labels ...string) {
	f := &p.families[row]
	if f.histograms == nil {
		f.histograms = map[string]*histogram{}
	}
	p.setKey(row, labels)
	f.histograms[string(p.key)] = h
}

func (p *page) setKey(row int, labels []string) {
	if len(labels) != len(table[row].Labels) {
		assert.That(false, "%s got %d labels", table[row].Name, len(labels))
	}
	p.key = p.key[:0]
	for i, value := range labels {
		if p.families[row].summed&(1<<i) == 0 {
			p.key = append(p.key, label(value)...)
		}
		p.key = append(p.key, labelEnd...)
	}
}

func labelsOf(key string) []string {
	labels := strings.Split(key, labelEnd)
	return labels[:len(labels)-1]
}

func (p *page) add(row int, value float64, labels []string) {
	f := &p.families[row]
	p.setKey(row, labels)
	i, exists := f.index[string(p.key)]
	switch {
	case !exists:
		f.insert(string(p.key), value)
	case f.summed == 0:
		// Clients choose some label values, and two can have one escaped form. Prometheus would
		// refuse the second series.
	case f.highest:
		f.values[i] = max(f.values[i], value)
	default:
		f.values[i] += value
	}
}

func (f *family) insert(key string, value float64) {
	if f.index == nil {
		f.index = map[string]int{}
	}
	f.index[key] = len(f.values)
	f.values = append(f.values, value)
	if f.tally != nil {
		f.tally.series++
	}
}

// take empties the family and returns what it had.
func (f *family) take() (index map[string]int, values []float64) {
	index, values = f.index, f.values
	f.index, f.values = nil, nil
	if f.tally != nil {
		f.tally.series -= len(values)
	}
	return index, values
}

// dropLabel merges the series of a subject that differ only in its next label.
func (p *page) dropLabel(t *tally) {
	name := t.drops[t.dropped]
	t.dropped++
	for _, row := range t.rows() {
		f := &p.families[row]
		f.summed |= 1 << slices.Index(table[row].Labels, name)
		index, values := f.take()
		for key, i := range index {
			p.add(row, values[i], labelsOf(key))
		}
	}
}

func (p *page) isSummed(row int) bool { return p.families[row].summed != 0 }

func (p *page) collectSummed() {
	for _, t := range p.tallies {
		p.send(summedLabels, float64(t.dropped), t.name)
	}
}

// flush writes the metrics that have series. None of those may get another one afterwards.
func (p *page) flush() {
	for row := range p.families {
		f := &p.families[row]
		index, values := f.take()
		p.write(row, slices.SortedFunc(maps.Keys(index), compareKeys), func(s *series, key string) { s.setValue(values[index[key]]) })
		p.write(row, slices.SortedFunc(maps.Keys(f.histograms), compareKeys), func(s *series, key string) { s.setHistogram(f.histograms[key]) })
		f.histograms = nil
	}
}

// compareKeys orders series by their label values.
func compareKeys(a, b string) int {
	for i := range min(len(a), len(b)) {
		if a[i] != b[i] {
			return int(a[i]+1) - int(b[i]+1) // labelEnd wraps to 0, so a prefix comes first
		}
	}
	return len(a) - len(b)
}
