package tests

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/assembly/broker"
	"sluice/internal/clock"
	batches "sluice/protocol/record"
)

func (w *registryWorld) pass(d time.Duration) { w.Must(clock.Sleep(w.Context(), clock.System(), d)) }

func (w *registryWorld) schemasPartition() kadm.PartitionDetail {
	topics, err := w.Admin.ListTopics(w.Context(), "_schemas")
	w.Must(err)
	return topics["_schemas"].Partitions[0]
}

func TestCluster_ConcurrentWritersGetDistinctIDsThroughFailovers(t *testing.T) {
	t.Parallel()
	runRegistry(t, 3, broker.Config{}, func(w *registryWorld) {
		w.expect("POST /subjects/first/versions", avroRecord("First"), `"id":1,`)
		if replicas := w.schemasPartition().Replicas; len(replicas) != 3 {
			t.Fatalf("replicas %v", replicas)
		}
		const perWriter = 15
		var writers sync.WaitGroup
		responses := make([]string, len(w.urls)*perWriter)
		for node, url := range w.urls {
			writers.Go(func() {
				for i := node * perWriter; i < (node+1)*perWriter; {
					response, err := w.try(url, fmt.Sprintf("POST /subjects/s%d/versions", i), avroRecord(fmt.Sprintf("R%d", i)))
					if err == nil && strings.HasPrefix(response, "200") {
						responses[i] = response
						i++
					}
					w.pass(300 * time.Millisecond)
				}
			})
		}
		for range 2 {
			leader := w.schemasPartition().Leader
			w.Must(w.Controls.StopNode(w.Context(), leader))
			w.pass(time.Second)
			w.Must(w.Nodes[0].Controls().StartNode(w.Context(), leader))
			w.pass(time.Second)
		}
		writers.Wait()
		for i, response := range responses {
			var id int
			w.Must(fmt.Sscanf(response, `200 {"id":%d`, &id))
			w.expect(fmt.Sprintf("GET /schemas/ids/%d/versions", id), "", fmt.Sprintf(`200 [{"subject":"s%d","version":1}]`, i))
		}
		w.expect("POST /subjects/last/versions", avroRecord("Last"), fmt.Sprintf(`"id":%d,`, len(responses)+2))
	})
}

func TestCluster_ReadsByIDOutliveTheLeader(t *testing.T) {
	t.Parallel()
	runRegistry(t, 3, broker.Config{}, func(w *registryWorld) {
		w.expect("POST /subjects/a/versions", avroRecord("R"), "200")
		survivor := w.schemasPartition().Leader%3 + 1
		w.urls = w.urls[survivor-1 : survivor]
		w.expect("GET /subjects", "", `200 ["a"]`)
		w.Must(w.Controls.IsolateNode(w.Context(), survivor))
		w.expect("GET /schemas/ids/1", "", "200")
		w.expect("GET /schemas/ids/1?subject=other", "", "200")
		w.expect("GET /schemas/ids/2", "", `500 {"error_code":50001,`)
		w.expect("POST /subjects/b/versions", avroRecord("B"), `500 {"error_code":50001,`)
		w.Must(w.Controls.HealNode(w.Context(), survivor))
		w.expect("POST /subjects/b/versions", avroRecord("B"), `200 {"id":2,`)
	})
}

// A broker that has missed a registration must not answer with the schema that has the ID in another context.
func TestCluster_AnOldCatalogDoesNotChooseTheContext(t *testing.T) {
	t.Parallel()
	runRegistry(t, 3, broker.Config{}, func(w *registryWorld) {
		w.expect("POST /subjects/users/versions", avroRecord("User"), `200 {"id":1,`)
		w.expect("POST /subjects/:.prod:carts/versions", avroRecord("Cart"), `200 {"id":1,`)
		w.expect("POST /subjects/:.prod:orders/versions", avroRecord("Order"), `200 {"id":2,`)
		leader := w.schemasPartition().Leader
		behind := leader%3 + 1
		atLeader, atBehind := w.urls[leader-1:leader], w.urls[behind-1:behind]
		w.urls = atBehind
		w.expect("GET /subjects", "", "orders")
		w.Must(w.Controls.IsolateNode(w.Context(), behind))
		w.pass(time.Minute)
		w.urls = atLeader
		w.expect("POST /subjects/:.test:pay/versions", avroRecord("Payment"), `200 {"id":1,`)
		w.expect("POST /subjects/orders/versions", avroRecord("Other"), `200 {"id":2,`)

		w.urls = atBehind
		const unavailable = `500 {"error_code":50001,`
		for path, want := range map[string]string{
			"/schemas/ids/1":                        "User",
			"/schemas/ids/1?subject=users":          "User",
			"/schemas/ids/1?subject=:.prod:pay":     "Cart",
			"/contexts/./schemas/ids/1?subject=pay": "User",
			"/contexts/.prod/schemas/ids/2":         "Order",
			"/schemas/ids/1?subject=pay":            unavailable,
			"/schemas/ids/2":                        unavailable,
			"/schemas/ids/2?subject=orders":         unavailable,
		} {
			w.expect("GET "+path, "", want)
		}
		w.Must(w.Controls.HealNode(w.Context(), behind))
		w.expect("GET /schemas/ids/1?subject=pay", "", "Payment")
	})
}

func TestCluster_ResetAndSnapshots(t *testing.T) {
	t.Parallel()
	runRegistry(t, 3, broker.Config{}, func(w *registryWorld) {
		w.expect("POST /subjects/saved/versions", avroRecord("Saved"), `"id":1,`)
		w.Must(w.Controls.SaveSnapshot(w.Context(), "s"))
		w.Must(w.Nodes[0].Reset(w.Context()))
		for range w.urls {
			w.expect("GET /schemas/ids/1", "", "40403")
		}
		w.expect("POST /subjects/later/versions", avroRecord("Later"), `"id":1,`)
		w.Must(w.Controls.RestoreSnapshot(w.Context(), "s"))
		for range w.urls {
			w.expect("GET /subjects", "", `200 ["saved"]`)
		}
	})
}

func TestTopic_RecordsOfOtherWritersCount(t *testing.T) {
	t.Parallel()
	runRegistry(t, 1, broker.Config{}, func(w *registryWorld) {
		// The client's request creates the topic, which must then be the registry's kind.
		producer := w.Client(kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("_schemas"))
		w.Must(producer.ProduceSync(w.Context(),
			kgo.KeyStringRecord("not", "ours"),
			kgo.KeyStringRecord(`{"keytype":"SCHEMA","subject":"a","version":1,"magic":1}`, `{"subject":"a","version":1,"id":41,"schema":"unparsable"}`),
		).FirstErr())
		w.expect("GET /schemas/ids/41/schema", "", "200 unparsable")
		w.expect("POST /subjects/a", `{"schema":"unparsable"}`, `"id":41,`)
		w.expect("POST /compatibility/subjects/a/versions/1", avroRecord("R"), "Cannot parse the stored version 1")
		w.expect("POST /subjects/a/versions", avroRecord("R"), "compatibility level to NONE")
		w.expect("PUT /config/a", `{"compatibility":"NONE"}`, "200")
		w.expect("POST /subjects/a/versions", avroRecord("R"), `200 {"id":42,"version":2,`)
	})
}

func TestTopic_WithRetentionIsRefused(t *testing.T) {
	t.Parallel()
	runRegistry(t, 1, broker.Config{}, func(w *registryWorld) {
		w.CreateTopic("_schemas", 1)
		w.expect("POST /subjects/a/versions", avroRecord("R"), "cleanup.policy=compact")
	})
}

func TestTopic_LostHistoryIsNotANewRegistry(t *testing.T) {
	t.Parallel()
	runRegistry(t, 1, broker.Config{}, func(w *registryWorld) {
		admin := w.Admin
		set := func(key, value string) {
			results, err := admin.AlterTopicConfigs(w.Context(), []kadm.AlterConfig{{Name: key, Value: &value}}, "_schemas")
			w.Must(err)
			w.Must(results[0].Err)
		}
		w.expect("POST /subjects/a/versions", avroRecord("A"), `200 {"id":1,`)
		// The purge that release 0.3 allowed.
		set("sluice.protection.enable", "false")
		set("cleanup.policy", "compact,delete")
		purged, err := admin.DeleteRecords(w.Context(), kadm.Offsets{"_schemas": {0: {Topic: "_schemas", At: -1}}})
		w.Must(err)
		w.Must(purged.Error())
		set("cleanup.policy", "compact")
		set("sluice.protection.enable", "true")

		w.expect("POST /subjects/b/versions", avroRecord("B"), "has lost its records before offset 1")
		set("sluice.protection.enable", "false")
		w.expect("POST /subjects/b/versions", avroRecord("B"), "200")
	})
}

func TestTopic_CompactionIsNoLoss(t *testing.T) {
	t.Parallel()
	c := broker.Config{Overrides: map[string]string{"log.cleaner.backoff.ms": "100", "log.initial.task.delay.ms": "0"}}
	runRegistry(t, 1, c, func(w *registryWorld) {
		w.CreateTopic("_schemas", 1, "cleanup.policy=compact", "segment.ms=1", "min.cleanable.dirty.ratio=0", "delete.retention.ms=0")
		for _, level := range []string{"NONE", "FULL", "NONE", "FULL"} {
			w.expect("PUT /config", `{"compatibility":"`+level+`"}`, "200")
			w.Must(clock.Sleep(w.Context(), clock.System(), time.Minute))
		}
		first := w.Client(kgo.ConsumeTopics("_schemas")).PollRecords(w.Context(), 1).Records()[0]
		if first.Offset == 0 {
			w.Fatal("nothing was compacted")
		}
		w.expect("POST /subjects/a/versions", avroRecord("A"), "200")
	})
}

func TestTopic_IsNotSharedWithConfluentsServer(t *testing.T) {
	t.Parallel()
	runRegistry(t, 3, broker.Config{Overrides: map[string]string{"offsets.topic.num.partitions": "2"}}, func(w *registryWorld) {
		w.expect("POST /subjects/a/versions", avroRecord("A"), "200")
		joined := make(chan struct{})
		other := w.Client(kgo.ConsumerGroup("schema-registry"), kgo.GroupProtocol("sr"), kgo.ConsumeTopics("_schemas"), kgo.DisableAutoCommit(),
			kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) { close(joined) }))
		<-joined
		for range w.urls {
			w.expect("POST /subjects/b/versions", avroRecord("B"), "Another registry writes")
		}
		w.expect("POST /subjects/a/versions", avroRecord("A"), "200")
		other.Close()
		w.expect("POST /subjects/b/versions", avroRecord("B"), "200")
	})
}

// Clients do not retry "not found", so a leader that has been replaced unawares must not say it.
func TestCluster_AReplacedLeaderDoesNotDenyANewSchema(t *testing.T) {
	t.Parallel()
	runRegistry(t, 3, broker.Config{}, func(w *registryWorld) {
		w.expect("POST /subjects/a/versions", avroRecord("A"), `200 {"id":1,`)
		old := w.schemasPartition().Leader
		w.CreateTopic("b", 3, "confluent.value.schema.validation=true")
		atOld, atOther := w.urls[old-1:old], w.urls[old%3:old%3+1]
		topics, err := w.Admin.ListTopics(w.Context(), "b")
		w.Must(err)
		partitions := topics["b"].Partitions.Sorted()
		led := partitions[slices.IndexFunc(partitions, func(p kadm.PartitionDetail) bool { return p.Leader == old })]
		batch, err := batches.NewBuilder(batches.Unattributed()).Add(batches.Record{TimestampMs: batches.NoTimestamp, Value: framed(2, "")}).Build()
		w.Must(err)
		produce := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 5000, Topics: []kmsg.ProduceRequestTopic{{
			Topic: "b", TopicID: topics["b"].ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: led.Partition, Records: batch}},
		}}}
		toOld := w.Kafka.Broker(int(old))

		w.Must(w.Controls.IsolateNode(w.Context(), old))
		w.urls = atOther
		w.expect("POST /subjects/b-value/versions", avroRecord("B"), `200 {"id":2,`)

		produced, err := produce.RequestWith(w.Context(), toOld)
		w.Must(err)
		if refusal := kerr.ErrorForCode(produced.Topics[0].Partitions[0].ErrorCode); !kerr.IsRetriable(refusal) {
			t.Errorf("a record with the new schema got %v", refusal)
		}
		w.urls = atOld
		w.expect("GET /schemas/ids/1", "", "200")
		for _, request := range []string{"GET /schemas/ids/2", "GET /subjects/b-value/versions/1", "POST /subjects/b-value"} {
			w.expect(request, avroRecord("B"), `500 {"error_code":50001,`)
		}

		var waiting sync.WaitGroup
		waiting.Go(func() {
			if got, err := w.try(atOld[0], "POST /subjects/b-value", avroRecord("B")); !strings.Contains(got, `"id":2,`) {
				t.Errorf("a look-up that waited for the node's return got %s, %v", got, err)
			}
		})
		w.pass(time.Second)
		w.Must(w.Controls.HealNode(w.Context(), old))
		waiting.Wait()
		w.expect("GET /schemas/ids/3", "", "40403")
	})
}

// Nor do clients retry a refusal, so a replaced leader must not base one on its old catalog.
func TestCluster_AReplacedLeaderDoesNotRefuseAValidRequest(t *testing.T) {
	t.Parallel()
	const referrer = `{"schema":"[\"null\",\"B\"]","references":[{"name":"B","subject":"b","version":1}]}`
	requests := map[string]string{
		"POST /subjects/referrer/versions":    referrer,
		"POST /subjects/relaxed/versions":     avroRecord("B"),
		"POST /subjects/thawed/versions":      avroRecord("B"),
		"DELETE /subjects/old?permanent=true": "",
		"GET /config/relaxed":                 "",
		"GET /mode/frozen":                    "",
	}
	runRegistry(t, 3, broker.Config{}, func(w *registryWorld) {
		w.expect("POST /subjects/relaxed/versions", avroRecord("A"), "200")
		w.expect("POST /subjects/old/versions", avroRecord("A"), "200")
		w.expect("PUT /mode/thawed", `{"mode":"READONLY"}`, "200")
		old := w.schemasPartition().Leader
		atOld, atOther := w.urls[old-1:old], w.urls[old%3:old%3+1]

		w.Must(w.Controls.IsolateNode(w.Context(), old))
		w.urls = atOther
		w.expect("POST /subjects/b/versions", avroRecord("B"), "200")
		w.expect("PUT /config/relaxed", `{"compatibility":"NONE"}`, "200")
		w.expect("PUT /mode/thawed", `{"mode":"READWRITE"}`, "200")
		w.expect("PUT /mode/frozen", `{"mode":"READONLY"}`, "200")
		w.expect("DELETE /subjects/old", "", "200")

		var waiting sync.WaitGroup
		for request, body := range requests {
			waiting.Go(func() {
				if got, err := w.try(atOld[0], request, body); !strings.HasPrefix(got, "200") {
					t.Errorf("%s got %s, %v", request, got, err)
				}
			})
		}
		w.pass(time.Second)
		w.Must(w.Controls.HealNode(w.Context(), old))
		waiting.Wait()
	})
}
