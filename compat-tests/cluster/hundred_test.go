package cluster

import (
	"bytes"
	"flag"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/compat-tests/sluicetest"
)

var (
	brokerCount = flag.Int("brokers", 0, "run TestHundred with this many brokers, at least 9; it needs root, and network and mount namespaces of its own")
	largeGiB    = flag.Float64("gib", 4, "GiB of records in the large partitions of TestHundred, each of which has three replicas")
)

const (
	partitionsPerBroker = 20
	largePartitions     = 36 // At 4 GiB, each is above the 100 MiB from which the balancer limits its copies.
	balanceInterval     = 3 * time.Second
)

// TestHundred takes a large cluster with the default timeouts through an operator's procedures and two
// failures, while four clients write to every partition and the balancer is on. No acknowledged record
// may be lost, no healthy broker may be fenced, and the balancer must come to rest after each change.
func TestHundred(t *testing.T) {
	if *brokerCount == 0 {
		t.Skip("not asked for: make test-full PART=hundred")
	}
	run(t, "ip", "link", "set", "lo", "up")
	tenth := max(rackCount, *brokerCount/10)
	f := newFleet(t, *brokerCount+tenth)
	first, added := f.brokers[:*brokerCount], f.brokers[*brokerCount:]
	leaving := first[:tenth] // They include the broker that does the balancing.
	f.width, f.interval = int32(partitionsPerBroker**brokerCount), 10*time.Second

	f.step("start", func() { f.start(slices.Concat(f.controllers, first)...) })
	f.step("create the partitions", func() { f.createTopic(leaving) })
	f.step("write the large partitions", f.fillLargePartitions)
	f.runClients(t)
	work := sluicetest.BeginWork(t, sluicetest.Reach(f.Bootstrap()...))
	f.step("traffic alone", func() { time.Sleep(20 * time.Second) })
	f.step("the balancer evens out the bytes", func() {
		f.command("config", "set", "broker", "default", "sluice.balance.enable=true")
		f.command("cluster", "balance")
	})
	balanced := f.requireRest(first)

	f.step("rolling restart", func() { f.restartAll(first, tenth) })
	f.awaitBurst()
	f.step("loss of a rack", func() { f.kill(inRack(first, 0)...) })
	f.step("return of the rack", func() { f.start(inRack(first, 0)...) })
	f.step("preferred leaders", func() { f.command("cluster", "elect") })
	active := f.activeController()
	f.awaitBurst()
	f.step("kill of the active controller", func() {
		f.kill(active)
		// This needs the next controller. A new topic would give the balancer a reason to move a replica.
		f.command("config", "set", "topic", f.topic, "retention.ms=-1")
	})
	f.start(active)
	if moved := f.awaitSettled().addedSince(balanced); len(moved) > 0 {
		t.Errorf("the balancer has moved %d replicas because of brokers that have returned, such as %v", len(moved), moved[0])
	}

	f.step("the balancer fills new brokers", func() {
		f.start(added...)
		f.command("cluster", "balance")
	})
	f.requireRest(f.brokers)
	f.step("drain", func() { f.command(append([]string{"cluster", "drain"}, arguments(leaving)...)...) })
	f.step("removal of the drained brokers", func() {
		f.stop(leaving...)
		for _, id := range arguments(leaving) {
			f.command("cluster", "unregister", id)
		}
		f.command("cluster", "balance")
	})
	f.requireRest(f.brokers[tenth:])

	work.Audit()
	f.endClients(t)
	f.requireNoOtherFencing()
	f.stop(f.brokers[tenth:]...)
	f.stop(f.controllers...)
	f.verifyFiles(t)
	f.compareReplicas(t)
	t.Logf("%d records acknowledged", f.total())
}

// createTopic puts all replicas of the large partitions on the given brokers, so that the balancer and
// the drain have gigabytes to move. The controller places the other partitions.
func (f *fleet) createTopic(holders []int32) {
	created := kmsg.CreateTopicsRequestTopic{Topic: f.topic, NumPartitions: -1, ReplicationFactor: -1}
	for partition := range largePartitions {
		assignment := kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(partition)}
		for i := range rackCount {
			rack := inRack(holders, (partition+i)%rackCount)
			assignment.Replicas = append(assignment.Replicas, rack[partition/rackCount%len(rack)])
		}
		created.ReplicaAssignment = append(created.ReplicaAssignment, assignment)
	}
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = append(request.Topics, created)
	response, err := request.RequestWith(f.t.Context(), f.client)
	if err != nil || response.Topics[0].ErrorCode != 0 {
		f.t.Fatalf("create the topic: %v, %+v", err, response)
	}
	grown, err := kadm.NewClient(f.client).UpdatePartitions(f.t.Context(), int(f.width), f.topic)
	f.must(err)
	f.must(grown.Error())
}

// fillLargePartitions writes padded records as writer 0, so that the history audits them like any other.
func (f *fleet) fillLargePartitions() {
	padding := make([]byte, 512<<10)
	_, _ = rand.NewChaCha8([32]byte{}).Read(padding) // It never fails.
	cl := open(f.t, f.Bootstrap(), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedBytes(32<<20))
	defer cl.Close()
	for number := range int32(*largeGiB * (1 << 30) / largePartitions / float64(len(padding))) {
		for partition := range int32(largePartitions) {
			v := value{0, number}
			padded := bytes.Join([][]byte{[]byte(v.String()), padding}, []byte(" "))
			cl.Produce(f.t.Context(), &kgo.Record{Topic: f.topic, Partition: partition, Value: padded}, func(r *kgo.Record, err error) {
				if err != nil {
					f.problem("partition %d: %v failed: %v", partition, v, err)
					return
				}
				f.acknowledged(place{partition, r.Offset}, v)
			})
		}
	}
	f.must(cl.Flush(f.t.Context()))
}

// awaitBurst returns while a writer has records in flight.
func (f *fleet) awaitBurst() {
	before := f.total()
	sluicetest.Until(f.t, progressLimit, "an acknowledgement", func() bool { return f.total() > before })
}

// restartAll restarts the controllers one at a time, and then the brokers, several of a rack together.
func (f *fleet) restartAll(brokers []int32, together int) {
	batches := slices.Collect(slices.Chunk(f.controllers, 1))
	for rack := range rackCount {
		batches = slices.AppendSeq(batches, slices.Chunk(inRack(brokers, rack), together))
	}
	for _, batch := range batches {
		f.command(append([]string{"cluster", "can-stop", "--max-wait", "2m"}, arguments(batch)...)...)
		f.stop(batch...)
		f.start(batch...)
	}
}
