package metrics

import (
	"fmt"
	"io"
	"iter"
	"strconv"
	"strings"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
)

const (
	// seriesPerPart is how many series the library gets at a time. In its form, one takes about 500
	// bytes. In Protobuf, each part is a message that stands alone.
	seriesPerPart = 256
	// textPerWrite is how much text is written at a time.
	textPerWrite = 16 << 10
)

// An encoder writes metrics through Prometheus's library, except for counters and gauges as text.
// The library can write those only with all series of a metric in memory, and checks the names again
// for each series.
type encoder struct {
	w       io.Writer
	library expfmt.Encoder // writes to w
	isText  bool
	text    []byte // not yet written; empty between two metrics
	err     error  // the first failure to write; nothing is written after it
}

func newEncoder(w io.Writer, format expfmt.Format) encoder {
	return encoder{w: w, library: expfmt.NewEncoder(w, format), isText: format.FormatType() == expfmt.TypeTextPlain}
}

func (e *encoder) writeFamily(family *dto.MetricFamily) {
	if e.err == nil && len(family.Metric) > 0 {
		e.err = e.library.Encode(family)
	}
}

// writeValues writes a counter or a gauge. kept has the positions of the labels to write.
func (e *encoder) writeValues(row *Row, kept []int, series iter.Seq2[string, float64]) {
	if e.isText {
		e.writeText(row, kept, series)
	} else {
		e.writeParts(row, kept, series)
	}
}

// The escapes of the text format.
var (
	helpEscaper  = strings.NewReplacer(`\`, `\\`, "\n", `\n`)
	labelEscaper = strings.NewReplacer(`\`, `\\`, "\n", `\n`, `"`, `\"`)
)

func (e *encoder) writeText(row *Row, kept []int, series iter.Seq2[string, float64]) {
	var labels []string
	begun := false
	for key, value := range series {
		if e.err != nil {
			break
		}
		if !begun {
			begun = true
			e.text = fmt.Appendf(e.text, "# HELP %[1]s %[2]s\n# TYPE %[1]s %[3]s\n", row.Name, helpEscaper.Replace(row.Help), row.Kind)
		}
		labels = splitKey(labels[:0], labelEscaper.Replace(key))
		e.text = appendSample(e.text, row, kept, labels, value)
		if len(e.text) >= textPerWrite {
			e.flushText()
		}
	}
	e.flushText()
}

func appendSample(text []byte, row *Row, kept []int, escapedLabels []string, value float64) []byte {
	text = append(text, row.Name...)
	separator := byte('{')
	for _, i := range kept {
		text = append(text, separator)
		text = append(text, row.Labels[i]...)
		text = append(text, `="`...)
		text = append(text, escapedLabels[i]...)
		text = append(text, '"')
		separator = ','
	}
	if len(kept) > 0 {
		text = append(text, '}')
	}
	text = append(text, ' ')
	if whole := int64(value); float64(whole) == value && 0 <= whole && whole < 1e6 {
		text = strconv.AppendInt(text, whole, 10) // the same digits, sooner
	} else {
		text = strconv.AppendFloat(text, value, 'g', -1, 64)
	}
	return append(text, '\n')
}

func (e *encoder) flushText() {
	if e.err == nil {
		_, e.err = e.w.Write(e.text)
	}
	e.text = e.text[:0]
}

func (e *encoder) writeParts(row *Row, kept []int, series iter.Seq2[string, float64]) {
	var reused []*librarySeries
	part := newFamily(row)
	for key, value := range series {
		if len(part.Metric) == len(reused) {
			reused = append(reused, newLibrarySeries(row, kept))
		}
		s := reused[len(part.Metric)]
		s.setLabels(key)
		s.value = value
		part.Metric = append(part.Metric, &s.metric)
		if len(part.Metric) == seriesPerPart {
			e.writeFamily(part)
			part.Metric = part.Metric[:0]
		}
	}
	e.writeFamily(part)
}

// writeHistograms writes the histograms in the order of keys. A metric has at most one for each API
// or directory.
func (e *encoder) writeHistograms(row *Row, kept []int, keys []string, histograms map[string]*histogram) {
	family := newFamily(row)
	for _, key := range keys {
		s := newLibrarySeries(row, kept)
		s.setLabels(key)
		s.setHistogram(histograms[key])
		family.Metric = append(family.Metric, &s.metric)
	}
	e.writeFamily(family)
}

var libraryTypes = map[Kind]dto.MetricType{Counter: dto.MetricType_COUNTER, Gauge: dto.MetricType_GAUGE, Histogram: dto.MetricType_HISTOGRAM}

func newFamily(row *Row) *dto.MetricFamily {
	return &dto.MetricFamily{Name: &row.Name, Help: &row.Help, Type: new(libraryTypes[row.Kind])}
}

// A librarySeries is the library's form of one series. The metric points to the other fields.
type librarySeries struct {
	metric dto.Metric
	labels []string // a value for each label of the row
	value  float64
}

func newLibrarySeries(row *Row, kept []int) *librarySeries {
	s := &librarySeries{labels: make([]string, len(row.Labels))}
	for _, i := range kept {
		s.metric.Label = append(s.metric.Label, &dto.LabelPair{Name: &row.Labels[i], Value: &s.labels[i]})
	}
	switch row.Kind {
	case Counter:
		s.metric.Counter = &dto.Counter{Value: &s.value}
	case Gauge:
		s.metric.Gauge = &dto.Gauge{Value: &s.value}
	}
	return s
}

func (s *librarySeries) setLabels(key string) { s.labels = splitKey(s.labels[:0], key) }

func (s *librarySeries) setHistogram(h *histogram) {
	var count uint64
	buckets := make([]*dto.Bucket, durationBuckets)
	for i := range buckets {
		count += h.buckets[i].Load()
		buckets[i] = &dto.Bucket{CumulativeCount: new(count), UpperBound: new(float64(uint64(firstBucketMicros)<<i) / 1e6)}
	}
	count += h.buckets[durationBuckets].Load()
	sum := time.Duration(h.sumNanos.Load()).Seconds()
	s.metric.Histogram = &dto.Histogram{SampleCount: &count, SampleSum: &sum, Bucket: buckets}
}
