package tests

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/restore"
	"sluice/addon/registry/schemas"
	"sluice/addon/setup"
	"sluice/addon/setup/provision"
	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/broker/config"
	"sluice/client/queue"
)

const tiered = "remote.storage.enable: true, sluice.remote.upload.max.age.ms: 1000, retention.ms: -1"

// tieredWork is tiered, as the arguments of BeginWork.
var tieredWork = []string{"remote.storage.enable=true", "sluice.remote.upload.max.age.ms=1000", "retention.ms=-1"}

// restoreWorld is a secured cluster in memory and in virtual time. Only its bucket outlives it.
type restoreWorld struct {
	*brokertest.Cluster
	bucket brokertest.Bucket
	adjust func(*broker.Config) // may be nil
}

// An idle cluster costs time to run, even in virtual time.
func init() { restore.PruneDelay = 20 * time.Second }

func runRestore(t *testing.T, nodes int, test func(*restoreWorld)) {
	t.Parallel()
	bucket := brokertest.Bucket{Dir: t.TempDir()}
	synctest.Test(t, func(t *testing.T) {
		w := &restoreWorld{Cluster: &brokertest.Cluster{T: t}, bucket: bucket}
		w.Must(w.start(nodes, ""))
		test(w)
	})
}

func (w *restoreWorld) start(nodes int, previousOwner string) error {
	c := broker.Config{
		Admin: "localhost:0", SchemaRegistry: "localhost:0",
		TieredStorage: w.bucket.URL(), Users: []broker.User{{Name: "admin", Password: "admin"}, {Name: "guest", Password: "guest"}},
		Overrides: map[string]string{
			"authorizer.class.name": config.StandardAuthorizer, "super.users": "User:admin;User:ANONYMOUS",
			"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1",
			"rlmm.config.remote.log.metadata.topic.num.partitions": "2", "sluice.tiered.state.interval.ms": "2000", "sluice.tiered.previous.owner": previousOwner,
		},
	}
	if w.adjust != nil {
		w.adjust(&c)
	}
	cluster, err := brokertest.TryStart(w.T, nodes, c)
	if err != nil {
		return err
	}
	w.Cluster = cluster
	w.Kafka = w.client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	w.Admin = kadm.NewClient(w.Kafka)
	return nil
}

// loseDisks replaces the cluster with an empty one.
func (w *restoreWorld) loseDisks(nodes int) {
	w.Helper()
	id := w.Nodes[0].ClusterID()
	w.Kafka.Close()
	w.Stop()
	w.Must(w.start(nodes, id))
}

// settle lets the records and the state reach the bucket.
func (w *restoreWorld) settle() { w.Pass(5 * time.Second) }

func (w *restoreWorld) client(options ...kgo.Opt) *kgo.Client {
	return w.Client(append(options, kgo.MetadataMinAge(10*time.Millisecond), kgo.ProducerBatchCompression(kgo.NoCompression()))...)
}

func (w *restoreWorld) provision() provision.Cluster {
	registry, err := schemas.New(schemas.Options{URL: strings.Replace(w.Nodes[0].SchemaRegistryURL(), "//", "//admin:admin@", 1), HTTP: w.HTTP()})
	w.Must(err)
	return provision.Cluster{Kafka: w.Kafka, Registry: registry, Timeout: time.Minute}
}

func (w *restoreWorld) apply(text string) {
	w.Helper()
	f, err := setup.ReadFrom(strings.NewReader(text), "setup")
	w.Must(err)
	plan, err := w.provision().Plan(w.Context(), f, provision.Options{Environ: []string{"PASSWORD=secret"}})
	w.Must(err)
	w.Must(plan.Apply(w.Context(), func(provision.Step) {}))
}

func (w *restoreWorld) export() string {
	f, _, err := w.provision().Export(w.Context())
	w.Must(err)
	_, err = w.provision().ExportRegistry(w.Context(), f)
	w.Must(err)
	var text strings.Builder
	w.Must(f.Write(&text))
	return text.String()
}

func (w *restoreWorld) produce(topic string, partition int32, values ...string) {
	w.Helper()
	for _, value := range values {
		w.Must(w.Kafka.ProduceSync(w.Context(), &kgo.Record{Topic: topic, Partition: partition, Value: []byte(value)}).FirstErr())
	}
}

// committed returns a partition's committed records as OFFSET=VALUE.
func (w *restoreWorld) committed(topic string, partition int32) (records []string) {
	w.Helper()
	ends, err := w.Admin.ListCommittedOffsets(w.Context(), topic)
	w.Must(errors.Join(err, ends.Error()))
	consumer := w.client(kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().AtStart()}}))
	defer consumer.Close()
	ctx, cancel := context.WithTimeout(w.Context(), time.Minute)
	defer cancel()
	for next := int64(0); next < ends[topic][partition].Offset; {
		fetches := consumer.PollFetches(ctx)
		w.Must(fetches.Err())
		for r := range fetches.RecordsAll() {
			next = r.Offset + 1
			if !r.Attrs.IsControl() {
				records = append(records, fmt.Sprintf("%d=%s", r.Offset, r.Value))
			}
		}
	}
	return records
}

// ask returns the report of a restore, or the last line of another response.
func (w *restoreWorld) ask(ctx context.Context, user string, request backup.Request, interruptAt string) (*backup.Report, string) {
	w.Helper()
	body, _ := json.Marshal(request)
	post, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+w.Nodes[len(w.Nodes)-1].AdminAddress()+"/api/v1/restore", bytes.NewReader(body))
	w.Must(err)
	post.SetBasicAuth(user, user)
	response, err := w.HTTP().Do(post)
	w.Must(err)
	defer response.Body.Close()
	var last string
	for lines := bufio.NewScanner(response.Body); lines.Scan(); {
		if strings.HasPrefix(lines.Text(), ":") { // a comment that keeps the stream alive may follow the report
			continue
		}
		last = cmp.Or(strings.TrimPrefix(lines.Text(), "data: "), last)
		if interruptAt != "" && strings.Contains(last, interruptAt) {
			break
		}
	}
	var event backup.RestoreEvent
	_ = json.Unmarshal([]byte(last), &event)
	return event.Report, last
}

func (w *restoreWorld) restore(topics ...string) *backup.Report {
	w.Helper()
	return w.command(backup.Request{Topics: topics})
}

// restoreDamaged expects a refusal, and then accepts the loss.
func (w *restoreWorld) restoreDamaged() *backup.Report {
	w.Helper()
	before := w.export()
	if report := w.restore(); !report.Refused || len(report.Failures) == 0 || w.export() != before {
		w.Fatalf("a restore has gone on despite damage: %+v", report)
	}
	return w.command(backup.Request{AcceptLoss: true})
}

func (w *restoreWorld) command(request backup.Request) *backup.Report {
	w.Helper()
	report, last := w.ask(w.Context(), "admin", request, "")
	if report == nil {
		w.Fatal(last)
	}
	return report
}

func (w *restoreWorld) objects(pattern string) []string {
	paths, _ := filepath.Glob(filepath.Join(w.bucket.Dir, filepath.FromSlash(pattern)))
	return paths
}

func TestWholeCluster(t *testing.T) {
	runRestore(t, 3, func(w *restoreWorld) {
		w.apply(`
schemas: [{subject: s, schema: '"int"'}, {subject: s, schema: '"long"', compatibility: BACKWARD}]
topics:
  - {name: orders, partitions: 3, configs: {` + tiered + `}}
  - {name: plain, values: [lost]}
queues: [{name: jobs, backoff: 1s, delete-on-ack: true, topic-configs: {` + tiered + `}, values: [a, b, c]}]
users: [{name: alice, password-env: PASSWORD}]
acls: [{user: alice, allow: consume, topics: orders, groups: billing}]
quotas: [{user: alice, consumer_byte_rate: 1000000}]`)
		w.produce("orders", 0, "a", "b")
		w.settle()
		w.Must(w.Controls.MoveLeader(w.Context(), "orders", 0, w.follower("orders")))
		w.produce("orders", 0, "c")
		w.produce("orders", 2, "z")
		w.commit("billing", "orders", 1)
		w.commit("billing", "plain", 1)
		work := w.BeginWork(tieredWork...)
		w.settle()
		before := w.export()
		w.produce("orders", 0, "never uploaded")

		id := w.Nodes[0].ClusterID()
		w.Stop()
		w.Must(w.start(3, id))
		_, refusal := w.ask(w.Context(), "guest", backup.Request{}, "")
		w.Contains(refusal, "ALTER")
		preview, _ := w.ask(w.Context(), "admin", backup.Request{DryRun: true}, "")
		w.Equal(w.export(), "{}\n")

		report := w.restore()
		w.Equal(report.Losses, fmt.Sprint(preview.Losses))
		w.Equal(report.Losses, "[the records of the topics that were not tiered: plain "+
			"group billing was ahead of the restored records of plain-0, and continues at their end]")
		w.Equal(report.Failures, "[]")
		w.Equal(w.export(), before)
		w.Equal(w.committed("orders", 0), "[0=a 1=b 2=c]")
		w.Equal(w.committed("orders", 2), "[0=z]")
		offsets, err := w.Admin.FetchOffsets(w.Context(), "billing")
		w.Must(err)
		w.Equal([]int64{offsets["orders"][0].At, offsets["plain"][0].At}, "[1 0]")
		w.Must(w.BareClient(kgo.SASL(scram.Auth{User: "alice", Pass: "secret"}.AsSha256Mechanism())).Ping(w.Context()))
		jobs, err := queue.NewClient(w.Kafka).Describe(w.Context(), "jobs")
		w.Must(err)
		w.Equal(jobs.Ready+jobs.Unscanned, "3")
		registered, err := w.provision().Registry.Register(w.Context(), "next", schemas.Definition{Type: "AVRO", Text: `"string"`}, false)
		w.Must(err)
		w.Equal(registered.ID, "1000003")

		// The log goes on, on any replica, and survives a second disaster.
		w.Must(w.Controls.MoveLeader(w.Context(), "orders", 0, w.follower("orders")))
		w.produce("orders", 0, "d")
		w.Must(w.Admin.AlterUserSCRAMs(w.Context(), []kadm.DeleteSCRAM{{User: "alice", Mechanism: kadm.ScramSha256}}, nil))
		w.settle()
		changed := w.export()
		w.Equal(w.restore().Failures, "[]")
		w.Equal(w.export(), changed)
		w.loseDisks(1)
		w.Contains(w.restore().Losses, "the replication factor falls to 1")
		w.Equal(w.committed("orders", 0), "[0=a 1=b 2=c 3=d]")
		w.Audit(work)
	})
}

func (w *restoreWorld) follower(topic string) int32 {
	topics, err := w.Admin.ListTopics(w.Context(), topic)
	w.Must(err)
	return topics[topic].Partitions[0].Leader%3 + 1
}

func (w *restoreWorld) commit(group, topic string, at int64) {
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, at, -1)
	w.Must(w.Admin.CommitAllOffsets(w.Context(), group, offsets))
}

func TestOneTopic_BesideOtherProducers(t *testing.T) {
	runRestore(t, 1, func(w *restoreWorld) {
		w.apply("topics: [{name: a, configs: {" + tiered + "}}, {name: a-b, configs: {" + tiered + "}}]\nusers: [{name: u, password-env: PASSWORD}]")
		w.produce("a", 0, "old")
		w.produce("a-b", 0, "other")
		w.settle()
		w.loseDisks(1)

		// This producer has the ID of the old one, and will repeat its sequence number.
		w.apply("topics: [{name: a-b}]")
		w.produce("a-b", 0, "new")
		w.Equal(w.restore("a").Failures, "[]")
		w.produce("a", 0, "not a duplicate")
		w.Equal(w.committed("a", 0), "[0=old 1=not a duplicate]")
		if strings.Contains(w.export(), "users") {
			t.Error("a topic's restore has brought back a user")
		}
		w.Contains(w.restore("a-b").Failures, "topic a-b exists with another ID")
		_, refusal := w.ask(w.Context(), "admin", backup.Request{Topics: []string{"none"}}, "")
		w.Contains(refusal, "has nothing of topic none")
	})
}

func TestTransactions_WithoutAMarkerAreAborted(t *testing.T) {
	runRestore(t, 3, func(w *restoreWorld) {
		w.apply("topics: [{name: t, configs: {" + tiered + ", internal.segment.bytes: 1000}}]")
		producer := w.client(kgo.TransactionalID("p"))
		for _, value := range []string{"kept", "aborted", strings.Repeat("x", 700)} {
			w.Must(producer.BeginTransaction())
			w.Must(producer.ProduceSync(w.Context(), &kgo.Record{Topic: "t", Value: []byte(value)}).FirstErr())
			if len(value) == 700 {
				w.produce("t", 0, strings.Repeat("y", 700)) // rolls the segment before the marker
			}
			w.Must(producer.EndTransaction(w.Context(), value != "aborted"))
		}
		w.settle()
		manifests := w.objects("t-*/0/*.rsm-manifest")
		w.loseDisks(3)
		w.Must(os.Remove(manifests[len(manifests)-1]))

		w.Contains(w.restoreDamaged().Losses, "t-0: transactions that end after the last uploaded record")
		w.produce("t", 0, "after")
		w.Equal(w.committed("t", 0), "[0=kept 6=after]")
	})
}

func TestDeletedRecords_StayDeleted(t *testing.T) {
	runRestore(t, 3, func(w *restoreWorld) {
		w.apply("topics: [{name: t, partitions: 2, values: [a, b, c, d, e, f], configs: {" + tiered + "}}]")
		w.settle()
		var starts kadm.Offsets
		starts.AddOffset("t", 0, 3, -1)
		starts.AddOffset("t", 1, 2, -1)
		w.Must(w.Admin.DeleteRecords(w.Context(), starts))
		w.settle()
		w.loseDisks(3)
		for range 2 {
			report := w.restore()
			w.Equal(fmt.Sprint(report.Failures, report.Topics[0].Ends), "[] [3 3]")
		}
		w.produce("t", 0, "next")
		w.Equal(append(w.committed("t", 0), w.committed("t", 1)...), "[3=next 2=f]")
	})
}

func TestDamage_IsReported(t *testing.T) {
	runRestore(t, 1, func(w *restoreWorld) {
		w.apply("topics: [{name: t, configs: {" + tiered + "}}]")
		for i, value := range []string{"a", "b", "c", "d"} {
			w.produce("t", 0, value)
			w.commit("g", "t", int64(i))
			w.settle()
		}
		w.loseDisks(1)
		states := w.objects("sluice-state/*/*.state.json.gz")
		w.Must(os.Truncate(states[len(states)-1], 20))
		w.Must(os.Remove(w.objects("t-*/0/*.log")[1]))
		w.Must(os.Truncate(w.objects("t-*/0/*.indexes")[3], 5))

		report := w.restoreDamaged()
		for _, loss := range []string{"a state is skipped", ".log: no such object", "t-0: the last segment is skipped", "t-0: offsets 1 to 1 have no segment", "t-0: new records reuse the offsets from 3"} {
			w.Contains(report.Losses, loss)
		}
		w.Equal(report.Topics[0].Offsets, "2")
		var past kadm.Offsets
		past.AddOffset("t", 0, 2, -1)
		w.Must(w.Admin.DeleteRecords(w.Context(), past))
		w.Equal(w.committed("t", 0), "[2=c]")
	})
}

func TestTopics_NewerThanTheState(t *testing.T) {
	runRestore(t, 1, func(w *restoreWorld) {
		w.apply("topics: [{name: old, values: [v], configs: {" + tiered + "}}]")
		w.settle()
		early := w.objects("sluice-state/*/*")
		w.apply("topics: [{name: old, partitions: 2}, {name: new, values: [v], configs: {" + tiered + "}}]")
		w.Kafka = w.client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
		w.produce("old", 1, "added")
		w.settle()
		w.loseDisks(1)
		for _, path := range w.objects("sluice-state/*/*") {
			if !slices.Contains(early, path) {
				w.Must(os.Remove(path))
			}
		}
		w.Contains(w.restore().Losses, "topic new was not tiered in the state")
		w.Equal(append(w.committed("new", 0), w.committed("old", 1)...), "[0=v 0=added]")
	})
}

func TestInterruptedRestore_IsCompletedByAnother(t *testing.T) {
	runRestore(t, 3, func(w *restoreWorld) {
		w.apply("topics: [{name: t, partitions: 20, values: [" + strings.Repeat("v,", 20) + "], configs: {" + tiered + "}}]")
		w.commit("g", "t", 1)
		w.settle()
		w.loseDisks(3)
		w.ask(w.Context(), "admin", backup.Request{}, "restoring topic t")
		w.settle() // the new cluster uploads a state of its own
		w.RestartUnconverged(1)
		report := w.restore()
		w.Equal(fmt.Sprint(report.Failures, report.Groups), "[] 1")
		for partition := range int32(20) {
			w.Equal(w.committed("t", partition), "[0=v]")
		}
	})
}

func TestUnfinishedRestore_IsNotTheNextOnesSource(t *testing.T) {
	runRestore(t, 1, func(w *restoreWorld) {
		w.apply("topics: [{name: a, values: [v], configs: {" + tiered + "}}, {name: b, values: [v], configs: {" + tiered + "}}]")
		w.settle()
		w.loseDisks(1)
		w.apply("topics: [{name: b}]")
		w.Contains(w.restore().Failures, "topic b exists with another ID")
		w.settle()
		w.loseDisks(1)
		w.Contains(w.restoreDamaged().Losses, "a later cluster, whose restore did not finish")
		w.Equal(w.committed("b", 0), "[0=v]")
	})
}

func TestMissingLastManifest_IsReported(t *testing.T) {
	runRestore(t, 1, func(w *restoreWorld) {
		w.apply("topics: [{name: t, values: [a], configs: {" + tiered + "}}]")
		w.settle()
		w.produce("t", 0, "b")
		w.settle()
		w.loseDisks(1)
		manifest := w.objects("t-*/0/*.rsm-manifest")[1]
		w.Must(os.Rename(manifest, manifest+".away"))
		w.Contains(w.restore().Losses, "t-0: new records reuse the offsets from 1")
		w.Must(os.Rename(manifest+".away", manifest))
		w.Equal(w.restore().Losses, "[]")
		w.Equal(w.committed("t", 0), "[0=a 1=b]")
	})
}

func TestUploads_SkipWhatIsUnchangedAndArePruned(t *testing.T) {
	runRestore(t, 1, func(w *restoreWorld) {
		w.apply("topics: [{name: t, configs: {" + tiered + "}}]")
		for i := range backup.Kept + 3 {
			if i < 3 {
				w.apply(fmt.Sprintf(`schemas: [{subject: s%d, schema: '"int"'}]`, i))
			}
			w.commit("g", "t", int64(i))
			w.settle()
		}
		kept := w.objects("sluice-state/*/*")
		w.Equal([]int{len(w.objects("sluice-state/*/*.state.*")), len(w.objects("sluice-state/*/*.schemas.*"))}, fmt.Sprint([]int{backup.Kept, 1}))
		w.settle()
		w.Equal(w.objects("sluice-state/*/*"), fmt.Sprint(kept))
	})
}

// A restore works on fewer topics at a time.
func TestRestore_ManyTopics(t *testing.T) {
	const topics = 20
	runRestore(t, 1, func(w *restoreWorld) {
		for i := range topics {
			name := fmt.Sprint("t", i)
			w.CreateTopic(name, 2, "remote.storage.enable=true", "sluice.remote.upload.max.age.ms=1000", "retention.ms=-1")
			w.produce(name, 1, name)
		}
		w.settle()
		before := map[string]string{}
		for i := range topics {
			name := fmt.Sprint("t", i)
			before[name] = fmt.Sprint(w.committed(name, 1))
		}
		w.loseDisks(1)
		w.CreateTopic("t7", 1)
		failures := w.restore().Failures
		w.Equal(len(failures), "1")
		w.Contains(failures, "t7")
		delete(before, "t7")
		for name, records := range before {
			w.Contains(records, name)
			w.Equal(w.committed(name, 1), records)
		}
	})
}
