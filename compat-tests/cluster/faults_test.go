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

	"sluice/compat-tests/eos/txnclient"
	"sluice/compat-tests/sluicetest"
)

var (
	everyFault = flag.Bool("every-fault", false, "run TestEveryFault; it needs root, and network and mount namespaces of its own")
	jobCount   = flag.Int("jobs", 100_000, "jobs that the surges of TestEveryFault add up to")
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
	"log.retention.check.interval.ms=200", "sluice.tiered.delete.grace.ms=1000")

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
		t.Skip("not asked for: compat-tests/README.md has the command")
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
	untiered := m.startUntieredLog()
	m.startSQS("retained", false) // A queue that deletes its records could hide a lost acknowledgement.
	m.startMirror("mirrored")
	m.startChurn()
	work := m.beginWork()
	m.awaitWorkloads()

	m.harms = slices.Concat(harms, partitionHarms, diskHarms, bucketHarms(m.s3))
	m.chooseHarms(t)
	order := permutations(m.harms, cmp.Or(*rounds, len(m.harms)), *seed)
	t.Logf("%d faults of %d kinds: -nodes %d -jobs %d -seed %d", len(order), len(m.harms), *nodes, *jobCount, *seed)
	for round, fault := range order {
		t.Logf("round %d: %s", round+1, fault.name)
		m.survive(round+1, fault, *jobCount/len(order), untiered)
		// Without a calm period, a slow workload such as the balancer's could exceed stepLimit.
		if round%4 == 3 {
			m.awaitWorkloads()
		}
	}

	work.Audit()
	m.awaitOffload(t)
	m.audit()
	m.judgeLogs(t)
	m.check()
	m.stop()
	untiered.compareReplicas(t)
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
func (m *mixed) survive(round int, fault harm, jobs int, untiered *trial) {
	t, began := m.t, time.Now()
	changes := m.beginChanges(t, round)
	m.rush.extend()
	sleep(t.Context(), m.setup.load.sqsPause) // The clients finish their long pauses.
	m.surge(jobs)
	m.rush.extend()

	m.effects = &effects{}
	m.schemas.noteFault(fault.name)
	m.apply(t, fault)
	m.jobs.replaceMembers()
	m.awaitElection(t) // A killed leader may start again before its successor is elected.
	// A new kind of fault that looks for no effect would otherwise pass whatever it does.
	if len(m.effects.seen) == 0 {
		t.Fatalf("%s: no effect was observed", fault.name)
	}
	applied := time.Now()

	m.WaitReady()
	m.awaitClients()
	untiered.awaitProgress(t)
	operations := changes.end(t, m.client)
	m.check()
	t.Logf("%v, then %v until all clients advanced; %d operations on topics; %s", applied.Sub(began).Round(time.Second),
		time.Since(applied).Round(time.Second), operations, strings.Join(m.effects.seen, ", "))
}

// surge produces jobs at once, and returns when only three quarters as many are unfinished.
func (m *mixed) surge(jobs int) {
	before := m.jobs.count(func(jobOutcome) bool { return true })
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
	requests := m.schemas.completed.Load()
	messages := map[*sqsLedger][messageGroups]groupProgress{}
	for _, l := range m.queues {
		messages[l] = l.state()
	}
	m.awaitProgress(m.t)
	for l, before := range messages {
		sluicetest.Until(m.t, stepLimit, "progress of every message group in the SQS queue "+l.queue, func() bool {
			return l.all(func(group int, now groupProgress) bool { return now.deleted > before[group].deleted+5 })
		})
	}
	sluicetest.Until(m.t, stepLimit, "progress of the registry", func() bool { return m.schemas.completed.Load() > requests+50 })
}

// keepHistory makes the trial's topic keep every record, in small segments that move to the bucket
// at once. A reader keeps starting again from offset 0.
func (m *mixed) keepHistory() {
	// A series of faults can delay a consumer beyond mixedRetention, and it would then miss records.
	for _, name := range []string{txnclient.Lists, txnclient.Copies, m.jobs.topic, deadLetterTopic, m.queues[0].queue} {
		m.setConfigs(name, map[string]string{"retention.ms": "-1"})
	}
	m.setConfigs(topic, map[string]string{"retention.ms": "-1", "local.retention.bytes": "1", "internal.segment.bytes": "30000"})
	m.also(func(_, ctx context.Context) {
		for ctx.Err() == nil {
			briefly, cancel := context.WithTimeout(ctx, 5*time.Second)
			m.follow(briefly, openReader(m.t, m.Bootstrap(), topic))
			cancel()
		}
	})
}

// startUntieredLog runs a second trial, whose topic keeps all its records on the disks, so that its
// replicas can be compared.
func (m *mixed) startUntieredLog() *trial {
	h := newHistory()
	h.topic, h.interval, h.rush = "untiered", m.interval, m.rush
	untiered := &trial{Cluster: m.Cluster, history: h, client: m.client}
	untiered.startClients(m.t, map[string]*string{"retention.ms": new("-1")})
	m.workloads = append(m.workloads, workload{"records of an untiered topic", h.total, func() { untiered.endClients(m.t) }})
	return untiered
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
