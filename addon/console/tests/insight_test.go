package tests

import (
	"encoding/base64"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/assembly/broker"
)

func (c consoleWorld) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c consoleWorld) send(producer *kgo.Client, topic string, values ...string) {
	c.Helper()
	var records []*kgo.Record
	for _, value := range values {
		records = append(records, &kgo.Record{Topic: topic, Value: []byte(value)})
	}
	c.must(producer.ProduceSync(c.Context(), records...).FirstErr())
}

func (c consoleWorld) commit(group, topic string, offset int64) {
	c.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, offset, -1)
	c.must(kadm.NewClient(c.kafka()).CommitAllOffsets(c.Context(), group, offsets))
}

func (c consoleWorld) grant(user, kind, resource, operation string) {
	c.Helper()
	c.expect(1, fmt.Sprintf(`POST acl {"principal":"User:%s","host":"*","permission":"ALLOW","resource_type":%q,"pattern":"LITERAL","resource":%q,"operation":%q}`,
		user, kind, resource, operation), 200)
}

func pass(seconds int) {
	for range seconds {
		settle()
	}
}

func TestOverviewCoversEveryTopic(t *testing.T) {
	t.Parallel()
	withCluster(t, nil, func(c consoleWorld) {
		for _, topic := range []string{"a", "b", "c", "d", "z"} {
			c.fill(topic)
		}
		c.send(c.kafka(kgo.RecordPartitioner(kgo.ManualPartitioner())), "z", make([]string, 200)...)
		c.commit("late", "z", 1)
		c.expect(0, "GET overview", 200, `"lag":"201","behind":[{"name":"late"`, `"problems":[]`)
		c.expect(0, "GET live?discover=true", 200, `"name":"z"`, `!"name":"d"`, `"name":"late"`)
		c.Nodes[2].Stop(c.Context())
		settle()
		c.expect(1, "GET overview", 200, `"code":"broker-fenced"`, `"code":"no-leader"`, `"offline":5`)
	})
}

func TestChartsAndDiagnoses(t *testing.T) {
	t.Parallel()
	withCluster(t, nil, func(c consoleWorld) {
		c.expect(1, `POST topic?topic=t {"partitions":1}`, 200)
		producer := c.kafka(kgo.ProducerLinger(0))
		c.send(producer, "t", make([]string, 1000)...)
		c.commit("g", "t", 0)
		c.expect(1, "GET group/diagnosis?group=g", 200, "no-members")
		member := c.kafka(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit(), kgo.ClientID("app"))
		run := func(seconds, produced, consumed int) {
			for range seconds {
				c.send(producer, "t", make([]string, produced)...)
				for left := consumed; left > 0; {
					records := member.PollRecords(c.Context(), left).Records()
					c.must(member.CommitRecords(c.Context(), records...))
					left -= len(records)
				}
				settle()
			}
		}
		run(25, 10, 0)
		c.expect(2, "GET group/diagnosis?group=g", 200, `"code":"stuck"`, `client \"app\"`, `"consumed":0`)
		c.expect(1, "GET overview", 200, `"code":"group-stuck","problem":"group g: the group has made no progress in `)
		c.expect(2, "GET charts?kind=topic&name=t&minutes=5", 200, `"step_ms":5000`, `10,10,10]`)
		c.expect(2, "GET charts?kind=cluster&minutes=5", 200, `10,10,10]`, "produce_p99_ms")
		run(60, 10, 5)
		c.expect(2, "GET group/diagnosis?group=g", 200, "slower-than-producers", `"catch_up_ms":0`)
		run(60, 10, 20)
		c.expect(2, "GET group/diagnosis?group=g", 200, "catching-up", `!"catch_up_ms":0`)
		c.expect(1, "GET overview", 200, "!group-stuck")
		pass(6)
		c.expect(0, "GET group?group=g", 200, `"lag":"950","members"`)
		c.expect(0, "GET charts?kind=group&name=g&minutes=5", 200, `"lag":[-1,`, `,950]`)
		run(15, 10, 0)
		c.expect(2, "GET group/diagnosis?group=g", 200, `"code":"stuck"`, "!catching-up", "!slower-than-producers")

		for range 3 {
			other := c.kafka(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"))
			pass(11)
			other.Close()
		}
		c.expect(1, "GET group/diagnosis?group=g", 200, "repeated-rebalances", "member left")

		c.expect(1, "POST queue?queue=q", 200)
		c.send(producer, "q", "a", "b", "c")
		pass(40)
		c.expect(0, "GET charts?kind=queue&name=q&minutes=1", 200, `3,3]`, "queue_age_ms")
		for _, line := range []string{"GET charts?kind=x", "GET charts?kind=cluster&minutes=61"} {
			c.expect(1, line, 400)
		}
	})
}

func TestAnOffsetResetIsNotConsumption(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{}, func(c consoleWorld) {
		c.expect(0, `POST topic?topic=t {"partitions":1}`, 200)
		c.send(c.kafka(), "t", make([]string, 1000)...)
		c.commit("g", "t", 0)
		pass(20)
		c.commit("g", "t", 900)
		c.expect(0, "GET group/diagnosis?group=g", 200, `"produced":0,"consumed":-1`)
		pass(10)
		c.expect(0, "GET group/diagnosis?group=g", 200, `"produced":0,"consumed":-1`)
		c.commit("g", "t", 950) // a consumer that assigns its own partitions goes on committing
		c.expect(0, "GET group/diagnosis?group=g", 200, `!"consumed":-1`, `!"consumed":0`)
	})
}

func TestThrottlingIsDiagnosed(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{}, func(c consoleWorld) {
		c.expect(0, "POST topic?topic=t", 200)
		c.send(c.kafka(kgo.ProducerBatchCompression(kgo.NoCompression())), "t", strings.Repeat("x", 100_000))
		limit := kadm.AlterClientQuotaEntry{
			Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: new("app")}}, Ops: []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: 1000}},
		}
		_, err := kadm.NewClient(c.kafka()).AlterClientQuotas(c.Context(), []kadm.AlterClientQuotaEntry{limit})
		c.must(err)
		c.commit("g", "t", 0)
		c.expect(0, "GET group/diagnosis?group=g", 200, "!throttled") // an open page starts the recording
		c.kafka(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.ClientID("app"))
		pass(5)
		c.expect(0, "GET group/diagnosis?group=g", 200, `"code":"throttled"`)
	})
}

func TestInsightsRespectACLs(t *testing.T) {
	t.Parallel()
	withCluster(t, secured, func(c consoleWorld) {
		admin, alice := c.as("admin"), c.as("alice")
		admin.fill("hidden")
		admin.commit("g", "hidden", 0)
		pass(5)
		admin.send(admin.kafka(), "hidden", make([]string, 35)...)
		pass(10)
		admin.expect(1, "GET charts?kind=cluster&minutes=1", 200, ",7,", "produce_p99_ms")
		alice.expect(1, "GET charts?kind=cluster&minutes=1", 200, "!,7,", "!produce_p99_ms")
		alice.expect(1, "GET overview", 200, `"lag":"0","behind":[]`)
		for line, status := range map[string]int{
			"GET charts?kind=topic&name=hidden": 403, "GET charts?kind=broker&name=1": 403, "GET topic/dependents?topic=hidden": 403,
			"GET charts?kind=group&name=g": 404, "GET group/diagnosis?group=g": 404,
			"DELETE transaction?id=tx": 403,
		} {
			alice.expect(1, line, status)
		}
		alice.expect(1, "GET charts?kind=queue&name=g&minutes=1", 200, "-1,-1]", "!37") // like a queue that is not started
		admin.grant("alice", "GROUP", "g", "DESCRIBE")
		admin.expect(1, "GET charts?kind=group&name=g&minutes=1", 200, "37]")
		alice.expect(1, "GET charts?kind=group&name=g&minutes=1", 200, "-1,-1]")
		alice.expect(1, "GET group/diagnosis?group=g", 200, `"causes":[]`)
		c.Nodes[2].Stop(c.Context())
		settle()
		admin.expect(1, "GET overview", 200, "hidden-")
		alice.expect(1, "GET overview", 200, `"problems":[]`, `"offline":0`)
	})
}

// A stalled follower of __consumer_offsets delays every coordinator.
func TestLiveViewDoesNotWaitForASlowBroker(t *testing.T) {
	t.Parallel()
	withNodes(t, 3, broker.Config{}, func(c consoleWorld) {
		c.expect(0, `POST topic?topic=t {"partitions":1,"replication_factor":3}`, 200)
		c.kafka(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"))
		pass(10)
		c.expect(0, "GET live?topic=t&group=g", 200, `"name":"g"`)
		for node := 1; node <= 3; node++ {
			c.expect(0, fmt.Sprintf(`POST /api/v1/nodes/%d/slow {"delay_ms":20000}`, node), 200)
		}
		var offsets kadm.Offsets
		offsets.AddOffset("t", 0, 0, -1)
		for i := range 20 {
			go kadm.NewClient(c.kafka()).CommitOffsets(c.Context(), fmt.Sprint("other-", i), offsets)
		}
		settle()
		start := time.Now() // virtual
		c.expect(0, "GET live?topic=t&group=g", 200, `"name":"g"`, `!"unreachable"`)
		for _, line := range []string{"GET live?topic=t&group=g", "GET live?discover=true", "GET overview"} {
			c.expect(0, line, 200)
		}
		if waited := time.Since(start); waited == 0 || waited > time.Second {
			t.Errorf("the pages waited for %s", waited)
		}
	})
}

func TestManagedTopicsCannotBeChanged(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{}, func(c consoleWorld) {
		c.expect(0, "POST topic?topic=t", 200)
		c.expect(0, "POST topic?topic=_schemas", 200)
		c.commit("g", "t", 0)
		for _, topic := range []string{"__consumer_offsets", "_schemas"} {
			c.expect(0, "GET topic?topic="+topic, 200, `"internal":true`)
			for _, line := range []string{"DELETE topic?topic=%s", "DELETE records?topic=%s", "POST record?topic=%s", `PUT topic/partitions?topic=%s {"count":99}`, `POST queue?queue=q {"topic":%q}`} {
				c.expect(0, fmt.Sprintf(line, topic), 403, "their own state")
			}
		}
		c.expect(0, "POST records/search?topic=__consumer_offsets&column=.value.offset&filter="+url.QueryEscape(`.key.group == "g"`), 200,
			`OffsetCommit`, `"columns":["0"]`)
		c.expect(0, `POST queue?queue=q {"topic":"t"}`, 200)
		c.expect(0, "GET topic/dependents?topic=t", 200, `"groups":[{"name":"g","members":0,"lag":"0"}],"queues":["q"]`)
		c.expect(0, "GET topic/dependents?topic=dlq.q", 200, `"dead_letters":["q"]`)
	})
}

func TestSearchesAndFilters(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{}, func(c consoleWorld) {
		c.expect(0, "POST topic?topic=t", 200)
		c.send(c.kafka(), "t", `{"name":"Zo\u00eb","n":1}`, `{"name":"Al","n":2}`, "text")
		search := func(name, value string) string {
			return "POST records/search?topic=t&" + name + "=" + url.QueryEscape(value)
		}
		c.expect(0, search("text", "ZOË"), 200, `"text":"{\"name\":\"Zoë\"`, `!"offset":"1"`)
		c.expect(0, search("filter", ".value.n > 1")+"&column=.value.name&column=.offset", 200, `"columns":["Al","1"]`, `!"offset":"0"`, "such as offset 2")
		c.expect(0, "POST records/export/check?topic=t&filter=.value.n==1", 400, "t-0 offset 2")
		c.expect(0, "POST records/export/check?topic=t&filter=.value.n==1&skip_failures=true", 200, "[]")
		c.expect(0, `POST records/export/check?topic=t&filter=.value.n==1 {"within":[{"partition":0,"start":"0","end":"2"}]}`, 200)
		c.expect(0, "GET records/export?topic=t&filter=.value.n==1", 400, "t-0 offset 2")
		c.expect(0, "GET records/export?topic=t&filter=.value.n==1&skip_failures=true", 200, `"offset":0`, `!"offset":1`)
		c.expect(0, search("filter", ".value.n >"), 400, "at character")
		c.expect(0, search("column", "env"), 400, "unknown function")
		c.send(c.kafka(), "t", make([]string, 20)...)
		c.expect(0, search("filter", "."+strings.Repeat("|[.,.]", 40)+"|tojson"), 400, "too much time or memory")

		c.expect(0, `POST topic?topic=keyed {"partitions":50}`, 200)
		c.expect(0, `POST record?topic=keyed {"key":{"base64":"azE="}}`, 200)
		c.expect(0, `POST record?topic=keyed {"key":{"base64":"azE="},"partition":0}`, 200)
		c.expect(0, `POST record?topic=keyed {"key":{"base64":"azEx"},"partition":1}`, 200)
		c.expect(0, "POST records/search?topic=keyed&key=k1", 200, `"azE="`, `"partition":0,"offset"`)
		c.expect(0, "POST records/search?topic=keyed&key_hex=6b31", 200, `"partition":0,"offset"`, "!azEx")
		// An export or a copy has all of a key's records, wherever they are.
		c.expect(0, "GET records/export?topic=keyed&key=k1", 200, `"partition":0,`)
		c.expect(0, `POST records/copy?topic=keyed&key=k1 {"target":"whole"}`, 200, `"copied":"2"`)
		c.expect(0, `POST records/copy?topic=keyed&key=k1 {"target":"searched","within":[{"partition":1,"start":"0","end":"1"}]}`, 200, `"copied":"0"`)
		c.expect(0, `POST records/copy?topic=keyed&key=k1&partition=0 {"target":"one"}`, 200, `"copied":"1"`)
	})
}

func TestTransactionalRecordsAreMarked(t *testing.T) {
	t.Parallel()
	withCluster(t, nil, func(c consoleWorld) {
		c.expect(1, `POST topic?topic=t {"partitions":1}`, 200)
		write := func(id string) *kgo.Client {
			producer := c.kafka(kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute))
			c.must(producer.BeginTransaction())
			c.send(producer, "t", id)
			return producer
		}
		for _, step := range []string{"commit", "abort", "open", "commit", "abort"} { // at offsets 0, 2, 4, 5 and 7
			if producer := write(step); step != "open" {
				c.must(producer.EndTransaction(c.Context(), step == "commit"))
			}
			settle()
		}
		outcome := func(offset int, want string) {
			t.Helper()
			c.expect(2, fmt.Sprint("GET record?topic=t&offset=", offset), 200, `"transaction":"`+want+`"`)
		}
		for offset, want := range map[int]string{0: "committed", 2: "aborted", 4: "open", 5: "committed", 7: "aborted"} {
			outcome(offset, want)
		}
		c.expect(2, "POST records/search?topic=t", 200, `"transaction":"open"`, `"transaction":"aborted"`, "!unknown")
		c.expect(2, "GET records/export?topic=t", 409, "still open in partition 0")
		c.expect(2, "GET records/export?topic=t&committed=true", 200, `"offset":0`, `!"abort"`, `!"offset":5`)
		c.expect(2, "GET records/export?topic=t&uncommitted=true", 200, `"abort"`, `"open"`)
		c.commit("g", "t", 4)
		c.kafka(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
		pass(10)
		c.expect(1, "GET group/diagnosis?group=g", 200, "open-transaction", "offset 4 of t-0")
		c.expect(1, "GET transactions/list", 200, `"id":"open"`)
		c.expect(1, "GET transactions/hanging", 200, "[]")
		c.expect(1, "DELETE transaction/hanging?topic=t&offset=4", 409)
		c.expect(1, "DELETE transaction?id=open", 200)
		outcome(4, "aborted")
		c.expect(2, "GET records/export?topic=t", 200, `"offset":0`, `"offset":5`, `!"abort"`, `!"open"`)
		c.expect(1, "DELETE transaction?id=open", 409)
		c.expect(1, "DELETE transaction?id=missing", 404)
	})
}

func TestResetPreviewChangesNothing(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{}, func(c consoleWorld) {
		c.expect(0, "POST topic?topic=t", 200)
		c.send(c.kafka(), "t", "a", "b", "c")
		c.commit("g", "t", 2)
		c.expect(0, `POST group/offsets/preview?group=g {"topic":"t","to":"oldest"}`, 200, `"from":"2","to":"0","lag":"1","new_lag":"3"`)
		c.expect(0, "GET group?group=g", 200, `"committed":"2"`)
	})
}

func TestResendingADeadLetterTargetsItsQueue(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{}, func(c consoleWorld) {
		c.expect(0, "POST topic?topic=t", 200)
		c.expect(0, `POST queue?queue=q {"topic":"t","ttl_ms":20000,"lock_ms":5000,"dead_letter_topic":"dlq.custom"}`, 200)
		c.expect(0, `POST queue?queue=other {"topic":"t","no_dead_letters":true}`, 200)
		c.expect(0, `POST queue?queue=bad {"max_backoff_ms":1,"backoff_ms":0}`, 400)
		c.expect(0, `POST record?topic=t {"value":{"base64":"b2xk"},"headers":[{"key":"h","value":null}]}`, 200)
		pass(60)
		c.expect(0, "GET queue/records?queue=q&dead=true&text=OLD", 200, `"cause":"`, `"topic":"dlq.custom"`)
		c.expect(0, "GET queue/records?queue=q&dead=true&text=new", 200, "[]")
		c.expect(0, "GET queue/letter?queue=q&partition=0&offset=0", 200, `"topic":"t"`, `"headers":[{"key":"h","value":null}]`)
		c.expect(0, "GET queue/letter?queue=q&partition=0&offset=9", 404)
		for _, absent := range []string{"1", "-1"} {
			letter := "?queue=q&offset=0&partition=" + absent
			c.expect(0, "GET queue/letter"+letter, 404)
			c.expect(0, "DELETE queue/letter"+letter, 404)
			c.expect(0, "POST queue/letter/redrive"+letter, 404)
		}
		edited := base64.StdEncoding.EncodeToString([]byte("new"))
		c.expect(0, `POST record?topic=t {"queue":"q","value":{"base64":"`+edited+`"}}`, 200)
		c.expect(0, "GET queue/records?queue=q", 200, edited)
		c.expect(0, "GET queue/records?queue=other", 200, "b2xk", "!"+edited)
		c.expect(0, "GET queues/list", 200, `"name":"other"`, `"name":"q"`)
	})
}

func TestReassignmentsAreListed(t *testing.T) {
	t.Parallel()
	withNodes(t, 3, broker.Config{}, func(c consoleWorld) {
		admin := kadm.NewClient(c.kafka())
		create := kmsg.CreateTopicsRequest{TimeoutMillis: 5000, Topics: []kmsg.CreateTopicsRequestTopic{{
			Topic: "t", NumPartitions: -1, ReplicationFactor: -1, ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1}}},
		}}}
		_, err := create.RequestWith(c.Context(), c.kafka())
		c.must(err)
		c.send(c.kafka(), "t", "a")
		c.expect(0, `POST /api/v1/nodes/2/slow {"delay_ms":20000}`, 200)
		_, err = admin.AlterPartitionAssignments(c.Context(), kadm.AlterPartitionAssignmentsReq{"t": {0: {2}}})
		c.must(err)
		settle()
		c.expect(0, "GET cluster", 200, `"adding":[2],"removing":[1]`, `"copied_bytes":0`)
		c.expect(0, "GET topic?topic=t", 200, `"under_replicated":0`, `"replication_factor":1`)
		c.expect(0, `POST /api/v1/nodes/2/slow {"delay_ms":0}`, 200)
		pass(30)
		c.expect(0, "GET cluster", 200, `"reassignments":[]`)
	})
}
