package tests

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest"
	"sluice/client/queue"
	"sluice/protocol/ext/queuewire"
)

func noise(size int) []byte {
	value := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value)
	return value
}

// killAll produces each value in its own batch and has a worker reject them all.
func killAll(w *brokertest.Cluster, codec kgo.CompressionCodec, values ...[]byte) {
	w.Helper()
	producer := w.Client(kgo.ProducerBatchCompression(codec), kgo.ProducerBatchMaxBytes(32<<20))
	for _, value := range values {
		w.Must(producer.ProduceSync(w.Context(), &kgo.Record{Topic: "q", Value: value}).FirstErr())
	}
	takeAll(w, kgo.AckReject, values...)
	w.Counts("q", fmt.Sprint("dead=", len(values)))
}

func takeAll(w *brokertest.Cluster, status kgo.AckStatus, values ...[]byte) {
	w.Helper()
	worker := w.Worker("q", "q")
	defer worker.Close()
	for len(values) > 0 {
		records := w.Poll(worker)
		if len(records) == 0 {
			w.Fatalf("%d records were not delivered", len(values))
		}
		for _, r := range records {
			if len(values) == 0 || !bytes.Equal(r.Value, values[0]) {
				w.Fatalf("unexpected record of %d bytes at offset %d", len(r.Value), r.Offset)
			}
			values = values[1:]
			r.Ack(status)
		}
		w.Must(worker.FlushAcks(w.Context()))
	}
	w.Pass(time.Second)
}

func TestRedrive_AnyRecordThatTheTopicAccepted(t *testing.T) {
	t.Parallel()
	const limit, framing = 100_000, 72
	small := []byte("small")
	for name, c := range map[string]struct {
		codec  kgo.CompressionCodec
		values [][]byte
	}{
		"exactly at the limit":           {kgo.NoCompression(), [][]byte{small, noise(limit - framing), small}},
		"fits only compressed":           {kgo.ZstdCompression(), [][]byte{small, bytes.Repeat(noise(10_000), 240), small}},
		"together they exceed the limit": {kgo.NoCompression(), [][]byte{noise(90_000), noise(150_000)[90_000:], noise(240_000)[150_000:], small}},
	} {
		t.Run(name, func(t *testing.T) {
			brokertest.Run(t, 1, func(w *brokertest.Cluster) {
				w.CreateQueue(queue.Spec{Name: "q"})
				killAll(w, c.codec, c.values...)
				for _, status := range []kgo.AckStatus{kgo.AckReject, kgo.AckAccept} { // it does not grow with each round
					progress, err := w.Queues.Redrive(w.Context(), "q", queue.RedriveOptions{})
					w.Equal(fmt.Sprint(progress.Moved, progress.Remaining, err), fmt.Sprint(len(c.values), 0, nil))
					takeAll(w, status, c.values...)
				}
				w.Counts("q", "")
			}, fmt.Sprint("message.max.bytes=", limit))
		})
	}
}

func TestRedrive_PassesALetterThatTheTopicNowRefuses(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q"})
		killAll(w, kgo.NoCompression(), []byte("first"), noise(10_000), []byte("last"))
		w.Set(kmsg.ConfigResourceTypeTopic, "q", "max.message.bytes", "1000")
		progress, err := w.Queues.Redrive(w.Context(), "q", queue.RedriveOptions{})
		if !errors.Is(err, kerr.MessageTooLarge) || progress != (queue.Progress{Moved: 2, Remaining: 1}) {
			w.Fatalf("%+v, %v", progress, err)
		}
		takeAll(w, kgo.AckAccept, []byte("first"), []byte("last"))
		w.Counts("q", "dead=1")

		w.Set(kmsg.ConfigResourceTypeTopic, "q", "max.message.bytes", "20000")
		w.Must(w.Queues.Redrive(w.Context(), "q", queue.RedriveOptions{}))
		takeAll(w, kgo.AckAccept, noise(10_000))
	})
}

func TestRedrive_OnlyItsTransactionsMayExceedTheLimit(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.Must(w.Admin.CreateTopics(w.Context(), 1, 1, nil, "adopted", "other"))
		w.CreateQueue(queue.Spec{Name: "q"})
		w.CreateQueue(queue.Spec{Name: "a", Topic: "adopted"})
		w.CreateQueue(queue.Spec{Name: "b"})
		w.Set(kmsg.ConfigResourceTypeGroupConfig, "b", "errors.deadletterqueue.topic.name", "other")
		for _, topic := range []string{"q", "dlq.q", "adopted", "other"} {
			w.Set(kmsg.ConfigResourceTypeTopic, topic, "max.message.bytes", "10000")
		}
		w.RestartUnconverged(1) // no share partition is loaded
		for _, c := range []struct {
			id, topic string
			size      int
			want      error
		}{
			{"q.redrive", "q", 15_000, nil},
			{"q.redrive", "dlq.q", 15_000, nil},
			{"a.redrive", "adopted", 15_000, nil},
			{"q.redrive", "q", 21_000, kerr.MessageTooLarge},
			{"q.redrive", "other", 15_000, kerr.MessageTooLarge},
			{"q.redrive", "adopted", 15_000, kerr.MessageTooLarge},
			{"a.redrive", "dlq.q", 15_000, kerr.MessageTooLarge},
			{"b.redrive", "other", 15_000, kerr.MessageTooLarge}, // the topic takes no dead letters
			{"q", "q", 15_000, kerr.MessageTooLarge},
			{"noqueue.redrive", "q", 15_000, kerr.MessageTooLarge},
		} {
			producer := w.Client(kgo.TransactionalID(c.id))
			w.Must(producer.BeginTransaction())
			if err := producer.ProduceSync(w.Context(), &kgo.Record{Topic: c.topic, Value: noise(c.size)}).FirstErr(); !errors.Is(err, c.want) {
				w.Errorf("%d bytes to %s as %s: %v, want %v", c.size, c.topic, c.id, err, c.want)
			}
		}
	})
}

func TestHeaders_LiftNoSizeLimit(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q"})
		for _, topic := range []string{"q", "dlq.q"} {
			w.Set(kmsg.ConfigResourceTypeTopic, topic, "max.message.bytes", "10000")
			r := &kgo.Record{Topic: topic, Value: noise(15_000), Headers: []kgo.RecordHeader{
				{Key: queuewire.TimestampHeader, Value: []byte("1")}, {Key: queuewire.DeadLetterPrefix + "group", Value: []byte("q")},
			}}
			queue.Address(r, "q")
			if err := w.Kafka.ProduceSync(w.Context(), r).FirstErr(); !errors.Is(err, kerr.MessageTooLarge) {
				w.Errorf("%s: %v", topic, err)
			}
		}
	})
}
