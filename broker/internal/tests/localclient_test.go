package tests

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/broker/brokertest/apitest"
	"sluice/broker/config"
	"sluice/broker/peer/localclient"
	"sluice/broker/peer/noderpc"
	"sluice/protocol/record"
	"sluice/replication/transport"
)

// localWorld is brokers 1 and 2, and topic t with a partition on each. It reaches them as a third node
// would. Resources without ACLs are open to everyone.
type localWorld struct {
	*brokertest.Cluster
	brokers *localclient.Brokers
	admin   *kadm.Client
	open    atomic.Int32 // connections of brokers
}

var alice = localclient.User{Name: "alice", Addr: netip.MustParseAddr("10.0.0.1")}

func withLocalWorld(t *testing.T, test func(*localWorld)) {
	config := broker.Config{Overrides: map[string]string{
		"authorizer.class.name": config.StandardAuthorizer, "allow.everyone.if.no.acl.found": "true", "super.users": "User:admin;User:ANONYMOUS",
	}}
	brokertest.RunWith(t, 2, config, func(c *brokertest.Cluster) {
		w := &localWorld{Cluster: c}
		addresses, active := c.Addresses(), c.ActiveController()
		controller := c.Dial(active.ControllerAddress())
		incarnation, err := apitest.Register(controller, active.ClusterID(), 3, noderpc.ProofFeature)
		w.Must(errors.Join(err, controller.Close()))
		w.Converge()
		w.brokers = localclient.New(localclient.Options{
			InProcess: func(int32) noderpc.Sender { return nil },
			Prove:     func(int32) noderpc.Proof { return noderpc.Proof{incarnation} },
			Locate: func(id int32) (transport.Node, error) {
				host, port, _ := net.SplitHostPort(addresses[id-1])
				number, err := strconv.Atoi(port)
				return transport.Node{ID: id, Host: host, Port: number}, err
			},
			Transport: transport.Options{ClientID: "broker-3-local-client", Log: zap.NewNop(), Dial: func(ctx context.Context, kind, address string) (net.Conn, error) {
				conn, err := c.Network.DialContext(ctx, kind, address)
				if err != nil {
					return nil, err
				}
				w.open.Add(1)
				return &countedConn{Conn: conn, open: &w.open}, nil
			}},
		})
		c.Cleanup(func() { _ = w.brokers.Close() })
		w.admin = kadm.NewClient(w.client(localclient.User{Name: "admin"}))
		w.Must(w.admin.CreateTopic(c.Context(), 2, 1, nil, "t"))
		w.admin.FindGroupCoordinators(c.Context(), "g") // creates the offsets topic
		w.Converge()
		test(w)
	})
}

type countedConn struct {
	net.Conn
	open   *atomic.Int32
	closed atomic.Bool
}

func (c *countedConn) Close() error {
	if c.closed.CompareAndSwap(false, true) {
		c.open.Add(-1)
	}
	return c.Conn.Close()
}

func (w *localWorld) client(user localclient.User, options ...kgo.Opt) *kgo.Client {
	options = append(options, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	cl, err := w.brokers.NewClient(w.Context(), user, 1, options...)
	w.Must(err)
	w.Cleanup(cl.Close)
	return cl
}

func (w *localWorld) produce(cl *kgo.Client, partition int32, size int) error {
	return cl.ProduceSync(w.Context(), &kgo.Record{Topic: "t", Partition: partition, Value: make([]byte, size)}).FirstErr()
}

func (w *localWorld) poll(cl *kgo.Client, count int) (records []*kgo.Record) {
	w.Helper()
	ctx, cancel := context.WithTimeout(w.Context(), 20*time.Second) // shorter than a share group's locks
	defer cancel()
	for len(records) < count {
		fetches := cl.PollFetches(ctx)
		w.Must(fetches.Err())
		records = append(records, fetches.Records()...)
	}
	return records
}

func (w *localWorld) limit(key string, value float64) {
	w.Must(w.admin.AlterClientQuotas(w.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: &alice.Name}}, Ops: []kadm.AlterClientQuotaOp{{Key: key, Value: value}},
	}}))
	w.Converge()
}

func TestClient_HasTheUsersACLsOnEveryBroker(t *testing.T) {
	t.Parallel()
	withLocalWorld(t, func(w *localWorld) {
		w.Must(w.admin.CreateACLs(w.Context(), kadm.NewACLs().Allow("User:alice").AllowHosts("10.0.0.1").Topics("t").
			Operations(kadm.OpWrite).ResourcePatternType(kadm.ACLPatternLiteral)))
		w.Converge()
		for user, want := range map[localclient.User]error{
			alice: nil, {Name: "alice"}: kerr.TopicAuthorizationFailed, {Name: "bob", Addr: alice.Addr}: kerr.TopicAuthorizationFailed,
		} {
			for partition := range int32(2) {
				if err := w.produce(w.client(user), partition, 1); !errors.Is(err, want) {
					w.Errorf("%v, partition %d: %v, want %v", user, partition, err, want)
				}
			}
		}
		if _, err := w.brokers.NewClient(w.Context(), localclient.User{}, 1); err == nil {
			w.Error("a client without a user")
		}
	})
}

// The time is virtual. A rate of 1,000 allows a burst of 10,000 bytes.
func TestClient_ProduceQuotaOutlastsTheClient(t *testing.T) {
	t.Parallel()
	withLocalWorld(t, func(w *localWorld) {
		w.limit("producer_byte_rate", 1000)
		w.Must(w.produce(w.client(alice), 0, 15_000))
		start := time.Now()
		w.poll(w.client(alice, kgo.ConsumeTopics("t")), 1)
		w.Must(w.produce(w.client(localclient.User{Name: "bob"}), 0, 15_000))
		if waited := time.Since(start); waited > time.Second {
			w.Errorf("alice's fetch and bob waited %v", waited)
		}
		w.Must(w.produce(w.client(alice), 0, 1))
		if waited := time.Since(start); waited < 4*time.Second {
			w.Errorf("alice produced again after %v", waited)
		}
	})
}

func TestClient_FetchQuota(t *testing.T) {
	t.Parallel()
	withLocalWorld(t, func(w *localWorld) {
		w.limit("consumer_byte_rate", 1000)
		producer := w.client(alice)
		for range 3 {
			w.Must(w.produce(producer, 1, 6000))
		}
		start := time.Now()
		w.poll(w.client(alice, kgo.ConsumeTopics("t")), 3)
		if waited := time.Since(start); waited < 7*time.Second {
			w.Errorf("alice read 18,000 bytes in %v", waited)
		}
	})
}

func TestClient_ConsumerGroupAndProduceWithoutAcks(t *testing.T) {
	t.Parallel()
	withLocalWorld(t, func(w *localWorld) {
		producer := w.client(alice, kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite())
		for i := range int32(4) {
			w.Must(w.produce(producer, i%2, 1))
		}
		member := w.client(alice, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"))
		w.Must(member.CommitRecords(w.Context(), w.poll(member, 4)...))
		described, err := w.admin.DescribeGroups(w.Context(), "g")
		w.Must(described, err)
		if host := described["g"].Members[0].ClientHost; host != "/10.0.0.1" {
			w.Errorf("the member's host is %s", host)
		}
	})
}

func TestClient_ShareSessionLastsAsLongAsTheClient(t *testing.T) {
	t.Parallel()
	withLocalWorld(t, func(w *localWorld) {
		var starts kadm.Offsets
		starts.AddOffset("t", 0, 0, -1)
		w.Must(w.admin.AlterShareGroupOffsets(w.Context(), "q", starts))
		w.Must(w.produce(w.client(alice), 0, 1))
		topics, err := w.admin.ListTopics(w.Context(), "t")
		w.Must(topics, err)
		fetch := func(cl *kgo.Client, member string, epoch int32) (acquired int) {
			response, err := (&kmsg.ShareFetchRequest{
				GroupID: new("q"), MemberID: &member, ShareSessionEpoch: epoch, MaxRecords: 1, MaxBytes: 1 << 10, MinBytes: 1, MaxWaitMillis: 100,
				Topics: []kmsg.ShareFetchRequestTopic{{TopicID: topics["t"].ID, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}},
			}).RequestWith(w.Context(), cl.Broker(int(topics["t"].Partitions[0].Leader)))
			w.Must(response, err)
			w.Must(kerr.ErrorForCode(response.ErrorCode))
			for _, topic := range response.Topics {
				acquired += len(topic.Partitions[0].AcquiredRecords)
			}
			return acquired
		}
		first, second := w.client(alice), w.client(alice)
		got := []int{fetch(first, "first", 0)}
		w.Pass(16 * time.Second) // idle connections close meanwhile
		got = append(got, fetch(first, "first", 1), fetch(second, "second", 0))
		first.Close()
		synctest.Wait()
		got = append(got, fetch(second, "second", 1))
		if fmt.Sprint(got) != "[1 0 0 1]" {
			w.Errorf("acquired %v; want the record to pass to the second member when the first one closes", got)
		}
	})
}

func TestClient_LeaderHintsNameBrokersByID(t *testing.T) {
	t.Parallel()
	withLocalWorld(t, func(w *localWorld) {
		topics, err := w.admin.ListTopics(w.Context(), "t")
		w.Must(topics, err)
		leader := topics["t"].Partitions[0].Leader
		w.Must(w.admin.AlterPartitionAssignments(w.Context(), kadm.AlterPartitionAssignmentsReq{"t": {0: {leader, 3 - leader}}}))
		w.Pass(5 * time.Second)
		builder := record.NewBuilder(record.Unattributed())
		builder.Add(record.Record{TimestampMs: time.Now().UnixMilli()})
		batch, err := builder.Build()
		w.Must(batch, err)
		request := &kmsg.ProduceRequest{Topics: []kmsg.ProduceRequestTopic{{
			Topic: "t", TopicID: topics["t"].ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}},
		}}}
		response, err := request.RequestWith(w.Context(), w.client(alice).Broker(int(3-leader)))
		w.Must(response, err)
		if len(response.Brokers) != 1 || response.Brokers[0].Host != noderpc.Host(leader) {
			w.Errorf("the hint is %+v", response.Brokers)
		}
	})
}

func TestBrokers_FreesIdleConnectionsAndReportsAStoppedBroker(t *testing.T) {
	t.Parallel()
	withLocalWorld(t, func(w *localWorld) {
		for range 10 {
			w.Must(w.produce(w.client(alice), 1, 1))
		}
		if open := w.open.Load(); open == 0 || open > 8 {
			w.Errorf("%d connections for clients that take turns", open)
		}
		w.Pass(time.Minute)
		if open := w.open.Load(); open != 0 {
			w.Errorf("%d connections remain", open)
		}
		w.Must(w.Nodes[0].Stop(w.Context()))
		if err := w.client(alice).Ping(w.Context()); !errors.As(err, new(*transport.Unreachable)) {
			w.Errorf("got %v", err)
		}
	})
}
