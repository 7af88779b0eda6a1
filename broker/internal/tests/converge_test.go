package tests

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest"
)

// After the barrier, a request that is sent once finds its leader and its coordinator.
func TestConverge_OutlastsAFailover(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 3, func(c *brokertest.Cluster) {
		ctx := c.Context()
		c.Admin.FindGroupCoordinators(ctx, "g") // creates the offsets topic, and may find no coordinator yet
		c.CreateTopic("t", 3)
		lost := c.Admin.FindGroupCoordinators(ctx, "g")["g"].NodeID
		c.Must(c.Controls.IsolateNode(ctx, lost))
		c.Converge()
		for _, id := range []int32{lost%3 + 1, (lost+1)%3 + 1} {
			described, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, c.Kafka.Broker(int(id)))
			c.Must(err)
			for _, topic := range described.Topics {
				for _, p := range topic.Partitions {
					if p.Leader == lost || p.Leader < 0 {
						c.Fatalf("broker %d gives %s-%d the leader %d", id, *topic.Topic, p.Partition, p.Leader)
					}
				}
			}
			listed, err := kmsg.NewPtrListGroupsRequest().RequestWith(ctx, c.Kafka.Broker(int(id)))
			c.Must(err)
			c.Must(kerr.ErrorForCode(listed.ErrorCode)) // not COORDINATOR_LOAD_IN_PROGRESS
		}
		c.Must(c.Controls.HealNode(ctx, lost))
	})
}
