package broker_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"maps"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest"

	"sluice/broker"
	"sluice/broker/memnet"
)

// threeNodes is a cluster of three combined nodes on an in-memory network.
type threeNodes struct {
	t       *testing.T
	network *memnet.Network
	dirs    [3]string
	nodes   [3]*broker.Broker
	log     *zap.Logger
	tls     *tls.Config // for clients if the nodes use TLS; nil for plaintext
}

func startThreeNodes(t *testing.T) *threeNodes { return startNodes(t, nil) }

func startNodes(t *testing.T, secure *tls.Config) *threeNodes {
	c := &threeNodes{t: t, network: new(memnet.Network), log: zap.NewNop(), tls: secure}
	if testing.Verbose() {
		c.log = zaptest.NewLogger(t, zaptest.Level(zap.InfoLevel))
	}
	var wait sync.WaitGroup
	for i := range c.nodes {
		c.dirs[i] = t.TempDir()
		wait.Go(func() { c.start(i) })
	}
	wait.Wait()
	if t.Failed() {
		t.FailNow()
	}
	t.Cleanup(func() {
		var wait sync.WaitGroup
		for i := range c.nodes {
			wait.Go(func() { c.stop(i) })
		}
		wait.Wait()
	})
	return c
}

func (c *threeNodes) start(i int) {
	ctx, cancel := context.WithTimeout(context.Background(), 60*time.Second)
	defer cancel()
	host := fmt.Sprintf("node%d", i+1)
	settings := map[string]string{
		"node.id": fmt.Sprint(i + 1), "listeners": "PLAINTEXT://" + host + ":9092,CONTROLLER://" + host + ":9093",
		"controller.quorum.voters": "1@node1:9093,2@node2:9093,3@node3:9093", "controller.listener.names": "CONTROLLER",
		"default.replication.factor": "3", "min.insync.replicas": "2", "offsets.topic.replication.factor": "3",
		"offsets.topic.num.partitions": "3", "transaction.state.log.replication.factor": "3", "transaction.state.log.num.partitions": "3",
		"transaction.state.log.min.isr": "2", "broker.session.timeout.ms": "2000", "broker.heartbeat.interval.ms": "200",
		"replica.lag.time.max.ms": "2000", "controller.quorum.election.timeout.ms": "300", "controller.quorum.fetch.timeout.ms": "600",
	}
	if c.tls != nil {
		maps.Copy(settings, map[string]string{
			"listeners": "SSL://" + host + ":9092,CONTROLLER://" + host + ":9093,NODES://" + host + ":9094", "inter.broker.listener.name": "NODES",
			"listener.security.protocol.map": "SSL:SSL,CONTROLLER:SSL,NODES:SSL", "ssl.client.auth": "required",
			// There is one certificate. It stands for User:node between brokers, and for a super user elsewhere.
			"ssl.principal.mapping.rules": "RULE:^.*$/admin/", "listener.name.nodes.ssl.principal.mapping.rules": "RULE:^.*$/node/",
			"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:admin",
			"ssl.keystore.location": "ssl/testdata/broker.p12", "ssl.keystore.password": "opensesame",
			"ssl.truststore.location": "ssl/testdata/trust.p12", "ssl.truststore.password": "opensesame",
		})
	}
	b, err := broker.Start(ctx, broker.Config{
		Dev: true, ClusterID: "Yk3SZXvOQ8yQr3qcrDKWPA", DataDir: c.dirs[i], Network: c.network, Log: c.log.Named(host), Overrides: settings,
	})
	if err != nil {
		c.t.Errorf("node %d: %v", i+1, err)
		return
	}
	c.nodes[i] = b
}

func (c *threeNodes) stop(i int) {
	if c.nodes[i] == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	if err := c.nodes[i].Stop(ctx); err != nil {
		c.t.Logf("node %d: %v", i+1, err)
	}
	c.nodes[i] = nil
}

func (c *threeNodes) client(opts ...kgo.Opt) *kgo.Client {
	c.t.Helper()
	dial := c.network.DialContext
	if c.tls != nil {
		dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := c.network.DialContext(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return tls.Client(conn, c.tls), nil
		}
	}
	cl, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers("node1:9092", "node2:9092", "node3:9092"), kgo.Dialer(dial), kgo.MetadataMinAge(50 * time.Millisecond),
	}, opts...)...)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(cl.Close)
	return cl
}

// Records acknowledged with acks=all survive a leader restart, in order and once, and the producer
// sees no error.
func TestThreeNodes_LeaderStops(t *testing.T) {
	c := startThreeNodes(t)
	ctx, cancel := context.WithTimeout(context.Background(), 90*time.Second)
	defer cancel()
	cl := c.client(kgo.DefaultProduceTopic("t"))
	admin := kadm.NewClient(cl)
	if r, err := admin.CreateTopic(ctx, 1, 3, nil, "t"); err != nil || r.Err != nil {
		t.Fatal(err, r.Err)
	}
	next := 0
	produce := func(count int) {
		t.Helper()
		var records []*kgo.Record
		for range count {
			records = append(records, &kgo.Record{Value: fmt.Appendf(nil, "%d", next)})
			next++
		}
		if err := cl.ProduceSync(ctx, records...).FirstErr(); err != nil {
			t.Fatalf("after %d records: %v", next-count, err)
		}
	}
	leader := func() int {
		t.Helper()
		d, err := admin.ListTopics(ctx, "t")
		if err != nil {
			t.Fatal(err)
		}
		return int(d["t"].Partitions[0].Leader)
	}
	inSync := func(want int) {
		t.Helper()
		for {
			d, err := admin.ListTopics(ctx, "t")
			if err != nil {
				t.Fatal(err)
			}
			if len(d["t"].Partitions[0].ISR) == want {
				return
			}
			select {
			case <-ctx.Done():
				t.Fatalf("in sync are %v", d["t"].Partitions[0].ISR)
			case <-time.After(20 * time.Millisecond):
			}
		}
	}
	for range 100 {
		produce(5)
	}
	first := leader()
	c.stop(first - 1)
	for range 100 {
		produce(5)
	}
	if now := leader(); now == first {
		t.Errorf("node %d still leads", now)
	}
	c.start(first - 1)
	inSync(3)
	c.stop(leader() - 1)
	produce(5)

	consumer := c.client(kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	var got []string
	for len(got) < next {
		fetches := consumer.PollFetches(ctx)
		if ctx.Err() != nil {
			t.Fatalf("%d of %d records", len(got), next)
		}
		fetches.EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	for i, v := range got {
		if v != fmt.Sprint(i) {
			t.Fatalf("record %d is %s: %s", i, v, strings.Join(got[max(0, i-3):min(len(got), i+3)], " "))
		}
	}
}

// Transactions stay atomic with partitions, groups and coordinators spread over three nodes.
func TestThreeNodes_Transactions(t *testing.T) {
	c := startThreeNodes(t)
	ctx, cancel := context.WithTimeout(context.Background(), 60*time.Second)
	defer cancel()
	admin := kadm.NewClient(c.client())
	if r, err := admin.CreateTopic(ctx, 6, 3, nil, "t"); err != nil || r.Err != nil {
		t.Fatal(err, r.Err)
	}
	want := map[string]bool{}
	for id := range 4 {
		producer := c.client(kgo.TransactionalID(fmt.Sprintf("id-%d", id)), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DefaultProduceTopic("t"))
		for round := range 3 {
			if err := producer.BeginTransaction(); err != nil {
				t.Fatal(err)
			}
			for p := range int32(6) {
				value := fmt.Sprintf("%d/%d/%d", id, round, p)
				if err := producer.ProduceSync(ctx, &kgo.Record{Partition: p, Value: []byte(value)}).FirstErr(); err != nil {
					t.Fatalf("%s: %v", value, err)
				}
				if round != 1 {
					want[value] = true
				}
			}
			if err := producer.EndTransaction(ctx, kgo.TransactionEndTry(round != 1)); err != nil {
				t.Fatalf("%d/%d: %v", id, round, err)
			}
		}
	}
	consumer := c.client(kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	got := map[string]bool{}
	for len(got) < len(want) {
		fetches := consumer.PollFetches(ctx)
		if ctx.Err() != nil {
			t.Fatalf("%d of %d records", len(got), len(want))
		}
		fetches.EachRecord(func(r *kgo.Record) {
			if !want[string(r.Value)] || got[string(r.Value)] {
				t.Errorf("%s is seen", r.Value)
			}
			got[string(r.Value)] = true
		})
	}
}

// An auto-created topic is in the first Metadata response from any node.
func TestThreeNodes_TopicsOnDemand(t *testing.T) {
	c := startThreeNodes(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	nodes := c.client().SeedBrokers()
	for i := range 60 {
		request, name := kmsg.NewPtrMetadataRequest(), fmt.Sprintf("t%d", i)
		topic := kmsg.NewMetadataRequestTopic()
		topic.Topic = &name
		request.Topics, request.AllowAutoTopicCreation = append(request.Topics, topic), true
		response, err := request.RequestWith(ctx, nodes[i%3])
		if err != nil {
			t.Fatal(err)
		}
		if got := response.Topics[0]; got.ErrorCode != 0 || len(got.Partitions) == 0 {
			t.Errorf("%s, from seed %d: error %d, %d partitions", name, i%3, got.ErrorCode, len(got.Partitions))
		}
	}
}
