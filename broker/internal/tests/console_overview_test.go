package tests

import (
	"testing"

	"sluice/broker"
)

func TestOverviewReportsFailingDeadLetters(t *testing.T) {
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
