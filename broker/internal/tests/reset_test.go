package tests

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
)

// TestReset_ClientsContinue repeatedly resets a broker under a producer, a group and an open
// transaction. Each finds an empty cluster and continues on its existing connections.
func TestReset_ClientsContinue(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.Start(t, 1, broker.Config{DataDir: t.TempDir()})
		idempotent := b.Client(kgo.DefaultProduceTopic("orders"), kgo.AllowAutoTopicCreation(), kgo.RecordRetries(20))
		readers := b.Client(kgo.ConsumerGroup("readers"), kgo.ConsumeTopics("orders"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
			kgo.MetadataMinAge(20*time.Millisecond), kgo.MetadataMaxAge(200*time.Millisecond), kgo.HeartbeatInterval(50*time.Millisecond), kgo.FetchMaxWait(100*time.Millisecond))
		adm := kadm.NewClient(b.Client())
		for round := range 3 {
			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
			value := strings.Repeat("v", round+1)
			if err := idempotent.ProduceSync(ctx, &kgo.Record{Value: []byte(value)}).FirstErr(); err != nil {
				t.Fatalf("round %d, produce: %v", round, err)
			}
			for seen := ""; seen != value; {
				fetches := readers.PollFetches(ctx)
				if ctx.Err() != nil {
					t.Fatalf("round %d: the group has not seen %q", round, value)
				}
				fetches.EachRecord(func(r *kgo.Record) {
					if seen = string(r.Value); seen != value || r.Offset != 0 {
						t.Errorf("round %d: read %q at offset %d", round, seen, r.Offset)
					}
				})
			}
			transactional := b.Client(kgo.TransactionalID("copy"), kgo.DefaultProduceTopic("copies"), kgo.AllowAutoTopicCreation())
			if err := transactional.BeginTransaction(); err != nil {
				t.Fatal(err)
			}
			if err := transactional.ProduceSync(ctx, &kgo.Record{Value: []byte("open")}).FirstErr(); err != nil {
				t.Fatalf("round %d, transaction: %v", round, err)
			}
			if _, err := adm.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "log.retention.ms", Value: new("1000")}}); err != nil {
				t.Fatal(err)
			}

			if err := b.Nodes[0].Reset(ctx); err != nil {
				t.Fatal(err)
			}
			if topics, err := adm.ListTopicsWithInternal(ctx); err != nil || len(topics) > 0 && round == 0 {
				for name := range topics {
					if name != "orders" && name != "__consumer_offsets" { // the group's members recreate it immediately
						t.Errorf("round %d: %s is still there (%v)", round, name, err)
					}
				}
			}
			transactions, err := adm.ListTransactions(ctx, nil, nil)
			if err != nil || len(transactions) != 0 {
				t.Errorf("round %d: transactions %v, %v", round, transactions, err)
			}
			var shard *kadm.ShardErrors
			if offsets, err := adm.FetchOffsets(ctx, "readers"); err == nil && len(offsets) != 0 {
				t.Errorf("round %d: committed offsets %v", round, offsets)
			} else if err != nil && !errors.As(err, &shard) && !errors.Is(err, kerr.CoordinatorNotAvailable) {
				t.Errorf("round %d: committed offsets: %v", round, err)
			}
			configs, err := adm.DescribeBrokerConfigs(ctx, 1)
			if err != nil {
				t.Fatal(err)
			}
			for _, c := range configs[0].Configs {
				if c.Key == "log.retention.ms" && c.MaybeValue() == "1000" {
					t.Errorf("round %d: a dynamic config is left", round)
				}
			}
			transactional.Close()
			// franz-go keeps a recreated topic's old id until it is purged.
			idempotent.PurgeTopicsFromClient("orders")
			readers.PurgeTopicsFromClient("orders")
			readers.AddConsumeTopics("orders")
			cancel()
		}
	})
}

// Any node can reset the cluster, not only the active controller.
func TestReset_Cluster(t *testing.T) {
	t.Parallel()
	cluster := brokertest.StartOnLoopback(t, 3, broker.Config{})
	for _, asked := range cluster.Nodes {
		if _, err := kadm.NewClient(cluster.Client()).CreateTopic(t.Context(), 6, 3, nil, "orders"); err != nil {
			t.Fatal(err)
		}
		if err := asked.Reset(t.Context()); err != nil {
			t.Fatalf("node %d: %v", asked.NodeID(), err)
		}
		for _, node := range cluster.Nodes {
			topics, err := kadm.NewClient(cluster.Client(kgo.SeedBrokers(node.Address()))).ListTopics(t.Context())
			if err != nil || len(topics) > 0 {
				t.Errorf("node %d was reset; node %d still has %v (%v)", asked.NodeID(), node.NodeID(), topics.Names(), err)
			}
		}
	}
}

// A controller-only node has no partitions to reset.
func TestReset_ControllerOnly(t *testing.T) {
	t.Parallel()
	b := brokertest.StartOnLoopback(t, 1, broker.Config{Overrides: map[string]string{
		"process.roles": "controller", "controller.listener.names": "CONTROLLER", "listeners": "CONTROLLER://127.0.0.1:0", "controller.quorum.voters": "1@127.0.0.1:9093",
	}})
	if err := b.Nodes[0].Reset(t.Context()); err != nil {
		t.Error(err)
	}
}

// Reset is refused outside the dev profile, and for requests from web pages.
func TestReset_Refused(t *testing.T) {
	t.Parallel()
	b := brokertest.StartOnLoopback(t, 1, broker.Config{Admin: "127.0.0.1:0"})
	post := func(b *broker.Broker, header string) (int, string) {
		t.Helper()
		request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+b.AdminAddress()+"/reset", nil)
		if err != nil {
			t.Fatal(err)
		}
		if header != "" {
			request.Header.Set(header, "http://"+b.AdminAddress())
		}
		resp, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		if err != nil {
			t.Fatal(err)
		}
		return resp.StatusCode, string(body)
	}
	if status, body := post(b.Nodes[0], ""); status != http.StatusOK {
		t.Errorf("%d: %s", status, body)
	}
	for _, header := range []string{"Origin", "Sec-Fetch-Site"} {
		if status, body := post(b.Nodes[0], header); status != http.StatusForbidden {
			t.Errorf("with %s: %d: %s", header, status, body)
		}
	}
	resp, err := http.Get("http://" + b.Nodes[0].AdminAddress() + "/reset")
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusMethodNotAllowed {
		t.Errorf("GET: %d", resp.StatusCode)
	}

	own, err := broker.Start(t.Context(), broker.Config{Ephemeral: true, Admin: "127.0.0.1:0", Properties: map[string]string{
		"node.id": "1", "process.roles": "broker,controller", "controller.quorum.voters": "1@localhost:9093", "controller.listener.names": "CONTROLLER",
		"listeners": "PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0",
	}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stop(t, own) })
	if err := own.Clear(t.Context()); !errors.Is(err, broker.ErrResetRefused) {
		t.Errorf("Clear without the dev profile: %v", err)
	}
	if err := own.Reset(t.Context()); !errors.Is(err, broker.ErrResetRefused) {
		t.Errorf("without the dev profile: %v", err)
	}
	if status, body := post(own, ""); status != http.StatusForbidden || !strings.Contains(body, "dev profile") {
		t.Errorf("without the dev profile: %d: %s", status, body)
	}
}
