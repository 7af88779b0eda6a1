package tests

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
)

func TestCanStop_Routes(t *testing.T) {
	t.Parallel()
	brokertest.RunLeastPrivilege(t, nil, func(c *brokertest.Separate) {
		want := func(id int32, path, text string) {
			t.Helper()
			synctest.Wait()
			if got := c.Get(id, path); !strings.Contains(got, text) {
				t.Errorf("node %d, %s: got %q, want %q", id, path, got, text)
			}
		}
		c.Must(c.Admin.CreateTopic(c.Context(), 1, 3, map[string]*string{"min.insync.replicas": new("2")}, "orders"))
		c.Converge()
		want(1, "/can-stop", "node 1 can stop")
		want(1, "/in-sync", "in sync")
		want(0, "/can-stop", "there are too few voters")
		want(0, "/can-stop?allow-unavoidable=true", "node 0 can stop")
		want(1, "/can-stop?wait=1m", "the only parameters are")

		c.StopNode(3)
		want(1, "/can-stop?allow-unavoidable=true", "orders-0 needs 2 in sync and would have 1; down or behind: replica 3")

		// A broker that is back counts only once it has caught up.
		for _, leader := range c.Nodes[1:3] {
			c.Must(leader.Controls().AddFault(broker.Fault{API: "Fetch", ClientID: "broker-3-fetcher-0", DelayMs: 5000}))
		}
		c.StartEmpty(3)
		time.Sleep(time.Second) // without the fault it would have rejoined by now
		want(3, "/in-sync", "outside the ISR of 1 of its partitions, such as orders-0")
		want(1, "/can-stop", "down or behind: replica 3")
		for _, leader := range c.Nodes[1:3] {
			leader.Controls().ClearFaults()
		}
		time.Sleep(10 * time.Second)
		want(3, "/in-sync", "in sync")
		want(1, "/can-stop", "node 1 can stop")

		c.StopNode(0)
		want(1, "/can-stop?allow-unavoidable=true", "no active controller responded")
	})
}
