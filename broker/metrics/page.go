package metrics

import (
	"io"
	"maps"
	"slices"

	"github.com/prometheus/common/expfmt"
)

// A page receives the series of one scrape, and writes them when it is flushed.
//
// The format wants the series of a metric together, while a source yields all metrics of one
// partition or group. So the page keeps values until the source has ended. It never keeps more than
// maxSeries of a subject, or one for each metric and state: beyond that, it gives up the subject's
// next label and merges the series that it has.
type page struct {
	encoder
	maxSeries int
	mostHeld  int  // the highest number of series that a subject has had
	hasHidden bool // a series has lost a label to hideNames

	families [rowCount]family
	tallies  [len(subjects)]tally
}

// A family locates the series that one metric has got since the last flush.
type family struct {
	sheet      *sheet                // shared by the metrics of a subject that have the same labels
	column     int                   // in sheet
	histograms map[string]*histogram // by the sheet's key, instead of the column's values
	tally      *tally                // nil unless the metric belongs to a subject
	hidesNames bool                  // set by hideNames
}

// A tally is the state of a subject.
type tally struct {
	*subject
	sheets  []*sheet
	dropped int // the labels drops[:dropped] are summed over; it only rises
}

func (t *tally) series() (n int) {
	for _, s := range t.sheets {
		n += s.series
	}
	return n
}

func (t *tally) sheetWith(labels []string) *sheet {
	for _, s := range t.sheets {
		if slices.Equal(s.labels, labels) {
			return s
		}
	}
	s := &sheet{labels: labels}
	t.sheets = append(t.sheets, s)
	return s
}

func newPage(w io.Writer, format expfmt.Format, maxSeries int) *page {
	p := &page{encoder: newEncoder(w, format), maxSeries: maxSeries}
	for i := range subjects {
		t := &p.tallies[i]
		t.subject = &subjects[i]
		for _, row := range t.rows() {
			s := t.sheetWith(table[row].Labels)
			p.families[row] = family{sheet: s, column: len(s.merges), tally: t}
			s.merges = append(s.merges, t.mergeOf(row))
		}
	}
	for row := range p.families {
		if p.families[row].tally == nil {
			p.families[row].sheet = &sheet{labels: table[row].Labels, merges: []merge{bySum}}
		}
	}
	return p
}

// send adds a counter or gauge series. labels are the values of the row's labels, in order.
func (p *page) send(row int, value float64, labels ...string) {
	f := &p.families[row]
	p.hasHidden = p.hasHidden || f.hidesNames
	isNew := f.sheet.add(f.sheet.lineOf(labels), f.column, value)
	t := f.tally
	if !isNew || t == nil {
		return
	}
	p.mostHeld = max(p.mostHeld, t.series())
	for t.series() > p.maxSeries && t.dropped < len(t.drops) {
		for _, s := range t.sheets {
			s.sumOver(t.drops[t.dropped])
		}
		t.dropped++
	}
}

// sendHistogram adds a histogram series, in seconds.
func (p *page) sendHistogram(row int, h *histogram, labels ...string) {
	f := &p.families[row]
	if f.histograms == nil {
		f.histograms = map[string]*histogram{}
	}
	f.histograms[string(f.sheet.keyOf(labels))] = h
}

func (p *page) isSummed(row int) bool { return p.families[row].sheet.summed != 0 }

func (p *page) collectSummed() {
	for _, t := range p.tallies {
		p.send(summedLabels, float64(t.dropped), t.name)
	}
	p.send(namesHidden, boolean(p.hasHidden))
}

// flush writes the metrics that have series. None of those may get another one afterwards.
func (p *page) flush() {
	for row := range p.families {
		f := &p.families[row]
		if f.sheet.series > 0 {
			p.writeValues(&table[row], f.sheet.keptLabels(), f.sheet.sorted(f.column))
		}
		if f.histograms != nil {
			p.writeHistograms(&table[row], f.sheet.keptLabels(), slices.SortedFunc(maps.Keys(f.histograms), compareKeys), f.histograms)
		}
	}
	for row := range p.families {
		p.families[row].sheet.clear()
		p.families[row].histograms = nil
	}
}
