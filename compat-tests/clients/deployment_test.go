package clients

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/compat-tests/sluicetest"
)

// A deployment is the brokers and the applications that go through one event.
type deployment struct {
	event
	t            *testing.T
	brokers      []sluicetest.Broker
	relays       []*relay // one for each broker, if the event interrupts them or delays requests
	bootstrap    []string
	topics       []string // one for each application, and otherTopic
	applications []*application
}

// otherTopic is used by no application.
const otherTopic = "other"

// smallContainer runs a command where the cgroup files state a limit of 256 MiB. Sluice derives
// its own limits from that; nothing enforces it.
var smallContainer = []string{"unshare", "--map-root-user", "--mount", "bash", "-ec", `
	mount -t tmpfs none /sys/fs/cgroup
	for group in $(cut -d : -f 3 /proc/self/cgroup); do
		for dir in /sys/fs/cgroup{,/unified,/memory}{,"$group"}; do
			mkdir -p "$dir"
			echo $((256 << 20)) | tee "$dir/memory.max" > "$dir/memory.limit_in_bytes"
			echo hierarchical_memory_limit $((256 << 20)) > "$dir/memory.stat"
		done
	done
	exec "$@"`, "bash"}

func newBrokers(t *testing.T, e event) (brokers []sluicetest.Broker) {
	// Otherwise, a client's request could create a topic before the test does.
	const setting = "auto.create.topics.enable=false"
	layout := sluicetest.Layout{Hosts: sluicetest.LoopbackHosts(t, 3), Properties: []string{setting}}
	if e.transactional { // so that all producers have one coordinator
		layout.Properties = append(layout.Properties, "transaction.state.log.num.partitions=1")
	}
	switch {
	case e.cluster && *record:
		for _, node := range sluicetest.NewKafkaCluster(t, reference(), layout) {
			brokers = append(brokers, node)
		}
	case e.cluster:
		for _, node := range sluicetest.NewCluster(t, layout).Nodes {
			brokers = append(brokers, node)
		}
	case *record:
		node := sluicetest.NewKafka(t, reference(), setting)
		if e.newClusterID {
			node.SetNextClusterID("YW5vdGhlci1jbHVzdGVyIQ")
		}
		brokers = append(brokers, node)
	default:
		node := sluicetest.New(t, "--set", setting)
		node.Under = e.under
		if !e.newClusterID {
			node.Args = append(node.Args, "--cluster-id", "MkU3OEVBNTcwNTJENDM2Qg")
		}
		brokers = append(brokers, node)
	}
	return brokers
}

// advertise makes a broker that has not started yet send its clients to another address.
func advertise(t *testing.T, b sluicetest.Broker, address string) {
	setting := "advertised.listeners=PLAINTEXT://" + address
	switch b := b.(type) {
	case *sluicetest.Process:
		b.Args = append(b.Args, "--set", setting)
	case *sluicetest.Kafka:
		properties, err := os.ReadFile(b.Config)
		check(t, err)
		check(t, os.WriteFile(b.Config, fmt.Appendln(properties, setting), 0o644))
	}
}

// deploy returns when each application has written and read records of every partition.
func deploy(t *testing.T, e event) *deployment {
	d := &deployment{event: e, t: t, brokers: newBrokers(t, e), topics: []string{otherTopic}}
	for _, b := range d.brokers {
		address := b.Bootstrap()
		if e.interrupts || e.produceDelay > 0 {
			r := newRelay(t, address)
			r.produceDelay = e.produceDelay
			advertise(t, b, r.address)
			d.relays = append(d.relays, r)
			address = r.address
		}
		d.bootstrap = append(d.bootstrap, address)
	}
	for _, c := range d.libraries() {
		d.topics = append(d.topics, c.name)
	}
	d.startBrokers()
	d.createTopics()
	d.awaitCoordinators()
	for _, c := range d.libraries() {
		d.applications = append(d.applications, startApplication(t, c, d.bootstrap, e))
	}
	d.each(func(a *application) {
		// A new log stays shorter than this one. Otherwise, a race would decide whether a consumer's
		// position in the old log is out of range.
		a.write(50*d.partitions, smallValue)
		a.awaitRead(a.acknowledged)
	})
	for _, a := range d.applications {
		if len(a.outcome) > 0 {
			t.Fatalf("%s has %v before the event", a.Name, a.outcome)
		}
	}
	return d
}

// together calls f for all items concurrently, and waits for the calls.
func together[T any](items []T, f func(T)) {
	var calls sync.WaitGroup
	for _, item := range items {
		calls.Go(func() { f(item) })
	}
	calls.Wait()
}

func (d *deployment) each(f func(*application)) { together(d.applications, f) }

// loseResponses leaves each producer with stored batches for which it will get no response.
func (d *deployment) loseResponses() {
	together(d.relays, func(r *relay) { r.losing.Store(true) })
	d.each(func(a *application) { a.sendAhead(d.partitions) })
	together(d.relays, func(r *relay) { r.losing.Store(false) })
}

// endBrokers stops or kills them.
func (d *deployment) endBrokers(end func(sluicetest.Broker)) {
	together(d.relays, (*relay).refuse)
	together(d.brokers, end)
}

func (d *deployment) resumeBroker() {
	d.brokers[0].Resume()
	d.relays[0].cut()
}

func (d *deployment) startBrokers() {
	for _, b := range d.brokers {
		b.Launch()
	}
	for _, b := range d.brokers {
		b.WaitReady()
	}
	for _, r := range d.relays {
		r.listen()
	}
}

// withClient calls f until it succeeds. Each call gets a new client, which no event has affected.
func (d *deployment) withClient(f func(context.Context, *kgo.Client) error, options ...kgo.Opt) {
	d.t.Helper()
	sluicetest.Eventually(d.t, patience, func(ctx context.Context) error {
		cl, err := kgo.NewClient(append(options, kgo.SeedBrokers(d.bootstrap...))...)
		check(d.t, err)
		defer cl.Close()
		return f(ctx, cl)
	})
}

func (d *deployment) createTopics() {
	for _, topic := range d.topics {
		d.withClient(func(ctx context.Context, cl *kgo.Client) error {
			_, err := kadm.NewClient(cl).CreateTopic(ctx, int32(d.partitions), int16(len(d.brokers)), d.configs, topic)
			if errors.Is(err, kerr.TopicAlreadyExists) {
				return nil // the response to an earlier attempt was late
			}
			return err
		})
	}
	d.awaitLeaders()
}

// awaitLeaders waits until every partition has a leader that responds, and returns the end offsets.
func (d *deployment) awaitLeaders() (ends kadm.ListedOffsets) {
	d.withClient(func(ctx context.Context, cl *kgo.Client) (err error) {
		ends, err = kadm.NewClient(cl).ListEndOffsets(ctx, d.topics...)
		return errors.Join(err, ends.Error())
	})
	return ends
}

// awaitCoordinators waits for what a new cluster prepares on first use. On a busy machine, that
// outlasts the retries of Sarama and KafkaJS.
func (d *deployment) awaitCoordinators() {
	for node := range d.brokers {
		d.withClient(func(ctx context.Context, cl *kgo.Client) error {
			response, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, cl.Broker(node+1))
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(response.ErrorCode)
		})
	}
	for _, c := range d.libraries() {
		d.withClient(func(ctx context.Context, cl *kgo.Client) error {
			_, err := kadm.NewClient(cl).FetchOffsets(ctx, c.name)
			if errors.Is(err, kerr.GroupIDNotFound) {
				return nil
			}
			return err
		})
		if d.transactional {
			d.withClient(func(_ context.Context, cl *kgo.Client) error { return cl.BeginTransaction() }, kgo.TransactionalID(c.name))
		}
	}
}

// mark has a new producer append a record to each partition of the topics, and returns the keys.
func (d *deployment) mark(prefix string, topics ...string) (keys []string) {
	for partition := range d.partitions {
		keys = append(keys, fmt.Sprint(prefix, partition))
	}
	d.withClient(func(ctx context.Context, cl *kgo.Client) error {
		var records []*kgo.Record
		for _, topic := range topics {
			for partition, key := range keys {
				records = append(records, &kgo.Record{Topic: topic, Partition: int32(partition), Key: []byte(key), Value: []byte(key)})
			}
		}
		return cl.ProduceSync(ctx, records...).FirstErr()
	}, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	return keys
}

// probe is the prefix of the keys of awaitPositions.
const probe = "probe-"

// awaitPositions appends records until each consumer has found its position in a new log. A consumer
// may take that log for a truncated one and move to its end, past whatever was written by then.
func (d *deployment) awaitPositions() {
	start := time.Now()
	waiting := slices.Clone(d.applications)
	for backoff := 100 * time.Millisecond; len(waiting) > 0; backoff = min(2*backoff, patience/20) {
		keys := d.mark(probe, d.topics...)
		time.Sleep(backoff)
		waiting = slices.DeleteFunc(waiting, func(a *application) bool {
			return a.hasRead(keys...) || time.Since(start) > a.limit(consumerStops)
		})
	}
}

// readLog returns how often a topic has each committed key of its application before the keys of ends.
func (d *deployment) readLog(topic string, ends []string) (log map[string]int) {
	d.withClient(func(ctx context.Context, cl *kgo.Client) error {
		log = map[string]int{}
		for ended := map[int32]bool{}; len(ended) < d.partitions; {
			fetches := cl.PollFetches(ctx)
			if err := fetches.Err(); err != nil {
				return err
			}
			for r := range fetches.RecordsAll() {
				if slices.Contains(ends, string(r.Key)) {
					ended[r.Partition] = true
				} else if !ended[r.Partition] && !strings.HasPrefix(string(r.Key), probe) {
					log[string(r.Key)]++
				}
			}
		}
		return nil
	}, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	return log
}

// examine completes the outcome of each application after the event.
func (d *deployment) examine() {
	d.awaitLeaders()
	d.each(func(a *application) { a.keepWriting(d.partitions) })
	ends := d.mark("end-", d.topics...) // so that a consumer has records even if its producer has stopped
	d.each(func(a *application) { a.awaitRead(ends) })
	for _, a := range d.applications {
		a.audit(d.readLog(a.Name, ends))
	}
}
