package tiered

import (
	"context"
	"errors"
	"flag"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"sluice/compat-tests/sluicetest"
)

var (
	historyMiB = flag.Int64("history", 1024, "the `MiB` of history that the benchmarks read")
	segments   = flag.Int64("segments", 100_000, "the larger number of segments in BenchmarkManySegments")
)

const historySegmentBytes = 64 * mebibyte

// offloadHistory fills the topic "history". It returns a number of records that are all remote.
func (s *session) offloadHistory() int {
	remote := *historyMiB * mebibyte / valueBytes
	s.create("history", 1, historySegmentBytes)
	s.fill("history", 0, remote+historySegmentBytes/valueBytes)
	s.awaitOffset("history", 0, earliestLocal, remote)
	return int(remote)
}

// readHistory returns how long one consumer takes for n records.
func (s *session) readHistory(n int) time.Duration {
	start := time.Now()
	s.read("history", n, func(*kgo.Record) {}, kgo.FetchMaxPartitionBytes(8*mebibyte))
	return time.Since(start)
}

// distant returns the URL of a prefix behind a proxy that delays each request by 30 ms.
func distant(b *testing.B, s3 *sluicetest.S3) string {
	target, err := url.Parse(s3.Endpoint)
	must(b, err)
	proxy := httputil.NewSingleHostReverseProxy(target) // keeps the Host header, which is signed
	proxy.Transport = &http.Transport{MaxIdleConnsPerHost: 64}
	proxy.ErrorLog = log.New(io.Discard, "", 0) // it would report each cancelled read-ahead
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		<-time.After(30 * time.Millisecond)
		proxy.ServeHTTP(w, r)
	}))
	b.Cleanup(server.Close)
	return strings.Replace(s3.URL("p"), s3.Endpoint, server.URL, 1)
}

// download reads all segments as the AWS CLI does, in ten parallel parts of 8 MiB, and returns MB/s.
func download(b *testing.B, location string) float64 {
	const partBytes = 8 * mebibyte
	store := sluicetest.OpenStore(b, location)
	var parts errgroup.Group
	parts.SetLimit(10)
	var bytes int64
	start := time.Now()
	for o, err := range store.List(b.Context(), "history-") {
		must(b, err)
		for position := int64(0); position < o.Bytes && strings.HasSuffix(o.Key, ".log"); position += partBytes {
			bytes += min(partBytes, o.Bytes-position)
			parts.Go(func() error {
				r, err := store.Get(b.Context(), o.Key, position, partBytes)
				if err != nil {
					return err
				}
				_, err = io.Copy(io.Discard, r)
				return errors.Join(err, r.Close())
			})
		}
	}
	must(b, parts.Wait())
	return float64(bytes) / 1e6 / time.Since(start).Seconds()
}

// BenchmarkReadHistory compares a consumer with a plain download from the same distant store.
func BenchmarkReadHistory(b *testing.B) {
	location := distant(b, sluicetest.StartS3(b))
	s := startSluice(b, location)
	n := s.offloadHistory()
	plain := download(b, location)
	consumed := float64(n) * valueBytes / 1e6 / s.readHistory(n).Seconds()
	b.ReportMetric(plain, "download-MB/s")
	b.ReportMetric(consumed, "consumer-MB/s")
	b.ReportMetric(100*consumed/plain, "%-of-download")
}

// BenchmarkReadCPU measures the broker's CPU time for history in a directory. The first pass warms the
// JVM up, and the history is larger than Sluice's cache.
func BenchmarkReadCPU(b *testing.B) {
	run := func(s *session, name string) {
		n := s.offloadHistory()
		s.readHistory(n)
		before := sluicetest.CPUSeconds(b, s.PID())
		elapsed, gigabytes := s.readHistory(n), float64(n)*valueBytes/1e9
		b.ReportMetric((sluicetest.CPUSeconds(b, s.PID())-before)/gigabytes, name+"-CPU-s/GB")
		b.ReportMetric(1000*gigabytes/elapsed.Seconds(), name+"-MB/s")
		s.Kill()
	}
	run(startSluice(b, "file://"+b.TempDir()), "sluice")
	run(startKafka(b), "kafka")
}

// producerP99 sends a record of 1 KiB every 2 ms, each after the last acknowledgement, until ctx ends.
func (s *session) producerP99(ctx context.Context) (time.Duration, error) {
	var latencies []time.Duration
	for tick := time.Tick(2 * time.Millisecond); ctx.Err() == nil || len(latencies) == 0; <-tick {
		start := time.Now()
		if err := s.cl.ProduceSync(s.Context(), &kgo.Record{Topic: "live", Value: make([]byte, 1024)}).FirstErr(); err != nil {
			return 0, err
		}
		latencies = append(latencies, time.Since(start))
	}
	slices.Sort(latencies)
	return latencies[len(latencies)*99/100], nil
}

// BenchmarkProducerLatency measures a producer alone, beside a plain download, and beside a reader of
// history. The download shows what the store and the proxy cost when they share the broker's cores.
func BenchmarkProducerLatency(b *testing.B) {
	location := distant(b, sluicetest.StartS3(b))
	s := startSluice(b, location)
	n := s.offloadHistory()
	_, err := s.adm.CreateTopic(b.Context(), 1, 1, nil, "live")
	must(b, err)
	during := func(name string, load func()) {
		ctx, cancel := context.WithCancel(b.Context())
		var producer sync.WaitGroup
		defer producer.Wait()
		defer cancel()
		producer.Go(func() {
			p99, err := s.producerP99(ctx)
			if err != nil {
				b.Error(err)
			}
			b.ReportMetric(p99.Seconds()*1000, name+"-p99-ms")
		})
		load()
	}
	during("alone", func() { <-time.After(10 * time.Second) })
	during("download", func() { download(b, location) })
	during("history", func() { s.readHistory(n) })
}

// BenchmarkManySegments measures the time from the start to the first remote record of every
// partition, and the memory then, with a tenth of the segments and with all.
func BenchmarkManySegments(b *testing.B) {
	const partitions, wave = 10, 100 // a wave limits the local segments of each partition
	s := startSluice(b, "file://"+b.TempDir())
	s.create("many", partitions, 1100)
	var end int64
	measure := func(name string, total int64) {
		for end*partitions < total {
			records := make([]*kgo.Record, partitions)
			for range wave {
				for p := range records {
					records[p] = &kgo.Record{Topic: "many", Partition: int32(p), Value: make([]byte, 1000)} // fills a segment
				}
				must(b, s.cl.ProduceSync(b.Context(), records...).FirstErr())
			}
			end += wave
			for p := range int32(partitions) {
				s.awaitOffset("many", p, earliestLocal, end-1)
			}
		}
		s.Stop()
		start := time.Now()
		s.Launch()
		s.WaitReady()
		restarted := connect(b, s.server)
		for p := range int32(partitions) {
			if first := restarted.listOffset("many", p, 0); first.Offset != 0 {
				b.Fatalf("partition %d starts at %d", p, first.Offset)
			}
		}
		b.ReportMetric(time.Since(start).Seconds(), name+"-start-s")
		b.ReportMetric(float64(s.server.(*sluicetest.Process).ResidentBytes())/mebibyte, name+"-MiB")
	}
	measure("tenth", *segments/10)
	measure("all", *segments)
}
