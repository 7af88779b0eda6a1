package storms

// The cluster of a long job, and its clients.

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/compat-tests/sluicetest"
	"sluice/protocol/record"
)

// A jobCluster has two brokers. Node 1 is also the controller, and leads the topics of the jobs.
type jobCluster struct {
	testing.TB
	broker string // one of brokers
	nodes  []jobNode
	tls    *tls.Config // nil for plaintext
	client *kgo.Client
	admin  *kadm.Client
	table  *jobTable
}

type jobNode struct {
	brokerProcess
	dataDir string
}

type brokerProcess interface {
	sluicetest.Broker
	PID() int
}

func startJobCluster(t testing.TB, broker string, withTLS bool, table *jobTable) *jobCluster {
	c := &jobCluster{TB: t, broker: broker, table: table}
	layout := sluicetest.Layout{Hosts: sluicetest.LoopbackHosts(t, 2), Properties: []string{
		"offsets.topic.replication.factor=2", "transaction.state.log.replication.factor=2",
		// With the defaults, a job would mostly wait for these timers.
		"log.cleaner.backoff.ms=100", "log.segment.delete.delay.ms=100", "log.initial.task.delay.ms=100",
		"auto.leader.rebalance.enable=false",
	}}
	layout.Hosts[1].Roles = "broker"
	if withTLS {
		var store string
		store, c.tls = newKeyStore(t)
		t.Setenv(trustStoreVariable, store)
		layout.Properties = append(layout.Properties,
			"listener.security.protocol.map=PLAINTEXT:SSL,CONTROLLER:PLAINTEXT", "inter.broker.listener.name=PLAINTEXT",
			"ssl.keystore.type=PEM", "ssl.keystore.location="+store, "ssl.truststore.type=PEM", "ssl.truststore.location="+store,
			"ssl.endpoint.identification.algorithm=") // the addresses differ in each run
	}
	c.nodes = newJobNodes(t, broker, layout)
	for _, node := range c.nodes {
		node.Launch()
	}
	for _, node := range c.nodes {
		node.WaitReady()
	}
	c.client = newClient(t, c.nodes[0].Bootstrap(), kgo.DialTLSConfig(c.tls))
	c.admin = kadm.NewClient(c.client)
	c.createTopic(producerTopic, 1, 1, 2)
	return c
}

func newJobNodes(t testing.TB, broker string, layout sluicetest.Layout) (nodes []jobNode) {
	if broker == "kafka" {
		for _, k := range sluicetest.NewKafkaCluster(t, "../reference/kafka", layout) {
			nodes = append(nodes, jobNode{k, filepath.Join(filepath.Dir(k.Config), "data")})
		}
		return nodes
	}
	if broker == "release" {
		if *release == "" {
			t.Fatal("-release must name the binary of the last release")
		}
		layout.Binary = *release
	}
	for _, p := range sluicetest.NewCluster(t, layout).Nodes {
		if *useCgroup {
			confine(t, p, containerMiB)
		} else {
			p.Env = containerEnv(containerMiB)
		}
		nodes = append(nodes, jobNode{p, p.DataDir})
	}
	return nodes
}

// await polls a condition. It fails at once if node 1 has ended, as when it runs out of memory.
func (c *jobCluster) await(condition func(context.Context) error) {
	c.Helper()
	// Kafka's compaction takes time in proportion to the square of the size.
	limit := time.Duration(float64(2*patience) * max(1, *scale**scale))
	sluicetest.Eventually(c, limit, func(ctx context.Context) error {
		if !c.nodes[0].Running() {
			c.Fatal("node 1 has ended")
		}
		return condition(ctx)
	})
}

func (c *jobCluster) createTopic(name string, partitions int32, replicas ...int32) {
	must(c, createAssigned(c.Context(), c.client, name, partitions, replicas))
	c.await(func(ctx context.Context) error {
		ends, err := c.admin.ListEndOffsets(ctx, name)
		return errors.Join(err, ends.Error())
	})
}

func (c *jobCluster) setConfig(topic, key string, value any) {
	results, err := c.admin.AlterTopicConfigs(c.Context(), []kadm.AlterConfig{{Name: key, Value: new(fmt.Sprint(value))}}, topic)
	must(c, err)
	must(c, results[0].Err)
}

// reassign gives all partitions of a topic the same replicas, and waits until those are in sync.
func (c *jobCluster) reassign(topic string, partitions int32, replicas ...int32) {
	var request kadm.AlterPartitionAssignmentsReq
	for partition := range partitions {
		request.Assign(topic, partition, replicas)
	}
	results, err := c.admin.AlterPartitionAssignments(c.Context(), request)
	must(c, errors.Join(err, results.Error()))
	c.awaitISR(len(replicas), topic)
}

// awaitISR waits until the ISR of each partition of some topics has a size.
func (c *jobCluster) awaitISR(size int, topics ...string) {
	for _, topic := range topics {
		c.await(func(ctx context.Context) error {
			request := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
			response, err := request.RequestWith(ctx, c.client.Broker(1))
			if err != nil {
				return err
			}
			for _, p := range response.Topics[0].Partitions {
				if len(p.ISR) != size {
					return fmt.Errorf("the ISR of %s-%d is %v", topic, p.Partition, p.ISR)
				}
			}
			return kerr.ErrorForCode(response.Topics[0].ErrorCode)
		})
	}
}

// A leaderConn produces to node 1 and fetches from it. A client library would be slower than the brokers.
type leaderConn struct {
	net.Conn
	t           testing.TB
	frame, body []byte // reused for each request and response
}

func (c *jobCluster) dialLeader() *leaderConn {
	conn := sluicetest.Dial(c, c.nodes[0].Bootstrap()).Conn
	if c.tls != nil {
		conn = tls.Client(conn, c.tls)
	}
	return &leaderConn{Conn: conn, t: c}
}

// ask returns a response that is valid until the next request.
func (l *leaderConn) ask(request kmsg.Request) kmsg.Response {
	l.frame = new(kmsg.RequestFormatter).AppendRequest(l.frame[:0], request, 1)
	body := bytes.NewBuffer(l.body[:0])
	must(l.t, exchange(l, l.frame, body))
	l.body = body.Bytes()
	response := request.ResponseKind()
	must(l.t, response.ReadFrom(l.body))
	return response
}

// produce appends a batch to each of a topic's partitions.
func (l *leaderConn) produce(topic string, partitions int32, batch record.Batch) {
	data := kmsg.ProduceRequestTopic{Topic: topic}
	for partition := range partitions {
		data.Partitions = append(data.Partitions, kmsg.ProduceRequestTopicPartition{Partition: partition, Records: batch})
	}
	request := &kmsg.ProduceRequest{Version: 7, Acks: -1, TimeoutMillis: 60_000, Topics: []kmsg.ProduceRequestTopic{data}}
	for _, p := range l.ask(request).(*kmsg.ProduceResponse).Topics[0].Partitions {
		must(l.t, kerr.ErrorForCode(p.ErrorCode))
	}
}

// consume visits the batches of each partition up to an offset, with the Java consumer's fetch sizes.
func (l *leaderConn) consume(topic string, partitions int32, end int64, visit func(record.Batch)) {
	var positions []kmsg.FetchRequestTopicPartition
	for partition := range partitions {
		positions = append(positions, kmsg.FetchRequestTopicPartition{Partition: partition, CurrentLeaderEpoch: -1, PartitionMaxBytes: 1 << 20})
	}
	request := &kmsg.FetchRequest{
		Version: 11, ReplicaID: -1, MaxBytes: 50 << 20, SessionEpoch: -1, Topics: []kmsg.FetchRequestTopic{{Topic: topic, Partitions: positions}},
	}
	for slices.ContainsFunc(positions, func(p kmsg.FetchRequestTopicPartition) bool { return p.FetchOffset < end }) {
		for _, p := range l.ask(request).(*kmsg.FetchResponse).Topics[0].Partitions {
			must(l.t, kerr.ErrorForCode(p.ErrorCode))
			if p.HighWatermark != end {
				l.t.Fatalf("partition %d ends at %d, want %d", p.Partition, p.HighWatermark, end)
			}
			// A response may end with a part of a batch.
			for batch, rest, err := record.Split(p.RecordBatches); err == nil; batch, rest, err = record.Split(rest) {
				if !batch.ValidCRC() || batch.BaseOffset() < positions[p.Partition].FetchOffset {
					l.t.Fatalf("partition %d has a corrupt or repeated batch at %d", p.Partition, batch.BaseOffset())
				}
				visit(batch)
				positions[p.Partition].FetchOffset = batch.NextOffset()
			}
		}
	}
}
