package tests

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/brokertest"
	"sluice/client/groups"
	"sluice/client/queue"
)

func wantCreated(w *brokertest.Cluster, spec queue.Spec, warning, counts string) {
	w.Helper()
	w.Converge()
	queues := queue.NewClient(w.Client()) // without metadata of a deleted topic
	w.Equal(queues.PreviewCreate(w.Context(), spec), warning)
	created, err := queues.Create(w.Context(), spec)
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
		wantCreated(w, queue.Spec{Name: "ttl", Topic: "events", FromBeginning: true, TTL: time.Hour},
			"takes the 3 records that topic events already holds: those older than its TTL expire, and it runs the others, even if an earlier worker has finished some", "ready=3")

		w.Must(w.Queues.DeleteProgress(w.Context(), "first"))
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
			0: "run up to 3 finished or skipped records",
			2: "run up to 1 finished or skipped record",
			3: "skip up to 1 waiting job, and run up to 1 finished or skipped record",
			6: "skip up to 3 waiting jobs",
		} {
			warning, err := w.Queues.PreviewReset(w.Context(), &groups.Group{ID: "q", Type: groups.Share}, []groups.Move{{Topic: "events", To: to}})
			w.Must(err)
			w.Equal(warning, "the reset makes queue q "+want)
		}
		warning, err := w.Queues.PreviewReset(w.Context(), &groups.Group{ID: "q", Type: groups.Share}, []groups.Move{{Topic: "other"}})
		w.Must(err)
		w.Equal(warning, "")
	})
}

// A classic group would take the queue's name.
func TestReset_CreatesAShareGroupOnlyForAQueue(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 3, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q"})
		w.Send("q", "finished", "waiting")
		w.Must(w.Queues.DeleteProgress(w.Context(), "q"))
		for name, want := range map[string]string{"q": "share the reset makes queue q skip up to 1 waiting job", "other": "classic "} {
			g, err := groups.Describe(w.Context(), w.Kafka, name)
			w.Must(err)
			warning, err := w.Queues.Reset(w.Context(), g, []groups.Move{{Topic: "q", To: 1}})
			w.Must(err)
			g, err = groups.Describe(w.Context(), w.Kafka, name)
			w.Must(err)
			w.Equal(string(g.Type)+" "+warning, want)
		}
		w.Take(w.Worker("q", "q"), "waiting", kgo.AckAccept)
	})
}

// Only the deleted group knew the queue's topic, so the count must come from the topic of the reset.
func TestReset_CountsTheJobsOfAQueueWithoutItsGroup(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q", Topic: "events"})
		w.Send("events", "a", "b", "c")
		w.Must(w.Queues.DeleteProgress(w.Context(), "q"))

		g, err := groups.Describe(w.Context(), w.Kafka, "q")
		w.Must(err)
		warning, err := w.Queues.PreviewReset(w.Context(), g, []groups.Move{{Topic: "events"}})
		w.Must(err)
		w.Equal(warning, "")
		warning, err = w.Queues.Reset(w.Context(), g, []groups.Move{{Topic: "events", To: 2}})
		w.Must(err)
		w.Equal(warning, "the reset makes queue q skip up to 2 waiting jobs")
		w.Take(w.Worker("q", "events"), "c", kgo.AckAccept)
	})
}

func TestDeletionWarnings(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		const want = "queue q loses its progress: a new start at the first record runs up to 3 finished or skipped records, and a new start at the end skips 3 waiting jobs"
		finishSome(w)
		w.CreateQueue(queue.Spec{Name: "empty"})
		atEnd := kadm.Offsets{"events": {0: {Topic: "events", At: 6, LeaderEpoch: -1}}}
		w.Must(w.Admin.AlterShareGroupOffsets(w.Context(), "plain", atEnd))
		w.Must(w.Admin.CommitAllOffsets(w.Context(), "classic", atEnd))
		names := []string{"q", "empty", "plain", "classic", "missing"}
		w.Equal(w.Queues.PreviewDeleteGroups(w.Context(), names), "map[q:"+want+"]")
		w.Equal(w.Queues.PreviewDeleteGroups(w.Context(), names, "other"), "map[]")

		w.Send("empty", "job") // it goes with its topic
		for name, want := range map[string]string{"q": want, "empty": ""} {
			deleted, err := w.Queues.PreviewDelete(w.Context(), name)
			w.Must(err)
			w.Equal(deleted.Warning, want)
		}

		worker := w.Worker("q", "events")
		w.Take(worker, "4 5", kgo.AckRelease)
		refused, err := w.Queues.DeleteNamedGroups(w.Context(), "q")
		w.Must(err)
		w.Contains(refused[0].Err, "NON_EMPTY_GROUP")
		w.Equal(refused[0].Warning, "")
	})
}

func TestTheGroupOfARedrive_ChangesOnlyWithItsQueue(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		const redrive, ordinary = "q.redrive", "other.redrive"
		w.CreateQueue(queue.Spec{Name: "q"})
		for _, group := range []string{redrive, ordinary} {
			w.Must(w.Admin.CommitAllOffsets(w.Context(), group, kadm.Offsets{"dlq.q": {0: {Topic: "dlq.q", LeaderEpoch: -1}}}))
		}
		listed, err := w.Admin.ListGroups(w.Context())
		w.Must(err)
		w.Equal(w.Queues.Owners(w.Context(), listed), "map[q:q q.redrive:q]")

		moves := []groups.Move{{Topic: "dlq.q"}}
		_, err = w.Queues.Reset(w.Context(), &groups.Group{ID: redrive, Type: groups.Classic}, moves)
		w.Contains(err, "dead letters queue q")
		w.Must(w.Queues.Reset(w.Context(), &groups.Group{ID: ordinary, Type: groups.Classic}, moves))
		named, err := w.Queues.DeleteNamedGroups(w.Context(), redrive)
		w.Must(err)
		w.Contains(named[0].Err, "dead letters queue q")
		_, err = w.Admin.DeleteOffsets(w.Context(), redrive, kadm.TopicsSet{"dlq.q": {0: {}}})
		w.Contains(err, "NON_EMPTY_GROUP")
		cleaned, _ := w.Admin.DeleteGroups(w.Context(), redrive, ordinary)
		w.Contains(cleaned[redrive].Err, "NON_EMPTY_GROUP")
		w.Must(cleaned[ordinary].Err)

		w.Must(w.Queues.Delete(w.Context(), "q"))
		listed, err = w.Admin.ListGroups(w.Context())
		w.Must(err)
		w.Equal(listed.Groups(), "[]")
	})
}
