package queues

import (
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/client/queue"
	"sluice/compat-tests/sluicetest"
)

// Run the benchmarks with -benchtime 1x. README.md has the method.
var scale = flag.Float64("scale", 1, "multiplies the number of jobs in each benchmark")

const workers = 4

type load struct {
	jobs, bytes, keys int
	unconfirmed       int // jobs that the producer may have outstanding
	prefetch          int // jobs that a worker takes at once
}

func scaled(jobs int) int { return int(float64(jobs) * *scale) }

func (l load) body() []byte {
	body := make([]byte, l.bytes)
	_, _ = rand.Read(body)
	return body
}

// measure reports a run's rates and returns its jobs per broker CPU second.
func (l load) measure(b *testing.B, name string, pid int, run func()) float64 {
	before, started := sluicetest.CPUSeconds(b, pid), time.Now()
	run()
	rate := float64(l.jobs) / (sluicetest.CPUSeconds(b, pid) - before)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(rate, name+"-jobs/cpu-s")
	b.ReportMetric(float64(l.jobs)/time.Since(started).Seconds(), name+"-jobs/s")
	return rate
}

func (l load) produce(b *testing.B, address string) {
	cl, body := connect(b, address, kgo.MaxBufferedRecords(l.unconfirmed), kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression())), l.body()
	first := kgo.AbortingFirstErrPromise(cl)
	for i := range l.jobs {
		id := []kgo.RecordHeader{{Key: queue.DedupHeader, Value: []byte(strconv.Itoa(i))}}
		cl.Produce(b.Context(), &kgo.Record{Topic: "q", Key: []byte(strconv.Itoa(i % l.keys)), Value: body, Headers: id}, first.Promise())
	}
	must(b)(first.Err())
}

// consume starts the workers. The result waits until they have acknowledged all jobs.
func (l load) consume(b *testing.B, address string) (wait func()) {
	ctx, cancel := context.WithCancel(b.Context())
	var done atomic.Int64
	var group sync.WaitGroup
	for range workers {
		cl := connect(b, address, kgo.ShareGroup("q"), kgo.ConsumeTopics("q"), kgo.FetchMaxWait(50*time.Millisecond),
			kgo.ShareMaxRecords(int32(l.prefetch)), kgo.ShareMaxRecordsStrict())
		group.Go(func() {
			defer cl.Close()
			defer cancel()
			for ctx.Err() == nil && done.Load() < int64(l.jobs) {
				fetches := cl.PollFetches(ctx)
				fetches.EachRecord(func(r *kgo.Record) { r.Ack(kgo.AckAccept) })
				done.Add(int64(fetches.NumRecords()))
			}
		})
	}
	return func() { group.Wait(); cancel() }
}

// startQueue starts a broker with queue q, or with a plain share group if spec is nil.
func startQueue(b *testing.B, spec *queue.Spec, args ...string) *sluicetest.Process {
	broker := sluicetest.Start(b, args...)
	cl := connect(b, broker.Address)
	if spec != nil {
		must(b)(queue.NewClient(cl).Create(b.Context(), *spec))
	} else {
		must(b)(kadm.NewClient(cl).CreateTopic(b.Context(), 1, 1, nil, "q"))
		must(b)(kadm.NewClient(cl).AlterShareGroupOffsets(b.Context(), "q", kadm.Offsets{"q": {0: {}}}))
	}
	return broker
}

func (l load) onSluice(b *testing.B, name string, spec *queue.Spec, args ...string) float64 {
	broker := startQueue(b, spec, args...)
	defer broker.Stop()
	return l.measure(b, name, broker.PID(), func() {
		wait := l.consume(b, broker.Address)
		l.produce(b, broker.Address)
		wait()
	})
}

func (l load) onRabbit(b *testing.B, r rabbit) float64 {
	publisher, name, done := r.channel(b), rand.Text(), make(chan error, l.jobs)
	must(b)(publisher.QueueDeclare(name, true, false, false, false, amqp.Table{"x-queue-type": "quorum"}))
	for range workers {
		ch := r.channel(b)
		must(b)(ch.Qos(l.prefetch, 0, false))
		deliveries, err := ch.Consume(name, "", false, false, false, false, nil)
		must(b)(err)
		go func() {
			for d := range deliveries {
				done <- d.Ack(false)
			}
		}()
	}
	confirms, body := publisher.NotifyPublish(make(chan amqp.Confirmation, l.unconfirmed)), l.body()
	return l.measure(b, "rabbitmq", r.pid, func() {
		for i := range l.jobs {
			if i >= l.unconfirmed && !(<-confirms).Ack {
				b.Fatal("RabbitMQ refused a job")
			}
			must(b)(publisher.PublishWithContext(b.Context(), "", name, false, false, amqp.Publishing{DeliveryMode: amqp.Persistent, Body: body}))
		}
		for range l.jobs {
			must(b)(<-done)
		}
	})
}

func BenchmarkBesideRabbitMQ(b *testing.B) {
	r := startRabbit(b)
	for _, l := range []load{{scaled(300_000), 1024, 1, 200, 100}, {scaled(10_000), 1024, 1, 1, 1}} {
		b.Run(fmt.Sprint("prefetch=", l.prefetch), func(b *testing.B) {
			sluice := l.onSluice(b, "sluice", &queue.Spec{Name: "q", DeleteOnAck: true})
			b.ReportMetric(sluice/l.onRabbit(b, r), "x-rabbitmq")
		})
	}
}

func BenchmarkFIFO(b *testing.B) {
	for _, keys := range []int{1000, 100_000} {
		b.Run(fmt.Sprint("keys=", keys), func(b *testing.B) {
			l := load{scaled(1_000_000), 1024, keys, 200, 100}
			b.ReportMetric(l.onSluice(b, "plain", nil)/l.onSluice(b, "fifo", &queue.Spec{Name: "q", FIFO: true}), "x-plain-cost")
		})
	}
}

func BenchmarkDelayed(b *testing.B) {
	ready := load{scaled(1_000_000), 32, 1, 10_000, 500}
	measure := func(name string, delayed int) float64 {
		broker := startQueue(b, &queue.Spec{Name: "q"})
		defer broker.Stop()
		cl := connect(b, broker.Address)
		first, day := kgo.AbortingFirstErrPromise(cl), []kgo.RecordHeader{{Key: queue.DelayHeader, Value: []byte("86400000")}}
		for range delayed {
			cl.Produce(b.Context(), &kgo.Record{Topic: "q", Value: ready.body(), Headers: day}, first.Promise())
		}
		must(b)(first.Err())
		warmUp := load{1, 32, 1, 1, 1} // its job is delivered once the leader has passed the delayed ones
		warmUp.produce(b, broker.Address)
		warmUp.consume(b, broker.Address)()
		rate := ready.measure(b, name, broker.PID(), func() {
			wait := ready.consume(b, broker.Address)
			ready.produce(b, broker.Address)
			wait()
		})
		b.ReportMetric(float64(broker.ResidentBytes()>>20), name+"-MiB")
		return rate
	}
	b.ReportMetric(measure("alone", 0)/measure("behind", scaled(1_000_000)), "cpu-ratio")
}

func BenchmarkBacklog(b *testing.B) {
	for _, jobs := range []int{scaled(1_000_000), scaled(10_000_000)} {
		b.Run(fmt.Sprint("jobs=", jobs), func(b *testing.B) {
			l, broker := load{jobs, 32, jobs, 10_000, 500}, startQueue(b, &queue.Spec{Name: "q", FIFO: true})
			l.produce(b, broker.Address)
			must(b)(queue.NewClient(connect(b, broker.Address)).Describe(b.Context(), "q")) // fills the look-ahead
			b.ReportMetric(float64(broker.ResidentBytes()>>20), "waiting-MiB")
			l.measure(b, "drain", broker.PID(), func() { l.consume(b, broker.Address)() })
			b.ReportMetric(float64(broker.ResidentBytes()>>20), "drained-MiB")
		})
	}
}
