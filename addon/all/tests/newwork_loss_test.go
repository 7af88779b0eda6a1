package tests

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/broker/brokertest"
	"sluice/broker/brokertest/newwork"
)

var auditedLogs = []string{newwork.Topic, newwork.Queue, newwork.SQSQueue, "__consumer_offsets", "__transaction_state", "__share_group_state"}

// A power failure takes the last batches of one log, on every replica, and leaves the other logs whole.
func TestPowerFailure_OfOneLogHarmsNoNewWork(t *testing.T) {
	t.Parallel()
	for i, topic := range auditedLogs {
		for _, size := range brokertest.Sample(i, []struct{ nodes, batches int }{{1, 1}, {1, 3}, {1, 12}, {3, 5}}...) {
			t.Run(fmt.Sprintf("%s/nodes=%d/batches=%d", topic, size.nodes, size.batches), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := brokertest.NewReplicated(t, brokertest.NewDisks(size.nodes))
					c.Configure(map[string]string{
						"share.coordinator.state.topic.num.partitions": "1", "share.coordinator.state.topic.replication.factor": fmt.Sprint(size.nodes),
						"share.coordinator.state.topic.min.isr": "1", "log.roll.ms": "3600000",
					})
					c.Config(1).Properties["sluice.sqs.address"] = "node1:9324"
					c.StartNodes()
					work := c.BeginWork()
					c.Audit(work)
					c.Crash(c.IDs()...)
					c.Pass(time.Second) // or the last commit would be no older than the new leader
					c.LoseBatches(topic+"-0", size.batches)
					c.StartNodes()
					c.Audit(work)
				})
			})
		}
	}
}

// The elected replica of one log has missed a whole round of the work, and no other log has.
func TestUncleanElection_OfOneLogHarmsNoNewWork(t *testing.T) {
	t.Parallel()
	for _, topic := range auditedLogs {
		t.Run(topic, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const ahead, behind = 2, 3
				c := brokertest.NewOnDisks(t, brokertest.NewDisks(3), 1)
				c.Configure(map[string]string{
					"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1",
					"offsets.topic.replication.factor": "1", "transaction.state.log.replication.factor": "1", "share.coordinator.state.topic.replication.factor": "1",
				})
				c.Config(1).Properties["sluice.sqs.address"] = "node1:9324"
				c.StartNodes(1)
				work := c.BeginWork()
				c.StartNodes()
				c.Must(c.Admin.AlterPartitionAssignments(c.Context(), kadm.AlterPartitionAssignmentsReq{topic: {0: {ahead, behind}}}))
				c.Eventually("the move", func() bool {
					moved, _ := c.Internals(1).Image().Topic(topic)
					return len(moved.Partitions[0].Replicas) == 2
				})
				c.StopNode(behind)
				c.Audit(work)
				c.StopNode(ahead)
				c.Pass(time.Second)
				c.StartNodes(behind)
				elected, err := c.Admin.ElectLeaders(c.Context(), kadm.ElectLiveReplica, kadm.TopicsSet{topic: {0: {}}})
				c.Must(errors.Join(err, elected[topic][0].Err))
				// A coordinator that finishes loading between a write's check and its verification costs a second restart.
				synctest.Wait()
				c.Audit(work)
			})
		})
	}
}
