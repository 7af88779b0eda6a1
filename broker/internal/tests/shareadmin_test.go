package tests

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/brokertest"
	"sluice/client/queue"
)

// A queue stays loaded without members, and its timers must not overwrite a reset.
func TestOffsets_ResetFencesAnIdleQueue(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "t", NoDeadLetters: true}, "sluice.share.ttl.header=ttl")
		w.Send("t", "0")
		w.Must(w.Queues.Purge(w.Context(), "t"))
		w.Send("t", "1 ttl=100")
		w.Counts("t", "ready=1")
		w.Must(w.Admin.AlterShareGroupOffsets(w.Context(), "t", at(0)))
		w.Pass(time.Second)
		w.Take(w.Worker("t", "t"), "0", kgo.AckAccept)
		if _, err := w.Admin.DeleteGroup(w.Context(), "t"); !errors.Is(err, kerr.NonEmptyGroup) {
			w.Errorf("deleting a group with a member: %v", err)
		}
	})
}

func TestAddedPartitions_AreCountedAndPurgedWithoutWorkers(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 3, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "t", Partitions: 1})
		w.AddPartitions("t", 3)
		for partition := range int32(3) {
			w.SendTo("t", partition, "job")
		}
		w.Counts("t", "ready=3")
		w.Must(w.Queues.Purge(w.Context(), "t"))
		w.Take(w.Worker("t", "t"), "", 0)
	})
}
