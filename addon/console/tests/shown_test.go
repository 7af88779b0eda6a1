package tests

import (
	"encoding/json"
	"testing"

	"sluice/broker"
)

func TestADeletionNeedsTheIDThatWasShown(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{}, func(c consoleWorld) {
		create := func() string {
			c.expect(0, "POST topic?topic=t", 200)
			settle()
			var shown struct{ ID string }
			c.Must(json.Unmarshal(c.fetch("GET", "topic?topic=t", ""), &shown))
			return shown.ID
		}
		first := create()
		c.expect(0, "DELETE topic?topic=t&id="+first, 200)
		second := create()
		c.expect(0, "DELETE records?topic=t&id="+first, 409, "nothing was deleted")
		c.expect(0, "DELETE topic?topic=t&id="+first, 409, "nothing was deleted")
		c.expect(0, "DELETE records?topic=t&id="+second, 200)
		c.expect(0, "DELETE topic?topic=t&id="+second, 200)
	})
}

func TestANewQueueIgnoresNoField(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{}, func(c consoleWorld) {
		c.CreateTopic("t", 2)
		c.expect(0, `POST queue?queue=q {"max_deliveries":0}`, 400, "at least 1")
		c.expect(0, `POST queue?queue=q {"topic":"t","partitions":3}`, 400, "already exists with 2 partitions")
		c.expect(0, `POST queue?queue=q {"topic":"t","partitions":2,"max_deliveries":1}`, 200)
	})
}

func TestAnEmptyListSaysWhetherACLsMayBeTheCause(t *testing.T) {
	t.Parallel()
	withCluster(t, secured, func(c consoleWorld) {
		for _, list := range []string{"GET topics", "GET groups", "GET queues/list", "GET overview"} {
			c.as("alice").expect(1, list, 200, "you are User:alice")
			c.as("admin").expect(1, list, 200, "!you are")
		}
		c.as("alice").expect(1, "GET acls", 403, "you are User:alice")
	})
}
