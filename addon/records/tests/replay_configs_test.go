package tests

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/client"
)

func hideConfigs(w *brokertest.Cluster) {
	w.Must(w.Controls.AddFault(broker.Fault{API: "DescribeConfigs", Error: "TOPIC_AUTHORIZATION_FAILED"}))
}

func TestCopyCreatesNoTargetFromHiddenConfigs(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateTopic("t", 1, "cleanup.policy=compact")
		w.Must(w.Kafka.ProduceSync(w.Context(), &kgo.Record{Topic: "t", Key: []byte("k")}).FirstErr())
		hideConfigs(w)
		job, state := copyJob(w)
		for _, job.DryRun = range []bool{true, false} {
			w.Contains(job.Run(w.Context(), state), "create u first, or get DESCRIBE_CONFIGS on t")
		}
		w.CreateTopic("u", 1)
		job.Note = func(text string) { t.Errorf("a note: %s", text) }
		w.Must(job.Run(w.Context(), state))
		w.Equal(state.Copied, "1")
	})
}

func TestCopySaysWhatHiddenConfigsLeaveUnchecked(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateTopic("t", 1)
		w.CreateTopic("u", 1)
		producer := w.Client(kgo.TransactionalID("x")) // its marker looks like a compacted record
		defer producer.Close()
		w.Must(producer.BeginTransaction())
		w.Must(producer.ProduceSync(w.Context(), &kgo.Record{Topic: "t", Timestamp: time.Now().Add(-2 * time.Hour)}).FirstErr())
		w.Must(producer.EndTransaction(w.Context(), kgo.TryCommit))
		hideConfigs(w)
		job, state := copyJob(w)
		w.Send("t", "later")
		var notes []string
		job.CatchUp, job.Note = true, func(text string) { notes = append(notes, text) }
		w.Must(job.Run(w.Context(), state))
		w.Contains(notes, "the retention of u could not be checked")
		w.Contains(notes, "t may be compacted")
		w.Equal(state.Copied, "1")
	})
}

func TestCopyDryRunChecksTheRetentionOfANewTarget(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		other := brokertest.Start(w.T, 1, broker.Config{Overrides: map[string]string{"log.retention.hours": "24"}})
		w.CreateTopic("t", 1)
		w.Must(w.Kafka.ProduceSync(w.Context(), &kgo.Record{Topic: "t", Timestamp: time.Now().AddDate(-1, 0, 0)}).FirstErr())
		job, state := copyJob(w)
		job.DryRun = true
		w.Must(job.Run(w.Context(), state))
		for _, dryRun := range []bool{true, false} {
			job, state := copyJob(w)
			job.Target.Kafka, job.DryRun = other.Kafka, dryRun
			if err := job.Run(w.Context(), state); !errors.Is(err, client.ErrExpired) {
				t.Errorf("dry run %v: %v", job.DryRun, err)
			}
		}
	})
}
