package kafkatool

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"
)

// perfStats reports acknowledged records in the words of Kafka's tool. It is safe for concurrent use.
type perfStats struct {
	out      io.Writer
	interval time.Duration

	mu     sync.Mutex
	total  period
	window period // since the last progress line
	steady period // after the warm-up; empty without one
}

// period summarizes records.
type period struct {
	began                   time.Time
	records, bytes          int64
	latencySumMs, slowestMs int64
	byLatencyMs             map[int64]int64 // how many records took each time
}

func newPerfStats(out io.Writer, began time.Time, interval time.Duration) *perfStats {
	return &perfStats{out: out, interval: interval, total: period{began: began}, window: period{began: began}}
}

func (s *perfStats) add(sent, acknowledged time.Time, size int, steady bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	latencyMs := acknowledged.Sub(sent).Milliseconds()
	s.total.add(latencyMs, size)
	s.window.add(latencyMs, size)
	if steady {
		if s.steady.records == 0 {
			s.steady.began = sent
		}
		s.steady.add(latencyMs, size)
	}
	if acknowledged.Sub(s.window.began) >= s.interval {
		records, megabytes, averageMs := s.window.rates(acknowledged)
		fmt.Fprintf(s.out, "%d records sent, %.1f records/sec (%.2f MB/sec), %.1f ms avg latency, %.1f ms max latency.\n",
			s.window.records, records, megabytes, averageMs, float64(s.window.slowestMs))
		s.window = period{began: acknowledged}
	}
}

func (s *perfStats) printTotals(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.total.print(s.out, "", now)
	if s.steady.records > 0 {
		s.steady.print(s.out, " steady state", now)
	}
}

func (p *period) add(latencyMs int64, size int) {
	if p.byLatencyMs == nil {
		p.byLatencyMs = map[int64]int64{}
	}
	p.records++
	p.bytes += int64(size)
	p.latencySumMs += latencyMs
	p.slowestMs = max(p.slowestMs, latencyMs)
	p.byLatencyMs[latencyMs]++
}

// rates returns the records and mebibytes per second, and the average latency.
func (p *period) rates(now time.Time) (records, megabytes, averageMs float64) {
	seconds := max(now.Sub(p.began), time.Millisecond).Seconds()
	return float64(p.records) / seconds, float64(p.bytes) / seconds / (1 << 20), float64(p.latencySumMs) / float64(p.records)
}

func (p *period) percentile(part float64) int64 {
	var seen int64
	for _, ms := range slices.Sorted(maps.Keys(p.byLatencyMs)) {
		seen += p.byLatencyMs[ms]
		if seen > int64(part*float64(p.records)) {
			return ms
		}
	}
	return p.slowestMs
}

func (p *period) print(out io.Writer, label string, now time.Time) {
	records, megabytes, averageMs := p.rates(now)
	fmt.Fprintf(out, "%d%s records sent, %f records/sec (%.2f MB/sec), %.2f ms avg latency, %.2f ms max latency, %d ms 50th, %d ms 95th, %d ms 99th, %d ms 99.9th.\n",
		p.records, label, records, megabytes, averageMs, float64(p.slowestMs), p.percentile(0.5), p.percentile(0.95), p.percentile(0.99), p.percentile(0.999))
}
