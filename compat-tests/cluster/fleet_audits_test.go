package cluster

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/compat-tests/sluicetest"
	"sluice/protocol/logrecord"
	"sluice/protocol/record"
)

type topicPartition struct {
	topic     string
	partition int32
}

// A placement has each partition's replicas, of which the first is the preferred leader.
type placement map[topicPartition][]int32

// addedSince returns the partition of each replica that is new. It leaves out new partitions.
func (p placement) addedSince(before placement) (added []topicPartition) {
	for name, old := range before {
		for _, id := range p[name] {
			if !slices.Contains(old, id) {
				added = append(added, name)
			}
		}
	}
	return added
}

// describe returns the placement, and names a partition that lacks a leader or whose ISR is not the
// replicas on running brokers.
func (f *fleet) describe(ctx context.Context) (_ placement, unsettled error) {
	response, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, f.client)
	if err != nil {
		return nil, err
	}
	found := placement{}
	for _, topic := range response.Topics {
		for _, p := range topic.Partitions {
			name := topicPartition{*topic.Topic, p.Partition}
			found[name] = p.Replicas
			if p.Leader < 0 || !slices.Equal(slices.Sorted(slices.Values(p.ISR)), slices.Sorted(slices.Values(f.running(p.Replicas)))) {
				unsettled = fmt.Errorf("%v: leader %d, replicas %v, in sync %v", name, p.Leader, p.Replicas, p.ISR)
			}
		}
	}
	return found, unsettled
}

// awaitSettled waits until each partition has a leader, and its ISR is the replicas on running brokers.
func (f *fleet) awaitSettled() (found placement) {
	f.t.Helper()
	sluicetest.Eventually(f.t, stepLimit, func(ctx context.Context) (err error) {
		if found, err = f.describe(ctx); err != nil {
			time.Sleep(200 * time.Millisecond) // The responses are large, and the brokers need the CPU.
		}
		return err
	})
	return found
}

// requireRest checks that the balancer changes nothing in three rounds, and that it has left the
// replicas on the given brokers only, in separate racks, and even in number and bytes.
func (f *fleet) requireRest(brokers []int32) placement {
	f.t.Helper()
	rested := f.awaitSettled()
	time.Sleep(3 * balanceInterval)
	if later := f.awaitSettled(); !maps.EqualFunc(rested, later, slices.Equal) {
		f.t.Fatalf("the balancer has not come to rest: it has moved %v, or changed preferred leaders", later.addedSince(rested))
	}
	for name, replicas := range rested {
		for rack := range rackCount {
			if len(inRack(replicas, rack)) != 1 {
				f.t.Fatalf("%v is on the brokers %v, and not once in each rack", name, replicas)
			}
		}
	}
	dirs, err := kadm.NewClient(f.client).DescribeAllLogDirs(f.t.Context(), nil)
	f.must(err)
	counts := map[int32]int64{}
	for _, replicas := range rested {
		for _, id := range replicas {
			if !slices.Contains(brokers, id) {
				f.t.Fatalf("broker %d still has a replica", id)
			}
			counts[id]++
		}
	}
	// Each rack holds a third of everything, so only the brokers of one rack can be even.
	for rack := range rackCount {
		var replicas, sizes []int64
		for _, id := range inRack(brokers, rack) {
			replicas, sizes = append(replicas, counts[id]), append(sizes, dirs[id].Size())
		}
		f.t.Logf("rack %d: %d to %d replicas, %d to %d MiB", rack, slices.Min(replicas), slices.Max(replicas), slices.Min(sizes)>>20, slices.Max(sizes)>>20)
		tolerance := max(1, int64(rackCount*len(rested)/len(brokers)/10))
		if slices.Max(replicas)-slices.Min(replicas) > tolerance || slices.Max(sizes)-slices.Min(sizes) > 1<<30 {
			f.t.Errorf("rack %d is uneven: its brokers have %v replicas, and %v bytes", rack, replicas, sizes)
		}
	}
	return rested
}

// requireNoOtherFencing checks that the metadata log fences each broker exactly as often as the test
// has stopped it. Polling the brokers' states could miss a short fencing.
func (f *fleet) requireNoOtherFencing() {
	f.t.Helper()
	log, err := wholeLog(filepath.Join(f.hosts[f.activeController()-1].Metadata, "data", "__cluster_metadata-0"))
	f.must(err)
	fencings := map[int32]int{}
	for {
		batch, rest, err := record.Split(log)
		if err != nil { // The log ends here, perhaps in a batch that the controller is writing.
			break
		}
		log = rest
		if batch.IsControl() {
			continue
		}
		for r, err := range batch.Records(record.DefaultMaxDecompressedBytes) {
			f.must(err)
			parsed, err := logrecord.ParseCluster(r.Value)
			f.must(err)
			if change, ok := parsed.(*logrecord.BrokerRegistrationChangeRecord); ok && change.Fenced == 1 {
				fencings[change.BrokerID]++
			}
		}
	}
	for _, id := range f.brokers {
		if fencings[id] != f.stops[id] {
			f.t.Errorf("broker %d was stopped %d times, and fenced %d times", id, f.stops[id], fencings[id])
			f.logFencings(id)
			f.stops[id] = fencings[id] // so that later steps do not report it again
		}
	}
}

// logFencings shows the controllers' reasons. The output at the end of the test has only their last lines.
func (f *fleet) logFencings(broker int32) {
	for _, id := range f.controllers {
		for line := range strings.Lines(f.node(id).Output()) {
			if strings.Contains(line, "fenc") && strings.Contains(line, fmt.Sprintf(`"broker": %d,`, broker)) {
				f.t.Logf("controller %d: %s", id, line)
			}
		}
	}
}
