package tests

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest"
	"sluice/client"
	"sluice/client/queue"
)

func TestRedrive_NamesRefusedLettersAlsoIfItCannotTrim(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q", TTL: time.Second})
		w.Send("q", "job")
		w.Pass(2 * time.Second)
		w.Take(w.Worker("q", "q"), "", 0)
		w.Counts("q", "dead=1")
		needsKeys := client.ConfigChange{Name: "cleanup.policy", Value: new("compact,delete")}
		w.Must(client.AlterConfigs(w.Context(), w.Kafka, kmsg.ConfigResourceTypeTopic, "q", needsKeys))
		w.Deny(kadm.NewACLs().Topics("dlq.q").Operations(kadm.OpDescribeConfigs, kadm.OpAlterConfigs))
		_, err := w.Queues.Redrive(w.Context(), "q", queue.RedriveOptions{})
		w.Contains(fmt.Sprint(err), "TOPIC_AUTHORIZATION_FAILED")
		w.Contains(fmt.Sprint(err), "1 of the dead letters stay in dlq.q")
	}, brokertest.WithAuthorizer...)
}
