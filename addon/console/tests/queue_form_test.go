package tests

import (
	"testing"

	"sluice/broker/assembly/broker"
)

func TestAQueuesSettingHasOneValue(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{}, func(c consoleWorld) {
		const show, edit = "GET queue/settings?queue=q", "PUT queue/settings?queue=q "
		c.expect(0, `POST queue?queue=q {"max_deliveries":20,"lock_ms":300000,"configs":{"share.isolation.level":"read_uncommitted"}}`, 200)
		c.expect(0, show, 200, `"max_deliveries":20`, `"lock_ms":300000`, `"backoff_ms":1000`, `"delete_on_ack":false`)

		// This also writes the queue's own config, which a reset of Kafka's would leave in effect.
		c.expect(0, `PUT configs?kind=group&name=q {"key":"share.delivery.count.limit","value":"2"}`, 200)
		c.expect(0, show, 200, `"max_deliveries":2,`, `"configs":{"share.isolation.level":"read_uncommitted"}`)
		c.expect(0, edit+`{"default_deliveries":true,"lock_ms":0}`, 200)
		c.expect(0, show, 200, `!"max_deliveries"`, `!"lock_ms"`, `"default_max_deliveries":5`, `"default_lock_ms":30000`, "read_uncommitted")

		c.expect(0, edit+`{"max_deliveries":1,"fifo":true,"delay_ms":5,"bind":["a.*"],"delete_on_ack":true,"dead_letter_topic":"dlq.failed"}`, 200, `"new_topics":["dlq.failed"]`)
		c.expect(0, edit+`{"ttl_ms":60000}`, 200)
		c.expect(0, show, 200, `"max_deliveries":1,`, `"fifo":true`, `"delay_ms":5`, `"bind":["a.*"]`, `"delete_on_ack":true`, `"dlq.failed"`, `"ttl_ms":60000`)
		c.expect(0, "GET queue?queue=q", 200, `"routed":true`)
		c.expect(0, edit+`{"fifo":false,"delay_ms":0,"bind":[],"delete_on_ack":false,"no_dead_letters":true}`, 200)
		c.expect(0, show, 200, `"fifo":false`, "!delay_ms", "!bind", `"delete_on_ack":false`, `"no_dead_letters":true`)
		c.expect(0, "GET groups", 200, `"is_queue":true`)
	})
}

func TestAnEditOfAQueue_ResetsToTheQueuesDefault(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{}, func(c consoleWorld) {
		c.expect(0, `POST queue?queue=q {"configs":{"share.isolation.level":"read_uncommitted","share.auto.offset.reset":"latest","sluice.share.ttl.header":"t"}}`, 200)
		c.expect(0, `PUT queue/settings?queue=q {"configs":{"share.isolation.level":"","share.auto.offset.reset":"","sluice.share.ttl.header":""}}`, 200)
		d, err := c.Queues.Describe(c.Context(), "q")
		c.Must(err)
		c.Equal([]string{d.Configs["share.isolation.level"], d.Configs["share.auto.offset.reset"], d.Configs["sluice.share.ttl.header"]}, "[read_committed earliest ]")

		c.expect(0, `PUT configs?kind=group&name=q {"key":"share.isolation.level","value":"read_uncommitted"}`, 200)
		c.expect(0, `PUT configs?kind=group&name=q {"key":"share.isolation.level","value":null}`, 200)
		c.expect(0, "GET configs?kind=group&name=q", 200, `"key":"share.isolation.level","value":"read_committed"`)
	})
}

func TestCreateQueue_RefusesAnUnsuitableTopic(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{}, func(c consoleWorld) {
		c.CreateTopic("t", 1)
		for _, path := range []string{"queue/preview", "queue"} {
			c.expect(0, "POST "+path+`?queue=q {"dead_letter_topic":"failed"}`, 400, "must start with")
		}
		c.expect(0, `POST queue?queue=t {"delete_on_ack":true}`, 400, "already exists")
	})
}

func TestAnEditOfAQueue_DropsNoWaitingDuplicate(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{}, func(c consoleWorld) {
		c.expect(0, `POST queue?queue=q {}`, 200)
		c.Send("q", "a dedup-id=1", "b dedup-id=1", "c dedup-id=1")
		c.expect(0, `PUT queue/settings?queue=q {"fifo":true}`, 200, "drops no duplicates")
		c.expect(0, "GET queue/settings?queue=q", 200, `"fifo":true`)
		c.Counts("q", "ready=3")
		c.expect(0, `POST queue/settings/preview?queue=q {"configs":{"sluice.share.dedup.header":"dedup-id"}}`, 200, "may drop 3 waiting jobs")

		c.expect(0, `POST queue?queue=empty {}`, 200)
		c.expect(0, `PUT queue/settings?queue=empty {"fifo":true}`, 200, "!duplicate")
		c.Send("empty", "a dedup-id=1", "b dedup-id=1")
		c.Counts("empty", "ready=1")
	})
}

func TestAnEditOfAQueue_WarnsOrRefusesFirst(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{}, func(c consoleWorld) {
		c.CreateTopic("shared", 1)
		c.expect(0, `POST queue?queue=q {"topic":"shared"}`, 200)
		c.Send("shared", "k:waits")
		c.expect(0, `POST queue/settings/preview?queue=q {"ttl_ms":1}`, 200, `"warnings":["with this change, queue q may make dead letters of 1 waiting job`)
		c.expect(0, "GET queue/settings?queue=q", 200, "!ttl_ms")
		c.expect(0, `PUT queue/settings?queue=q {"delete_on_ack":true}`, 400, "not the queue's own")
		c.expect(0, `PUT queue/settings?queue=q {"lock_ms":1}`, 400)
		c.expect(0, `PUT queue/settings?queue=q {"dead_letter_topic":"_schemas"}`, 403)
		c.expect(0, `PUT queue/settings?queue=missing {}`, 404)
		c.expect(0, `POST queue/preview?queue=q`, 409, "already exists")
		c.expect(0, `POST queue?queue=q.redrive`, 400, "reserved")

		c.expect(0, `POST queue?queue=idle {"max_deliveries":3}`, 200)
		c.expect(0, "DELETE group?group=idle", 200)
		c.expect(0, "GET queue?queue=idle", 200, `"not_started":true`)
		c.expect(0, "GET charts?kind=queue&name=idle", 200)
		c.expect(0, `PUT queue/settings?queue=idle {"fifo":true}`, 409, "not started")
		c.expect(0, "GET queue/settings?queue=idle", 200, `"max_deliveries":3`)
	})
}

func TestQueuesThatACLsHideAreNotSaidToBeMissing(t *testing.T) {
	t.Parallel()
	withCluster(t, secured, func(c consoleWorld) {
		admin, alice := c.as("admin"), c.as("alice")
		admin.grant("alice", "CLUSTER", "kafka-cluster", "DESCRIBE")
		alice.expect(1, "GET queues/list", 200, "!advice")
		admin.expect(1, "POST queue?queue=q", 200)
		alice.expect(1, "GET queues/list", 200, "you are User:alice")
		alice.expect(1, `PUT queue/settings?queue=q {"fifo":true}`, 403)
	})
}

func TestTypedNumbers(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{}, func(c consoleWorld) {
		const quota = `PUT quota {"entity":[{"type":"user","name":"u"}],"key":"producer_byte_rate","text":`
		c.expect(0, quota+`"1MiB"}`, 200)
		c.expect(0, quota+`"NaN"}`, 400, "must be a number")
		c.expect(0, "GET quotas", 200, `"value":1048576`)
		c.expect(0, `POST topic?topic=t {"configs":{"retention.ms":"soon"}}`, 400, "must be a whole number")
	})
}
