package tests

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/brokertest"
	"sluice/client/queue"
)

// Whatever a dead-letter topic holds, a dry run reports what the redrive then does.
func TestPreviewRedrive_PredictsTheRedrive(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		r := rand.New(rand.NewPCG(1, 0))
		c.CreateQueue(queue.Spec{Name: "q", TTL: 10 * time.Second})
		var total queue.Progress
		for range 8 {
			for range 1 + r.IntN(4) {
				c.Must(c.Kafka.ProduceSync(c.Context(), &kgo.Record{Topic: []string{"q", "q", "dlq.q"}[r.IntN(3)], Value: []byte("v")}).FirstErr())
			}
			c.Pass(time.Minute)
			most := r.Int64N(3)
			predicted, err := c.Queues.PreviewRedrive(c.Context(), "q", most)
			c.Must(err)
			c.Equal(fmt.Sprint(c.Queues.Redrive(c.Context(), "q", queue.RedriveOptions{Max: most})), fmt.Sprint(predicted, nil))
			total.Moved += predicted.Moved
			total.Skipped += predicted.Skipped
		}
		if total.Moved == 0 || total.Skipped == 0 {
			t.Errorf("the runs have covered only %+v", total)
		}
	})
}
