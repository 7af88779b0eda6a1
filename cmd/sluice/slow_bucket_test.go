package main

// Every command, wait and console page that reads records must find them in a slow bucket. A leader responds
// without records while it downloads them, and that response looks like the end of the log.

import (
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	bucketaddon "sluice/addon/bucket"
	"sluice/addon/bucket/layout"
	"sluice/addon/bucket/objstore"
	"sluice/broker"
	"sluice/broker/assembly/hooks"
	"sluice/broker/brokertest"
	"sluice/client/queue"
	"sluice/protocol/ext/bucket"
	"sluice/storage/vfs"
)

// slowReads has a row for each reader. Each gets its own topic, group or queue {t}, whose records are one, two
// and three. Semicolons separate its steps, and the output of the last one must contain want.
var slowReads = []struct {
	prepare     func(*slowSite, string) (offloaded string)
	steps, want string
}{
	{(*slowSite).topic, "consume {t} --until-end", "one\ntwo\nthree\n"},
	{(*slowSite).topic, "consume {t} --tail 1", "three\n"},
	{(*slowSite).topic, "consume {t} --latest", "three"},
	{(*slowSite).topic, "consume {t} --until-end --from 2000-01-01T00:00:00Z", "one\ntwo\nthree\n"},
	{(*slowSite).topic, "topic create {t}-copy; copy {t} {t}-copy; consume {t}-copy --until-end", "one\ntwo\nthree\n"},
	{(*slowSite).topic, "group reset {t} --to -1; consume {t} --group {t} --max 1", "three\n"},
	{(*slowSite).topic, "topic purge {t} --before -1; consume {t} --from beginning --max 1", "three\n"},
	{(*slowSite).topic, "wait --topic {t} --records 3", ""},
	{(*slowSite).aborted, "wait --group {t}", ""},
	{(*slowSite).aborted, "consume {t} --until-end --read-committed", ""},
	{(*slowSite).mirrored, "mirror verify {t} --records -o json -b {standby}", `"records": 3`},
	{(*slowSite).jobs, "queue peek {t}", "three"},
	{(*slowSite).history, "queue create {t} --topic {t}-history --from beginning; queue peek {t}", "three"},
	{(*slowSite).jobs, "consume {t} --share-group {t} --max 3", "three\n"},
	{(*slowSite).deadLetters, "queue peek {t} --dead", "three"},
	{(*slowSite).deadLetters, "queue redrive {t}; queue peek {t}", "three"},
	{(*slowSite).deadLetters, "queue redrive {t} --letter 0:1; queue peek {t}", "two"},
	{(*slowSite).deadLetters, "queue purge {t} --dead --letter 0:0; queue peek {t} --dead --max 1", "two"},

	{(*slowSite).topic, "POST /console/records/search?topic={t} {}", encoded("three")},
	{(*slowSite).topic, `POST /console/records/search?topic={t}&from=time&at=1 {}`, encoded("three")},
	{(*slowSite).aborted, "POST /console/records/search?topic={t} {}", `"aborted"`},
	{(*slowSite).topic, "GET /console/record?topic={t}&partition=0&offset=1", encoded("two")},
	{(*slowSite).topic, "GET /console/records/export?topic={t}&from=oldest", "three"},
	{(*slowSite).topic, `topic create {t}-copy; POST /console/records/copy?topic={t} {"target": "{t}-copy"}; consume {t}-copy --until-end`, "three\n"},
	{(*slowSite).jobs, "GET /console/queue/records?queue={t}", encoded("three")},
	{(*slowSite).history, "queue create {t} --topic {t}-history --from beginning; GET /console/queue/records?queue={t}", encoded("three")},
	{(*slowSite).deadLetters, "GET /console/queue/records?queue={t}&dead=true", encoded("three")},
	{(*slowSite).deadLetters, "GET /console/queue/letter?queue={t}&partition=0&offset=1", encoded("two")},
	{(*slowSite).deadLetters, "POST /console/queue/letter/redrive?queue={t}&partition=0&offset=1; queue peek {t}", "two"},
	{(*slowSite).deadLetters, "DELETE /console/queue/letter?queue={t}&partition=0&offset=0; queue peek {t} --dead --max 1", "two"},
	{(*slowSite).deadLetters, `POST /console/queue/redrive?queue={t} {"max": 3}; queue peek {t}`, "three"},

	{(*slowSite).topic, `POST /key/read {"topic": "{t}"}`, `"offset":2`},
}

func encoded(value string) string { return base64.StdEncoding.EncodeToString([]byte(value)) }

func TestSlowBucket_HidesNoRecord(t *testing.T) {
	t.Parallel()
	s := startSlowSite(t)
	var all sync.WaitGroup
	for i, row := range slowReads {
		name := fmt.Sprint("r", i)
		all.Go(func() {
			t.Run(row.steps, func(t *testing.T) {
				s := &slowSite{t, s.slowCluster}
				topic := row.prepare(s, name)
				s.offload(topic)
				if got := s.run(name, row.steps); !strings.Contains(got, row.want) {
					t.Errorf("the output lacks %q: %s", row.want, got)
				}
				if downloaded, _ := s.downloads.Load(topic); !downloaded.(bool) {
					t.Error("nothing was read from the bucket")
				}
			})
		})
	}
	all.Wait()
}

func TestBrokenBucket_FailsAPeek(t *testing.T) {
	t.Parallel()
	s := startSlowSite(t)
	s.offload(s.topic("q-broken"))
	s.run("q", "queue create {t} --topic {t}-broken --from beginning")
	if jobs, err := queue.NewClient(s.client()).Peek(t.Context(), "q", 10); err == nil {
		t.Errorf("the queue seems to have the jobs %v", jobs)
	}
}

// slowStores has, for the directory of each slow bucket, a *sync.Map that says for each offloaded topic whether it
// was downloaded since.
var slowStores sync.Map

func init() {
	open := bucketaddon.OpenStore
	bucketaddon.OpenStore = func(l bucket.Location, fsys vfs.FS, getenv func(string) string) (objstore.Store, error) {
		store, err := open(l, fsys, getenv)
		if downloads, slow := slowStores.Load(l.Dir); slow {
			store = slowStore{store, downloads.(*sync.Map)}
		}
		return store, err
	}
}

type slowStore struct {
	objstore.Store
	downloads *sync.Map
}

// Get lets a leader respond to several fetches before it has a block. It spares the reads of an upload and of an offload.
func (s slowStore) Get(ctx context.Context, key string, position, length int64) (io.ReadCloser, error) {
	name, suffix, _ := layout.ParseKey(key)
	topic, delay := layout.TopicOf(name.TopicPrefix), time.Second
	if _, offloaded := s.downloads.Load(topic); offloaded && suffix == layout.LogSuffix && length != objstore.ToEnd {
		if strings.HasSuffix(topic, "-history") {
			delay *= 8 // a leader waits 3 s for its scan when the queue is created, and again in a peek
		}
		if strings.HasSuffix(topic, "-broken") {
			return nil, io.ErrUnexpectedEOF
		}
		s.downloads.Store(topic, true)
		time.Sleep(delay)
	}
	return s.Store.Get(ctx, key, position, length)
}

// slowCluster is a broker with a slow bucket, and a standby that can mirror it.
type slowCluster struct {
	node      *broker.Broker
	standby   *broker.Broker
	downloads *sync.Map
}

type slowSite struct {
	*testing.T
	slowCluster
}

func startSlowSite(t *testing.T) *slowSite {
	s := &slowSite{t, slowCluster{standby: brokertest.StartOnLoopback(t, 1, broker.Config{}).Nodes[0], downloads: new(sync.Map)}}
	url := brokertest.NewBucket(t).URL()
	location, err := bucket.ParseLocation(url)
	s.check(err)
	slowStores.Store(location.Dir, s.downloads)
	s.node, err = broker.Start(t.Context(), broker.Config{
		Hooks: hooks.Hooks{FixtureKey: "key"},
		Dev:   true, Ephemeral: true, Listen: "127.0.0.1:0", Admin: "127.0.0.1:0", TieredStorage: url, Overrides: map[string]string{
			"rlmm.config.remote.log.metadata.topic.num.partitions": "1", "remote.log.manager.task.interval.ms": "200",
			"log.retention.check.interval.ms": "200", "log.initial.task.delay.ms": "0", "remote.fetch.max.wait.ms": "100",
			"remote.log.reader.threads": "50", "sluice.admin.unrestricted": "true", "group.share.min.heartbeat.interval.ms": "200",
			"group.share.heartbeat.interval.ms": "200",
		},
	})
	s.check(err)
	t.Cleanup(func() { s.check(s.node.Stop(context.WithoutCancel(t.Context()))) })
	return s
}

func (s *slowSite) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *slowSite) client(options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(s.node.Address()), kgo.DisableClientMetrics())...)
	s.check(err)
	s.Cleanup(c.Close)
	return c
}

// run returns the output of the last step.
func (s *slowSite) run(name, steps string) string {
	s.Helper()
	r := &scaleRun{t: s.T, current: &brokertest.Cluster{Nodes: []*broker.Broker{s.node}}}
	for text := range strings.SplitSeq(strings.NewReplacer("{t}", name, "{standby}", s.standby.Address()).Replace(steps), "; ") {
		words := strings.Fields(text)
		step := scaleStep{verb: words[0]}
		if !step.isRoute() && !strings.Contains(text, " -b ") {
			words = append(words, "-b", s.node.Address())
		}
		if err := r.run(step, words); err != nil {
			s.Fatalf("%s: %v", text, err)
		}
	}
	return r.output
}

func (s *slowSite) produce(c *kgo.Client, topic string) {
	for _, value := range []string{"one", "two", "three"} {
		s.check(c.ProduceSync(s.Context(), &kgo.Record{Topic: topic, Key: []byte("k"), Value: []byte(value)}).FirstErr())
	}
}

// createWithGroup creates a topic, and a group of that name that has read nothing of it.
func (s *slowSite) createWithGroup(name string) {
	s.run(name, "topic create {t} --partitions 1; group reset {t} --topic {t} --to beginning")
}

func (s *slowSite) topic(name string) string {
	s.createWithGroup(name)
	s.produce(s.client(), name)
	return name
}

// history is a topic that a new queue has to scan.
func (s *slowSite) history(name string) string { return s.topic(name + "-history") }

func (s *slowSite) aborted(name string) string {
	s.createWithGroup(name)
	c := s.client(kgo.TransactionalID(name))
	s.check(c.BeginTransaction())
	s.produce(c, name)
	s.check(c.EndTransaction(s.Context(), kgo.TryAbort))
	return name
}

func (s *slowSite) mirrored(name string) string {
	s.topic(name)
	s.run(name, "mirror create {t} --from "+s.node.Address()+" --topics {t} -b {standby}; wait --topic {t} --records 3 -b {standby}")
	return name
}

// awaitQueue waits until the broker has scanned the jobs or moved them. It would otherwise download them itself.
func (s *slowSite) awaitQueue(name string, ready, dead int64) {
	queues := queue.NewClient(s.client())
	brokertest.Until(s.T, "the counts of "+name, func(ctx context.Context) (bool, error) {
		d, err := queues.Describe(ctx, name)
		return d.Ready == ready && d.Dead == dead, err
	})
}

func (s *slowSite) jobs(name string) string {
	s.run(name, "queue create {t} --partitions 1")
	s.produce(s.client(), name)
	s.awaitQueue(name, 3, 0)
	return name
}

func (s *slowSite) deadLetters(name string) string {
	s.jobs(name)
	worker := s.client(kgo.ShareGroup(name), kgo.ConsumeTopics(name), kgo.FetchMaxWait(100*time.Millisecond))
	rejected := 0
	brokertest.Until(s.T, "the jobs of "+name, func(ctx context.Context) (bool, error) {
		for r := range worker.PollFetches(ctx).RecordsAll() {
			r.Ack(kgo.AckReject)
			rejected++
		}
		return rejected == 3, worker.FlushAcks(ctx)
	})
	worker.Close()
	s.awaitQueue(name, 0, 3)
	return "dlq." + name
}

// offload leaves a topic's records only in the bucket.
func (s *slowSite) offload(topic string) {
	s.run(topic, "config set topic {t} remote.storage.enable=true sluice.remote.upload.max.age.ms=1000 local.retention.ms=1000")
	admin := kadm.NewClient(s.client())
	brokertest.Until(s.T, "the offload of "+topic, func(ctx context.Context) (bool, error) {
		starts, err := admin.ListLocalLogStartOffsets(ctx, topic)
		return starts[topic][0].Offset >= 3, err
	})
	s.downloads.Store(topic, false)
}
