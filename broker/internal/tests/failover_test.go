package tests

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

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
// timeouts and the age of their metadata are longer than its session, after which it refuses them.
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
		heal := func(node int32) {
			l.Must(l.Controls.HealNode(l.Ctx, node))
			l.Pass(5 * time.Second)
		}
		passes("before", time.Minute)
		for node := int32(1); node <= 3; node++ { // each is the coordinator or the controller at some time
			l.Eventually("the ISR is full", func() bool { return len(l.Partition().ISR) == 3 })
			l.Must(l.Controls.MoveLeader(l.Ctx, "t", 0, node))
			passes("after a move", time.Minute)
			time.Sleep(3 * time.Second)
			l.Must(l.Controls.IsolateNode(l.Ctx, node))
			passes("while isolated", 15*time.Second)
			heal(node)

			// A client that only commits has no failed fetch that would make it renew its metadata.
			l.Eventually("the ISR is full", func() bool { return len(l.Partition().ISR) == 3 })
			committer, offsets := kadm.NewClient(connect()), kadm.Offsets{}
			offsets.AddOffset("t", 0, 0, -1)
			l.Must(committer.CommitAllOffsets(l.Ctx, "outside", offsets))
			time.Sleep(3 * time.Second)
			coordinator := committer.FindGroupCoordinators(l.Ctx, "outside")["outside"].NodeID
			l.Must(l.Controls.IsolateNode(l.Ctx, coordinator))
			ctx, cancel := context.WithTimeout(l.Ctx, 15*time.Second)
			l.Must(committer.CommitAllOffsets(ctx, "outside", offsets))
			cancel()
			heal(coordinator)
		}
	})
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
