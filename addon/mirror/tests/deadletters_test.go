package tests

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/mirror/mirrors"
	"sluice/client/queue"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/mirror/definition"
	"sluice/protocol/ext/queuewire"
)

func TestMirror_DeadLettersKeepTheirCount(t *testing.T) {
	t.Parallel()
	for redriven, want := range map[int64]string{1: "ready=1 dead=1", 2: "ready=2"} {
		runMirror(t, 1, func(l mirrorLink) {
			l.source.CreateQueue(queue.Spec{Name: "jobs", Partitions: 1})
			sendEach(l.source, "jobs", "a", "b")
			worker := l.source.Worker("jobs", "jobs")
			l.source.Take(worker, "a b", kgo.AckReject)
			worker.Close()
			l.create(".*")
			l.Pass(10 * time.Second)
			l.Must(l.source.Queues.Redrive(l.Context(), "jobs", queue.RedriveOptions{Max: redriven}))
			l.switchOver(mirrors.Stop{})
			l.source.Counts("jobs", want)
			l.Counts("jobs", want)
			l.Must(l.Queues.DeleteProgress(l.Context(), "jobs"+queuewire.RedriveSuffix)) // as when its offsets expire
			l.Counts("jobs", want)
		})
	}
}

func TestMirror_EndsAClientsTransactionAmongDeadLetters(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateQueue(queue.Spec{Name: "jobs", Partitions: 1})
		openTransaction(l.source, "x", "dlq.jobs", "open")
		l.create(".*")
		l.awaitCopy("dlq.jobs")
		l.switchOver(mirrors.Stop{Force: true})
		l.Send("dlq.jobs", "later")
		l.Equal(committedValues(l.Cluster, "dlq.jobs"), "3:later")
	})
}

func TestMirror_NoWorkerStartsAQueueOnACopy(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateQueue(queue.Spec{Name: "jobs", Partitions: 1})
		l.Must(l.source.Queues.DeleteProgress(l.Context(), "jobs"))
		l.create(".*")
		l.awaitCopy("jobs")
		l.Must(l.Queues.Update(l.Context(), "jobs", map[string]string{queuewire.Enable: "true"}))
		l.Must(l.Queues.TryStart(l.Context(), "jobs"))
		l.Equal(l.Counts("jobs", "").NotStarted, "true")
		l.switchOver(mirrors.Stop{})
		l.Must(l.Queues.TryStart(l.Context(), "jobs"))
		l.Equal(l.Counts("jobs", "").NotStarted, "false")
	})
}

func TestMirror_CopiesAQueueThatIsNotStarted(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		for _, name := range []string{"jobs", "excluded", "unselected"} {
			l.source.CreateQueue(queue.Spec{Name: name, Partitions: 1})
			l.Must(l.source.Queues.DeleteProgress(l.Context(), name))
		}
		l.source.Send("jobs", "a")
		l.createWith(definition.Source{}, mirror.Spec{Topics: []string{".*jobs", "excluded"}, ExcludeGroups: []string{"excluded"}})
		l.awaitCopy("jobs")
		l.switchOver(mirrors.Stop{})
		queues, err := l.Queues.List(l.Context())
		l.Must(err)
		l.Equal(len(queues), "1")
		l.Must(l.Queues.TryStart(l.Context(), "jobs"))
		l.Must(l.Queues.CheckStarted(l.Context(), "jobs"))
		l.Take(l.Worker("jobs", "jobs"), "a", kgo.AckAccept)
	})
}
