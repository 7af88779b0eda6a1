package tests

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/records/await"
	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/client/queue"
)

// listener returns a member that starts at the end of a topic, and commits only when it is told to.
func listener(c *brokertest.Cluster, group, topic string, options ...kgo.Opt) *kgo.Client {
	return c.Client(append(options, kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()), kgo.FetchMaxWait(100*time.Millisecond))...)
}

func mustWait(c *brokertest.Cluster, wait func(context.Context) error) {
	c.Helper()
	ctx, cancel := context.WithTimeout(c.Context(), time.Minute)
	defer cancel()
	c.Must(wait(ctx))
}

func assignment(c *brokertest.Cluster, group string) func(context.Context) error {
	return func(ctx context.Context) error { return c.Nodes[0].WaitForAssignment(ctx, group, "") }
}

func noLag(c *brokertest.Cluster, group string) func(context.Context) error {
	return func(ctx context.Context) error { return c.Nodes[0].WaitForGroup(ctx, group) }
}

// heartbeats lets a member of a consumer group join and get its assignment.
func heartbeats(c *brokertest.Cluster, request *kmsg.ConsumerGroupHeartbeatRequest) {
	for range 3 {
		response, err := request.RequestWith(c.Context(), c.Kafka)
		c.Must(err)
		c.Must(kerr.ErrorForCode(response.ErrorCode))
		request.MemberEpoch = response.MemberEpoch
		c.Pass(time.Second)
	}
}

func TestAwait_RebalanceHidesNoSubscription(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		c.CreateTopic("orders", 1)
		c.CreateTopic("refunds", 1)
		c.Send("refunds", "tea")
		listener(c, "g", "orders", kgo.HeartbeatInterval(20*time.Second))
		mustWait(c, assignment(c, "g"))
		c.Pass(2 * time.Second)
		listener(c, "g", "refunds")
		c.Pass(time.Second)
		c.Contains(within(c, noLag(c, "g")), "in refunds-0 it has committed nothing")
		c.Equal(within(c, assignment(c, "g")), "group g is in the state PreparingRebalance, with 2 members")
		mustWait(c, assignment(c, "g"))
		c.Contains(within(c, noLag(c, "g")), "in refunds-0 it has committed nothing")
	})
}

func TestAwait_RegexHasYetToMatchANewTopic(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		c.CreateTopic("t1", 1)
		commitAt(c, "g", "t1", 0)
		request := kmsg.ConsumerGroupHeartbeatRequest{
			Group: "g", MemberID: "m", RebalanceTimeoutMillis: 60_000, SubscribedTopicRegex: new("t.*"),
			Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		}
		heartbeats(c, &request)
		c.Equal(within(c, noLag(c, "g")), "")
		c.CreateTopic("t2", 1)
		c.Send("t2", "tea")
		c.Contains(within(c, noLag(c, "g")), "is in the state Assigning")
		heartbeats(c, &request)
		c.Contains(within(c, noLag(c, "g")), "in t2-0 it has committed nothing")
	})
}

func TestAwait_AssignedNeedsAPosition(t *testing.T) {
	t.Parallel()
	for name, protocol := range map[string]kgo.Opt{
		"eager":       kgo.Balancers(kgo.RangeBalancer()),
		"cooperative": kgo.Balancers(kgo.CooperativeStickyBalancer()),
		"consumer":    kgo.ServerSideBalancer(),
	} {
		t.Run(name, func(t *testing.T) {
			brokertest.Run(t, 3, func(c *brokertest.Cluster) {
				c.CreateTopic("t", 3)
				listener(c, "other", "t", protocol)
				mustWait(c, assignment(c, "other"))
				c.Must(c.Controls.AddFault(broker.Fault{API: "ListOffsets", DelayMs: 8000}))
				member := listener(c, "g", "t", protocol)
				c.Pass(2 * time.Second)
				c.Equal(within(c, assignment(c, "g")), `group g has not begun to fetch t-0, or group other has not: both have the client ID "kgo", so give one its own client.id`)
				mustWait(c, assignment(c, "g"))
				c.Send("t", "tea")
				c.Equal(len(c.Poll(member)), "1")
			})
		})
	}
}

func TestAwait_AssignedIgnoresFetchesFromBeforeARebalance(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		c.CreateTopic("t", 2)
		listener(c, "g", "t")
		mustWait(c, assignment(c, "g"))
		c.Must(c.Controls.AddFault(broker.Fault{API: "ListOffsets", Error: "OFFSET_NOT_AVAILABLE"}))
		listener(c, "g", "t")
		c.Pass(10 * time.Second)
		c.Contains(within(c, assignment(c, "g")), "group g has not begun to fetch t-")
		c.Controls.ClearFaults()
		mustWait(c, assignment(c, "g"))
	})
}

func TestAwait_AssignedWithoutControlsNeedsACommit(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		c.CreateTopic("t", 1)
		commitAt(c, "old", "t", 0)
		listener(c, "old", "t")
		listener(c, "new", "t")
		mustWait(c, assignment(c, "old"))
		c.Contains(within(c, assignment(c, "new")), "only a broker with test controls")
	}, "sluice.controls.enable=false")
}

func TestAwait_IdleFollowsAChain(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 3, func(c *brokertest.Cluster) {
		idle := c.Nodes[0].WaitForIdle
		c.Equal(within(c, idle), "")
		c.CreateTopic("orders", 1)
		c.CreateTopic("mail", 1)
		c.CreateTopic("audit", 1)
		c.CreateQueue(queue.Spec{Name: "jobs"})
		commitAt(c, "stopped", "orders", 0)
		commitAt(c, "billing", "audit", 0) // a topic that it no longer reads
		billing, mailer, worker := listener(c, "billing", "orders"), c.Worker("mailers", "mail"), c.Worker("jobs", "jobs")
		for _, group := range []string{"billing", "mailers", "jobs"} {
			mustWait(c, assignment(c, group))
		}

		c.Send("orders", "tea")
		c.Contains(within(c, idle), "group billing has a lag of 1")
		c.Send("mail", "bill")
		c.Must(billing.CommitRecords(c.Context(), c.Poll(billing)...))
		c.Contains(within(c, idle), "group mailers has a lag of 1")
		c.Send("jobs", "pack")
		c.Take(mailer, "bill", kgo.AckAccept)
		c.Contains(within(c, idle), "queue jobs has 1 record")
		auditor := c.Begin("auditor", "audit")
		c.Take(worker, "pack", kgo.AckAccept)
		c.Equal(within(c, idle), "transaction auditor is open")
		c.Must(auditor.EndTransaction(c.Context(), kgo.TryCommit))
		tomorrow := &kgo.Record{Topic: "jobs", Value: []byte("remind"), Headers: []kgo.RecordHeader{{Key: "delay-ms", Value: []byte("86400000")}}}
		c.Must(c.Kafka.ProduceSync(c.Context(), tomorrow).FirstErr())
		c.Equal(within(c, idle), "")
	})
}

func TestAwait_IdleNeedsEveryCoordinator(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 3, func(c *brokertest.Cluster) {
		c.CreateTopic("t", 1)
		commitAt(c, "g", "t", 0)
		c.Must(c.Controls.StopNode(c.Context(), 3))
		c.Pass(20 * time.Second)
		c.Contains(within(c, c.Nodes[0].WaitForIdle), "has no leader")
	}, "offsets.topic.replication.factor=1", "offsets.topic.num.partitions=3")
}

func TestAwait_NamesTheCausesSinceTheLastReset(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		record := func(ctx context.Context) error { return c.Nodes[0].WaitForRecords(ctx, "t", 1, "") }
		refuse := func() {
			c.Contains(c.Client().ProduceSync(c.Context(), &kgo.Record{Topic: "t"}).FirstErr(), "INVALID_RECORD")
			c.Contains(within(c, record), `topic t has 0 of 1 record; broker 1 has refused the client "kgo" in topic t: `)
		}
		c.CreateTopic("t", 1, "cleanup.policy=compact")
		refuse()
		c.Clear()
		c.Equal(within(c, record), "topic t has 0 of 1 record")
		refuse()
		c.Must(c.Nodes[0].Reset(c.Context()))
		c.CreateTopic("t", 1)
		c.Begin("left", "t")
		c.Equal(within(c, record), "topic t has 0 of 1 record; the open transaction left hides all later records")
	})
}

func TestAwait_KilledGroupBlocksOnlyItsOwnWaits(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		c.CreateTopic("t", 1)
		process, kill := context.WithCancel(c.Context())
		killed := listener(c, "killed", "t", kgo.WithContext(process))
		mustWait(c, assignment(c, "killed"))
		kill() // so that Close sends no LeaveGroup
		killed.Close()
		c.Send("t", "tea")
		c.Pass(6 * time.Second)
		mustWait(c, c.Nodes[0].WaitForIdle)
		listener(c, "g", "t")
		mustWait(c, assignment(c, "g"))
		c.Equal(within(c, assignment(c, "killed")), "group killed is in the state Abandoned, with 1 member")
		c.Contains(within(c, noLag(c, "killed")), "a lag of 1")
	})
}

func TestAwait_AssignedWithoutAName(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 3, func(c *brokertest.Cluster) {
		readersOf := func(topic string) func(context.Context) error {
			return func(ctx context.Context) error { return c.Nodes[0].WaitForAssignment(ctx, "", topic) }
		}
		c.Equal(within(c, readersOf("")), "no group has members; the cluster lists no groups")
		c.CreateTopic("orders", 3)
		c.CreateTopic("refunds", 1)
		listener(c, "billing", "orders")
		mustWait(c, readersOf(""))
		c.Equal(within(c, readersOf("refunds")), "no group has a member that reads topic refunds; existing groups: billing")

		c.Must(c.Controls.AddFault(broker.Fault{API: "ListOffsets", DelayMs: 8000}))
		slow := listener(c, "support", "refunds", kgo.ClientID("slow"))
		c.Pass(2 * time.Second)
		c.Equal(within(c, readersOf("orders")), "")
		c.Equal(within(c, readersOf("")), "group support has not begun to fetch refunds-0")
		mustWait(c, readersOf(""))
		c.Send("refunds", "tea")
		c.Equal(len(c.Poll(slow)), "1")

		invoice := func(ctx context.Context) error { return c.Nodes[0].WaitForRecords(ctx, "invoices", 1, "") }
		c.Equal(within(c, invoice), "the topic invoices does not exist; existing topics: orders, refunds; "+
			"group support has a lag of 1 and 1 member; in refunds-0 it has committed nothing")
	})
}

func TestAwait_GroupNeedsOnlyOneOfItsTopics(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		request := kmsg.ConsumerGroupHeartbeatRequest{
			Group: "g", MemberID: "m", RebalanceTimeoutMillis: 60_000, SubscribedTopicNames: []string{"orders", "retries"},
			Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		}
		heartbeats(c, &request)
		c.Contains(within(c, noLag(c, "g")), "the topic orders does not exist; the cluster lists no topics")
		c.CreateTopic("orders", 1)
		heartbeats(c, &request)
		c.Equal(within(c, noLag(c, "g")), "")
		named := func(ctx context.Context) error { return await.Group(ctx, c.Kafka, "g", "retries") }
		c.Equal(within(c, named), "the topic retries does not exist")
		c.Send("orders", "tea")
		c.Contains(within(c, noLag(c, "g")), "a lag of 1")
	})
}

func TestAwait_AssignmentNeedsOnlyOneOfItsTopics(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		join := kmsg.ConsumerGroupHeartbeatRequest{
			Group: "g", MemberID: "m", RebalanceTimeoutMillis: 60_000, SubscribedTopicNames: []string{"orders", "retries"},
			Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		}
		c.CreateTopic("old", 1)
		commit := func(topic string) {
			var offsets kadm.Offsets
			offsets.AddOffset(topic, 0, 0, -1)
			c.Must(c.Admin.CommitAllOffsets(c.Context(), "g", offsets))
		}
		commit("old") // An offset in another topic does not stand for an assignment.
		heartbeats(c, &join)
		c.Contains(within(c, assignment(c, "g")), "the topic orders does not exist")

		leave := kmsg.ConsumerGroupHeartbeatRequest{Group: "g", MemberID: "m", MemberEpoch: -1}
		c.Must(leave.RequestWith(c.Context(), c.Kafka))
		c.CreateTopic("orders", 1)
		commit("orders")
		join.MemberEpoch = 0
		heartbeats(c, &join)
		c.Equal(within(c, assignment(c, "g")), "")
		named := func(ctx context.Context) error { return await.Assigned(ctx, c.Kafka, "g", "retries") }
		c.Contains(within(c, named), "the topic retries does not exist")
	})
}
