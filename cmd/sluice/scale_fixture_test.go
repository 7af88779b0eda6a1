package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"sluice/broker"
	"sluice/broker/brokertest"
	"sluice/client/queue"
	"sluice/client/queue/jobtext"
	"sluice/internal/retry"
)

// scaleConfig keeps members and transactions alive without heartbeats. bucket may be empty.
func scaleConfig(bucket string, more ...string) broker.Config {
	const day = "86400000"
	config := broker.Config{Admin: "127.0.0.1:0", SchemaRegistry: "127.0.0.1:0", Overrides: jobtext.Pairs(append([]string{
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
		"sluice.admin.unrestricted=true", "auto.create.topics.enable=false", "auto.leader.rebalance.enable=false",
		"group.consumer.session.timeout.ms=" + day, "group.consumer.max.session.timeout.ms=" + day, "transaction.max.timeout.ms=" + day,
		"sluice.group.disconnect.grace.ms=0", // or the members of crowd, which send no heartbeats, leave with their idle connections
	}, more...)...)}
	if bucket != "" {
		config.TieredStorage = "file://" + bucket
		config.ClusterID = brokertest.ClusterID // a cluster restores only from a bucket of its ID
		config.Overrides["rlmm.config.remote.log.metadata.topic.num.partitions"] = "3"
	}
	return config
}

// scaleFixture fills a cluster with n of each thing, and with one of each thing that has n parts.
// testdata/scale/script lists the names.
type scaleFixture struct {
	*brokertest.Cluster
	n      int
	tiered bool
}

func numbered(prefix string, n int) (names []string) {
	for i := range n {
		names = append(names, prefix+strconv.Itoa(i))
	}
	return names
}

// each calls f for 0 to n-1, several at a time, and again after an error.
func (f scaleFixture) each(what string, do func(ctx context.Context, i int) error) {
	var calls errgroup.Group
	calls.SetLimit(16)
	for i := range f.n {
		calls.Go(func() error {
			ctx, cancel := context.WithTimeout(f.Context(), commandTimeout)
			defer cancel()
			if err := retry.Every(100*time.Millisecond).Do(ctx, func(error) bool { return true }, func() error { return do(ctx, i) }); err != nil {
				return fmt.Errorf("%s %d: %w", what, i, err)
			}
			return nil
		})
	}
	f.Must(calls.Wait())
}

func (f scaleFixture) fill() {
	f.addTopics()
	f.addGroups()
	f.addProducers()
	f.addQueues()
	f.addSchemas()
	f.addSecurity()
}

func (f scaleFixture) addTopics() {
	var remote []string
	if f.tiered {
		remote = []string{"remote.storage.enable=true", "sluice.remote.upload.max.age.ms=60000"}
	}
	f.CreateTopic("wide", int32(f.n), remote...)
	f.CreateTopic("long", 1, append(remote, "segment.ms=1")...)
	f.CreateTopic("busy", 1)
	f.CreateTopic("compacted", int32(f.n), "cleanup.policy=compact", "segment.ms=1", "sluice.backup.enable=false")
	created, err := f.Admin.CreateTopics(f.Context(), 1, -1, nil, numbered("topic-", f.n)...)
	f.Must(errors.Join(err, created.Error()))

	producer := f.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
	defer producer.Close()
	record := func(topic string, partition int, age time.Duration) *kgo.Record {
		return &kgo.Record{Topic: topic, Partition: int32(partition), Key: []byte("k"), Value: []byte("v"), Timestamp: time.Now().Add(-age)}
	}
	for _, age := range []time.Duration{3 * time.Hour, 2 * time.Hour, time.Hour} {
		var records []*kgo.Record
		for i, topic := range numbered("topic-", f.n) {
			records = append(records, record(topic, 0, age), record("wide", i, age), record("compacted", i, age))
		}
		f.Must(producer.ProduceSync(f.Context(), records...).FirstErr())
	}
	for i := range f.n { // each is later than segment.ms allows, and so begins a segment
		f.Must(producer.ProduceSync(f.Context(), record("long", 0, time.Hour+time.Duration(f.n-i)*time.Second)).FirstErr())
	}
}

func (f scaleFixture) addGroups() {
	var all kadm.Offsets
	for i, topic := range numbered("topic-", f.n) {
		all.AddOffset(topic, 0, 1, -1)
		all.AddOffset("wide", int32(i), 1, -1)
	}
	f.each("group", func(ctx context.Context, i int) error {
		var own kadm.Offsets
		own.AddOffset(fmt.Sprint("topic-", i), 0, 1, -1)
		return f.Admin.CommitAllOffsets(ctx, fmt.Sprint("group-", i), own)
	})
	for _, group := range []string{"reader", "reader-2", "reader-3"} {
		f.Must(f.Admin.CommitAllOffsets(f.Context(), group, all))
	}
	f.each("member", func(ctx context.Context, i int) error {
		join := kmsg.NewPtrConsumerGroupHeartbeatRequest()
		join.Group, join.MemberID, join.RebalanceTimeoutMillis = "crowd", fmt.Sprint("member-", i), 86_400_000
		join.SubscribedTopicNames, join.Topics = []string{"wide"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		response, err := join.RequestWith(ctx, f.Kafka)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(response.ErrorCode)
	})
}

// addProducers leaves n transactions open in one partition.
func (f scaleFixture) addProducers() {
	f.each("transaction", func(ctx context.Context, i int) error {
		producer := f.Client(kgo.TransactionalID(fmt.Sprint("txn-", i)), kgo.TransactionTimeout(24*time.Hour), kgo.ProducerLinger(0))
		defer producer.Close()
		if err := producer.BeginTransaction(); err != nil {
			return err
		}
		return producer.ProduceSync(ctx, &kgo.Record{Topic: "busy", Value: []byte("v")}).FirstErr()
	})
}

// addQueues puts a job in each partition of each queue.
func (f scaleFixture) addQueues() {
	var jobs []*kgo.Record
	for _, name := range []string{"jobs", "jobs-2"} {
		f.CreateQueue(queue.Spec{Name: name, Partitions: int32(f.n)})
		for i := range int32(f.n) {
			jobs = append(jobs, &kgo.Record{Topic: name, Partition: i})
		}
	}
	f.each("queue", func(ctx context.Context, i int) error {
		_, err := f.Queues.Create(ctx, queue.Spec{Name: fmt.Sprint("queue-", i), Partitions: 1, DeleteOnAck: i%2 == 0, NoDeadLetters: true})
		return err
	})
	for _, name := range numbered("queue-", f.n) {
		jobs = append(jobs, &kgo.Record{Topic: name})
	}
	producer := f.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer producer.Close()
	f.Must(producer.ProduceSync(f.Context(), jobs...).FirstErr())
}

func (f scaleFixture) addSchemas() {
	f.each("schema", func(ctx context.Context, i int) error {
		body := fmt.Sprintf(`{"schema": "{\"type\": \"record\", \"name\": \"R\", \"fields\": [{\"name\": \"f%d\", \"type\": \"int\", \"default\": 0}]}"}`, i)
		_, many := call(ctx, f.HTTP(), http.MethodPost, fmt.Sprintf("%s/subjects/topic-%d-value/versions", f.Nodes[0].SchemaRegistryURL(), i), body)
		_, one := call(ctx, f.HTTP(), http.MethodPost, f.Nodes[0].SchemaRegistryURL()+"/subjects/evolved/versions", body)
		return errors.Join(many, one)
	})
}

func (f scaleFixture) addSecurity() {
	var users []kadm.UpsertSCRAM
	var quotas []kadm.AlterClientQuotaEntry
	for _, name := range numbered("user-", f.n) {
		users = append(users, kadm.UpsertSCRAM{User: name, Mechanism: kadm.ScramSha256, Iterations: 4096, Salt: []byte("salt"), SaltedPassword: make([]byte, 32)})
		quotas = append(quotas, kadm.AlterClientQuotaEntry{
			Entity: kadm.ClientQuotaEntity{{Type: "user", Name: &name}}, Ops: []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1e6}},
		})
	}
	f.Must(f.Admin.AlterUserSCRAMs(f.Context(), nil, users))
	f.Must(f.Admin.AlterClientQuotas(f.Context(), quotas))
	reads := func() *kadm.ACLBuilder {
		return kadm.NewACLs().Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternLiteral)
	}
	f.Must(f.Admin.CreateACLs(f.Context(), reads().Allow("User:user-0").Topics(numbered("topic-", f.n)...)))
	f.Must(f.Admin.CreateACLs(f.Context(), reads().Allow(numbered("User:user-", f.n)...).Topics("wide")))
}

// call makes an HTTP request, and fails unless its status is a success.
func call(ctx context.Context, client *http.Client, method, url, body string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s: %.300s", response.Status, text)
	}
	return string(text), err
}

// metricLines returns the lines of all nodes' metrics that begin with a prefix.
func metricLines(c *brokertest.Cluster, prefix string) (lines []string) {
	for _, node := range c.Nodes {
		page, err := call(c.Context(), c.HTTP(), http.MethodGet, "http://"+node.AdminAddress()+"/metrics", "")
		c.Must(err)
		for line := range strings.Lines(page) {
			if strings.HasPrefix(line, prefix) {
				lines = append(lines, strings.TrimSpace(line))
			}
		}
	}
	return lines
}

// awaitMetric waits until the series with a prefix add up to at least a value.
func awaitMetric(c *brokertest.Cluster, prefix string, least int) {
	brokertest.Until(c.T, fmt.Sprint(prefix, " >= ", least), func(context.Context) (bool, error) {
		sum := 0.0
		for _, line := range metricLines(c, prefix) {
			value, _ := strconv.ParseFloat(line[strings.LastIndex(line, " ")+1:], 64)
			sum += value
		}
		if sum < float64(least) {
			return false, fmt.Errorf("the sum is %v", sum)
		}
		return true, nil
	})
}
