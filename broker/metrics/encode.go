package metrics

import (
	"bytes"
	"io"
	"slices"
	"strings"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
)

// seriesPerPart is how many series the encoder gets at a time. In its form, one takes about 500
// bytes.
const seriesPerPart = 256

// A series is the encoder's form of one series. The parts of a metric reuse them.
type series struct {
	metric dto.Metric
	value  float64 // of the metric's counter or gauge, which points here
}

func (s *series) setValue(value float64) { s.value = value }

func (s *series) setHistogram(h *histogram) {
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

// write encodes the series of a row that have the given keys. set fills in the value of each.
func (p *page) write(row int, keys []string, set func(s *series, key string)) {
	if len(keys) == 0 {
		return
	}
	family := &dto.MetricFamily{Name: &table[row].Name, Help: &table[row].Help, Type: dto.MetricType_HISTOGRAM.Enum()}
	reused := make([]series, min(len(keys), seriesPerPart))
	for i := range reused {
		s := &reused[i]
		switch table[row].Kind {
		case Counter:
			family.Type, s.metric.Counter = dto.MetricType_COUNTER.Enum(), &dto.Counter{Value: &s.value}
		case Gauge:
			family.Type, s.metric.Gauge = dto.MetricType_GAUGE.Enum(), &dto.Gauge{Value: &s.value}
		}
		s.metric.Label = p.labelPairs(row)
	}
	for part := range slices.Chunk(keys, seriesPerPart) {
		if p.err != nil {
			return
		}
		family.Metric = family.Metric[:0]
		for i, key := range part {
			s := &reused[i]
			s.setLabels(table[row].Labels, key)
			set(s, key)
			family.Metric = append(family.Metric, &s.metric)
		}
		p.err = p.encoder.Encode(family)
	}
}

// labelPairs returns the labels of a row that are not summed over, sorted by name and without values.
func (p *page) labelPairs(row int) (pairs []*dto.LabelPair) {
	for i := range table[row].Labels {
		if p.families[row].summed&(1<<i) == 0 {
			pairs = append(pairs, &dto.LabelPair{Name: &table[row].Labels[i], Value: new("")})
		}
	}
	slices.SortFunc(pairs, func(a, b *dto.LabelPair) int { return strings.Compare(*a.Name, *b.Name) })
	return pairs
}

func (s *series) setLabels(names []string, key string) {
	for _, name := range names {
		value, rest, _ := strings.Cut(key, labelEnd)
		key = rest
		for _, pair := range s.metric.Label {
			if *pair.Name == name {
				*pair.Value = value
			}
		}
	}
}

// newEncoder returns an encoder that takes a metric in several parts, one after the other.
func newEncoder(w io.Writer, format expfmt.Format) expfmt.Encoder {
	if format.FormatType() != expfmt.TypeTextPlain {
		return expfmt.NewEncoder(w, format) // in Protobuf, each part is a message that stands alone
	}
	e := &textEncoder{w: w}
	e.inner = expfmt.NewEncoder(&e.part, format)
	return e
}

// textEncoder writes a metric's HELP and TYPE lines only once, as the text format demands.
type textEncoder struct {
	w     io.Writer
	inner expfmt.Encoder // writes to part
	part  bytes.Buffer
	last  string // the name of the metric of the previous part
}

// Encode implements expfmt.Encoder.
func (e *textEncoder) Encode(family *dto.MetricFamily) error {
	e.part.Reset()
	if err := e.inner.Encode(family); err != nil {
		return err
	}
	text := e.part.Bytes()
	for family.GetName() == e.last && bytes.HasPrefix(text, []byte("#")) {
		_, text, _ = bytes.Cut(text, []byte("\n"))
	}
	e.last = family.GetName()
	_, err := e.w.Write(text)
	return err
}
