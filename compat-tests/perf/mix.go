package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"runtime"
	"runtime/debug"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"golang.org/x/sync/errgroup"
)

const (
	mixPartitions     = 10 // of each topic
	mixScrapeInterval = 15 * time.Second
	mixMemoryLimit    = 2 << 30 // of this process; the default run allocates a third of it
)

// mix is a workload with all that a production cluster does at once. It has one producer for each
// topic, two groups that follow all topics, and one that reads them from the start.
type mix struct {
	common
	connect []kgo.Opt // what every client needs to log in
	topics  []string  // the first is compacted
	values  [][]byte

	batchRecords int
	began        time.Time // the stamps in the records count from here
}

func runMix(ctx context.Context, args []string) error {
	m := &mix{began: time.Now()}
	fs := newFlags("mix", &m.common)
	topics := fs.Int("topics", 200, "topics of ten partitions, each with its own producer")
	rate := fs.Float64("rate", 500, "batches a second, of all producers")
	fs.IntVar(&m.batchRecords, "batch-records", 10, "records in a batch")
	size := fs.Int("size", 200, "bytes in a record's value, at least 8")
	seconds := fs.Float64("seconds", 30, "length of the measurement")
	readRate := fs.Float64("read-rate", 5, "megabytes of values a second for the group that reads the backlog")
	ca := fs.String("ca", os.Getenv("PERF_CA"), "PEM file with the brokers' certificate (default: $PERF_CA)")
	scrape := fs.String("scrape", os.Getenv("PERF_SCRAPE"), "URLs of metrics pages, comma separated (default: $PERF_SCRAPE)")
	if err := fs.Parse(args); err != nil {
		return err
	}
	secure, err := trusting(*ca)
	if err != nil {
		return err
	}
	m.connect = []kgo.Opt{kgo.SeedBrokers(m.seeds()...), secure, kgo.SASL(scram.Auth{User: secureUser, Pass: securePassword}.AsSha512Mechanism())}
	m.values, err = values("text", *size, 1000)
	if err != nil {
		return err
	}
	for i := range *topics {
		m.topics = append(m.topics, fmt.Sprintf("mix-%03d", i))
	}
	// The backlog is larger than one run reads, so its group never reaches the end.
	if err := m.prepare(ctx, int(1.5**readRate*1e6**seconds)); err != nil {
		return fmt.Errorf("prepare the topics: %w", err)
	}
	res := newResult("mix", &m.common, map[string]any{"topics": *topics, "rate": *rate, "seconds": *seconds, "read_rate": *readRate})
	if err := m.measure(ctx, res, *rate, int64(*rate**seconds), *readRate*1e6, strings.FieldsFunc(*scrape, func(r rune) bool { return r == ',' })); err != nil {
		return err
	}
	return res.emit(m.json)
}

func (m *mix) client(opts ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(opts, m.connect...)...)
}

func (m *mix) producer() (*kgo.Client, error) {
	return m.client(kgo.ProducerBatchCompression(kgo.Lz4Compression()), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(5*time.Millisecond))
}

// prepare creates the topics with a backlog, unless an earlier run has.
func (m *mix) prepare(ctx context.Context, backlogBytes int) error {
	cl, err := m.producer()
	if err != nil {
		return err
	}
	defer cl.Close()
	adm := kadm.NewClient(cl)
	compacted := map[string]*string{
		"cleanup.policy": new("compact"), "segment.ms": new("10000"), "min.compaction.lag.ms": new("10000"), "min.cleanable.dirty.ratio": new("0.1"),
	}
	_, err = adm.CreateTopic(ctx, mixPartitions, 3, compacted, m.topics[0])
	if errors.Is(err, kerr.TopicAlreadyExists) {
		return nil
	}
	if err != nil {
		return err
	}
	created, err := adm.CreateTopics(ctx, mixPartitions, 3, nil, m.topics[1:]...)
	if err := errors.Join(err, created.Error()); err != nil {
		return err
	}
	for _, topic := range m.topics {
		if err := waitLeaders(ctx, adm, topic, mixPartitions); err != nil {
			return err
		}
		var records []*kgo.Record
		for i := range backlogBytes / len(m.topics) / len(m.values[0]) {
			records = append(records, m.record(topic, int32(i%mixPartitions), i))
		}
		if err := cl.ProduceSync(ctx, records...).FirstErr(); err != nil {
			return err
		}
	}
	return nil
}

func (m *mix) record(topic string, partition int32, n int) *kgo.Record {
	n %= len(m.values)
	return &kgo.Record{Topic: topic, Partition: partition, Key: fmt.Appendf(nil, "key-%d", n), Value: m.values[n]}
}

// batch returns the records of the nth batch. They begin with the time at which the batch is due, or
// with 0 if it is not measured.
func (m *mix) batch(n int64, due time.Duration) (records []*kgo.Record) {
	topic, turn := int(n)%len(m.topics), int(n)/len(m.topics)
	for i := range m.batchRecords {
		r := m.record(m.topics[topic], int32((turn+topic)%mixPartitions), int(n)*m.batchRecords+i)
		r.Value = append(binary.BigEndian.AppendUint64(make([]byte, 0, len(r.Value)), uint64(due)), r.Value[8:]...)
		records = append(records, r)
	}
	return records
}

func (m *mix) measure(ctx context.Context, res *Result, rate float64, batches int64, readRate float64, metricsPages []string) error {
	ctx, stop := context.WithCancel(ctx)
	beside, ctx := errgroup.WithContext(ctx)
	defer func() {
		stop()
		_ = beside.Wait() // its error is the context's cause, which the steps below return
	}()
	var producers []*kgo.Client
	for range m.topics {
		cl, err := m.producer()
		if err != nil {
			return err
		}
		defer cl.Close()
		producers = append(producers, cl)
	}
	var acks, deliveries Hist
	var live []*mixGroup
	for _, name := range []string{"mix-a", "mix-b"} {
		g, err := m.newGroup(ctx, name, true)
		if err != nil {
			return err
		}
		g.latency = &deliveries
		live = append(live, g)
		beside.Go(func() error { return g.consume(ctx) })
	}
	var sent int64
	// send writes batches at the rate, and waits until both live groups have every record.
	send := func(batches int64, measured bool) error {
		err := openLoop(ctx, batches, rate, func(due time.Time, n int64, done func(error)) {
			var stamp time.Duration
			if measured {
				stamp = due.Sub(m.began)
			}
			go func() {
				err := producers[int(n)%len(producers)].ProduceSync(ctx, m.batch(n, stamp)...).FirstErr()
				if measured {
					acks.Add(time.Since(due))
				}
				done(err)
			}()
		})
		sent += batches * int64(m.batchRecords)
		for _, g := range live {
			err = errors.Join(err, g.await(ctx, sent))
		}
		return errors.Join(context.Cause(ctx), err)
	}
	// One batch for each partition opens all connections, and shows that the groups are stable.
	if err := send(int64(len(m.topics)*mixPartitions), false); err != nil {
		return fmt.Errorf("warm up: %w", err)
	}

	backlog, err := m.newGroup(ctx, "mix-backlog", false)
	if err != nil {
		return err
	}
	backlog.bytesPerSecond = readRate
	// A collection in this process takes both cores for 20 to 40 ms, and would set the tail of the latencies.
	runtime.GC()
	debug.SetGCPercent(-1)
	debug.SetMemoryLimit(mixMemoryLimit)
	meter, err := startCost(m.pids, false)
	if err != nil {
		return err
	}
	beside.Go(func() error { return backlog.consume(ctx) })
	beside.Go(func() error { return scrapeAll(ctx, metricsPages) })
	if err := send(batches, true); err != nil {
		return err
	}
	res.higher("backlog_read", backlog.bytes()/1e6/time.Since(meter.start).Seconds(), "MB/s")
	res.latency("ack", &acks)
	res.latency("e2e", &deliveries)
	var peak float64
	for _, pid := range meter.ps {
		peak = max(peak, procs{pid}.memory("VmHWM"))
	}
	res.lower("node_peak_rss", peak, "MiB")
	return meter.report(res, 0)
}

// scrapeAll reads each page once in every interval, as Prometheus does.
func scrapeAll(ctx context.Context, pages []string) error {
	for i := 0; len(pages) > 0 && sleepFor(ctx, mixScrapeInterval/time.Duration(len(pages))) == nil; i++ {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, pages[i%len(pages)], nil)
		if err != nil {
			return err
		}
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		_, err = io.Copy(io.Discard, response.Body)
		if err := errors.Join(err, response.Body.Close()); err != nil {
			return err
		}
		if response.StatusCode != http.StatusOK {
			return fmt.Errorf("scrape %s: %s", request.URL, response.Status)
		}
	}
	return nil
}
