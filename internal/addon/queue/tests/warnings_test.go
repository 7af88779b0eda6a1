package tests

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/internal/addon/queue"
	"sluice/internal/brokertest"
	"sluice/internal/client/groups"
)

func wantCreated(w *brokertest.Cluster, spec queue.Spec, warning, counts string) {
	w.Helper()
	w.Converge()
	created, err := queue.NewClient(w.Client()).Create(w.Context(), spec) // without metadata of a deleted topic
	w.Must(err)
	w.Equal(created.Warning, warning)
	w.Counts(spec.Name, counts)
}

func TestCreate_CountsTheRecordsOfAnExistingTopic(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateTopic("events", 2)
		wantCreated(w, queue.Spec{Name: "first", Topic: "events"}, "", "")
		w.SendTo("events", 0, "deleted", "a", "b")
		w.SendTo("events", 1, "c")
		w.Must(w.Admin.DeleteRecords(w.Context(), kadm.Offsets{"events": {0: {Topic: "events", At: 1}}}))
		wantCreated(w, queue.Spec{Name: "all", Topic: "events", FromBeginning: true},
			"runs the 3 records that topic events already holds, even if an earlier worker has finished some", "ready=3")

		w.Must(w.Admin.DeleteGroup(w.Context(), "first"))
		wantCreated(w, queue.Spec{Name: "first", Topic: "events"}, "starts at the end, and skips the 3 records that topic events already holds", "")
	})
}

// finishSome leaves jobs 2, 4 and 5 of six waiting in queue q.
func finishSome(w *brokertest.Cluster) {
	w.CreateQueue(queue.Spec{Name: "q", Topic: "events"})
	w.Send("events", "0", "1", "2 delay-ms=3600000", "3")
	worker := w.Worker("q", "events")
	w.Take(worker, "0 1 3", kgo.AckAccept)
	worker.Close()
	w.Send("events", "4", "5")
	w.Counts("q", "ready=2 delayed=1")
}

func TestResetWarning(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		finishSome(w)
		for to, want := range map[int64]string{
			0: "repeat up to 3 finished jobs",
			2: "repeat up to 1 finished job",
			3: "skip up to 1 waiting job, and repeat up to 1 finished job",
			6: "skip up to 3 waiting jobs",
		} {
			warning := w.Queues.ResetWarning(w.Context(), &groups.Group{ID: "q", Type: groups.Share}, []groups.Move{{Topic: "events", To: to}})
			w.Equal(warning, "the reset makes queue q "+want)
		}
		w.Equal(w.Queues.ResetWarning(w.Context(), &groups.Group{ID: "q", Type: groups.Share}, []groups.Move{{Topic: "other"}}), "")
	})
}

func TestDeletionWarnings(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		const want = "queue q loses its progress: a new start at the first record repeats up to 3 finished jobs, and a new start at the end skips 3 waiting jobs"
		finishSome(w)
		w.CreateQueue(queue.Spec{Name: "empty"})
		atEnd := kadm.Offsets{"events": {0: {Topic: "events", At: 6, LeaderEpoch: -1}}}
		w.Must(w.Admin.AlterShareGroupOffsets(w.Context(), "plain", atEnd))
		w.Must(w.Admin.CommitAllOffsets(w.Context(), "classic", atEnd))
		names := []string{"q", "empty", "plain", "classic", "missing"}
		w.Equal(w.Queues.DeletionWarnings(w.Context(), names), "map[q:"+want+"]")
		w.Equal(w.Queues.DeletionWarnings(w.Context(), names, "other"), "map[]")

		w.Equal(w.Queues.KeptJobsWarning(w.Context(), "q"), want)
		w.Send("empty", "job") // it goes with its topic
		w.Equal(w.Queues.KeptJobsWarning(w.Context(), "empty"), "")
	})
}
