package tests

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/assembly/broker"
)

// fill creates a topic with a partition on each broker, and the record "hello" in both.
func (c consoleWorld) fill(topic string) {
	c.Helper()
	c.expect(1, "POST topic?topic="+topic+` {"partitions":2,"replication_factor":1}`, 200)
	for p := range 2 {
		c.expect(1, fmt.Sprintf(`POST record?topic=%s {"partition":%d,"value":{"base64":"aGVsbG8="}}`, topic, p), 200, `"offset":"0"`)
	}
}

func TestEveryNodeShowsTheWholeCluster(t *testing.T) {
	t.Parallel()
	withCluster(t, nil, func(c consoleWorld) {
		c.fill("t")
		for node := range c.Nodes {
			c.expect(node, "GET topics", 200, `"records":"2"`, `"unreachable":[]`)
			c.expect(node, "POST records/search?topic=t&text=ELL", 200, `{"partition":0,"offset":"0"`, `{"partition":1,"offset":"0"`)
			c.expect(node, "GET cluster", 200, `"id":1,"state":"up"`, `"id":2,"state":"up"`, `"id":0,"role":"leader"`)
			c.expect(node, "GET configs?kind=broker&name=2", 200, `"key":"node.id","value":"2"`)
		}
		c.expect(1, "GET live?discover=true", 200, `"flows":[]`)
		if err := c.kafka(kgo.ClientID("broker-1-dead-letters")).ProduceSync(c.Context(), &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
			c.Fatal(err)
		}
		c.expect(1, "GET live?topic=t", 200, `"flows":[]`) // brokers are not listed as producers
		producer := c.kafka(kgo.ClientID("shop"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		producer.ProduceSync(c.Context(), &kgo.Record{Topic: "t"}, &kgo.Record{Topic: "t", Partition: 1})
		c.expect(1, "GET live?topic=t", 200, `"shop","topic":"t","partition":0,"records":1`, `"shop","topic":"t","partition":1,"records":1`)
		c.expect(0, "GET clients", 200, `"client_id":"shop"`, `"software":"kgo`)

		c.Nodes[2].Stop(c.Context())
		settle()
		c.expect(1, "GET live?topic=t", 200, `"id":2,"state":"fenced"`, `"offline":1`)
		c.expect(1, "POST records/search?topic=t", 503, "is unavailable")
	})
}

func TestUnreachableAdvertisedAddress(t *testing.T) {
	t.Parallel()
	config := broker.Config{Overrides: map[string]string{"advertised.listeners": "PLAINTEXT://outside.invalid:1"}}
	withNodes(t, 1, config, func(c consoleWorld) {
		c.expect(0, "POST topic?topic=t", 200)
		c.expect(0, `POST record?topic=t {"key":{"base64":"/w=="},"headers":[{"key":"h","value":{"base64":""}}]}`, 200)
		c.expect(0, "GET records/export?topic=t", 200, `"keyBase64":"/w==","value":null,"headers":[{"key":"h","value":""}]}`)
	})
}

func TestAccessLevels(t *testing.T) {
	t.Parallel()
	for level, want := range map[string][4]int{
		"off": {404, 403, 403, 403}, "": {200, 200, 403, 403}, "read": {200, 200, 404, 403}, "write": {200, 200, 404, 200},
	} {
		config := broker.Config{AutoFormat: true, Listen: "localhost:0"}
		if level != "" {
			config.Overrides = map[string]string{"sluice.console.access": level}
		}
		withNodes(t, 1, config, func(c consoleWorld) {
			c.expect(0, "GET /", want[0])
			c.expect(0, "GET topics", want[1])
			for _, line := range []string{"GET record?topic=t", "POST records/search?topic=t", "GET records/export?topic=t"} {
				c.expect(0, line, want[2])
			}
			c.expect(0, "POST topic?topic=t", want[3])
		})
	}
}

func TestBadInput(t *testing.T) {
	t.Parallel()
	withCluster(t, nil, func(c consoleWorld) {
		c.fill("t")
		for line, status := range map[string]int{
			"GET topic?topic=missing":                     404,
			"GET topic":                                   400,
			"POST topic?topic=t":                          409,
			"POST topic?topic=a/b":                        400,
			`POST topic?topic=u {"replication_factor":9}`: 400,
			`PUT topic/partitions?topic=t {"count":1}`:    400,
			`PUT configs?kind=topic&name=t {"key":"retention.ms","value":"x"}`: 400,
			"GET configs?kind=other":                  400,
			"GET record?topic=t&offset=7":             404,
			"GET record?topic=t&offset=-5":            404,
			"GET record?topic=t&partition=-1":         404,
			"POST records/search?topic=t&partition=2": 404,
			"POST records/search?topic=t&from=x":      400,
			`POST record?topic=t {"partition":2}`:     404,
			"GET group?group=..":                      404,
			"GET queue?queue=missing":                 404,
			`DELETE acl {"operation":"ANY"}`:          400,
			`PUT user {"user":"u"}`:                   400,
			`PUT quota {"key":"x","value":1}`:         400,
		} {
			c.expect(1, line, status, `{"error":`)
		}
		c.expect(1, `POST record?topic=t {"value":{"base64":"`+strings.Repeat("A", 2<<20)+`"}}`, 400, "MESSAGE_TOO_LARGE")
		c.expect(1, `POST records/search?topic=t {"within":[{"partition":0,"start":"9","end":"-9223372036854775808"}]}`, 200, `"records":[]`)
		c.expect(1, "GET topics", 200, "!missing")
	})
}

func TestRefusalsNameTheirCause(t *testing.T) {
	t.Parallel()
	withCluster(t, nil, func(c consoleWorld) {
		c.expect(1, `POST topic?topic=t {"configs":{"cleanup.policy":"compact"}}`, 200)
		for _, body := range []string{`{"key":{}}`, `{"value":{"text":"a"}}`, `{"headers":[{"key":"h","value":{"text":"a"}}]}`} {
			c.expect(1, "POST record?topic=t "+body, 400, "needs the field base64")
		}
		c.expect(1, `POST record?topic=t {"value":{"base64":""}}`, 400, "INVALID_RECORD", "needs a key")
		c.expect(1, "DELETE records?topic=t", 400, "POLICY_VIOLATION", "cleanup.policy")
		c.expect(1, "GET configs?kind=broker&name=99", 404, "Broker 99 is not running")
	})
}

func TestTimesAllowForTheTestClock(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{}, func(c consoleWorld) {
		c.expect(0, `POST /api/v1/clock/advance {"ms":86400000}`, 200)
		c.expect(0, "POST topic?topic=t", 200)
		producer := c.kafka(kgo.TransactionalID("tx"), kgo.ProducerLinger(0))
		if err := producer.BeginTransaction(); err != nil {
			c.Fatal(err)
		}
		if err := producer.ProduceSync(c.Context(), &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
			c.Fatal(err)
		}
		written := time.Now()
		c.expect(0, `POST /api/v1/clock/advance {"ms":5000}`, 200)
		c.expect(0, "GET transactions", 200, fmt.Sprintf(`"start_ms":%d,`, written.UnixMilli()-5000))

		c.expect(0, `POST queue?queue=later {"delay_ms":600000}`, 200)
		written = time.Now()
		if err := c.kafka(kgo.ProducerLinger(0)).ProduceSync(c.Context(), &kgo.Record{Topic: "later"}).FirstErr(); err != nil {
			c.Fatal(err)
		}
		c.expect(0, `POST /api/v1/clock/advance {"ms":5000}`, 200)
		c.expect(0, "GET queue/records?queue=later", 200, fmt.Sprintf(`"due_ms":%d}`, written.UnixMilli()+595000))
	})
}

func TestQueueChanges_CountSkippedAndRepeatedJobs(t *testing.T) {
	t.Parallel()
	withCluster(t, nil, func(c consoleWorld) {
		c.CreateTopic("events", 1)
		c.Send("events", "a", "b")
		for _, step := range []struct{ preview, change, want string }{
			{`POST queue/preview?queue=q {"topic":"events"}`, `POST queue?queue=q {"topic":"events"}`, "queue q starts at the end, and skips the 2 records"},
			{
				`POST group/offsets/preview?group=q {"topic":"events","to":"offset","at":"1"}`,
				`PUT group/offsets?group=q {"topic":"events","to":"offset","at":"1"}`, "run up to 1 finished or skipped record",
			},
			{"GET group/deletion?group=q", "DELETE group?group=q", "runs up to 1 finished or skipped record"},
			{
				`POST queue/preview?queue=q {"topic":"events","from_beginning":true}`,
				`POST queue?queue=q {"topic":"events","from_beginning":true}`, "queue q runs the 2 records",
			},
			{"GET queue/deletion?queue=q", "DELETE queue?queue=q", "skips 2 waiting jobs"},
		} {
			c.expect(0, step.preview, 200, step.want)
			c.expect(0, step.change, 200, step.want)
		}

		// A queue that has lost its topic starts at the first record, unless the user says otherwise.
		c.CreateTopic("gone", 1)
		c.expect(0, `POST queue?queue=moved {"topic":"gone"}`, 200, "!warning")
		c.Must(c.Admin.DeleteTopic(c.Context(), "gone"))
		c.Converge()
		c.expect(0, `POST queue/preview?queue=moved {"topic":"events"}`, 200, "runs the 2 records")
		c.expect(0, `POST queue?queue=moved {"topic":"events","from_beginning":false}`, 200, "skips the 2 records")
	})
}

func TestExportFailsVisiblyAtAnOversizedBatch(t *testing.T) {
	t.Parallel()
	withCluster(t, nil, func(c consoleWorld) {
		c.fill("t")
		producer := c.kafka(kgo.ProducerBatchCompression(kgo.ZstdCompression()), kgo.ProducerBatchMaxBytes(80<<20))
		if err := producer.ProduceSync(c.Context(), &kgo.Record{Topic: "t", Value: make([]byte, 65<<20)}).FirstErr(); err != nil {
			c.Fatal(err)
		}
		client := c.HTTP()
		response, err := client.Get("http://" + c.Nodes[1].AdminAddress() + "/api/v1/console/records/export?topic=t")
		if err == nil {
			defer response.Body.Close()
			_, err = io.Copy(io.Discard, response.Body)
		}
		if err == nil && response.StatusCode == http.StatusOK {
			c.Errorf("the partial export ended normally")
		}
	})
}

func TestTransactions(t *testing.T) {
	t.Parallel()
	withCluster(t, nil, func(c consoleWorld) {
		c.fill("t")
		producer := c.kafka(kgo.TransactionalID("tx"), kgo.ProducerBatchCompression(kgo.GzipCompression()))
		producer.BeginTransaction()
		producer.ProduceSync(c.Context(), &kgo.Record{Topic: "t", Value: []byte(strings.Repeat("undone", 100))})
		c.expect(2, "GET transactions", 200, `"id":"tx","state":"Ongoing"`, `"topic":"t"`)
		producer.EndTransaction(c.Context(), kgo.TryAbort)
		settle()
		c.expect(2, "GET transactions", 200, "!tx")
		c.expect(2, "GET records/export?topic=t&uncommitted=true", 200, "undone")
		c.expect(2, "GET records/export?topic=t&committed=true", 200, "hello", "!undone")
	})
}

func TestGroupsOfEveryType(t *testing.T) {
	t.Parallel()
	withCluster(t, nil, func(c consoleWorld) {
		c.fill("t")
		for kind, options := range map[string][]kgo.Opt{
			"classic":  {kgo.ConsumerGroup("classic")},
			"consumer": {kgo.ConsumerGroup("consumer"), kgo.ServerSideBalancer()},
			"share":    {kgo.ShareGroup("share")},
		} {
			member := c.kafka(append(options, kgo.ConsumeTopics("t"))...)
			for range 10 {
				settle()
			}
			group, reset := "group?group="+kind, "PUT group/offsets?group="+kind
			c.expect(1, "GET "+group, 200, `"type":"`+kind, `"assignment":[{"topic":"t","partition":0},{"topic":"t","partition":1}]`)
			c.expect(1, reset+` {"topic":"t","to":"oldest"}`, 409)
			member.Close()
			c.expect(2, reset+` {"topic":"t","to":"oldest"}`, 200)
			c.expect(1, "GET "+group, 200, `"lag":"2"`, `!"age_ms":-1`)
			c.expect(2, reset+` {"topic":"t","partition":1,"to":"offset","at":"99"}`, 200)
			c.expect(1, "GET groups", 200, `"topics":[{"topic":"t","lag":"1"}]`)
			c.expect(1, "DELETE "+group, 200)
		}

		join := kmsg.NewPtrStreamsGroupHeartbeatRequest()
		join.Group, join.MemberID, join.RebalanceTimeoutMillis, join.ProcessID = "app", "m", 1000, new("p")
		join.ActiveTasks, join.StandbyTasks, join.WarmupTasks = []kmsg.TaskIDs{}, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
		join.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{
			Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{SubtopologyID: "0", SourceTopics: []string{"t"}}},
		}
		for id := 1; id <= 2; id++ { // one of them is the coordinator
			join.RequestWith(c.Context(), c.kafka().Broker(id))
		}
		c.expect(1, "GET group?group=app", 200, `"type":"streams"`, `"assignment":[{"topic":"t","partition":0}`)
	})
}

// A group that has committed nothing has every record still to read.
func TestLagWithoutCommits(t *testing.T) {
	t.Parallel()
	withCluster(t, nil, func(c consoleWorld) {
		c.fill("t")
		c.kafka(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
		for range 10 {
			settle()
		}
		c.expect(1, "GET group?group=g", 200, `"lag":"2","members"`, `"committed":"-1","end":"1","lag":"1"`, `!"age_ms":-1`)
		c.expect(1, "GET groups", 200, `"lag":"2","topics":[{"topic":"t","lag":"2"}]`)
	})
}

// An assignment can name a topic that the user may not describe. Its offsets must stay hidden.
func TestLagOfAHiddenTopic(t *testing.T) {
	t.Parallel()
	withCluster(t, secured, func(c consoleWorld) {
		admin, alice := c.as("admin"), c.as("alice")
		admin.fill("t")
		admin.kafka(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
		for range 10 {
			settle()
		}
		grant := `POST acl {"principal":"User:alice","host":"*","permission":"ALLOW","resource_type":"%s","pattern":"LITERAL","resource":"%s","operation":"DESCRIBE"}`
		admin.expect(1, fmt.Sprintf(grant, "GROUP", "g"), 200)
		alice.expect(1, "GET group?group=g", 200, `"lag":"-1","members"`, `!"end":"1"`)
		alice.expect(1, "GET groups", 200, `"lag":"-1","topics"`)
		admin.expect(1, fmt.Sprintf(grant, "TOPIC", "t"), 200)
		alice.expect(1, "GET group?group=g", 200, `"lag":"2","members"`)
	})
}

func TestACLsApplyOnEveryBroker(t *testing.T) {
	t.Parallel()
	withCluster(t, secured, func(c consoleWorld) {
		admin, alice := c.as("admin"), c.as("alice")
		admin.fill("open")
		admin.fill("hidden")
		grant := `acl {"principal":"User:alice","host":"*","permission":"ALLOW","resource_type":"TOPIC","pattern":"LITERAL","resource":"open","operation":"%s"}`
		c.expect(1, "GET topics", 401)
		admin.expect(0, "GET topics", 503, "console of a broker")
		admin.expect(1, fmt.Sprintf("POST "+grant, "DESCRIBE"), 200)
		alice.expect(1, "GET topics", 200, "open", "!hidden")
		alice.expect(1, "GET live?discover=true", 200, "open", "!hidden")
		admin.kafka(kgo.ClientID("backoffice")).ProduceSync(c.Context(), &kgo.Record{Topic: "open"})
		alice.expect(1, "GET live?topic=hidden&topic=open", 200, "!hidden", "!backoffice")
		admin.expect(1, "GET live?topic=open", 200, "backoffice")
		for _, line := range []string{
			"GET topic?topic=hidden", "GET record?topic=open&partition=0", "GET record?topic=open&partition=1",
			"GET records/export?topic=open", "POST topic?topic=new", "DELETE topic?topic=open", "DELETE records?topic=open",
			"POST record?topic=open", "GET configs?kind=topic&name=open", "GET clients", "GET cluster", "GET acls",
			"GET users", "GET quotas", fmt.Sprintf("POST "+grant, "READ"),
		} {
			alice.expect(1, line, 403)
		}
		admin.expect(1, fmt.Sprintf("POST "+grant, "READ"), 200)
		alice.expect(1, "GET records/export?topic=open", 200, `"partition":0`, `"partition":1`)
		admin.expect(1, fmt.Sprintf("DELETE "+grant, "READ"), 200)
		admin.expect(1, "GET acls", 200, "DESCRIBE", "!READ")
	})
}
