package tests

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest"
	"sluice/broker/brokertest/newwork"
	"sluice/protocol/ext/queuewire"
)

// The audit must not pass by itself.
func TestNewWork_AuditNamesWhatIsNotDelivered(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		work := c.BeginWork()
		c.Audit(work)
		c.Must(c.Kafka.ProduceSync(c.Context(), &kgo.Record{Topic: newwork.Topic, Value: []byte("aborted by mistake")}).FirstErr())
		hanging := c.Client(kgo.TransactionalID("hanging"), kgo.TransactionTimeout(10*time.Minute))
		c.Must(hanging.BeginTransaction())
		c.Must(hanging.ProduceSync(c.Context(), &kgo.Record{Topic: newwork.Topic}).FirstErr())
		for _, queue := range []string{newwork.Queue, newwork.SQSQueue} {
			c.Set(kmsg.ConfigResourceTypeGroupConfig, queue, queuewire.DelayMs, "600000")
		}
		err := work.Check(c.Context())
		c.Contains(err, `the read_committed reader: it gets "aborted by mistake"`)
		c.Contains(err, `it never gets ["audit-restarted of round 3"`)
		c.Contains(err, `the queue: it never gets ["job 1 of round 3" "job 2 of round 3"]`)
		c.Contains(err, `the SQS queue: it never gets ["message of round 3"]`)
	}, "sluice.sqs.address=localhost:9324")
}
