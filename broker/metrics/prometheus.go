package metrics

import (
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// maxScrapes limits concurrent scrapes, each of which holds all series in memory. Further scrapes
// get status 503.
const maxScrapes = 4

// Handler serves the broker's metrics and the standard Go and process metrics over HTTP. It uses a
// private registry, so brokers in one process collide neither with each other nor with the host.
func (b *Broker) Handler() http.Handler {
	return promhttp.HandlerFor(b.newRegistry(), promhttp.HandlerOpts{
		MaxRequestsInFlight: maxScrapes,
		// Clients choose some label values. An invalid or duplicate series must not fail the scrape.
		ErrorHandling: promhttp.ContinueOnError,
	})
}

func (b *Broker) newRegistry() *prometheus.Registry {
	c := &collector{broker: b}
	for _, row := range table {
		c.descs = append(c.descs, prometheus.NewDesc(row.Name, row.Help, row.Labels, nil))
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(c, collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return registry
}

// collector exports the metric table. It reads the broker's counters and State at scrape time.
type collector struct {
	broker *Broker
	descs  []*prometheus.Desc // indexed like table
}

// Describe implements prometheus.Collector.
func (c *collector) Describe(out chan<- *prometheus.Desc) {
	for _, desc := range c.descs {
		out <- desc
	}
}

// Collect implements prometheus.Collector.
func (c *collector) Collect(out chan<- prometheus.Metric) {
	c.broker.collect(page{descs: c.descs, out: out})
}

// A page receives the series of one scrape.
type page struct {
	descs []*prometheus.Desc
	out   chan<- prometheus.Metric
}

// send adds a counter or gauge series. labels are the values of the row's labels, in order.
func (p page) send(row int, value float64, labels ...string) {
	kind := prometheus.GaugeValue
	if table[row].Kind == Counter {
		kind = prometheus.CounterValue
	}
	metric, err := prometheus.NewConstMetric(p.descs[row], kind, value, labels...)
	p.add(row, metric, err)
}

// sendHistogram adds a histogram series, in seconds.
func (p page) sendHistogram(row int, h *histogram, labels ...string) {
	var count uint64
	cumulative := make(map[float64]uint64, durationBuckets)
	for i := range durationBuckets {
		count += h.buckets[i].Load()
		cumulative[float64(uint64(firstBucketMicros)<<i)/1e6] = count
	}
	count += h.buckets[durationBuckets].Load()
	sum := time.Duration(h.sumNanos.Load()).Seconds()
	metric, err := prometheus.NewConstHistogram(p.descs[row], count, sum, cumulative, labels...)
	p.add(row, metric, err)
}

func (p page) add(row int, metric prometheus.Metric, err error) {
	if err != nil {
		metric = prometheus.NewInvalidMetric(p.descs[row], err)
	}
	p.out <- metric
}
