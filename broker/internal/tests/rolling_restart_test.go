package tests

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/brokertest"
	"sluice/client/queue"
	"sluice/replication/metadata"
)

func TestRollingRestart_RefusesNothing(t *testing.T) {
	t.Parallel()
	// Each phase has a new cluster, because only the first group, transaction or queue creates a topic.
	for name, phase := range map[string]func(c *brokertest.Separate, work func()){
		"stops": func(c *brokertest.Separate, work func()) {
			stopping := func() bool {
				b, _ := c.Internals(1).Image().Broker(3)
				return b.InControlledShutdown && !b.Fenced
			}
			node, stopped := c.Node(3), make(chan error, 1)
			go func() { stopped <- node.Stop(c.Context()) }()
			c.Eventually("the controlled shutdown", stopping)
			work()
			c.Equal(stopping(), "true") // or the clients' retries have only outlasted the stop
			c.Equal(everyPartition(c, func(p metadata.Partition) bool { return !slices.Contains(p.ISR, 3) }), "true")
			c.Must(<-stopped)
			c.StopNode(3)
		},
		"is down": func(c *brokertest.Separate, work func()) {
			c.StopNode(3)
			work()
		},
		"returns": func(c *brokertest.Separate, work func()) {
			c.StopNode(3)
			c.Launch(3)
			work()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c := brokertest.NewOnDisks(t, brokertest.NewDisks(3), 3)
				c.Configure(map[string]string{
					"default.replication.factor": "3", "min.insync.replicas": "2", "offsets.topic.num.partitions": "3",
					"transaction.state.log.num.partitions": "3", "share.coordinator.state.topic.num.partitions": "3",
					// A stop lasts until the next heartbeats of the other brokers.
					"broker.heartbeat.interval.ms": "20000", "broker.session.timeout.ms": "90000",
				})
				c.StartNodes(1, 2, 3)
				c.CreateTopic("old", 3)
				phase(c, func() { useEverythingOnce(c) })
				c.StartNodes(3)
				c.Eventually("three replicas in every ISR", func() bool {
					return everyPartition(c, func(p metadata.Partition) bool { return len(p.ISR) == 3 })
				})
			})
		})
	}
}

// useEverythingOnce does all that makes the controller place replicas.
func useEverythingOnce(c *brokertest.Separate) {
	ctx, kafka := c.Context(), c.ClientOf(1, kgo.AllowAutoTopicCreation())
	admin := kadm.NewClient(kafka)
	c.Must(admin.CreateTopic(ctx, 3, 3, nil, "new"))
	grown, err := admin.CreatePartitions(ctx, 3, "old")
	c.Must(err)
	c.Must(grown.Error())
	c.Must(kafka.ProduceSync(ctx, &kgo.Record{Topic: "automatic"}).FirstErr())
	c.Must(c.Begin("transaction", "new").EndTransaction(ctx, kgo.TryCommit))

	consumer := c.Client(kgo.ConsumerGroup("group"), kgo.ConsumeTopics("new"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer consumer.Close()
	c.Eventually("the record", func() bool { return len(c.Poll(consumer)) == 1 })
	c.Must(consumer.CommitUncommittedOffsets(ctx))

	c.CreateQueue(queue.Spec{Name: "jobs"})
	c.Send("jobs", "job")
	worker := c.Worker("jobs", "jobs")
	defer worker.Close()
	c.Eventually("the job", func() bool { return len(c.Poll(worker)) == 1 })
}

func everyPartition(c *brokertest.Separate, holds func(metadata.Partition) bool) bool {
	for topic := range c.Internals(1).Image().Topics() {
		for _, p := range topic.Partitions {
			if !holds(p) {
				return false
			}
		}
	}
	return true
}
