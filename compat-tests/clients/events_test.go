package clients

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/compat-tests/sluicetest"
)

var (
	allEvents = flag.Bool("all-events", false, "TestEvents also runs the long events")
	record    = flag.Bool("record", false, "TestEvents runs against Kafka, and adds the outcomes to "+outcomesFile)
)

// An event is something ordinary that happens while applications run.
type event struct {
	name          string
	happen        func(*deployment)
	long          bool               // it runs only with -all-events
	cluster       bool               // three nodes, in place of one development broker
	under         []string           // the command that runs the development broker, if any
	transactional bool               // the producers write in transactions
	groups        bool               // it affects the members of groups, so the libraries also run with KIP-848
	newClusterID  bool               // a broker that has lost its data gets another cluster ID
	interrupts    bool               // it stops or pauses the brokers, which first store batches whose responses are lost
	produceDelay  time.Duration      // of each Produce on its way to a broker
	partitions    int                // of each topic; 3 by default
	configs       map[string]*string // of each topic
}

var events = []event{
	{name: "restart", happen: restart, interrupts: true, groups: true},
	{name: "restart-without-data", happen: restartWithoutData, interrupts: true, groups: true},
	{name: "recreated-topic", happen: recreateTopics},
	{name: "emptied-topic", happen: emptyTopics},
	{name: "rejected-record", happen: sendLargeRecord, configs: map[string]*string{"max.message.bytes": new("100000")}},
	{name: "abort", happen: abort, transactional: true},
	{name: "new-cluster", happen: restartWithoutData, interrupts: true, long: true, groups: true, newClusterID: true},
	{name: "crash", happen: crash, interrupts: true, long: true},
	{name: "all-nodes-stop", happen: restart, interrupts: true, long: true, cluster: true},
	{name: "coordinator-move", happen: moveCoordinator, long: true, cluster: true, transactional: true, produceDelay: 20 * time.Millisecond},
	{name: "broker-pause", happen: pauseBroker, interrupts: true, long: true},
	{name: "client-pause", happen: pauseClients, long: true, groups: true},
	{name: "backlog", happen: backlog, interrupts: true, long: true, partitions: 100, under: smallContainer},
}

// libraries returns those that go through the event.
func (e event) libraries() []client {
	return slices.DeleteFunc(slices.Clone(libraries), func(c client) bool { return c.consumerProtocol && !e.groups })
}

const smallValue = 100 // bytes

// TestEvents checks that no event gives a long-lived client a symptom, apart from knownSymptoms.
func TestEvents(t *testing.T) {
	skipUnasked(t, "events")
	for _, c := range libraries {
		install(t, c)
	}
	kafka := loadOutcomes(t)
	for _, e := range events {
		if e.long && !*allEvents {
			continue
		}
		e.partitions = cmp.Or(e.partitions, 3)
		t.Run(e.name, func(t *testing.T) {
			t.Parallel()
			d := deploy(t, e)
			for _, a := range d.applications {
				if !*record {
					a.allowed = knownOutcome(e.name, a.Name)
				}
			}
			if e.interrupts {
				d.loseResponses()
			}
			e.happen(d)
			d.examine()
			for _, a := range d.applications {
				if *record {
					kafka.add(t, e.name, a.Name, a.outcome)
					continue
				}
				onKafka := kafka.get(t, e.name, a.Name)
				if slices.ContainsFunc(a.outcome, func(s symptom) bool { return !slices.Contains(a.allowed, s) }) {
					t.Errorf("%s has %v, but may have only %v; on Kafka it has %v", a.Name, a.outcome, a.allowed, onKafka)
				}
			}
		})
	}
}

func restart(d *deployment) {
	d.endBrokers(sluicetest.Broker.Stop)
	d.startBrokers()
}

func restartWithoutData(d *deployment) {
	d.endBrokers(sluicetest.Broker.Stop)
	d.replaceTopics(func() {
		d.brokers[0].Erase()
		d.startBrokers()
		d.createTopics()
		// Other producers come first. If the broker counts from 0 again, they get the applications' IDs.
		for range 3 * len(libraries) {
			d.mark("other-", otherTopic)
		}
	})
}

func recreateTopics(d *deployment) {
	d.replaceTopics(func() {
		d.withClient(func(ctx context.Context, cl *kgo.Client) error {
			deleted, err := kadm.NewClient(cl).DeleteTopics(ctx, d.topics...)
			return errors.Join(err, deleted.Error())
		})
		d.createTopics()
	})
}

func emptyTopics(d *deployment) {
	ends := d.awaitLeaders()
	d.withClient(func(ctx context.Context, cl *kgo.Client) error {
		deleted, err := kadm.NewClient(cl).DeleteRecords(ctx, ends.Offsets())
		return errors.Join(err, deleted.Error())
	})
	d.each(func(a *application) { a.acknowledged = nil })
}

// sendLargeRecord sends a record that is within the limit of each library, but not of the topic.
func sendLargeRecord(d *deployment) {
	d.each(func(a *application) {
		keys, send := a.newRecords(1, 200_000)
		a.withdrawn = keys
		if err := a.do(send, "wait"); err == nil {
			d.t.Errorf("%s got no error for the large record", a.Name)
		}
	})
}

func abort(d *deployment) {
	d.each(func(a *application) {
		keys, send := a.newRecords(d.partitions, smallValue)
		a.withdrawn = keys
		if err := a.do("begin", send, "wait", "abort"); err != nil {
			a.note(writeFails, err)
		}
	})
}

// moveCoordinator moves the coordinator of the transactions from node to node. Each transaction sends
// several writes without a wait, so a move can come between the verifications of two batches.
func moveCoordinator(d *deployment) {
	const moves, writes = 60, 3
	var moving atomic.Bool
	moving.Store(true)
	var transactions sync.WaitGroup
	defer transactions.Wait()
	defer moving.Store(false)
	for _, a := range d.applications {
		transactions.Go(func() {
			for ok := true; ok && moving.Load(); {
				ok = a.writeSeveral(writes, d.partitions, smallValue)
			}
		})
	}
	for move := range int32(moves) {
		d.moveLeader("__transaction_state", []int32{move%3 + 1, (move+1)%3 + 1, (move+2)%3 + 1})
		time.Sleep(300 * time.Millisecond) // or the clients would use up their retries
	}
}

// moveLeader makes the first of the replicas the leader of a topic's only partition.
func (d *deployment) moveLeader(topic string, replicas []int32) {
	d.withClient(func(ctx context.Context, cl *kgo.Client) error {
		admin := kadm.NewClient(cl)
		assigned, err := admin.AlterPartitionAssignments(ctx, kadm.AlterPartitionAssignmentsReq{topic: {0: replicas}})
		if err = errors.Join(err, assigned.Error()); err != nil {
			return err
		}
		elected, err := admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, kadm.TopicsSet{topic: {0: {}}})
		if err != nil || errors.Is(elected[topic][0].Err, kerr.ElectionNotNeeded) {
			return err
		}
		return elected[topic][0].Err
	})
}

// crash kills the broker while the producers wait for its responses.
func crash(d *deployment) {
	d.stallWrites(d.partitions, smallValue, time.Second, func() {
		d.endBrokers(sluicetest.Broker.Kill)
		d.startBrokers()
	})
}

// pauseBroker outlasts the request timeout of most libraries, so the broker gets their batches twice.
func pauseBroker(d *deployment) {
	d.stallWrites(d.partitions, smallValue, 35*time.Second, d.resumeBroker)
}

// pauseClients outlasts the session timeout of every library.
func pauseClients(d *deployment) {
	d.each((*application).Pause)
	time.Sleep(50 * time.Second)
	d.each((*application).Resume)
}

// backlog gives each producer nearly a megabyte for each partition. With so few records, franz-go
// buffers them all before it sends any, and then sends one request of 90 MB.
func backlog(d *deployment) {
	d.stallWrites(d.partitions, 900_000, 5*time.Second, d.resumeBroker)
}

// stallWrites has each application write to a paused broker, and calls end after the duration.
func (d *deployment) stallWrites(count, bytes int, duration time.Duration, end func()) {
	d.brokers[0].Pause()
	var writes sync.WaitGroup
	defer writes.Wait()
	for _, a := range d.applications {
		writes.Go(func() { a.write(count, bytes) })
	}
	time.Sleep(duration)
	end()
}

// replaceTopics pauses the applications during replace. Otherwise, a race would decide whether a
// client sees its topic missing, and some then wait minutes for their next metadata refresh.
func (d *deployment) replaceTopics(replace func()) {
	d.each((*application).Pause)
	replace()
	d.each((*application).Resume)
	// The producers come before the probes, because a broker may have other rules for an empty log.
	d.each(func(a *application) {
		a.acknowledged = nil
		a.write(d.partitions, smallValue)
		a.skippable = slices.Clone(a.acknowledged)
	})
	d.awaitPositions()
}
