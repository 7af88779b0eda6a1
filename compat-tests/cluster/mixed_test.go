package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"sluice/compat-tests/sluicetest"
)

const (
	// mixedPace is the interval between a client's writes. It leaves most of two cores idle.
	mixedPace = 500 * time.Millisecond
	// mixedRetention is how long the cluster keeps whatever expires. No reader may fall so far behind.
	mixedRetention = 2 * time.Minute
	// stepLimit is how long a workload repeats one step, across any faults.
	stepLimit = 3 * time.Minute

	registryPort, sqsPort = "8081", "9324"
)

// mixedProperties make everything that can expire, roll or be compacted do so within minutes.
func mixedProperties(bucket string) []string {
	properties := append(slices.Clone(replicated),
		"broker.session.timeout.ms=4000", "broker.heartbeat.interval.ms=1000", "replica.lag.time.max.ms=5000",
		"auto.create.topics.enable=false", "leader.imbalance.check.interval.seconds=10",
		"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3", "share.coordinator.state.topic.num.partitions=3",
		"group.initial.rebalance.delay.ms=0", "group.streams.initial.rebalance.delay.ms=0",
		"group.consumer.heartbeat.interval.ms=1000", "group.consumer.min.heartbeat.interval.ms=1000",
		"group.share.heartbeat.interval.ms=1000", "group.share.min.heartbeat.interval.ms=1000",

		"log.roll.ms=20000", "log.retention.check.interval.ms=5000", "log.initial.task.delay.ms=0", "log.segment.delete.delay.ms=1000",
		"log.cleaner.backoff.ms=5000", "log.cleaner.min.cleanable.ratio=0.1", "log.cleaner.delete.retention.ms=45000", "sluice.scrub.interval.ms=60000",
		"internal.metadata.log.segment.bytes=32768", "metadata.log.max.record.bytes.between.snapshots=32768", "metadata.max.retention.bytes=98304",
		"offsets.retention.minutes=1", "offsets.retention.check.interval.ms=10000",
		"producer.id.expiration.check.interval.ms=10000", "transaction.remove.expired.transaction.cleanup.interval.ms=10000",
		"share.coordinator.cold.partition.snapshot.interval.ms=20000", "share.coordinator.state.topic.prune.interval.ms=20000",

		"sluice.tiered.storage="+bucket, "rlmm.config.remote.log.metadata.topic.num.partitions=2", "sluice.tiered.cache.bytes=8388608",
		"remote.log.manager.task.interval.ms=2000", "sluice.tiered.state.interval.ms=8000", "sluice.tiered.delete.grace.ms=20000",
		"sluice.balance.enable=true", "sluice.balance.interval.ms=5000", "sluice.balance.tolerance.percent=1", "sluice.balance.max.disk.percent=100")
	for _, name := range []string{
		"log.retention.ms", "sluice.truncated.retention.ms",
		"producer.id.expiration.ms", "transactional.id.expiration.ms",
	} {
		properties = append(properties, fmt.Sprint(name, "=", mixedRetention.Milliseconds()))
	}
	return properties
}

// A load sizes the workloads of a mixed cluster.
type load struct {
	burstInterval                 time.Duration // of the trial's writers
	shareMembers, consumerMembers int
	sqsWorkers                    int
	sqsPause                      time.Duration // of a sender after each message
	registryClients, schemas      int
	registryPause                 time.Duration // the longest before a request
}

// lightLoad can run for hours.
var lightLoad = load{
	burstInterval: mixedPace, shareMembers: 2, consumerMembers: 2,
	sqsWorkers: 2, sqsPause: 6 * mixedPace,
	registryClients: 2, registryPause: 4 * mixedPace, schemas: 20,
}

// mixedSetup is what differs between the tests of a mixed cluster.
type mixedSetup struct {
	hosts      []sluicetest.Host
	testIP     string   // at which the nodes reach the bucket and the source of a mirror
	binary     string   // of the nodes; "" for the one under test
	properties []string // override mixedProperties
	load       load
	outages    bool // whether a commit of a group may fail
	proxied    bool // whether the nodes reach the bucket through an uploadProxy, which needs loopback
}

// mixed is a secured cluster with a bucket, on which every feature has a workload with an audit.
type mixed struct {
	*nemesis
	t      *testing.T
	setup  mixedSetup
	s3     *sluicetest.S3
	bucket string       // its URL
	admin  *kgo.Client  // a super user
	proxy  *uploadProxy // nil unless setup.proxied
	// The user app has these clients for each node.
	sqs        []*sqs.Client
	registries []*sr.Client

	workloads []workload // in the order of their start
	// The records of some workloads, each set by its start.
	schemas *registryHistory
	jobs    *jobLedger
	queues  []*sqsLedger

	// The loops of repeat run until stopLoops, and finish the round that they are in.
	loops     sync.WaitGroup
	looping   context.Context
	stopLoops func()
}

type workload struct {
	name     string
	progress func() int64 // rises while the workload is served
	audit    func()       // ends the workload and checks all its records; nil if each round does that
}

// startMixed starts three nodes on loopback with a light load.
func startMixed(t *testing.T, setup mixedSetup) *mixed {
	t.Helper()
	setup.hosts = sluicetest.LoopbackHosts(t, 3)
	setup.testIP = "127.0.0.1"
	setup.load = lightLoad
	return startMixedOn(t, &nemesis{}, setup)
}

// startMixedOn starts the nodes, and the workloads that the last release supports too. The nemesis
// brings only its network and disks, if it has any.
func startMixedOn(t *testing.T, n *nemesis, setup mixedSetup) *mixed {
	t.Helper()
	*seed = cmp.Or(*seed, uint64(time.Now().UnixNano()))
	t.Logf("-seed %d", *seed)
	m := &mixed{nemesis: n, t: t, setup: setup, s3: sluicetest.StartS3At(t, setup.testIP)}
	m.bucket = m.s3.URL("mixed")
	if setup.proxied {
		m.proxy = startUploadProxy(t, m.s3.Endpoint)
		m.bucket = strings.Replace(m.bucket, m.s3.Endpoint, m.proxy.endpoint, 1)
	}
	properties := append(mixedProperties(m.bucket), setup.properties...)
	layout := secured(t, sluicetest.Layout{Hosts: setup.hosts, Properties: properties, Binary: setup.binary})
	layout.Args = func(id int) []string {
		return []string{"--schema-registry", m.address(id-1, registryPort), "--sqs", m.address(id-1, sqsPort)}
	}
	for _, host := range setup.hosts {
		m.controllers = append(m.controllers, host.Controller())
	}
	m.random = rand.New(rand.NewPCG(*seed, 0))
	m.trial = beginPaced(t, layout, setup.load.burstInterval)
	m.outages = setup.outages
	t.Cleanup(func() { m.keepData(t) })
	m.admin = openAs(t, "admin", m.Bootstrap())
	t.Cleanup(m.admin.Close)
	for node := range m.Nodes {
		m.sqs = append(m.sqs, openSQS(m.address(node, sqsPort)))
		m.registries = append(m.registries, m.registry(node, "app"))
	}
	m.looping, m.stopLoops = context.WithCancel(t.Context())
	t.Cleanup(m.loops.Wait)

	m.startTieredLog()
	m.startTransactions()
	m.startTable()
	m.startJobs()
	m.startSQS("messages", true)
	m.startSchemas()
	return m
}

func (m *mixed) address(node int, port string) string {
	return net.JoinHostPort(m.setup.hosts[node].IP, port)
}

func (m *mixed) registry(node int, user string) *sr.Client {
	url, httpClient := httpEndpoint(m.address(node, registryPort))
	client, err := sr.NewClient(sr.URLs(url), sr.HTTPClient(httpClient), sr.BasicAuth(user, "secret"))
	m.must(err)
	return client
}

// command runs the command line as a super user, and fails the test unless it exits with 0.
func (m *mixed) command(args ...string) string {
	m.t.Helper()
	return sluice(m.t, m.Bootstrap(), 0, append(args, commandLogin()...)...)
}

func (m *mixed) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *mixed) setConfigs(topic string, configs map[string]string) {
	m.t.Helper()
	var changes []kadm.AlterConfig
	for name, value := range configs {
		changes = append(changes, kadm.AlterConfig{Name: name, Value: &value})
	}
	altered, err := kadm.NewClient(m.admin).AlterTopicConfigs(m.t.Context(), changes, topic)
	m.must(err)
	m.must(altered[0].Err)
}

// repeat adds a workload that runs numbered rounds, with a pause after each. An error ends it and
// fails the test, so a round uses persist for whatever a fault can interrupt.
func (m *mixed) repeat(name string, pause time.Duration, round func(number int) error) {
	var done atomic.Int64
	m.workloads = append(m.workloads, workload{name: name, progress: done.Load})
	m.loops.Go(func() {
		for m.looping.Err() == nil {
			if err := round(int(done.Load())); err != nil {
				if m.t.Context().Err() == nil {
					m.problem("%s, round %d: %v", name, done.Load(), err)
				}
				return
			}
			done.Add(1)
			sleep(m.looping, pause)
		}
	})
}

// A step of a round may be repeated after any error, also if it has taken effect.
type step func(ctx context.Context) error

// persist runs the steps in order, and repeats each until it succeeds or stepLimit has passed.
func (m *mixed) persist(steps ...step) error {
	for i, step := range steps {
		for began := time.Now(); ; sleep(m.t.Context(), mixedPace) {
			ctx, cancel := context.WithTimeout(m.t.Context(), 30*time.Second)
			err := step(ctx)
			cancel()
			if err == nil {
				break
			}
			if m.t.Context().Err() != nil || time.Since(began) > stepLimit {
				return fmt.Errorf("step %d: %w", i+1, err)
			}
		}
	}
	return nil
}

// unless drops the errors that mean that an earlier attempt has taken effect.
func unless(err error, done ...error) error {
	if slices.ContainsFunc(done, func(e error) bool { return errors.Is(err, e) }) {
		return nil
	}
	return err
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// check ends the test if a workload has found a violation or a node has ended by itself.
func (m *mixed) check() {
	m.t.Helper()
	for i, p := range m.Nodes {
		if !p.Running() {
			m.problem("node %d has ended by itself", i+1)
		}
	}
	if problems := m.found(); len(problems) > 0 || m.t.Failed() {
		m.t.Fatal(strings.Join(problems, "\n"))
	}
}

// awaitWorkloads waits until every workload has advanced since the call.
func (m *mixed) awaitWorkloads() {
	m.t.Helper()
	var before []int64
	for _, w := range m.workloads {
		before = append(before, w.progress())
	}
	for i, w := range m.workloads {
		sluicetest.Until(m.t, 2*stepLimit, "progress of "+w.name, func() bool {
			m.check()
			return w.progress() > before[i]
		})
	}
}

// auditNewest ends the workload that was started last.
func (m *mixed) auditNewest() {
	m.t.Helper()
	w := m.workloads[len(m.workloads)-1]
	m.workloads = m.workloads[:len(m.workloads)-1]
	if w.audit != nil {
		w.audit()
	}
	m.t.Logf("%s: %d", w.name, w.progress())
}

// finish audits every workload, stops the nodes and verifies their files.
func (m *mixed) finish() {
	m.t.Helper()
	m.audit()
	m.stop()
}

// audit ends every workload and checks its records.
func (m *mixed) audit() {
	m.t.Helper()
	m.awaitWorkloads()
	m.stopLoops()
	m.loops.Wait()
	m.auditChurn()
	for len(m.workloads) > 0 {
		m.auditNewest()
	}
	m.awaitSync(m.t)
	m.check()
}

// stop stops the nodes and verifies their files.
func (m *mixed) stop() {
	m.t.Helper()
	for _, p := range m.Nodes {
		p.Stop()
	}
	m.verifyFiles(m.t)
}
