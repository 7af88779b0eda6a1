package tests

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/brokertest"
	"sluice/client/queue"
)

// The ID is sent every four minutes. A restart before a send loses no job, and at most adds one.
func TestDedup_CountsFromTheDeliveredJob(t *testing.T) {
	t.Parallel()
	for restartAt, want := range map[int]string{-1: "0 2 4 6", 1: "0 2 4 6", 2: "0 2 4 6", 4: "0 2 4 6", 5: "0 2 4 5"} {
		brokertest.Run(t, 1, func(w *brokertest.Cluster) {
			w.CreateQueue(queue.Spec{Name: "q", FIFO: true, Partitions: 1})
			for i := range 7 {
				if i == restartAt {
					w.Restart(1)
				}
				w.Send("q", fmt.Sprint(i, " dedup-id=report"))
				if strings.Contains(want, fmt.Sprint(i)) {
					worker := w.Worker("q", "q")
					w.Take(worker, fmt.Sprint(i), kgo.AckAccept)
					worker.Close()
				}
				w.Pass(4 * time.Minute)
				w.Counts("q", "")
			}
		})
	}
}
