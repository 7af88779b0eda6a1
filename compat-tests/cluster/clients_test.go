package cluster

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/record"
)

const (
	topic      = "nemesis"
	partitions = 3
	goWriters  = 2
	writers    = goWriters + 2 // those of programs_test.go
	librdkafka = goWriters + 1 // one of them
	readers    = 2
	// Each writer sends so many records to each partition, so often: a stream with requests always under way, on a machine that does other things.
	burst    = 2
	interval = 10 * time.Millisecond
)

func open(t testing.TB, seeds []string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	return openAs(t, "app", seeds, opts...)
}

// openAs logs in as user if the cluster is secured.
func openAs(t testing.TB, user string, seeds []string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	opts = append(loginOptions(user), opts...)
	cl, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(seeds...), kgo.MetadataMinAge(100 * time.Millisecond), kgo.DialTimeout(2 * time.Second), kgo.RequestTimeoutOverhead(3 * time.Second),
		kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }),
		kgo.AlwaysRetryEOF(), // franz-go would take a node that dies during a handshake for a wrong TLS setting.
	}, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	return cl
}

// write produces numbered values to every partition with acks=all, idempotent, until ctx ends, waits for the last acknowledgements until life ends, and
// notes them all. A record that fails is a violation: an idempotent producer without limits has nothing to give up for.
func (h *history) write(life, ctx context.Context, cl *kgo.Client, writer uint8) {
	defer cl.Close()
	tick := time.NewTicker(h.interval)
	defer tick.Stop()
	numbers, written := make([]int32, h.width), h.lanes()
	for partition := range h.width {
		numbers[partition] = written[lane{writer, partition}] // A test may have filled the partition in this writer's name.
	}
	for {
		select {
		case <-ctx.Done():
			flush, cancel := context.WithTimeout(life, time.Minute)
			defer cancel()
			if err := cl.Flush(flush); err != nil {
				h.problem("writer %d: its last records are still not acknowledged after a minute", writer)
			}
			return
		case <-tick.C:
			tick.Reset(h.rush.shorten(h.interval))
		}
		key, _ := h.key.Load().([]byte)
		for partition := range h.width {
			for range burst {
				if cl.BufferedProduceRecords() >= h.bufferedRecords() {
					continue
				}
				v := value{writer, numbers[partition]}
				numbers[partition]++
				cl.Produce(life, &kgo.Record{Topic: h.topic, Partition: partition, Key: key, Value: []byte(v.String())}, func(r *kgo.Record, err error) {
					if err != nil && life.Err() != nil {
						return
					}
					if err != nil {
						h.problem("partition %d: %v failed: %v", r.Partition, v, err)
						return
					}
					h.acknowledged(place{r.Partition, r.Offset}, v)
				})
			}
		}
	}
}

// bufferedRecords bounds what a writer holds while it gets no answers. It has room for a burst to
// every partition, without which the last partitions would get no records.
func (h *history) bufferedRecords() int64 { return max(500, 2*burst*int64(h.width)) }

func openWriter(t testing.TB, seeds []string) *kgo.Client {
	return open(t, seeds, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.RequiredAcks(kgo.AllISRAcks()), kgo.ProducerLinger(0),
		kgo.ProduceRequestTimeout(5*time.Second))
}

// follow reads all partitions from their beginning until the context ends. It is given each offset in turn, and each only once.
func (h *history) follow(ctx context.Context, cl *kgo.Client) {
	defer cl.Close()
	next, all := make([]int64, h.width), make([]sequence, h.width)
	for ctx.Err() == nil {
		fetches := cl.PollFetches(ctx)
		fetches.EachError(func(_ string, partition int32, err error) {
			if ctx.Err() == nil {
				h.problem("partition %d: a reader at offset %d: %v", partition, next[partition], err)
			}
		})
		fetches.EachRecord(func(r *kgo.Record) {
			w, err := parseRecord(r)
			if err != nil {
				h.problem("partition %d: what is this at offset %d? %q", r.Partition, r.Offset, r.Value)
				return
			}
			if r.Offset != next[r.Partition] {
				h.problem("partition %d: a reader was given offset %d, not %d", r.Partition, r.Offset, next[r.Partition])
			}
			next[r.Partition] = r.Offset + 1
			h.read(place{r.Partition, r.Offset}, w.value)
			if problem := all[r.Partition].add(w); problem != "" {
				h.problem("partition %d, offset %d: %s", r.Partition, r.Offset, problem)
			}
		})
	}
}

func openReader(t testing.TB, seeds []string, topic string) *kgo.Client {
	return open(t, seeds, kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchMaxWait(200*time.Millisecond))
}

// produceOne is a request to write one record to partition 0.
func produceOne(topic string, acks int16, value string) *kmsg.ProduceRequest {
	b := record.NewBuilder(record.Unattributed())
	b.Add(record.Record{TimestampMs: time.Now().UnixMilli(), Value: []byte(value)})
	batch, err := b.Build()
	if err != nil {
		panic(err) // a batch of our own
	}
	p := kmsg.NewProduceRequestTopicPartition()
	p.Records = batch
	asked := kmsg.NewProduceRequestTopic()
	asked.Topic, asked.Partitions = topic, append(asked.Partitions, p)
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis, req.Topics = acks, 20_000, append(req.Topics, asked)
	return req
}
