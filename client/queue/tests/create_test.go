package tests

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/client/queue"
	"sluice/protocol/ext/queuewire"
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
		w.Must(w.Queues.DeleteProgress(w.Context(), "q"))
		w.CreateQueue(queue.Spec{Name: "q", TTL: time.Minute})
		w.Send("q", "us:job")
		w.Counts("q", "ready=1")
	})
}

// joinQueue adds a member to group q.
func joinQueue(w *brokertest.Cluster, topic string) error {
	join := kmsg.ShareGroupHeartbeatRequest{GroupID: "q", MemberID: "early", SubscribedTopicNames: []string{topic}}
	joined, err := join.RequestWith(w.Context(), w.Kafka)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(joined.ErrorCode)
}

// afterRequest is a client's hook that runs after the first request with a key.
type afterRequest struct {
	key  kmsg.Key
	run  func()
	done atomic.Bool
}

func (h *afterRequest) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key != h.key.Int16() {
		return
	}
	ranBefore := h.done.Swap(true)
	if !ranBefore {
		h.run()
	}
}

// The worker starts the queue at the first record, so a success would promise the wrong position.
func TestCreate_AtTheEndFailsIfAWorkerJoinsMeanwhile(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateTopic("events", 1)
		w.Send("events", "old")
		// The end is listed after the check for members.
		joins := &afterRequest{key: kmsg.ListOffsets, run: func() {
			if err := joinQueue(w, "events"); err != nil {
				t.Error(err)
			}
		}}
		_, err := queue.NewClient(w.Client(kgo.WithHooks(joins))).Create(w.Context(), queue.Spec{Name: "q", Topic: "events"})
		wantError(w, kerr.NonEmptyGroup)(nil, err)
		w.Contains(err, "the queue was created, but is not started")
	})
}

func TestCreate_NamesTheRepairIfWorkersCameFirst(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateTopic("q", 1)
		worker := w.Worker("q", "q")
		w.Take(worker, "", 0)
		w.Send("q", "job")
		_, err := w.Queues.Create(w.Context(), queue.Spec{Name: "q"})
		w.Contains(err, "stop them, and run `sluice group delete q`")
		worker.Close()
		w.Must(w.Queues.DeleteProgress(w.Context(), "q"))
		w.CreateQueue(queue.Spec{Name: "q"})
		w.Counts("q", "ready=1")
	})
}

func TestCreate_KeepsTheJobsOfATopicThatWasCreatedAgain(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q", Topic: "events"})
		w.CreateQueue(queue.Spec{Name: "tail", Topic: "events"})
		w.Must(w.Admin.DeleteTopic(w.Context(), "events"))
		w.CreateTopic("events", 1)
		w.Pass(time.Second) // the client's metadata expires
		w.Send("events", "waiting")
		wantCreated(w, queue.Spec{Name: "q", Topic: "events"},
			"runs the 1 record that topic events already holds, even if an earlier worker has finished some", "ready=1")
		wantCreated(w, queue.Spec{Name: "tail", Topic: "events", FromEnd: true},
			"starts at the end, and skips the 1 record that topic events already holds", "")
	})
}

// A failed start also leaves a group without a topic, but the topic's records are older than the queue.
func TestCreate_RepeatsAFailedStartAtTheEnd(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateTopic("events", 1)
		w.Send("events", "old")
		w.Deny(kadm.NewACLs().Clusters().Operations(kadm.OpDescribeConfigs)) // or Create would foresee the failure
		spec := queue.Spec{Name: "q", Topic: "events"}
		ctx, cancel := context.WithTimeout(w.Context(), 3*time.Second)
		defer cancel()
		_, err := w.Queues.Create(ctx, spec)
		w.Contains(err, "the queue was created, but is not started")
		w.Pass(5 * time.Minute) // the coordinator gives the start up
		d := w.Counts("q", "")
		w.Equal(fmt.Sprint(d.NotStarted, d.NoGroup), "true false")

		w.Must(w.Admin.CreateTopic(w.Context(), 50, 1, nil, "__share_group_state"))
		wantCreated(w, spec, "starts at the end, and skips the 1 record that topic events already holds", "")
	}, append([]string{"share.coordinator.state.topic.replication.factor=3"}, brokertest.WithAuthorizer...)...)
}

func TestCreate_MakesNothingWithoutShareGroups(t *testing.T) {
	t.Parallel()
	for _, version := range []string{"3.9", "4.0", "4.1"} {
		brokertest.RunWith(t, 1, broker.Config{KafkaVersion: version}, func(w *brokertest.Cluster) {
			wantError(w, kerr.UnsupportedVersion)(w.Queues.Create(w.Context(), queue.Spec{Name: "q"}))
			topics, err := w.Admin.ListTopics(w.Context())
			w.Equal(fmt.Sprint(topics.Names(), err), "[] <nil>")
		})
	}
	brokertest.RunWith(t, 1, broker.Config{KafkaVersion: "4.2"}, func(w *brokertest.Cluster) { w.CreateQueue(queue.Spec{Name: "q"}) })
}

func TestCreateWithWaitingWorkers(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 3, func(w *brokertest.Cluster) {
		worker := w.Worker("q", "q")
		w.CreateQueue(queue.Spec{Name: "other"}) // starts the coordinators
		w.Take(worker, "", 0)
		// franz-go joins when the topic appears; other clients join before.
		w.Must(joinQueue(w, "q"))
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

func TestCreate_KeepsUnfinishedJobsPastTheBrokersRetention(t *testing.T) {
	t.Parallel()
	for _, spec := range []queue.Spec{{Name: "q", TTL: 14 * day}, {Name: "q", DeleteOnAck: true}} {
		brokertest.Run(t, 1, func(w *brokertest.Cluster) {
			w.CreateQueue(spec)
			w.Must(w.Admin.CommitAllOffsets(w.Context(), "stray", kadm.Offsets{"q": {0: {Topic: "q"}}}))
			w.Send("q", "done")
			w.Take(w.Worker("q", "q"), "done", kgo.AckAccept)
			w.Equal(startAfter(w, time.Hour, "q"), "0")
			w.Send("q", fmt.Sprint("later delay-ms=", (10*day).Milliseconds()))
			for _, logStart := range []string{"0", "1", "1"} { // the brokers' retention applies to finished jobs
				w.Equal(startAfter(w, 3*day, "q"), logStart)
				w.Counts("q", "delayed=1")
			}
			w.Problems("q", "")
		}, "log.retention.hours=100")
	}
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
