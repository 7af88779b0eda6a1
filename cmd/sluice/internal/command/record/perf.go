package record

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/client/load"
	"sluice/client/offsets"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
)

// NewPerfCommand is `sluice perf`.
func NewPerfCommand() *cobra.Command {
	return exit.Parent(&cobra.Command{
		Use:   "perf",
		Short: "Measure produce and consume performance",
		Long: `Measure produce and consume performance. The client may be the bottleneck, so compare runs on the
same machine and check the broker's metrics too.`,
	}, newPerfProduceCommand(), newPerfConsumeCommand())
}

// measured is the result of a run.
type measured struct {
	Topic            string          `json:"topic"`
	Records          int64           `json:"records"`
	Bytes            int64           `json:"bytes"` // of keys and values
	Seconds          float64         `json:"seconds"`
	RecordsPerSecond float64         `json:"recordsPerSecond"`
	BytesPerSecond   float64         `json:"bytesPerSecond"`
	FirstRecordMs    float64         `json:"firstRecordMs"` // from the start to the first record
	LatencyMs        *latencySummary `json:"latencyMs,omitempty"`
}

// latencySummary is in ms, from handing a record to the client to its acknowledgement.
type latencySummary struct {
	P50  float64 `json:"p50"`
	P95  float64 `json:"p95"`
	P99  float64 `json:"p99"`
	P999 float64 `json:"p999"`
	Max  float64 `json:"max"`
}

func summarize(latencies *load.Histogram) *latencySummary {
	at := func(q float64) float64 { return milliseconds(latencies.Quantile(q)) }
	return &latencySummary{P50: at(0.5), P95: at(0.95), P99: at(0.99), P999: at(0.999), Max: at(1)}
}

func (m *measured) finish(p *progress) {
	m.Records = p.records
	m.Bytes = p.bytes
	m.Seconds = p.elapsed().Seconds()
	if m.Seconds > 0 {
		m.RecordsPerSecond = float64(m.Records) / m.Seconds
		m.BytesPerSecond = float64(m.Bytes) / m.Seconds
	}
}

func (m *measured) write(w io.Writer) error {
	fmt.Fprintf(w, "%d records, %s in %.2f s: %.0f records/s, %s/s\n", m.Records, output.Bytes(float64(m.Bytes)), m.Seconds, m.RecordsPerSecond, output.Bytes(m.BytesPerSecond))
	if l := m.LatencyMs; l != nil {
		fmt.Fprintf(w, "latency in ms: p50 %.1f, p95 %.1f, p99 %.1f, p99.9 %.1f, max %.1f\n", l.P50, l.P95, l.P99, l.P999, l.Max)
		return nil
	}
	_, err := fmt.Fprintf(w, "first record after %.1f ms\n", m.FirstRecordMs)
	return err
}

func newPerfProduceCommand() *cobra.Command {
	var f connect.Options
	var p producing
	var records int64
	var size, batchBytes int32
	var rate float64
	var linger time.Duration
	cmd := &cobra.Command{
		Use:   "produce TOPIC",
		Short: "Measure produce throughput and latency",
		Long: `Produce records of random letters, which compress poorly, at full speed or at --rate. Latency is
measured from enqueueing to acknowledgement; without --rate it is mostly client-side queueing.`,
		Example: `  sluice perf produce load --records 1000000 --size 200
  sluice perf produce load --records 100000 --rate 5000 --acks 1 -o json`,
		Args:              exit.Args(cobra.ExactArgs(1)),
		ValidArgsFunction: firstTopic(&f.Flags),
		RunE: func(cmd *cobra.Command, args []string) error {
			if records < 1 || size < 0 || size > lineBytesMax || rate < 0 || linger < 0 || batchBytes < 1<<10 {
				return exit.Usagef("want --records of 1 or more, --size of 0 to %d, --batch-bytes of 1024 or more, and neither --rate nor --linger below 0", lineBytesMax)
			}
			options, err := p.options(f.Timeout)
			if err != nil {
				return err
			}
			ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
			defer stop()
			c, err := f.Open(ctx, append(options, kgo.AllowAutoTopicCreation(), kgo.UnknownTopicRetries(3), kgo.ProducerLinger(linger), kgo.ProducerBatchMaxBytes(batchBytes))...)
			if err != nil {
				return err
			}
			defer c.Close()
			m, err := measureProduce(ctx, cmd.ErrOrStderr(), c, args[0], records, int(size), rate)
			if err != nil {
				return err
			}
			return f.Print(cmd.OutOrStdout(), m, m.write)
		},
	}
	flags := cmd.Flags()
	flags.Int64VarP(&records, "records", "n", 100_000, "write `N` records")
	flags.Int32VarP(&size, "size", "s", 100, "record size in `BYTES`")
	flags.Float64Var(&rate, "rate", 0, "at most `N` records a second; 0 is no limit")
	flags.DurationVar(&linger, "linger", 0, "wait for `TIME` for more records before a batch is sent")
	flags.Int32Var(&batchBytes, "batch-bytes", 1_000_000, "send batches of at most `BYTES`")
	p.add(cmd)
	return f.AddTo(cmd)
}

// measureProduce returns a partial measurement if ctx is cancelled.
func measureProduce(ctx context.Context, stderr io.Writer, c *connect.Client, topic string, records int64, size int, rate float64) (*measured, error) {
	m := &measured{Topic: topic}
	nextValue := load.Letters(size)
	var mu sync.Mutex
	var latencies load.Histogram
	sending, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var stalled stall
	go stalled.watch(ctx, c.Timeout(), c.TransitTime, func() {
		cancel(context.DeadlineExceeded)
		c.Close() // fails the records in flight
	})
	shown := newProgress(stderr, nil)
	schedule := load.Schedule{Records: records, PerSecond: rate}
	for range schedule.Run(sending) {
		value := nextValue()
		handed := time.Now()
		stalled.sent.Add(1)
		c.Produce(context.WithoutCancel(ctx), &kgo.Record{Topic: topic, Value: value}, func(r *kgo.Record, err error) {
			stalled.answered.Add(1)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				cancel(err)
				return
			}
			if shown.records == 0 {
				m.FirstRecordMs = milliseconds(shown.elapsed())
			}
			latencies.Add(time.Since(handed))
			shown.add(1, recordBytes(r.Key, r.Value))
		})
	}
	if err := c.Flush(context.WithoutCancel(ctx)); err != nil {
		return nil, err
	}
	mu.Lock()
	defer mu.Unlock()
	shown.clear()
	if err := context.Cause(sending); err != nil && !errors.Is(err, context.Canceled) {
		return nil, explainProduce(c, topic, err)
	}
	m.finish(shown)
	m.LatencyMs = summarize(&latencies)
	return m, nil
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

func newPerfConsumeCommand() *cobra.Command {
	var f connect.Options
	var records int64
	cmd := &cobra.Command{
		Use:   "consume TOPIC",
		Short: "Measure consume throughput",
		Long:  "Consume a topic at full speed, from its beginning to the end offsets found at startup.",
		Example: `  sluice perf consume load
  sluice perf consume load --records 1000000 -o json`,
		Args:              exit.Args(cobra.ExactArgs(1)),
		ValidArgsFunction: firstTopic(&f.Flags),
		RunE: func(cmd *cobra.Command, args []string) error {
			if records < 0 {
				return exit.Usagef("--records %d: want 0 or more", records)
			}
			ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
			defer stop()
			remaining := &remaining{}
			o := consumeFlags{untilEnd: true}
			options := []kgo.Opt{kgo.KeepControlRecords(), kgo.FetchMaxBytes(64 << 20), kgo.FetchMaxPartitionBytes(16 << 20)}
			began := time.Now()
			c, err := openConsumer(ctx, &f.Flags, o, args, offsets.Span{From: offsets.Beginning, View: offsets.Uncommitted}, remaining, options)
			if err != nil {
				return err
			}
			defer c.Close()
			m, err := measureConsume(ctx, cmd.ErrOrStderr(), c, args[0], records, remaining, began)
			if err != nil {
				return err
			}
			return f.Print(cmd.OutOrStdout(), m, m.write)
		},
	}
	cmd.Flags().Int64VarP(&records, "records", "n", 0, "stop after `N` records; 0 reads to the end")
	return f.AddTo(cmd)
}

func measureConsume(ctx context.Context, stderr io.Writer, c *connect.Client, topic string, records int64, remaining *remaining, began time.Time) (*measured, error) {
	m := &measured{Topic: topic}
	shown := newProgress(stderr, nil)
	defer shown.clear()
	lastHeard := time.Now()
	end := &endWatch{client: c, remaining: remaining, topics: []string{topic}}
	end.progressed()
	for ctx.Err() == nil && !remaining.done() && (records == 0 || shown.records < records) {
		polling, cancel := context.WithTimeout(ctx, pollTime)
		fetches := c.PollRecords(polling, pollMax(records, shown.records))
		cancel()
		if err := fetchError(c, fetches); err != nil {
			return nil, err
		}
		if problem := c.Unreachable(); problem != "" && time.Since(lastHeard) > warnAfter { // an outage would distort the result
			return nil, exit.With(exit.Unreachable, errors.New(problem))
		}
		before := shown.records
		for iterator := fetches.RecordIter(); !iterator.Done(); {
			r := iterator.Next()
			if !remaining.read(r) || r.Attrs.IsControl() {
				continue
			}
			if shown.records == 0 {
				m.FirstRecordMs = milliseconds(time.Since(began))
			}
			shown.add(1, recordBytes(r.Key, r.Value))
			lastHeard = time.Now()
		}
		if shown.records > before {
			end.progressed()
		} else if err := end.idle(ctx); err != nil {
			return nil, err
		}
	}
	m.finish(shown)
	return m, nil
}
