package tests

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
)

// quotaBroker has topic t and share group g. Its windows outlast any test: a quota of 1 allows
// 10,000 units at once.
type quotaBroker struct{ *shareGroup }

func quotaConfig() broker.Config {
	c := shareConfig()
	c.Overrides["quota.window.size.seconds"] = "1000"
	return c
}

func startWithQuota(t *testing.T, c broker.Config, key string, limit float64) quotaBroker {
	q := quotaBroker{newQueue(brokertest.StartOnLoopback(t, 1, c))}
	q.Kafka = q.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	q.alter("client-id", "slow", kadm.AlterClientQuotaOp{Key: key, Value: limit})
	return q
}

func (q quotaBroker) alter(entityType, name string, op kadm.AlterClientQuotaOp) {
	q.Helper()
	results, err := q.Admin.AlterClientQuotas(q.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: entityType, Name: &name}}, Ops: []kadm.AlterClientQuotaOp{op},
	}})
	q.Must(err)
	q.Must(results[0].Err)
}

// send uses a new connection, so that it never waits for an earlier throttle.
func (q quotaBroker) send(clientID string, request kmsg.Request) (response kmsg.Response, throttled bool) {
	q.Helper()
	response, err := q.Client(kgo.ClientID(clientID)).SeedBrokers()[0].Request(q.Context(), request)
	q.Must(err)
	ms, _ := response.(kmsg.ThrottleResponse).Throttle()
	return response, ms > 0
}

func (q quotaBroker) fill(sizes ...int) {
	for _, size := range sizes {
		q.Must(q.Kafka.ProduceSync(q.Context(), &kgo.Record{Topic: "t", Value: make([]byte, size)}).FirstErr())
	}
}

func (q quotaBroker) fetchRequest(offset int64) *kmsg.FetchRequest {
	request, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset, p.PartitionMaxBytes = offset, 1<<20
	request.Topics = []kmsg.FetchRequestTopic{{TopicID: q.topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	return request
}

func fetchedBatches(response kmsg.Response) (batches []byte) {
	for _, topic := range response.(*kmsg.FetchResponse).Topics {
		batches = topic.Partitions[0].RecordBatches
	}
	return batches
}

func TestV34_ProduceQuotaSpansConnectionsAndRestarts(t *testing.T) {
	t.Parallel()
	config := quotaConfig()
	config.DataDir = t.TempDir()
	q := startWithQuota(t, config, "producer_byte_rate", 1)
	q.fill(7000)
	fetched, _ := q.send("other", q.fetchRequest(0))
	expect := func(clientID string, want bool) {
		t.Helper()
		response, throttled := q.send(clientID, &kmsg.ProduceRequest{Acks: -1, Topics: []kmsg.ProduceRequestTopic{{
			TopicID: q.topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: fetchedBatches(fetched)}},
		}}})
		if code := response.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode; code != 0 || throttled != want {
			t.Errorf("%s: error code %d, throttled %t", clientID, code, throttled)
		}
	}
	expect("slow", false)
	expect("slow", true)
	expect("other", false)
	q.Stop()
	q.Cluster = brokertest.StartOnLoopback(t, 1, config)
	expect("slow", false)
	expect("slow", true)
	q.alter("client-id", "slow", kadm.AlterClientQuotaOp{Key: "producer_byte_rate", Remove: true})
	expect("slow", false)
}

func TestV34_ThrottledFetchKeepsItsSession(t *testing.T) {
	t.Parallel()
	q := startWithQuota(t, quotaConfig(), "consumer_byte_rate", 1)
	q.fill(7000, 7000, 7000)
	request := q.fetchRequest(0)
	request.SessionEpoch = 0
	response, throttled := q.send("slow", request)
	if n := len(fetchedBatches(response)); throttled || n < 7000 || n > 10_000 {
		t.Fatalf("first fetch: %d bytes, throttled %t", n, throttled)
	}
	request = q.fetchRequest(2)
	request.SessionID, request.SessionEpoch = response.(*kmsg.FetchResponse).SessionID, 1
	if response, throttled = q.send("slow", request); !throttled || fetchedBatches(response) != nil {
		t.Fatalf("over the quota: %d bytes, throttled %t", len(fetchedBatches(response)), throttled)
	}
	q.alter("client-id", "slow", kadm.AlterClientQuotaOp{Key: "consumer_byte_rate", Value: 1000})
	request.Topics, request.SessionEpoch = nil, 2
	if response, throttled = q.send("slow", request); throttled || len(fetchedBatches(response)) < 7000 {
		t.Errorf("the withheld records did not follow: %+v", response)
	}
}

func TestQuota_ShareFetchAcquiresNothingWhileThrottled(t *testing.T) {
	t.Parallel()
	q := startWithQuota(t, quotaConfig(), "consumer_byte_rate", 1)
	q.fill(20_000, 20_000)
	members := 0
	acquire := func(clientID string) (records string, throttled bool) {
		members++
		response, throttled := q.send(clientID, &kmsg.ShareFetchRequest{
			GroupID: new("g"), MemberID: new(fmt.Sprint("m", members)), MaxWaitMillis: 1000, MinBytes: 1, MaxBytes: 1 << 20, MaxRecords: 10, BatchSize: 10,
			Topics: []kmsg.ShareFetchRequestTopic{{TopicID: q.topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}},
		})
		for _, topic := range response.(*kmsg.ShareFetchResponse).Topics {
			for _, r := range topic.Partitions[0].AcquiredRecords {
				records += fmt.Sprintf("%d-%d#%d", r.FirstOffset, r.LastOffset, r.DeliveryCount)
			}
		}
		return records, throttled
	}
	brokertest.Until(t, "the first batch, with a throttle time", func(context.Context) (bool, error) {
		records, throttled := acquire("slow") // the share partition may still be loading
		return records == "0-0#1" && throttled, nil
	})
	if records, throttled := acquire("slow"); records != "" || !throttled {
		t.Errorf("over the quota: acquired %q, throttled %t", records, throttled)
	}
	if records, throttled := acquire("other"); records != "1-1#1" || throttled {
		t.Errorf("another client: acquired %q, throttled %t", records, throttled)
	}
	if _, throttled := q.send("slow", q.fetchRequest(0)); !throttled {
		t.Error("Fetch does not share the quota")
	}
	follower := q.fetchRequest(0)
	follower.ReplicaState.ID = 2
	if _, throttled := q.send("slow", follower); throttled {
		t.Error("a follower was throttled")
	}
}

func TestQuota_KeysHaveKafkasOrder(t *testing.T) {
	t.Parallel()
	q := startWithQuota(t, quotaConfig(), "producer_byte_rate", 1)
	q.alter("client-id", "slow", kadm.AlterClientQuotaOp{Key: "request_percentage", Value: 1})
	q.alter("client-id", "slow", kadm.AlterClientQuotaOp{Key: "consumer_byte_rate", Value: 1})
	described, err := q.Admin.DescribeClientQuotas(t.Context(), false, nil)
	q.Must(err)
	if got := fmt.Sprint(described[0].Values); got != "[consumer_byte_rate=1.000000 request_percentage=1.000000 producer_byte_rate=1.000000]" {
		t.Errorf("got %s", got)
	}
}

func TestQuota_RequestTime(t *testing.T) {
	t.Parallel()
	q := startWithQuota(t, quotaConfig(), "request_percentage", 1e-15)
	for _, clientID := range []string{"slow", "other"} { // the client's ApiVersions uses up the quota
		if _, throttled := q.send(clientID, kmsg.NewPtrMetadataRequest()); throttled != (clientID == "slow") {
			t.Errorf("%s: throttled %t", clientID, throttled)
		}
	}
}

func TestQuota_ControllerMutations(t *testing.T) {
	t.Parallel()
	q := startWithQuota(t, quotaConfig(), "controller_mutation_rate", 0.001)
	created, throttled := q.send("slow", &kmsg.CreateTopicsRequest{TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{
		{Topic: "a", NumPartitions: 2, ReplicationFactor: 1}, {Topic: "b", NumPartitions: 1, ReplicationFactor: 1},
	}})
	grown, _ := q.send("slow", &kmsg.CreatePartitionsRequest{TimeoutMillis: 60_000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "a", Count: 3}}})
	deleted, _ := q.send("slow", &kmsg.DeleteTopicsRequest{TimeoutMillis: 60_000, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: new("a")}}})
	codes := [...]int16{
		created.(*kmsg.CreateTopicsResponse).Topics[1].ErrorCode, grown.(*kmsg.CreatePartitionsResponse).Topics[0].ErrorCode,
		deleted.(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode,
	}
	if want := kerr.ThrottlingQuotaExceeded.Code; !throttled || codes != [...]int16{want, want, want} {
		t.Errorf("throttled %t, error codes %v", throttled, codes)
	}
	auto := &kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new("auto")}}}
	q.send("slow", auto)
	topics, err := kadm.NewClient(q.Client()).ListTopics(t.Context())
	if q.Must(err); fmt.Sprint(topics.Names()) != "[a t]" || len(topics["a"].Partitions) != 2 {
		t.Errorf("a rejected change took effect: %v", topics)
	}
}

func TestQuota_ConnectionRate(t *testing.T) {
	t.Parallel()
	config := quotaConfig()
	config.Overrides["quota.window.size.seconds"] = "1"
	q := startWithQuota(t, config, "producer_byte_rate", 1)
	q.alter("ip", "127.0.0.1", kadm.AlterClientQuotaOp{Key: "connection_creation_rate", Value: 1})
	accepted := 0
	for accepted < 200 && q.Client().Ping(t.Context()) == nil {
		accepted++
	}
	if accepted == 0 || accepted == 200 {
		t.Errorf("%d connections were accepted", accepted)
	}
}

func TestQuota_CallbackClassStopsTheStart(t *testing.T) {
	t.Parallel()
	_, err := brokertest.TryStart(t, 1, broker.Config{Overrides: map[string]string{"client.quota.callback.class": "com.example.Tiers"}})
	if err == nil || !strings.Contains(err.Error(), "client.quota.callback.class=com.example.Tiers") {
		t.Errorf("got %v", err)
	}
}

// KAFKA-21397
func TestQuota_BatchLargerThanTheBurstIsDelivered(t *testing.T) {
	t.Parallel()
	q := startWithQuota(t, quotaConfig(), "consumer_byte_rate", 1)
	q.fill(50_000)
	if response, _ := q.send("slow", q.fetchRequest(0)); len(fetchedBatches(response)) < 50_000 {
		t.Errorf("got %d bytes", len(fetchedBatches(response)))
	}
}
