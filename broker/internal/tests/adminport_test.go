package tests

import (
	"testing"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
)

func TestStop_SucceedsBesideAnUnusedAdminConnection(t *testing.T) {
	t.Parallel()
	brokertest.RunWith(t, 1, broker.Config{Admin: "localhost:0"}, func(c *brokertest.Cluster) {
		c.Dial(c.Nodes[0].AdminAddress())
		c.Quiesce()
		c.Must(c.Nodes[0].Stop(c.Context()))
	})
}
