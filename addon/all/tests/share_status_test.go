package tests

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/doctor/health"
	"sluice/broker/brokertest"
	"sluice/client/groups"
	"sluice/client/queue"
	"sluice/protocol/ext/queuewire"
)

func doctorFinds(w *brokertest.Cluster, code string) bool {
	b, err := health.ReadBroker(w.Context(), w.Kafka.Broker(1), 1, health.Reading{Configs: true})
	w.Must(err)
	return strings.Contains(fmt.Sprint(health.Check(health.Cluster{Brokers: []health.Broker{b}})), code)
}

func TestStatus_AMalformedHeaderIsLoggedAndFound(t *testing.T) {
	t.Parallel()
	for _, header := range []string{"delay-ms=5s", "delay-ms=60000.0", "ttl-ms=1h"} {
		brokertest.Run(t, 1, func(w *brokertest.Cluster) {
			found := func() bool { return doctorFinds(w, "queue-header-ignored") }
			w.CreateQueue(queue.Spec{Name: "q", NoDeadLetters: true}, queuewire.TTLHeader+"=ttl-ms")
			w.Send("q", "plain", "overdue delay-ms=-20", "now delay-ms=0", "never delay-ms=99999999999999999999")
			w.Counts("q", "ready=3 delayed=1")
			w.Equal(found(), "false")

			w.Send("q", "first "+header)
			w.Counts("q", "ready=4 delayed=1")
			w.Send("q", "second "+header)
			w.Counts("q", "ready=5 delayed=1")
			w.Equal(found(), "true")
			w.Logged("not a whole number", "offset", "4")
			w.Problems("q", "") // a problem would keep `sluice wait` from succeeding
			w.Pass(11 * time.Minute)
			w.Equal(found(), "false")
		})
	}
}

func TestStatus_AQueueWhoseNameIsTakenIsFoundAndRepaired(t *testing.T) {
	t.Parallel()
	for name, take := range map[string]func(w *brokertest.Cluster, group string){
		"by kafka-consumer-groups": func(w *brokertest.Cluster, group string) {
			var offsets kadm.Offsets
			offsets.AddOffset("q", 0, 1, -1)
			w.Must(w.Admin.CommitAllOffsets(w.Context(), group, offsets))
		},
		"by a consumer": func(w *brokertest.Cluster, group string) {
			consumer := w.Client(kgo.ConsumerGroup(group), kgo.ConsumeTopics("q"), kgo.ServerSideBalancer())
			defer consumer.Close()
			w.Must(consumer.PollFetches(w.Context()).Err())
		},
	} {
		t.Run(name, func(t *testing.T) {
			brokertest.Run(t, 1, func(w *brokertest.Cluster) {
				const finding, repair = "queue-name-taken", "run `sluice group delete q`"
				w.CreateQueue(queue.Spec{Name: "q"})
				w.Send("q", "finished", "waiting")
				take(w, "other")
				w.Equal(doctorFinds(w, finding), "false")
				w.Must(w.Queues.DeleteProgress(w.Context(), "q"))
				w.Equal(doctorFinds(w, finding), "false")
				w.Equal(w.Counts("q", "unscanned=2").NameTaken, "false")

				take(w, "q")
				w.Equal(doctorFinds(w, finding), "true")
				listed, err := w.Queues.List(w.Context())
				w.Must(err)
				w.Contains(listed[0].StartAdvice(), repair)
				w.Contains(w.Queues.CheckStarted(w.Context(), "q"), repair)
				w.Contains(w.Queues.Work(w.Context(), "q", queue.WorkOptions{}), repair)
				_, err = w.Queues.Create(w.Context(), queue.Spec{Name: "q"})
				w.Contains(err, repair)

				deleted, err := w.Queues.DeleteNamedGroups(w.Context(), "q")
				w.Must(err)
				w.Must(deleted[0].Err)
				w.Equal(doctorFinds(w, finding), "false")
				g, err := groups.Describe(w.Context(), w.Kafka, "q")
				w.Must(err)
				w.Must(w.Queues.Reset(w.Context(), g, []groups.Move{{Topic: "q", To: 1}}))
				w.Take(w.Worker("q", "q"), "waiting", kgo.AckAccept)
			})
		})
	}
}
