package interchange

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/compat-tests/sluicetest"
)

// Consumers keep running while the directory moves from Kafka to Sluice and back. Each broker loads
// the members that the other stored (dynamic, static, regex and classic), and none is fenced.
func TestConsumerGroup_ThereAndBack(t *testing.T) {
	k := newKafka(t, "group.consumer.min.heartbeat.interval.ms=200\ngroup.consumer.heartbeat.interval.ms=200\n")
	k.start()
	g := &liveGroups{t: t, address: k.address}
	g.admin = kadm.NewClient(g.client())
	if _, err := g.admin.CreateTopic(t.Context(), 12, 1, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	g.populate("by-kafka")
	before := g.stable("by-kafka", 4)
	k.stop()

	s := sluicetest.New(t)
	s.Address, s.Args = k.address, []string{"--config", k.properties, "--admin", s.Admin}
	s.Launch()
	s.WaitReady()
	g.wantUnchanged("by-kafka", before)
	g.join("by-kafka", kgo.ServerSideBalancer())
	g.populate("by-sluice")
	g.join("downgraded")
	leaver := g.join("downgraded", kgo.ServerSideBalancer())
	g.stable("downgraded", 2)
	leaver.Close()
	leaver = g.join("deleted", kgo.ServerSideBalancer(), kgo.ConsumeRegex())
	g.stable("deleted", 1)
	leaver.Close()
	if _, err := g.admin.DeleteGroup(t.Context(), "deleted"); err != nil {
		t.Fatal(err)
	}
	before, created := g.stable("by-kafka", 5), g.stable("by-sluice", 4)
	s.Stop()

	k.start()
	g.wantUnchanged("by-kafka", before)
	g.wantUnchanged("by-sluice", created)
	g.join("by-sluice", kgo.ServerSideBalancer())
	g.stable("by-sluice", 5)
	listed, err := g.admin.ListGroups(t.Context())
	if err != nil || len(listed) != 3 || listed["downgraded"].GroupType != "classic" {
		t.Errorf("Kafka lists %v, %v", listed, err)
	}
	if _, err := g.admin.FetchOffsets(t.Context(), "deleted"); err != nil {
		t.Errorf("Kafka has not loaded the partition of the deleted group: %v", err)
	}
	if n := g.fenced.Load(); n > 0 {
		t.Errorf("members were fenced %d times", n)
	}
}

type liveGroups struct {
	t       *testing.T
	address string
	admin   *kadm.Client
	fenced  atomic.Int32
}

// OnGroupManageError implements kgo.HookGroupManageError.
func (g *liveGroups) OnGroupManageError(err error) {
	if errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.FencedMemberEpoch) {
		g.fenced.Add(1)
	}
}

func (g *liveGroups) client(opts ...kgo.Opt) *kgo.Client {
	// Retries outlast the change of brokers.
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(g.address), kgo.RequestRetries(1000), kgo.RetryTimeout(2*time.Minute))...)
	if err != nil {
		g.t.Fatal(err)
	}
	g.t.Cleanup(cl.Close)
	return cl
}

func (g *liveGroups) join(group string, opts ...kgo.Opt) *kgo.Client {
	return g.client(append(opts, kgo.ConsumerGroup(group), kgo.ConsumeTopics("orders"), kgo.HeartbeatInterval(200*time.Millisecond), kgo.WithHooks(g))...)
}

func (g *liveGroups) populate(group string) {
	g.join(group, kgo.ServerSideBalancer())
	g.stable(group, 1)
	g.join(group, kgo.ServerSideBalancer(), kgo.InstanceID("instance"), kgo.Rack("rack"))
	g.join(group, kgo.ServerSideBalancer(), kgo.ConsumeRegex())
	g.join(group)
}

// stable waits until every member has its partitions, and returns one line for each.
func (g *liveGroups) stable(group string, members int) (lines []string) {
	g.t.Helper()
	sluicetest.Eventually(g.t, 2*time.Minute, func(ctx context.Context) error {
		described, err := g.admin.DescribeConsumerGroups(ctx, group)
		if err != nil {
			return err
		}
		lines = nil
		for _, m := range described[group].Members {
			if len(m.Assignment) > 0 {
				lines = append(lines, fmt.Sprintln(m.MemberID, m.InstanceID != nil, m.SubscribedTopics, m.Assignment))
			}
		}
		if described[group].State != "Stable" || len(lines) != members {
			return fmt.Errorf("want %d stable members: %+v", members, described[group])
		}
		return nil
	})
	slices.Sort(lines)
	return lines
}

func (g *liveGroups) wantUnchanged(group string, before []string) {
	g.t.Helper()
	if after := g.stable(group, len(before)); !slices.Equal(after, before) {
		g.t.Errorf("group %s is\n%swas\n%s", group, strings.Join(after, ""), strings.Join(before, ""))
	}
}
