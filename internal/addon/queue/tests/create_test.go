package tests

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/addon/queue"
	"sluice/internal/brokertest"
	"sluice/internal/contract/queuewire"
)

func TestCreateRejectsMistakes(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		for want, spec := range map[string]queue.Spec{
			"needs a name":         {},
			"ASCII":                {Name: "a b"},
			"is reserved":          {Name: "q.redrive"},
			`binding "" must`:      {Name: "empty", Bind: []string{""}},
			`binding "a=b,c" must`: {Name: "comma", BindHeaders: []string{"a=b,c"}},
		} {
			if _, err := w.Queues.Create(w.Context(), spec); !strings.Contains(fmt.Sprint(err), want) {
				w.Errorf("queue %q: got %v, want %s", spec.Name, err, want)
			}
		}
	})
}

func TestDescribeNeedsAName(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		_, err := w.Queues.Describe(w.Context(), "")
		w.Equal(err, "cannot find the queue: its name is missing (INVALID_REQUEST)")
	})
}

func TestCreateDropsTheConfigsOfAnEarlierQueue(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q", Bind: []string{"eu"}, Delay: time.Hour})
		w.Must(w.Admin.DeleteGroup(w.Context(), "q"))
		w.CreateQueue(queue.Spec{Name: "q", TTL: time.Minute})
		w.Send("q", "us:job")
		w.Counts("q", "ready=1")
	})
}

func TestCreateWithWaitingWorkers(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 3, func(w *brokertest.Cluster) {
		worker := w.Worker("q", "q")
		w.CreateQueue(queue.Spec{Name: "other"}) // starts the coordinators
		w.Take(worker, "", 0)
		// franz-go joins when the topic appears; other clients join before.
		join := kmsg.ShareGroupHeartbeatRequest{GroupID: "q", MemberID: "early", SubscribedTopicNames: []string{"q"}}
		joined, err := join.RequestWith(w.Context(), w.Kafka)
		w.Must(err)
		w.Must(kerr.ErrorForCode(joined.ErrorCode))
		wantError(w, kerr.NonEmptyGroup)(w.Queues.Create(w.Context(), queue.Spec{Name: "q", Topic: "shared"}))
		wantError(w, kerr.InvalidReplicationFactor)(w.Queues.Create(w.Context(), queue.Spec{Name: "q", Replicas: 4}))
		w.Converge()
		wantError(w, queue.ErrNotFound)(w.Queues.Describe(w.Context(), "q"))

		w.CreateQueue(queue.Spec{Name: "q"})
		w.Send("q", "job")
		var records []*kgo.Record
		for polls := 0; len(records) == 0 && polls < 30; polls++ {
			records = w.Poll(worker)
		}
		w.Equal(len(records), "1")
	})
}

func TestCreate_KeepsUnfinishedJobsPastRetention(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	for name, spec := range map[string]queue.Spec{
		"own topic":    {Name: "q", TTL: 14 * day},
		"shared topic": {Name: "q", Topic: "events"},
	} {
		t.Run(name, func(t *testing.T) {
			brokertest.Run(t, 1, func(w *brokertest.Cluster) {
				w.CreateQueue(spec)
				topic := cmp.Or(spec.Topic, spec.Name)
				w.Send(topic, "done", fmt.Sprint("later delay-ms=", (10*day).Milliseconds()))
				w.Take(w.Worker("q", topic), "done", kgo.AckAccept)
				for _, logStart := range []string{"0", "1", "1"} { // the broker's retention applies to finished jobs
					w.Must(w.Controls.AdvanceClock(w.Context(), 3*day))
					w.Pass(6 * time.Second)
					starts, err := w.Admin.ListStartOffsets(w.Context(), topic)
					w.Must(err)
					w.Equal(starts[topic][0].Offset, logStart)
					w.Counts("q", "delayed=1")
				}
				w.Problems("q", "")
			}, "log.retention.hours=100")
		})
	}
}

func TestCreate_RefusesATopicWhoseRetentionIsTooShort(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.Must(w.Admin.CreateTopic(w.Context(), 1, 1, map[string]*string{"retention.ms": new("3600000")}, "events"))
		for _, spec := range []queue.Spec{{TTL: 2 * time.Hour}, {Delay: 2 * time.Hour}} {
			spec.Name = "q"
			spec.Topic = "events"
			if _, err := w.Queues.Create(w.Context(), spec); !strings.Contains(fmt.Sprint(err), "retention.ms") {
				w.Errorf("%+v: %v", spec, err)
			}
			wantError(w, queue.ErrNotFound)(w.Queues.Describe(w.Context(), "q"))
		}
		w.CreateQueue(queue.Spec{Name: "q", Topic: "events", TTL: time.Hour})
	})
}

func TestCreate_UsesKafkasConfigsWithinKafkasBounds(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		for want, spec := range map[string]queue.Spec{
			"20000 3  ":     {Name: "kafka", Lock: 20 * time.Second, MaxDeliveries: 3},
			"  1000 1":      {Name: "low", Lock: time.Second, MaxDeliveries: 1},
			"  43200000 -1": {Name: "high", Lock: 12 * time.Hour, MaxDeliveries: queue.Unlimited},
		} {
			w.CreateQueue(spec)
			c := w.Counts(spec.Name, "").Configs
			w.Equal(c["share.record.lock.duration.ms"]+" "+c["share.delivery.count.limit"]+" "+c[queuewire.LockMs]+" "+c[queuewire.MaxDeliveries], want)
		}
		wantError(w, kerr.InvalidConfig)(w.Queues.Create(w.Context(), queue.Spec{Name: "q", Lock: 13 * time.Hour}))
	})
}
