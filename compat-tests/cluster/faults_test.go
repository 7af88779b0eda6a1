package cluster

import (
	"cmp"
	"context"
	"flag"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/compat-tests/eos/txnclient"
	"sluice/compat-tests/sluicetest"
)

var (
	everyFault = flag.Bool("every-fault", false, "run TestEveryFault; it needs root, and network and mount namespaces of its own")
	pace       = flag.Duration("pace", 100*time.Millisecond, "interval between the bursts of each writer in TestEveryFault")
)

// heavyLoad has enough clients of each kind that a fault interrupts some of their requests.
func heavyLoad() load {
	return load{
		burstInterval: *pace, shareMembers: 20, consumerMembers: 4,
		sqsWorkers: 6, sqsPause: 5 * *pace,
		// The memory of the linearizability check grows with the square of the registry's requests.
		registryClients: 5, registryPause: 400 * time.Millisecond, schemas: idsPerEpoch - 1,
	}
}

// hastyProperties shorten the timeouts and intervals of mixedProperties to the length of a fault.
var hastyProperties = append(slices.Clone(impatient),
	"group.consumer.heartbeat.interval.ms=500", "group.consumer.min.heartbeat.interval.ms=500",
	"group.share.heartbeat.interval.ms=500", "group.share.min.heartbeat.interval.ms=500",
	"group.share.record.lock.duration.ms=5000", "group.share.min.record.lock.duration.ms=5000",
	"remote.log.manager.task.interval.ms=200", "remote.log.manager.task.retry.backoff.max.ms=1000",
	"log.retention.check.interval.ms=200")

// untieredTopic keeps all its records on the disks, so that its replicas can be compared.
const untieredTopic = "untiered"

// TestInstallEveryFault installs what TestEveryFault needs, because its network reaches no registry.
func TestInstallEveryFault(t *testing.T) {
	installWriters(t)
	sluicetest.InstallS3(t)
	sluicetest.Need(t, "ip", "iproute2")
	sluicetest.Need(t, "nft", "nftables")
}

// TestEveryFault applies every kind of fault, in a seeded order, to a secured cluster that runs the
// mixed workload. Each fault must take effect, the workloads must advance after it, and all audits
// must pass. With -rounds 0, each kind comes once.
func TestEveryFault(t *testing.T) {
	if !*everyFault {
		t.Skip("not asked for: docs/develop/testing.md has the command")
	}
	n := &nemesis{network: newNetwork(t, *nodes)}
	hosts := n.hosts()
	if err := n.mount(t, hosts); err != nil {
		t.Fatal(err)
	}
	m := startMixedOn(t, n, mixedSetup{hosts: hosts, testIP: bridgeIP, properties: hastyProperties, load: heavyLoad(), outages: true})
	m.keepHistory()
	m.probeAsGuest(t)
	m.makeMarks(t)
	m.startUntieredLog()
	m.startMirror("mirrored")
	m.startChurn()
	m.awaitWorkloads()

	m.harms = slices.Concat(harms, partitionHarms, diskHarms, bucketHarms(m.s3))
	m.chooseHarms(t)
	order := permutations(m.harms, cmp.Or(*rounds, len(m.harms)), *seed)
	t.Logf("%d faults of %d kinds: -nodes %d -jobs %d -seed %d", len(order), len(m.harms), *nodes, *jobCount, *seed)
	for round, fault := range order {
		t.Logf("round %d: %s", round+1, fault.name)
		m.survive(round+1, fault, *jobCount/len(order))
		// Without a calm period, a slow workload such as the balancer's could exceed stepLimit.
		if round%4 == 3 {
			m.awaitWorkloads()
		}
	}

	m.awaitOffload(t)
	m.audit()
	m.judgeLogs(t)
	m.check()
	m.stop()
	m.compareReplicas(t, untieredTopic)
	m.Launch()
	m.WaitReady()
	m.deleteFromBucket(t, m.bucket)
}

// permutations returns count faults, in which no kind repeats before all have come. It has a random
// source of its own, so the order depends only on the seed and the kinds.
func permutations(kinds []harm, count int, seed uint64) (order []harm) {
	random := rand.New(rand.NewPCG(seed, 1))
	for len(order) < count {
		for _, i := range random.Perm(len(kinds)) {
			order = append(order, kinds[i])
		}
	}
	return order[:count]
}

// survive applies one fault while clients change topics and workers are amid a surge of jobs.
func (m *mixed) survive(round int, fault harm, jobs int) {
	t, began := m.t, time.Now()
	changes := m.beginChanges(t, round)
	m.surge(jobs)

	m.effects = &effects{}
	m.apply(t, fault)
	m.awaitElection(t) // A killed leader may start again before its successor is elected.
	// A new kind of fault that looks for no effect would otherwise pass whatever it does.
	if len(m.effects.seen) == 0 {
		t.Fatalf("%s: no effect was observed", fault.name)
	}
	applied := time.Now()

	m.WaitReady()
	m.awaitClients()
	operations := changes.end(t, m.client)
	m.check()
	t.Logf("%v, then %v until all clients advanced; %d operations on topics; %s", applied.Sub(began).Round(time.Second),
		time.Since(applied).Round(time.Second), operations, strings.Join(m.effects.seen, ", "))
}

// surge produces jobs at once, and returns when the workers have finished a quarter of them.
func (m *mixed) surge(jobs int) {
	before := m.jobs.count(jobOutcome.finished)
	m.loops.Go(func() {
		if err := m.jobs.produce(jobs); err != nil && m.t.Context().Err() == nil {
			m.problem("producing jobs: %v", err)
		}
	})
	sluicetest.Until(m.t, stepLimit, "progress of the share group", func() bool {
		m.check()
		return m.jobs.count(jobOutcome.finished) >= before+jobs/4
	})
}

// awaitClients waits until every writer, SQS message group and the registry have advanced.
func (m *mixed) awaitClients() {
	messages, requests := m.messages.state(), m.schemas.completed.Load()
	m.awaitProgress(m.t)
	sluicetest.Until(m.t, stepLimit, "progress of every SQS message group", func() bool {
		return m.messages.all(func(group int, now groupProgress) bool { return now.deleted > messages[group].deleted+5 })
	})
	sluicetest.Until(m.t, stepLimit, "progress of the registry", func() bool { return m.schemas.completed.Load() > requests+50 })
}

// keepHistory makes the trial's topic keep every record, in small segments that move to the bucket
// at once. A reader keeps starting again from offset 0.
func (m *mixed) keepHistory() {
	// A series of faults can delay the copier beyond mixedRetention, and it would then miss records.
	m.setConfigs(txnclient.Lists, map[string]string{"retention.ms": "-1"})
	m.setConfigs(topic, map[string]string{"retention.ms": "-1", "local.retention.bytes": "1", "internal.segment.bytes": "30000"})
	m.also(func(_, ctx context.Context) {
		for ctx.Err() == nil {
			briefly, cancel := context.WithTimeout(ctx, 5*time.Second)
			m.follow(briefly, openReader(m.t, m.Bootstrap()))
			cancel()
			sleep(ctx, 5*time.Second)
		}
	})
}

func (m *mixed) startUntieredLog() {
	_, err := kadm.NewClient(m.admin).CreateTopic(m.t.Context(), partitions, 3, map[string]*string{"retention.ms": new("-1")}, untieredTopic)
	m.must(err)
	m.startLog("records of an untiered topic", untieredTopic, m.setup.load.burstInterval, openWriter(m.t, m.Bootstrap()))
}

func TestPermutations(t *testing.T) {
	names := func(faults []harm) (names []string) {
		for _, fault := range faults {
			names = append(names, fault.name)
		}
		return names
	}
	kinds := slices.Sorted(slices.Values(names(harms)))
	for seed := range uint64(100) {
		order := names(permutations(harms, 2*len(kinds)+1, seed))
		if len(order) != 2*len(kinds)+1 {
			t.Fatalf("seed %d gave %d faults", seed, len(order))
		}
		for pass := range slices.Chunk(order[:2*len(kinds)], len(kinds)) {
			if !slices.Equal(slices.Sorted(slices.Values(pass)), kinds) {
				t.Errorf("seed %d: a pass has %q", seed, pass)
			}
		}
		if again := names(permutations(harms, len(order), seed)); !slices.Equal(again, order) {
			t.Errorf("seed %d gave %q, and then %q", seed, order, again)
		}
		if other := names(permutations(harms, len(order), seed+1)); slices.Equal(other, order) {
			t.Errorf("seed %d and the next gave the same order", seed)
		}
	}
}
