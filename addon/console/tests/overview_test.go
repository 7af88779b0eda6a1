package tests

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/assembly/broker"
)

func TestOverviewReportsFailingDeadLetters(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{}, func(c consoleWorld) {
		const enable = `PUT configs?kind=topic&name=dlq.q {"key":"errors.deadletterqueue.group.enable","value":`
		c.expect(0, `POST queue?queue=q {"ttl_ms":1000,"partitions":1}`, 200)
		c.expect(0, enable+`"false"}`, 200)
		c.send(c.kafka(), "q", "expires")
		pass(15)
		c.expect(0, "GET queue?queue=q", 200, `"dying":"1"`)
		c.expect(0, "GET overview", 200, `"code":"queue-failing"`, "cannot write the dead letters of 1 queue")
		c.expect(0, enable+`"true"}`, 200)
		pass(15)
		c.expect(0, "GET overview", 200, `"problems":[]`)
	})
}

func TestRefusedRecords_WithoutAcksAreInTheConsole(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{}, func(c consoleWorld) {
		c.CreateTopic("profiles", 1, "cleanup.policy=compact")
		producer := c.Client(kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite())
		c.Must(producer.ProduceSync(c.Context(), &kgo.Record{Topic: "profiles"}).FirstErr())
		pass(1)
		c.expect(0, "GET overview", 200, `"code":"records-refused"`, "profiles", "without a key; cleanup.policy decides; with acks=0")
	})
}

func TestOverview_WithoutAQuorumNeverPassesForHealthy(t *testing.T) {
	t.Parallel()
	withNodes(t, 3, broker.Config{}, func(c consoleWorld) {
		c.expect(0, "GET overview", 200, "!-silent")
		c.Must(c.Controls.IsolateNode(c.Context(), 2))
		c.Must(c.Controls.IsolateNode(c.Context(), 3))
		c.Nodes[2].Stop(c.Context()) // nobody can fence it
		c.Pass(15 * time.Second)     // longer than the console keeps an answer
		for range 4 {
			c.expect(0, "GET overview", 200, "no controller", "broker 3 has not answered in time")
			c.Pass(4 * time.Second)
		}
	})
}
