package tests

import (
	"cmp"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/queue"
	"sluice/broker/brokertest"
	"sluice/broker/config"
	"sluice/protocol/ext/queuewire"
)

const week = 7 * 24 * time.Hour

func startAfter(w *brokertest.Cluster, d time.Duration, topic string) int64 {
	w.Must(w.Controls.AdvanceClock(w.Context(), d))
	w.Pass(6 * time.Minute)
	return w.SumOf(w.Admin.ListStartOffsets(w.Context(), topic))
}

func TestRetention_OfAnExistingTopic(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		topic   string
		configs []string
		start   string
	}{
		"a producer came first":        {"", nil, "1"},
		"a shared topic":               {"events", nil, "1"},
		"a chosen retention":           {"", []string{"retention.ms=604800000"}, "2"},
		"one that is told to wait":     {"events", []string{"retention.ms=3600000", queuewire.KeepUnfinished + "=true"}, "1"},
		"one that is told not to wait": {"", []string{queuewire.KeepUnfinished + "=false"}, "2"},
	} {
		t.Run(name, func(t *testing.T) {
			brokertest.Run(t, 3, func(w *brokertest.Cluster) {
				topic := cmp.Or(test.topic, "q")
				w.CreateTopic(topic, 1, test.configs...)
				w.CreateQueue(queue.Spec{Name: "q", Topic: test.topic})
				w.Send(topic, "done", fmt.Sprint("later delay-ms=", (3*week).Milliseconds()))
				w.Take(w.Worker("q", topic), "done", kgo.AckAccept)
				w.Pass(time.Second)
				w.Equal(startAfter(w, week+time.Hour, topic), test.start)
				if test.start == "1" {
					w.Counts("q", "delayed=1")
					w.Problems("q", "")
				}
			})
		})
	}
}

func TestRetention_AppliesAgainWithoutTheQueue(t *testing.T) {
	t.Parallel()
	for _, topic := range []string{"", "events"} {
		brokertest.Run(t, 1, func(w *brokertest.Cluster) {
			name := cmp.Or(topic, "q")
			w.CreateTopic(name, 1)
			w.CreateQueue(queue.Spec{Name: "q", Topic: topic})
			w.Send(name, "job")
			w.Equal(startAfter(w, 2*week, name), "0")
			w.Must(w.Queues.Delete(w.Context(), "q"))
			w.Equal(startAfter(w, time.Second, name), "1")
		})
	}
}

func TestRetention_AReaderCannotHoldASharedTopic(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateTopic("events", 1)
		allow := kadm.NewACLs().Topics("events").Allow("User:ANONYMOUS").Operations(kadm.OpRead, kadm.OpDescribeConfigs)
		w.Must(w.Admin.CreateACLs(w.Context(), allow.ResourcePatternType(kadm.ACLPatternLiteral)))
		w.Converge()
		_, err := w.Queues.Create(w.Context(), queue.Spec{Name: "q", Topic: "events"})
		w.Contains(err, "give the queue a TTL")
		w.CreateQueue(queue.Spec{Name: "q", Topic: "events", TTL: week})
	}, "authorizer.class.name="+config.StandardAuthorizer, "allow.everyone.if.no.acl.found=true")
}
