package doctor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/registry/schemas"
	"sluice/broker/brokertest"
	"sluice/broker/node/liveheap"
	"sluice/client/queue"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/internal/memory"
)

// site is a secured cluster in virtual time, with the usual configs for three nodes and the topic orders.
type site struct{ *brokertest.Separate }

// operations are what clients try. Most are the first of their kind, and so need an internal topic.
var operations = map[string]func(site, context.Context) error{
	"create": site.createTopic, "produce": site.produce, "commit": site.commitOffset,
	"transact": site.transact, "work": site.workOnJob, "register": site.registerSchema,
}

// claims has the operations that a finding declares broken, and those that may fail as a consequence.
// A finding without a row says that clients work.
var claims = map[string]struct{ stops, mayStop string }{
	"no-controller":            {"create", "commit transact work register"},
	"advertised-refused":       {"", "produce commit transact work register"},
	"disk-full":                {"produce", "create commit transact work register"},
	"no-leader":                {"produce", "transact"},
	"under-min-isr":            {"produce", "transact"},
	"default-replication":      {"create", "work"},
	"offsets-replication":      {"commit", "work register"},
	"transactions-replication": {"transact", ""},
	"share-replication":        {"work", ""},
	"queue-memory-full":        {"work", ""},
	"registry-full":            {"register", ""},
}

const tooFewBrokers = "offsets-replication transactions-replication share-replication default-replication"

var states = []struct {
	name     string
	nodes    int
	configs  map[string]string
	enter    func(site)
	codes    string
	mentions string
}{
	{name: "healthy under load", nodes: 3, enter: site.startLoad},
	{name: "one node down", nodes: 3, enter: func(s site) { s.StopNode(1) }, codes: "broker-fenced voter-down out-of-sync"},
	{name: "one node down that a topic needs in sync", nodes: 3, enter: func(s site) {
		s.Set(kmsg.ConfigResourceTypeTopic, "orders", "min.insync.replicas", "3")
		s.StopNode(3)
	}, codes: "broker-fenced voter-down out-of-sync under-min-isr", mentions: "rejected: orders-0"},
	{name: "one node down with the only replica", nodes: 3, enter: func(s site) {
		s.Must(s.Admin.DeleteTopic(s.Context(), "orders"))
		s.CreateAssigned("orders", [][]int32{{3}})
		s.StopNode(3)
	}, codes: "broker-fenced voter-down no-leader"},
	{name: "one node unregistered", nodes: 3, enter: func(s site) {
		s.StopNode(3)
		s.Must(s.Kafka.Request(s.Context(), &kmsg.UnregisterBrokerRequest{BrokerID: 3}))
	}, codes: "voter-down " + tooFewBrokers + " out-of-sync"},
	{name: "one node cordoned", nodes: 3, enter: func(s site) {
		s.Set(kmsg.ConfigResourceTypeBroker, "3", "cordoned.log.dirs", "*")
	}, codes: tooFewBrokers + " drain-unfinished", mentions: "has 2 without a cordon"},
	{name: "a lost quorum", nodes: 3, enter: func(s site) { s.Crash(2, 3) }, codes: "advertised-refused no-controller"},
	{name: "one node with the configs for three", nodes: 1, codes: tooFewBrokers + " min-insync-replicas", mentions: "set offsets.topic.replication.factor=1"},
	{name: "one node that caps them", nodes: 1, configs: map[string]string{"sluice.cap.replication.factor": "true"}, codes: "replication-capped"},
	{name: "one node with only the minimum for three", nodes: 1, configs: replicationFactors("1"), codes: "min-insync-replicas"},
	{name: "full disks", nodes: 3, enter: func(s site) {
		for _, id := range s.IDs() {
			s.Disk(id).SetFreeBytes(512 << 10)
			s.Cleanup(func() { s.Disks[id-1].SetFreeBytes(-1) }) // for a clean stop
		}
	}, codes: "disk-full"},
	{name: "stray data", nodes: 3, enter: site.moveTopicDuringOutage, codes: "stray-data", mentions: "/data/clicks-0."},
	{name: "memory near its limit", nodes: 3, enter: site.limitMemory, codes: "memory-near-limit", mentions: "2 partitions, 1 group and 0 transactional IDs"},
	{name: "a full registry", nodes: 3, enter: site.fillRegistry, codes: "registry-full"},
	{name: "a full index of queues", nodes: 3, configs: map[string]string{"sluice.queue.index.max.bytes": "1048576"}, enter: site.delayManyJobs, codes: "queue-memory-full"},
}

// The states do not run in parallel, because one limits the memory of the process.
func TestDoctor_AgreesWithClients(t *testing.T) {
	for _, state := range states {
		t.Run(state.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := startSite(t, state.nodes, "", state.configs)
				if state.enter != nil {
					state.enter(s)
				}
				s.Pass(12 * time.Second) // until a voter counts as down
				// The doctor goes first, or it could merely repeat the refusals that the clients got.
				full, limited := s.examineAs("admin"), s.examineAs("guest")
				failures := s.tryOperations()

				s.Equal(strings.Join(codesOf(full), " "), state.codes)
				s.Contains(full.Findings, state.mentions)
				s.wantTrue(full, failures)
				s.wantTrue(limited, failures)
				s.wantComplete(full, failures)
			})
		})
	}
}

// wantTrue checks that everything fails that the report declares broken.
func (s site) wantTrue(r *report, failures map[string]error) {
	s.Helper()
	for _, f := range r.Findings {
		if operation := claims[f.Code].stops; operation != "" && failures[operation] == nil {
			s.Errorf("%s works, but the doctor says: %s", operation, f.Problem)
		}
	}
	if failures["produce"] != nil && slices.Contains(codesOf(r), "under-min-isr") && r.code() == 0 {
		s.Errorf("a topic rejects writes, but the exit code is 0: %v", r.Findings)
	}
	if len(failures) == 0 && r.code() != 0 {
		s.Errorf("everything works, but the exit code is %d: %v", r.code(), r.Findings)
	}
}

// wantComplete checks that the report explains every failure.
func (s site) wantComplete(r *report, failures map[string]error) {
	s.Helper()
	var explained []string
	for _, code := range codesOf(r) {
		explained = append(explained, claims[code].stops)
		explained = append(explained, strings.Fields(claims[code].mayStop)...)
	}
	for operation, err := range failures {
		if !slices.Contains(explained, operation) {
			s.Errorf("%s fails (%v), but the doctor says only: %v", operation, err, r.Findings)
		}
	}
}

func codesOf(r *report) (all []string) {
	for _, f := range r.Findings {
		all = append(all, f.Code)
	}
	return slices.Compact(all)
}

func TestDoctor_OneNodeDownInAReleaseThatListsNoFencedBrokers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startSite(t, 3, "3.9", nil)
		s.StopNode(3)
		s.Pass(12 * time.Second)
		r := s.examineAs("admin")
		s.Equal(r.Asked.answer.hidesFenced, "true")
		s.Equal(codesOf(r), "[broker-fenced voter-down out-of-sync]")
		s.Must(s.createTopic(s.Context()))
	})
}

func replicationFactors(n string) map[string]string {
	return map[string]string{
		"default.replication.factor": n, "offsets.topic.replication.factor": n,
		"transaction.state.log.replication.factor": n, "share.coordinator.state.topic.replication.factor": n,
	}
}

func startSite(t *testing.T, nodes int, kafkaVersion string, configs map[string]string) site {
	s := site{brokertest.NewOnDisks(t, brokertest.NewDisks(nodes), nodes)}
	s.Secure("admin", "guest")
	s.Configure(replicationFactors("3"))
	s.Configure(map[string]string{
		"min.insync.replicas": "2", "auto.create.topics.enable": "false", "offsets.topic.num.partitions": "1",
		"transaction.state.log.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1",
	})
	s.Configure(configs)
	for i := range s.Configs {
		s.Configs[i].SchemaRegistry = "localhost:0"
		s.Configs[i].KafkaVersion = kafkaVersion
	}
	s.StartNodes()
	s.CreateAssigned("orders", [][]int32{s.IDs()})
	return s
}

// examineAs runs the doctor on the site's network, on which nodeN has the address 127.0.0.N.
func (s site) examineAs(user string) *report {
	login := connect.Security{Mechanism: "PLAIN", User: user, Password: "secret"}
	if user == "" {
		login = connect.Security{}
	}
	p, err := newProber(connect.Target{Seeds: s.Addresses()[:1], Security: login}, stepTimeout)
	s.Must(err)
	p.lookUp = func(_ context.Context, _, host string) ([]netip.Addr, error) {
		ip, err := netip.ParseAddr(strings.Replace(host, "node", "127.0.0.", 1))
		return []netip.Addr{ip}, err
	}
	p.dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		return s.Network.DialContext(ctx, network, strings.Replace(address, "127.0.0.", "node", 1))
	}
	p.clientOptions = append(p.clientOptions, kgo.Dialer(p.dial))
	return p.examine(s.Context())
}

// tryOperations returns the errors of the operations that fail, by name.
func (s site) tryOperations() map[string]error { return s.try(operations) }

func (s site) try(operations map[string]func(site, context.Context) error) map[string]error {
	ctx, cancel := context.WithTimeout(s.Context(), 20*time.Second)
	defer cancel()
	failures := map[string]error{}
	var mu sync.Mutex // guards failures
	var running sync.WaitGroup
	for name, try := range operations {
		running.Go(func() {
			if err := try(s, ctx); err != nil {
				mu.Lock()
				defer mu.Unlock()
				failures[name] = err
			}
		})
	}
	running.Wait()
	return failures
}

// clientUntil returns a client that ends with ctx. An idempotent producer would otherwise retry for ever.
func (s site) clientUntil(ctx context.Context, options ...kgo.Opt) *kgo.Client {
	client := s.Client(append(options, kgo.WithContext(ctx), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(time.Second))...)
	context.AfterFunc(ctx, client.Close)
	return client
}

func (s site) createTopic(ctx context.Context) error {
	_, err := kadm.NewClient(s.clientUntil(ctx)).CreateTopic(ctx, 1, -1, nil, "new")
	return err
}

// produce writes more than fits on a disk that counts as full.
func (s site) produce(ctx context.Context) error {
	return s.clientUntil(ctx).ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: make([]byte, 600<<10)}).FirstErr()
}

func (s site) commitOffset(ctx context.Context) error {
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 0, -1)
	return kadm.NewClient(s.clientUntil(ctx)).CommitAllOffsets(ctx, "billing", offsets)
}

func (s site) transact(ctx context.Context) error {
	producer := s.clientUntil(ctx, kgo.TransactionalID("payments"))
	if err := producer.BeginTransaction(); err != nil {
		return err
	}
	if err := producer.ProduceSync(ctx, &kgo.Record{Topic: "orders"}).FirstErr(); err != nil {
		return err
	}
	return producer.EndTransaction(ctx, kgo.TryCommit)
}

func (s site) workOnJob(ctx context.Context) error {
	client := s.clientUntil(ctx)
	if _, err := queue.NewClient(client).Create(ctx, queue.Spec{Name: "jobs", Partitions: 1}); err != nil && !errors.Is(err, queue.ErrExists) {
		return err
	}
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: "jobs"}).FirstErr(); err != nil {
		return err
	}
	return s.clientUntil(ctx, kgo.ShareGroup("jobs"), kgo.ConsumeTopics("jobs")).PollFetches(ctx).Err()
}

func (s site) registerSchema(ctx context.Context) error { return s.register(ctx, "string") }

func (s site) register(ctx context.Context, avroType string) error {
	live := slices.DeleteFunc(s.IDs(), s.Stopped)[0]
	url := strings.Replace(s.Node(live).SchemaRegistryURL(), "//", "//admin:secret@", 1)
	registry, err := schemas.New(schemas.Options{URL: url, HTTP: s.HTTP()})
	if err != nil {
		return err
	}
	_, err = registry.Register(ctx, avroType, schemas.Definition{Type: "AVRO", Text: fmt.Sprintf("%q", avroType)}, false)
	return err
}

// startLoad lets a group read what a producer writes, until the test ends.
func (s site) startLoad() {
	ctx := s.Context()
	client := s.Client(kgo.ConsumerGroup("load"), kgo.ConsumeTopics("orders"))
	var running sync.WaitGroup
	s.Cleanup(running.Wait)
	running.Go(func() {
		for ctx.Err() == nil {
			produced := client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: make([]byte, 10_000)})
			if err := errors.Join(produced.FirstErr(), client.PollFetches(ctx).Err()); err != nil && ctx.Err() == nil {
				s.Errorf("under load: %v", err)
			}
			time.Sleep(50 * time.Millisecond)
		}
	})
}

func (s site) moveTopicDuringOutage() {
	s.CreateAssigned("clicks", [][]int32{{1, 2, 3}})
	s.Send("clicks", "click")
	s.StopNode(3)
	s.Must(s.Admin.AlterPartitionAssignments(s.Context(), kadm.AlterPartitionAssignmentsReq{"clicks": {0: {1, 2}}}))
	s.StartNodes(3)
}

// limitMemory gives the process a limit of which it really holds most.
func (s site) limitMemory() {
	s.Must(s.commitOffset(s.Context()))
	state := make([]byte, 56<<20)
	s.Cleanup(func() { runtime.KeepAlive(state) })
	s.Cleanup(liveheap.Watch(liveheap.Process{LimitBytes: 64 << 20}))
	runtime.GC()
}

func (s site) fillRegistry() {
	s.Must(s.register(s.Context(), "int"))
	pool := s.Internals(1).Memory().Pool(memory.Schemas)
	pool.SetLimit(pool.Used())
}

func (s site) delayManyJobs() {
	s.CreateQueue(queue.Spec{Name: "jobs", Partitions: 1})
	jobs := make([]*kgo.Record, 60_000)
	for i := range jobs {
		jobs[i] = &kgo.Record{Topic: "jobs", Headers: []kgo.RecordHeader{{Key: "delay-ms", Value: []byte("3600000")}}}
	}
	s.Must(s.Kafka.ProduceSync(s.Context(), jobs...).FirstErr())
}
