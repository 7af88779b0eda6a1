package tests

import (
	"testing"

	"sluice/broker/assembly/broker"
)

func TestProtectionRespectsACLs(t *testing.T) {
	t.Parallel()
	withCluster(t, secured, func(c consoleWorld) {
		admin, alice := c.as("admin"), c.as("alice")
		admin.expect(1, "GET protection", 200, `"findings":[]`, `"backup":null`, `"voter":true`)
		admin.expect(1, "GET protection/states", 404, "no tiered storage")
		admin.expect(1, "GET protection/recovery", 200, `"steps":[]`)
		alice.expect(1, "GET protection", 403)
		admin.grant("alice", "CLUSTER", "kafka-cluster", "DESCRIBE")
		admin.grant("alice", "CLUSTER", "kafka-cluster", "DESCRIBE_CONFIGS")
		alice.expect(1, "GET protection", 200, `"findings":[]`)
		// These read the bucket with the node's credentials.
		alice.expect(1, "GET protection/states", 403)
		alice.expect(1, "GET protection/recovery", 403)
	})
}

func TestProtectionShowsALostBroker(t *testing.T) {
	t.Parallel()
	withNodes(t, 3, broker.Config{}, func(c consoleWorld) {
		c.expect(0, `POST topic?topic=t {"partitions":3,"replication_factor":1}`, 200)
		c.Must(c.Controls.StopNode(c.Context(), 3))
		pass(30)
		c.expect(0, "GET protection", 200, `"code":"no-leader"`, "sluice recover")
		c.expect(0, "GET protection/recovery", 200, `"by_operator":true`)
	})
}
