package sweep_test

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/internal/client/queue"
	"sluice/internal/queue/queuetest"
)

func at(offset int64) kadm.Offsets { return kadm.Offsets{"t": {0: {Topic: "t", At: offset}}} }

func wantLogStart(w *queuetest.World, want string) {
	w.Helper()
	w.Pass(6 * time.Second)
	starts, err := w.Admin.ListStartOffsets(w.Context(), "t")
	w.Must(err)
	w.Equal(starts["t"][0].Offset, want)
}

func TestDeleteOnAck_WaitsForEveryGroup(t *testing.T) {
	queuetest.Run(t, 3, func(w *queuetest.World) {
		w.Must(w.Admin.CreateTopic(w.Context(), 1, 3, map[string]*string{"sluice.delete.on.ack.enable": new("true")}, "t"))
		w.Send("t", "0", "1", "2", "3")
		wantLogStart(w, "0") // no group

		w.Create(queue.Spec{Name: "t"})
		w.Must(w.Admin.AlterShareGroupOffsets(w.Context(), "plain", at(2)))
		w.Must(w.Admin.CommitAllOffsets(w.Context(), "consumers", at(1)))
		uncommitted := w.Client(kgo.ConsumerGroup("new"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
		w.Must(uncommitted.PollFetches(w.Context()).Err())
		w.Take(w.Worker("t", "t"), "0 1 2 3", kgo.AckAccept)
		wantLogStart(w, "0")
		uncommitted.LeaveGroup()
		wantLogStart(w, "1")
		w.Must(w.Admin.CommitAllOffsets(w.Context(), "consumers", at(4)))
		wantLogStart(w, "2")
		w.Must(w.Admin.DeleteGroup(w.Context(), "plain"))
		wantLogStart(w, "4")
	})
}

func TestDeleteOnAck_KeepsTheDeduplicationWindow(t *testing.T) {
	queuetest.Run(t, 1, func(w *queuetest.World) {
		w.Create(queue.Spec{Name: "t", FIFO: true, DeleteOnAck: true}, "sluice.share.dedup.window.ms=20000")
		w.Send("t", "0 dedup-id=1")
		w.Take(w.Worker("t", "t"), "0", kgo.AckAccept)
		wantLogStart(w, "0")
		w.Pass(15 * time.Second)
		wantLogStart(w, "1")
	})
}

// A group on an unreachable coordinator may need any record.
func TestDeleteOnAck_NeedsEveryCoordinator(t *testing.T) {
	queuetest.Run(t, 3, func(w *queuetest.World) {
		w.Create(queue.Spec{Name: "t", Replicas: 3, DeleteOnAck: true})
		w.Send("t", "0")
		other := w.Admin.FindGroupCoordinators(w.Context(), "t")["t"].NodeID % 3
		w.Must(w.Cluster.Nodes()[other].Stop(w.Context()))
		w.Pass(time.Second)
		w.Must(w.Queues.Purge(w.Context(), "t"))
		wantLogStart(w, "0")
	}, "offsets.topic.replication.factor=1")
}

func TestSweep_LoadsQueuesAfterARestart(t *testing.T) {
	queuetest.Run(t, 1, func(w *queuetest.World) {
		w.Create(queue.Spec{Name: "t", TTL: time.Second})
		w.Restart(1)
		w.Send("t", "0")
		w.Pass(11 * time.Second)
		ends, err := w.Admin.ListEndOffsets(w.Context(), "dlq.t")
		w.Must(err)
		w.Equal(ends["dlq.t"][0].Offset, "1")
	})
}
