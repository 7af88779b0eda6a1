package tiered

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/compat-tests/sluicetest"
)

const (
	// producerVariable holds a broker's address, and makes the test binary a producer. In the process
	// of the proxy and the consumer, a producer would measure its waits for their goroutines.
	producerVariable = "TIERED_BENCH_PRODUCER"
	producerDuration = 10 * time.Second

	pacedBytesPerSecond = 100_000_000
)

func TestMain(m *testing.M) {
	address := os.Getenv(producerVariable)
	if address == "" {
		os.Exit(m.Run())
	}
	p99, err := producerP99(address)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Print(p99)
}

// producerP99 sends a record of 1 KiB every 2 ms, each after the last acknowledgement.
func producerP99(address string) (time.Duration, error) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return 0, err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	var latencies []time.Duration
	end := time.Now().Add(producerDuration)
	for tick := time.Tick(2 * time.Millisecond); time.Now().Before(end); <-tick {
		start := time.Now()
		if err := cl.ProduceSync(ctx, &kgo.Record{Topic: "live", Value: make([]byte, 1024)}).FirstErr(); err != nil {
			return 0, err
		}
		latencies = append(latencies, time.Since(start))
	}
	slices.Sort(latencies)
	return latencies[len(latencies)*99/100], nil
}

// p99During repeats a load for as long as a producer runs.
func (s *session) p99During(load func()) time.Duration {
	self, err := os.Executable()
	must(s, err)
	var output strings.Builder
	producer := exec.CommandContext(s.Context(), self)
	producer.Env = append(os.Environ(), producerVariable+"="+s.Bootstrap())
	producer.Stdout = &output
	producer.Stderr = os.Stderr
	ended := make(chan error, 1)
	go func() { ended <- producer.Run() }()
	for len(ended) == 0 {
		load()
	}
	must(s, <-ended)
	p99, err := time.ParseDuration(output.String())
	must(s, err)
	return p99
}

// readHistoryPaced reads n records at pacedBytesPerSecond.
func (s *session) readHistoryPaced(n int) {
	due := time.Now()
	s.read("history", n, func(*kgo.Record) {
		due = due.Add(valueBytes * time.Second / pacedBytesPerSecond)
		<-time.After(time.Until(due))
	})
}

// BenchmarkProducerLatency measures a producer alone, beside a plain download, and beside a reader of
// history, at full speed and paced. The download shows what the store and the proxy cost when they
// share the broker's cores.
func BenchmarkProducerLatency(b *testing.B) {
	location := startDistantStore(b, sluicetest.StartS3(b)).location
	s := startSluice(b, location)
	n := s.offloadHistory()
	_, err := s.adm.CreateTopic(b.Context(), 1, 1, nil, "live")
	must(b, err)
	during := func(name string, load func()) {
		b.ReportMetric(s.p99During(load).Seconds()*1000, name+"-p99-ms")
	}
	during("download", func() { download(b, location) })
	during("history", func() { s.readHistory(n) })
	during("history-100MB/s", func() { s.readHistoryPaced(n) })
	// The baseline is last, so that the writes of the set-up do not raise it.
	during("alone", func() { <-time.After(100 * time.Millisecond) })
}
