package tests

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"sluice/addon/records/await"
	"sluice/addon/registry/schemas"
	"sluice/addon/setup"
	"sluice/addon/setup/provision"
	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/broker/config"
	"sluice/broker/memnet"
	"sluice/client/queue"
	"sluice/internal/clock"
)

const shop = "../testdata/shop.yaml"

var environ = []string{"ALICE_PASSWORD=alice-secret", "PASSWORD_ALICE=a", "PASSWORD_BOB=b",
	"PASSWORD_APP_1=1", "PASSWORD_APP_1__2=2", "PASSWORD_APP_1__3=3", "PASSWORD_APP_1_2=4"}

// provisioned is a cluster with ACLs, in virtual time, and the clients of its super user.
type provisioned struct {
	*brokertest.Cluster
	registry    *schemas.Client
	replaceACLs bool
}

func configOf(init string) broker.Config {
	return broker.Config{
		SchemaRegistry: "localhost:0", Init: init, Environment: environ, Users: []broker.User{{Name: "admin", Password: "admin"}},
		Overrides: map[string]string{"authorizer.class.name": config.StandardAuthorizer, "super.users": "User:admin;User:ANONYMOUS"},
	}
}

func startProvisioned(t *testing.T, nodes int, init string) *provisioned {
	return provisionedOn(brokertest.Start(t, nodes, configOf(init)))
}

func provisionedOn(c *brokertest.Cluster) *provisioned {
	registry, err := schemas.New(schemas.Options{URL: strings.Replace(c.Nodes[0].SchemaRegistryURL(), "//", "//admin:admin@", 1), HTTP: c.HTTP()})
	c.Must(err)
	return &provisioned{Cluster: c, registry: registry}
}

func (w *provisioned) target() provision.Cluster {
	return provision.Cluster{Kafka: w.Kafka, Registry: w.registry, Timeout: 10 * time.Second}
}

func (w *provisioned) equal(got, want string) {
	w.Helper()
	if diff := cmp.Diff(strings.TrimSpace(want), strings.TrimSpace(got)); diff != "" {
		w.Fatalf("(-want +got):\n%s\ngot:\n%s", diff, got)
	}
}

// plan takes the text of a file, or the path of one.
func (w *provisioned) plan(file string) (*provision.Plan, error) {
	f, err := setup.ReadFrom(strings.NewReader(file), "f")
	if file == shop {
		f, err = setup.Read(file)
	}
	w.Must(err)
	w.Converge()
	return w.target().Plan(w.Context(), f, provision.Options{Environ: environ, ReplaceACLs: w.replaceACLs})
}

func (w *provisioned) apply(file string) string {
	w.Helper()
	plan, err := w.plan(file)
	w.Must(err)
	lines := plan.Notes
	w.Must(plan.Apply(w.Context(), func(s provision.Step) { lines = append(lines, s.String()) }))
	return strings.Join(lines, "\n")
}

// wantNoChange plans an export without the passwords, which it does not have.
func (w *provisioned) wantNoChange(exported string) {
	w.Helper()
	f, err := setup.ReadFrom(strings.NewReader(exported), "f")
	w.Must(err)
	w.Converge()
	plan, err := w.target().Plan(w.Context(), f, provision.Options{})
	w.Must(err)
	notes := slices.DeleteFunc(plan.Notes, func(note string) bool { return strings.Contains(note, "keeps its password") })
	w.equal(fmt.Sprint(plan.Steps, notes), "[] []")
}

func (w *provisioned) export() string {
	w.Converge()
	f, omitted, err := w.target().Export(w.Context())
	w.Must(errors.Join(append(omitted, err)...))
	omitted, err = w.target().ExportRegistry(w.Context(), f)
	w.Must(errors.Join(append(omitted, err)...))
	var text strings.Builder
	w.Must(f.Write(&text))
	return text.String()
}

// records returns a topic's records as "PARTITION KEY VALUE", sorted, with those of a schema decoded.
func (w *provisioned) records(topic string) (lines []string) {
	ends, err := kadm.NewClient(w.Kafka).ListEndOffsets(w.Context(), topic)
	w.Must(errors.Join(err, ends.Error()))
	total := 0
	ends.Each(func(o kadm.ListedOffset) { total += int(o.Offset) })
	consumer, codec := w.Client(), schemas.NewCodec(w.registry)
	consumer.AddConsumeTopics(topic)
	for len(lines) < total {
		for r := range consumer.PollFetches(w.Context()).RecordsAll() {
			for _, part := range []schemas.Part{schemas.Key, schemas.Value} {
				if decoded, err := codec.Decode(w.Context(), r, part); err == nil {
					part.Replace(r, decoded.JSON)
				}
			}
			lines = append(lines, fmt.Sprintf("%d %s %s", r.Partition, r.Key, r.Value))
		}
	}
	slices.Sort(lines)
	return lines
}

func TestApply_IsIdempotentAndExportsItself(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := startProvisioned(t, 3, "")
		w.equal(w.apply(shop), `
register schema shop.Money
update subject orders-value: compatibility FULL
register schema orders-value: order.avsc
register schema orders-key
create topic orders: 3 partitions, cleanup.policy=compact,delete, confluent.value.schema.validation=True, min.cleanable.dirty.ratio=0.10, retention.ms=3600000
create topic events
create queue jobs
create queue audit
seed topic orders: 3 records
seed topic events: 5 records
seed topic jobs: 1 record
create user alice
create user bob
update quota user "alice", default client-id: producer_byte_rate=1048576
create acl User:alice: ALLOW READ on TOPIC orders, ALLOW WRITE on TOPIC orders, ALLOW READ on GROUP billing
create acl User:*: DENY DELETE on TOPIC prefix dlq. from 0:0:0:0:0:0:0:1`)
		w.equal(w.apply(shop), "")
		w.equal(strings.Join(w.records("orders"), "\n"), `
0 "zoë" 
1 "zoë" {"id":1,"total":{"cents":1250}}
2 "max" {"id":2,"total":{"cents":990}}`)
		audit, err := queue.NewClient(w.Kafka).Describe(t.Context(), "audit")
		w.Must(err)
		w.equal(fmt.Sprint(audit.Ready+audit.Unscanned), "5")
		w.Must(w.BareClient(kgo.SASL(scram.Auth{User: "bob", Pass: "bob-secret"}.AsSha512Mechanism())).Ping(t.Context()))

		exported := w.export()
		w.wantNoChange(exported)
		other := startProvisioned(t, 3, "")
		other.apply(exported)
		w.equal(other.export(), exported)
		want, err := os.ReadFile("testdata/exported.yaml")
		w.Must(err)
		w.equal(exported, string(want))
	})
}

func TestApply_UpdatesAndDeletesNothing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := startProvisioned(t, 1, shop)
		w.equal(w.apply(`
topics:
  - {name: orders, partitions: 3, replicas: 2, configs: {retention.ms: 7200000}}
  - {name: events, partitions: 4, values: [1, 2, 3, 4, 5, 6, 7]}
queues: [{name: jobs, fifo: true, backoff: 2s, partitions: 3}]
users: [{name: bob, password-env: PASSWORD_BOB}]
schemas: [{subject: orders-key, schema: '["string","long"]'}]`), `
f:3: topic orders keeps its 1 replica, because the cluster has no more brokers
f:5: with more partitions, queue jobs may run a key's new jobs before 1 waiting job; let its workers finish those first
register schema orders-key
update topic orders: retention.ms=7200000
update topic events: add 3 partitions
update queue jobs: sluice.share.retry.backoff.ms=2000
update topic jobs: add 1 partition
update user bob: the password for SCRAM-SHA-256 and SCRAM-SHA-512`)
		w.equal(fmt.Sprint(len(w.records("events"))), "5")
	})
}

func TestPlan_FindsMistakesBeforeAnyChange(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := startProvisioned(t, 1, shop)
		for file, want := range map[string]string{
			"topics: [{name: 'a b'}]":                                                                  "ASCII alphanumerics",
			"topics: [{name: a, replicas: 2}]":                                                         "INVALID_REPLICATION_FACTOR",
			"topics: [{name: a, configs: {retention: 1}}]":                                             "Unknown topic config name: retention",
			"topics: [{name: orders, configs: {retention.ms: soon}}]":                                  "retention.ms",
			"topics: [{name: a, records: [{partition: 1}]}]":                                           "has 1 partition",
			"topics: [{name: a, values: [v], configs: {cleanup.policy: compact}}]":                     "needs a key",
			"topics: [{name: a, values: [v], configs: {confluent.value.schema.validation: true}}]":     "must declare the subject a-value",
			"queues: [{name: q, lock: 1ms}]":                                                           "lock.duration.ms",
			"queues: [{name: q, dead-letter-topic: dlq.jobs}]":                                         "belongs to queue jobs",
			"queues: [{name: q, topic-configs: {a: b}}]":                                               "Unknown topic config name: a",
			"users: [{name: u, password-env: UNSET}]":                                                  "the variable UNSET is empty",
			"quotas: [{ip: 127.0.0.1, producer_byte_rate: 1}]":                                         "producer_byte_rate",
			"schemas: [{subject: s, schema: nothing}]":                                                 "not a valid AVRO schema",
			`schemas: [{subject: orders-key, schema: '"int"'}]`:                                        "breaks the compatibility BACKWARD",
			`schemas: [{subject: s, schema: '"long"'}, {subject: s, schema: '"int"'}]`:                 "breaks the compatibility BACKWARD",
			`schemas: [{subject: s, schema: '"A"', references: [{name: A, subject: a}]}]`:              "must be registered, or declared above",
			`{schemas: [{subject: a-value, schema: '"int"'}], topics: [{name: a, values: [1, text]}]}`: "does not match the schema of a-value",
		} {
			if _, err := w.plan(file); err == nil || strings.LastIndex(err.Error(), "f:1: ") != 0 || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %v, want %s", file, err, want)
			}
		}
	})
}

// manySeeds fills about ten batches in each of two partitions.
func manySeeds() (file string, records int) {
	records = 1200
	return "topics: [{name: t, partitions: 2, values: [" + strings.Repeat(strings.Repeat("x", 1000)+",", records) + "]}]", records
}

func TestSeeds_AreWrittenOnceByConcurrentRuns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := startProvisioned(t, 3, "")
		file, records := manySeeds()
		var runs sync.WaitGroup
		for range 3 {
			runs.Go(func() { w.apply(file) })
		}
		runs.Wait()
		w.equal(fmt.Sprint(len(w.records("t"))), fmt.Sprint(records))
	})
}

// interrupter cancels a context when it has seen a number of Produce responses.
type interrupter struct {
	left   int
	cancel func()
}

func (i *interrupter) OnBrokerE2E(_ kgo.BrokerMetadata, key int16, _ kgo.BrokerE2E) {
	if key == kmsg.Produce.Int16() {
		i.left--
		if i.left == 0 {
			i.cancel()
		}
	}
}

func TestSeeds_ResumeOnlyWhatIsTheirOwn(t *testing.T) {
	t.Parallel()
	for _, foreign := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w := startProvisioned(t, 1, "")
			file, records := manySeeds()
			interrupted, cancel := context.WithCancel(t.Context())
			defer cancel()
			w.Kafka = w.Client(kgo.WithHooks(&interrupter{3, cancel}))
			plan, err := w.plan(file)
			w.Must(err)
			if plan.Apply(interrupted, func(provision.Step) {}) == nil {
				t.Fatal("the run was not interrupted")
			}
			if foreign {
				w.Must(w.Client().ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
				w.equal(w.apply(file), "")
				return
			}
			w.equal(w.apply(file), "seed topic t: 1200 records")
			w.equal(fmt.Sprint(len(w.records("t"))), fmt.Sprint(records))
		})
	}
}

func TestInit_IsAppliedAgainAfterAReset(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			w := startProvisioned(t, nodes, shop)
			want := w.export() + fmt.Sprint(w.records("orders"))
			w.apply("topics: [{name: extra}]")
			w.Must(w.Nodes[nodes-1].Reset(t.Context()))
			w.Kafka = w.Client()
			w.equal(w.export()+fmt.Sprint(w.records("orders")), want)
			if !strings.Contains(want, fmt.Sprint("replicas: ", nodes)) {
				t.Errorf("the topics do not use all %d nodes:\n%s", nodes, want)
			}
		})
	}
}

// A client that ignores readiness sees a node's port open before the file is applied.
func TestInit_KeepsEarlyClientsWaiting(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			c := configOf(filepath.Join(t.TempDir(), "setup.yaml"))
			c.Users, c.Network = nil, new(memnet.Network)
			c.Listen = "localhost:9092"
			if err := os.WriteFile(c.Init, []byte("topics: [{name: orders, values: [seed]}]"), 0o600); err != nil {
				t.Fatal(err)
			}
			early, err := kgo.NewClient(kgo.SeedBrokers(fmt.Sprint("localhost:", 9091+nodes)), kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
				for { // until the port opens
					conn, err := c.Network.DialContext(ctx, network, address)
					if err == nil || clock.Sleep(ctx, clock.System(), time.Millisecond) != nil {
						return conn, err
					}
				}
			}))
			if err != nil {
				t.Fatal(err)
			}
			defer early.Close()
			sawTopic := make(chan bool, 1)
			go func() {
				response, err := new(kmsg.MetadataRequest).RequestWith(t.Context(), early)
				sawTopic <- err == nil && len(response.Topics) > 0
			}()
			brokertest.Start(t, nodes, c)
			if !<-sawTopic {
				t.Errorf("with %d nodes, a client was served before the file was applied", nodes)
			}
		})
	}
}

func TestSeeds_AreSkippedIfAClientWritesFirst(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := startProvisioned(t, 1, "")
		w.apply("topics: [{name: a}]")
		plan, err := w.plan("topics: [{name: a, values: [seed]}]")
		w.Must(err)
		w.Must(w.Kafka.ProduceSync(t.Context(), &kgo.Record{Topic: "a"}).FirstErr())
		var done []string
		w.Must(plan.Apply(t.Context(), func(s provision.Step) { done = append(done, s.String()) }))
		w.equal(strings.Join(done, "\n"), "skip topic a: another writer has put records there first")
		w.Contains(plan.Notes, "skip topic a")
		w.Equal(plan.Skipped, "[]")
	})
}

func TestExport_KeepsTheOrderOfVersions(t *testing.T) {
	t.Parallel()
	const first = `{subject: cur, schema: {type: enum, name: Cur, symbols: [CHF]}}`
	const file = `schemas:
  - ` + first + `
  - {subject: cur, schema: {type: enum, name: Cur, symbols: [CHF, EUR]}}
  - {subject: cur, schema: {type: enum, name: Cur, symbols: [CHF, EUR, JPY]}}
  - {subject: cur, schema: {type: enum, name: Cur, symbols: [CHF, EUR, JPY, USD]}}
  - {subject: price, schema: [Cur], references: [{name: Cur, subject: cur, version: 2}]}`
	synctest.Test(t, func(t *testing.T) {
		source, target := startProvisioned(t, 1, ""), startProvisioned(t, 1, "")
		source.apply(file)
		exported := source.export()
		source.equal(source.apply(exported), "")
		target.apply(exported)
		target.equal(target.export(), exported)
		versions, err := target.registry.Versions(t.Context(), "cur")
		target.Must(err)
		price, err := target.registry.Version(t.Context(), "price", schemas.Latest)
		target.Must(err)
		if len(versions) != 4 || !strings.Contains(versions[3].Text, "USD") || price.References[0].Version != 2 {
			t.Errorf("the copy has %+v and %+v", versions, price)
		}
		source.Contains(source.apply("schemas: ["+first+"]"), "f:1: this schema is version 1 of subject cur, and version 4 stays the latest")
	})
}

// The server has no flag that could decide, so a refusal would keep a broker with data from starting.
func TestInit_TakesNewSchemaIDsIfTheFilesAreTaken(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := broker.Config{SchemaRegistry: "localhost:0", DataDir: t.TempDir(), Init: filepath.Join(t.TempDir(), "setup.yaml")}
		for _, entry := range []string{`subject: first, schema: '"int"'`, `subject: second, schema: '"long"'`} {
			if err := os.WriteFile(c.Init, []byte("schemas: [{id: 1, "+entry+"}]"), 0o600); err != nil {
				t.Fatal(err)
			}
			brokertest.Start(t, 1, c).Stop()
		}
		w := &provisioned{Cluster: brokertest.Start(t, 1, c)}
		w.Contains(w.ask("GET", "/schemas/ids/1/versions", nil), `[{"subject":"first","version":1}]`)
		w.Contains(w.ask("GET", "/schemas/ids/2/versions", nil), `[{"subject":"second","version":1}]`)
	})
}

func TestInit_AMistakeStopsTheStart(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"topics: [{name: a, replicas: 2}]":         "setup.yaml:1: cannot create topic a",
		`schemas: [{subject: s, schema: '"int"'}]`: "add --schema-registry",
	} {
		synctest.Test(t, func(t *testing.T) {
			c := configOf(filepath.Join(t.TempDir(), "setup.yaml"))
			c.SchemaRegistry = ""
			if err := os.WriteFile(c.Init, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			if _, err := brokertest.TryStart(t, 1, c); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %s", err, want)
			}
		})
	}
}

func TestPlan_ATopicLargerThanOneRequest(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := startProvisioned(t, 1, "")
		w.CreateTopic("old", 1)
		plan, err := w.plan("topics:\n- {name: new, partitions: 25000}\n- {name: old, partitions: 25000}")
		w.Must(err)
		w.equal(fmt.Sprint(plan.Steps), "[create topic new: 25000 partitions update topic old: add 24999 partitions]")
		_, err = w.plan("topics:\n- {name: slip, partitions: 2500000}")
		w.Equal(errors.Is(err, kerr.PolicyViolation), "true")
	})
}

func TestAwait_DecodesAndStopsAtARefusal(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := startProvisioned(t, 1, shop)
		w.Must(w.Nodes[0].WaitForRecords(t.Context(), "orders", 1, `.key == "max" and .value.total.cents == 990`))
		bob := w.BareClient(kgo.SASL(scram.Auth{User: "bob", Pass: "bob-secret"}.AsSha512Mechanism()))
		if err := await.Topic(t.Context(), bob, await.Records{Topic: "orders"}); !errors.Is(err, kerr.TopicAuthorizationFailed) {
			t.Error(err)
		}
	})
}
