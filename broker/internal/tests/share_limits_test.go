package tests

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/brokertest"
	"sluice/client/queue"
	"sluice/protocol/ext/queuewire"
)

func TestQueue_LockOfTwelveHours(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q"}, fmt.Sprint(queuewire.LockMs, "=", queuewire.MaxLockMs))
		w.Send("q", "job")
		w.Take(w.Worker("q", "q"), "job", 0)
		w.Must(w.Controls.AdvanceClock(w.Context(), 12*time.Hour-time.Minute))
		w.Counts("q", "in-flight=1")
	})
}

func TestQueue_OneDeliveryOrUnlimited(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q"}, queuewire.MaxDeliveries+"=1")
		worker := w.Worker("q", "q")
		w.Send("q", "once")
		w.Take(worker, "once", kgo.AckRelease)
		w.Counts("q", "dead=1")

		w.Set(group, "q", queuewire.MaxDeliveries, fmt.Sprint(queuewire.Unlimited))
		w.Send("q", "again")
		for range 40 {
			w.Take(worker, "again", kgo.AckRelease)
		}
		w.Equal(w.Take(worker, "again", kgo.AckAccept)[0].DeliveryCount(), "41")
		w.Counts("q", "dead=1")
	})
}
