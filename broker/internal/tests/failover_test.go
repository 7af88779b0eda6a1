package tests

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
)

// The times are virtual. Each node is isolated in turn, so the active controller is among them.
func TestFailover_IsolatedNode(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		overrides     map[string]string
		after, within time.Duration
	}{
		"by default":             {nil, 1400 * time.Millisecond, 3 * time.Second},
		"with a session timeout": {map[string]string{"broker.session.timeout.ms": "6000"}, 5 * time.Second, 11 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := startLab(t, 3, broker.Config{Overrides: c.overrides})
				l.Must(l.Nodes[0].CreateTopic(l.Ctx, broker.Topic{Name: "t", Partitions: 1}))
				work := l.BeginWork()
				for node := int32(1); node <= 3; node++ {
					l.Eventually("the ISR is full", func() bool { return len(l.Partition().ISR) == 3 })
					time.Sleep(3 * time.Second)
					l.Must(l.Controls.IsolateNode(l.Ctx, node))
					time.Sleep(c.after)
					if p := l.Partition(); len(p.ISR) < 3 {
						t.Errorf("node %d: the ISR is %v after %v", node, p.ISR, c.after)
					}
					time.Sleep(c.within - c.after)
					if p := l.Partition(); slices.Contains(p.ISR, node) || len(p.ISR) != 2 {
						t.Errorf("node %d: the ISR is %v after %v", node, p.ISR, c.within)
					}
					l.Must(l.Controls.HealNode(l.Ctx, node))
				}
				l.Audit(work)
			})
		})
	}
}

// The clients still reach the isolated node, which believes that it leads and coordinates. Their
// timeouts and the age of their metadata are far longer than the time that they get here.
func TestFailover_ClientsLeaveAnIsolatedNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := startLab(t, 3, broker.Config{})
		l.Must(l.Nodes[0].CreateTopic(l.Ctx, broker.Topic{Name: "t", Partitions: 1}))
		connect := func(options ...kgo.Opt) *kgo.Client {
			return l.Connect(append(options, kgo.MetadataMinAge(250*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }))...)
		}
		producer := connect()
		consumers := []*kgo.Client{
			connect(kgo.ConsumeTopics("t"), kgo.FetchMaxWait(20*time.Millisecond)),
			connect(kgo.ConsumeTopics("t"), kgo.ConsumerGroup("g"), kgo.DisableAutoCommit()),
		}
		passes := func(value string, within time.Duration) {
			ctx, cancel := context.WithTimeout(l.Ctx, within)
			defer cancel()
			l.Must(producer.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr())
			for i, cl := range consumers {
				if records := cl.PollFetches(ctx).Records(); len(records) != 1 || string(records[0].Value) != value || ctx.Err() != nil {
					t.Fatalf("%s: consumer %d gets %d records: %v", value, i, len(records), ctx.Err())
				}
			}
			l.Must(consumers[1].CommitUncommittedOffsets(ctx))
		}
		passes("before", time.Minute)
		for node := int32(1); node <= 3; node++ { // each is the coordinator or the controller at some time
			l.Eventually("the ISR is full", func() bool { return len(l.Partition().ISR) == 3 })
			l.Must(l.Controls.MoveLeader(l.Ctx, "t", 0, node))
			passes("after a move", time.Minute)
			time.Sleep(3 * time.Second)
			l.Must(l.Controls.IsolateNode(l.Ctx, node))
			passes("while isolated", 8*time.Second)
			refused, err := (&kmsg.ProduceRequest{Acks: -1, Topics: []kmsg.ProduceRequestTopic{{
				Topic: "t", Partitions: make([]kmsg.ProduceRequestTopicPartition, 1),
			}}}).RequestWith(l.Ctx, l.Client(kgo.MaxVersions(kversion.V3_9_0()), kgo.SeedBrokers(l.Nodes[node-1].Address())).SeedBrokers()[0])
			l.Must(err)
			l.Want("a write", refused.Topics[0].Partitions[0].ErrorCode, "6") // NOT_LEADER_OR_FOLLOWER
			l.Must(l.Controls.HealNode(l.Ctx, node))

			// A client that only commits has no failed fetch that would make it renew its metadata.
			l.Eventually("the ISR is full", func() bool { return len(l.Partition().ISR) == 3 })
			committer, offsets := kadm.NewClient(connect()), kadm.Offsets{}
			offsets.AddOffset("t", 0, 0, -1)
			l.Must(committer.CommitAllOffsets(l.Ctx, "outside", offsets))
			time.Sleep(3 * time.Second)
			coordinator := committer.FindGroupCoordinators(l.Ctx, "outside")["outside"].NodeID
			l.Must(l.Controls.IsolateNode(l.Ctx, coordinator))
			ctx, cancel := context.WithTimeout(l.Ctx, 4500*time.Millisecond) // less than a commit's timeout on the broker
			l.Must(committer.CommitAllOffsets(ctx, "outside", offsets))
			cancel()
			l.Must(l.Controls.HealNode(l.Ctx, coordinator))
		}
	})
}

// Both nodes still reach the active controller, so neither is fenced.
func TestFailover_BrokenLink(t *testing.T) {
	t.Parallel()
	for timeoutMs, want := range map[string][2]time.Duration{"2000": {2 * time.Second, 4 * time.Second}, "0": {30 * time.Second, time.Minute}} {
		t.Run(timeoutMs, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := brokertest.NewOnDisks(t, brokertest.NewDisks(3), 3)
				c.Configure(map[string]string{"sluice.failover.timeout.ms": timeoutMs})
				c.StartNodes()
				active := int32(c.Internals(1).Image().ControllerID())
				a, b := active%3+1, (active+1)%3+1
				c.CreateAssigned("t", [][]int32{{a, b, active}})
				client := c.Client()
				c.WriteKeys(client, "t", "before")
				work := c.BeginWork()

				c.SetLinkBroken(a, b, true)
				began := time.Now()
				c.Must(client.ProduceSync(context.Background(), &kgo.Record{Topic: "t"}).FirstErr())
				if waited := time.Since(began); waited < want[0] || waited > want[1] {
					t.Errorf("acknowledged after %v", waited)
				}

				c.SetLinkBroken(a, b, false)
				c.Eventually("the follower is back", func() bool {
					topic, _ := c.Internals(active).Image().Topic("t")
					return len(topic.Partitions[0].ISR) == 3
				})
				c.Audit(work)
			})
		})
	}
}

// The node is cut off before its first regular pulse with the new broker epoch.
func TestFailover_JustAfterAStart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := brokertest.NewOnDisks(t, brokertest.NewDisks(3), 3)
		c.StartNodes()
		active := int32(c.Internals(1).Image().ControllerID())
		node := active%3 + 1
		c.StopNode(node)
		c.StartNodes(node)
		synctest.Wait()
		c.SetIsolated(node, true)
		time.Sleep(3 * time.Second)
		if brokers := c.Internals(active).Image().ActiveBrokers(); len(brokers) != 2 {
			t.Errorf("the brokers %v are unfenced", brokers)
		}
		c.SetIsolated(node, false)
	})
}
