package queues

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/client/queue"
	"sluice/compat-tests/sluicetest"
)

// startBacklog starts a binary, or the broker under test for "", with a backlog in FIFO queue q.
func (l load) startBacklog(b *testing.B, binary string) *sluicetest.Process {
	broker := sluicetest.New(b)
	broker.Binary = binary
	broker.Launch()
	broker.WaitReady()
	must(b)(queue.NewClient(connect(b, broker.Address)).Create(b.Context(), queue.Spec{Name: "q", FIFO: true}))
	l.produce(b, broker.Address)
	return broker
}

// besideRelease returns the names and binaries of the last release and of the broker under test.
func besideRelease(b *testing.B) [2]struct{ name, binary string } {
	release := os.Getenv("SLUICE_RELEASE")
	if release == "" {
		b.Fatal("SLUICE_RELEASE must name the last release's binary: run make test-full PART=bench-queues")
	}
	return [2]struct{ name, binary string }{{"release", release}, {"current", ""}}
}

// quickRate drains a backlog of empty jobs with workers at their defaults. It returns the jobs per second
// from the first tenth to the last, which leaves out the joins and the last acknowledgements.
func (l load) quickRate(b *testing.B, binary string) float64 {
	broker := l.startBacklog(b, binary)
	defer broker.Stop()
	ctx, cancel := context.WithCancel(b.Context())
	defer cancel()
	from, to := int64(l.jobs/10), int64(l.jobs*9/10)
	var began, ended time.Time
	var done atomic.Int64
	var group sync.WaitGroup
	for range workers {
		cl := connect(b, broker.Address, kgo.ShareGroup("q"), kgo.ConsumeTopics("q"))
		group.Go(func() {
			defer cl.Close()
			for ctx.Err() == nil {
				polled := int64(cl.PollFetches(ctx).NumRecords())
				after := done.Add(polled)
				if after-polled < from && from <= after {
					began = time.Now()
				}
				if after-polled < to && to <= after {
					ended = time.Now()
					cancel()
				}
			}
		})
	}
	group.Wait()
	return float64(to-from) / ended.Sub(began).Seconds()
}

// BenchmarkQuickJobs reports the median of five runs, which alternate between the binaries.
func BenchmarkQuickJobs(b *testing.B) {
	l, binaries := load{jobs: scaled(1_000_000), bytes: 32, keys: 100_000, unconfirmed: 10_000}, besideRelease(b)
	var rates [2][]float64
	for range 5 {
		for i, side := range binaries {
			rates[i] = append(rates[i], l.quickRate(b, side.binary))
		}
	}
	for i, side := range binaries {
		slices.Sort(rates[i])
		b.ReportMetric(rates[i][2], side.name+"-jobs/s")
	}
	b.ReportMetric(rates[1][2]/rates[0][2], "x-release")
	b.ReportMetric(0, "ns/op")
}

// poolPolls returns the sizes of the first polls of a worker that has a thread for each job of a poll.
// Like Java and librdkafka, it does not fetch ahead.
func poolPolls(ctx context.Context, cl *kgo.Client, job time.Duration) (sizes []int) {
	for range 4 {
		sizes = append(sizes, cl.PollFetches(ctx).NumRecords())
		time.Sleep(job)
	}
	return sizes
}

// BenchmarkThreadPools logs how many jobs a thread pool runs at once. Its cases only wait, and run side by side.
func BenchmarkThreadPools(b *testing.B) {
	var group sync.WaitGroup
	for _, side := range besideRelease(b) {
		for _, job := range []time.Duration{2 * time.Second, 20 * time.Second} {
			for limit, options := range map[string][]kgo.Opt{
				"default": nil, "64": {kgo.ShareMaxRecords(64)}, "200, strict": {kgo.ShareMaxRecords(200), kgo.ShareMaxRecordsStrict()},
			} {
				broker := load{jobs: 2000, bytes: 32, keys: 2000, unconfirmed: 2000}.startBacklog(b, side.binary)
				cl := connect(b, broker.Address, append(options, kgo.ShareGroup("q"), kgo.ConsumeTopics("q"), kgo.MaxConcurrentFetches(0))...)
				group.Go(func() {
					fmt.Printf("%s, jobs of %v, limit %s: %v\n", side.name, job, limit, poolPolls(b.Context(), cl, job))
				})
			}
		}
	}
	group.Wait()
	b.ReportMetric(0, "ns/op")
}
