package queue_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/client/queue"
	"sluice/internal/queue/queuetest"
)

func TestCreateRejectsMistakes(t *testing.T) {
	queuetest.Run(t, 1, func(w *queuetest.World) {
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

func TestCreateDropsTheConfigsOfAnEarlierQueue(t *testing.T) {
	queuetest.Run(t, 1, func(w *queuetest.World) {
		w.Create(queue.Spec{Name: "q", Bind: []string{"eu"}, Delay: time.Hour})
		w.Must(w.Admin.DeleteGroup(w.Context(), "q"))
		w.Create(queue.Spec{Name: "q", TTL: time.Minute})
		w.Send("q", "us:job")
		w.Counts("q", "ready=1")
	})
}

func TestCreateWithWaitingWorkers(t *testing.T) {
	queuetest.Run(t, 3, func(w *queuetest.World) {
		worker := w.Worker("q", "q")
		w.Create(queue.Spec{Name: "other"}) // starts the coordinators
		w.Take(worker, "", 0)
		// franz-go joins when the topic appears; other clients join before.
		join := kmsg.ShareGroupHeartbeatRequest{GroupID: "q", MemberID: "early", SubscribedTopicNames: []string{"q"}}
		joined, err := join.RequestWith(w.Context(), w.Kafka)
		w.Must(err)
		w.Must(kerr.ErrorForCode(joined.ErrorCode))
		wantError(w, kerr.NonEmptyGroup)(w.Queues.Create(w.Context(), queue.Spec{Name: "q", Topic: "shared"}))
		wantError(w, kerr.InvalidReplicationFactor)(w.Queues.Create(w.Context(), queue.Spec{Name: "q", Replicas: 4}))
		w.Pass(time.Second) // for the restored configs to reach every broker
		wantError(w, queue.ErrNotFound)(w.Queues.Describe(w.Context(), "q"))

		w.Create(queue.Spec{Name: "q"})
		w.Send("q", "job")
		var records []*kgo.Record
		for polls := 0; len(records) == 0 && polls < 30; polls++ {
			records = w.Poll(worker)
		}
		w.Equal(len(records), "1")
	})
}
