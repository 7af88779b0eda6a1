package node_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"sluice/broker/addon"
	"sluice/broker/config"
	"sluice/broker/memnet"
	"sluice/broker/node"
	"sluice/broker/peer/noderpc"
	"sluice/broker/service"
	"sluice/client"
	"sluice/protocol/ext/report"
	"sluice/replication/metadata"
	"sluice/storage/vfs"
)

// These tests cannot use package brokertest, which links the add-ons.

// optionsOf returns those of the nodes 1 to n of a cluster in memory.
func optionsOf(t *testing.T, network *memnet.Network, n int) (all []node.Options) {
	var voters []string
	for id := 1; id <= n; id++ {
		voters = append(voters, fmt.Sprintf("%d@node%[1]d:9093", id))
	}
	for id := 1; id <= n; id++ {
		settings := map[string]string{
			"node.id": fmt.Sprint(id), "log.dirs": "/data", "controller.quorum.voters": strings.Join(voters, ","),
			"listeners": fmt.Sprintf("PLAINTEXT://node%d:9092,CONTROLLER://node%[1]d:9093", id), "controller.listener.names": "CONTROLLER",
			"default.replication.factor": fmt.Sprint(n),
		}
		for _, topic := range []string{"offsets.topic", "transaction.state.log", "share.coordinator.state.topic"} {
			settings[topic+".replication.factor"] = fmt.Sprint(n)
			settings[topic+".num.partitions"] = "2"
		}
		static, _, err := config.Load(config.Sources{Profile: config.DevProfile(), Overrides: settings})
		must(t, err)
		all = append(all, node.Options{
			Static: static, Dev: true, ClusterID: "bm8tYWRkLW9uLWxpbmtlZA", ClusterSize: n, Log: zap.NewNop(),
			FS: vfs.NewMem(), Listen: network.Listen, Dial: network.DialContext, MemoryNetwork: true, Failure: node.NewFailure(),
			Neighbours: func() []*node.Node { return nil }, Bound: func() error { return nil }, AdminAddress: func() string { return "" },
		})
	}
	return all
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func connect(t *testing.T, network *memnet.Network, options ...kgo.Opt) *kgo.Client {
	kafka, err := kgo.NewClient(append(options, kgo.SeedBrokers("node1:9092"), kgo.Dialer(network.DialContext), kgo.WithHooks(fetchLatency{}))...)
	must(t, err)
	t.Cleanup(kafka.Close)
	return kafka
}

// fetchLatency makes a Fetch take virtual time. While a leader moves, the client can repeat it without a
// pause. The clock would then stand still, and the move would never end.
type fetchLatency struct{}

func (fetchLatency) OnBrokerE2E(_ kgo.BrokerMetadata, key int16, _ kgo.BrokerE2E) {
	if key == int16(kmsg.Fetch) {
		<-time.After(time.Millisecond)
	}
}

func stop(n *node.Node, hasQuorum bool) error {
	handover := n.StopServing(context.Background(), hasQuorum)
	return errors.Join(handover, n.Close(handover))
}

func expectValues(t *testing.T, consumer *kgo.Client, want string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var got []string
	for len(got) < len(strings.Fields(want)) && ctx.Err() == nil {
		consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	if strings.Join(got, " ") != want {
		t.Fatalf("got %v, want %s", got, want)
	}
}

func TestNode_ServesKafkaWithoutAddons(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, network := t.Context(), new(memnet.Network)
		options := optionsOf(t, network, 3)
		nodes := make([]*node.Node, len(options))
		var starting errgroup.Group
		for i, o := range options {
			nodes[i] = node.New(o)
			starting.Go(func() error { return nodes[i].Start(ctx) })
		}
		must(t, starting.Wait())
		t.Cleanup(func() {
			for _, n := range nodes {
				must(t, stop(n, false))
			}
		})
		kafka := connect(t, network)
		_, err := kadm.NewClient(kafka).CreateTopic(ctx, 1, 3, nil, "t")
		must(t, err)
		must(t, client.AlterConfigs(ctx, kafka, kmsg.ConfigResourceTypeGroupConfig, "sharers", client.ConfigChange{Name: "share.auto.offset.reset", Value: new("earliest")}))

		producer := connect(t, network, kgo.TransactionalID("p"), kgo.DefaultProduceTopic("t"))
		transact := func(value string, end kgo.TransactionEndTry) {
			must(t, producer.BeginTransaction())
			must(t, producer.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr())
			must(t, producer.EndTransaction(ctx, end))
		}
		member := connect(t, network, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		transact("aborted", kgo.TryAbort)
		transact("first", kgo.TryCommit)
		expectValues(t, member, "first")
		must(t, member.CommitUncommittedOffsets(ctx))

		for i, o := range options { // every leader and coordinator moves
			must(t, stop(nodes[i], true))
			nodes[i] = node.New(o)
			must(t, nodes[i].Start(ctx))
		}
		transact("second", kgo.TryCommit)
		expectValues(t, member, "second")
		expectValues(t, connect(t, network, kgo.ShareGroup("sharers"), kgo.ConsumeTopics("t")), "aborted first second")

		// What belongs to an add-on is absent or refused.
		configs, err := client.BrokerConfigs(ctx, kafka, "ask", 1, append(report.OfTiering.Names(), report.OfNode.Name())...)
		if self := report.OfNode.In(configs); err != nil || len(configs) != 1 || self.ID != 1 || self.Backup != nil {
			t.Errorf("the reports are %v: %v", configs, err)
		}
		if _, err := noderpc.Sender(nodes[0].Channel().Request).Call(ctx, noderpc.Mirror, nil); !errors.Is(err, kerr.UnsupportedVersion) {
			t.Errorf("a mirror's call: %v", err)
		}
	})
}

// steps records the first call of each function of two add-ons.
type steps struct {
	mu    sync.Mutex
	names []string
}

func (s *steps) take(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Contains(s.names, name) {
		s.names = append(s.names, name)
	}
}

func (s *steps) parts(name string, openErr error) addon.Parts {
	return addon.Parts{
		Open: func(*addon.Broker) error {
			s.take("open-" + name)
			return openErr
		},
		Registered: func(context.Context) { s.take("registered-" + name) },
		Apply:      func(*metadata.Delta) { s.take("apply-" + name) },
		Services: func() []service.Service {
			s.take("services-" + name)
			return nil
		},
		Prepare: func(context.Context) error {
			s.take("prepare-" + name)
			return nil
		},
		Stop: func() { s.take("stop-" + name) },
		Close: func() error {
			s.take("close-" + name)
			return nil
		},
	}
}

func TestNode_TakesAddonsThroughTheirSteps(t *testing.T) {
	errOpen := errors.New("cannot open")
	for want, openErr := range map[string]error{
		"open-a open-b registered-a registered-b apply-a apply-b services-a services-b prepare-a prepare-b stop-b stop-a close-b close-a": nil,
		"open-a open-b close-b close-a": errOpen,
	} {
		synctest.Test(t, func(t *testing.T) {
			o := optionsOf(t, new(memnet.Network), 1)[0]
			o.Prepares = true
			o.Prepared = make(chan struct{})
			var taken steps
			n := node.New(o)
			err := n.Start(t.Context(), taken.parts("a", nil), taken.parts("b", openErr))
			if !errors.Is(err, openErr) {
				t.Fatalf("the start: %v, want %v", err, openErr)
			}
			if err == nil {
				must(t, n.Ready())
				must(t, stop(n, true))
			}
			if got := strings.Join(taken.names, " "); got != want {
				t.Errorf("got  %s\nwant %s", got, want)
			}
		})
	}
}

func TestNode_ServesTheReportsAndCallsOfAnAddon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, network := t.Context(), new(memnet.Network)
		ofIDs := report.JSON[[]int]("sluice.example.ids")
		double := func(_ context.Context, n int) (int, error) { return 2 * n, nil }
		n := node.New(optionsOf(t, network, 1)[0])
		must(t, n.Start(ctx, addon.Parts{
			Reports: report.Table{ofIDs.From(func() []int { return []int{4, 2} })},
			Calls:   noderpc.Table{noderpc.Mirror: noderpc.JSON(double)},
		}))
		t.Cleanup(func() { must(t, stop(n, true)) })

		configs, err := client.BrokerConfigs(ctx, connect(t, network), "ask", 1, ofIDs.Name())
		if got := ofIDs.In(configs); err != nil || !slices.Equal(got, []int{4, 2}) {
			t.Errorf("the report is %v: %v", got, err)
		}
		send, result := noderpc.Sender(n.Channel().Request), 0
		if err := send.CallJSON(ctx, noderpc.Mirror, 21, &result); err != nil || result != 42 {
			t.Errorf("the call returns %d: %v", result, err)
		}
		if err := send.CallJSON(ctx, noderpc.Mirror, "text", &result); !errors.Is(err, kerr.InvalidRequest) {
			t.Errorf("a malformed call: %v", err)
		}
	})
}
