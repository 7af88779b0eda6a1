package tests

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/brokertest"
	"sluice/client/queue"
)

func TestPeekLimitsWhatItDecodes(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q", Partitions: 1})
		producer := w.Client(kgo.ProducerBatchCompression(kgo.GzipCompression()), kgo.ProducerBatchMaxBytes(4_000_000))
		send := func(headers int) {
			w.Must(producer.ProduceSync(w.Context(), &kgo.Record{Topic: "q", Headers: make([]kgo.RecordHeader, headers)}).FirstErr())
		}
		send(300_000)
		send(300_000) // exceeds the limit together with the first, so it needs a fetch of its own
		peeked, err := w.Queues.Peek(w.Context(), "q", 10)
		w.Equal(fmt.Sprint(len(peeked), err), "2 <nil>")

		send(500_000)
		_, err = w.Queues.Peek(w.Context(), "q", 10)
		w.Equal(err, "cannot read q-0: unable to decompress batch: the batch has more than 500000 records and headers")
	})
}
