package replay

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/records/pipeline"
)

// A copy, resumed at any point, either stops or leaves each key's records in order, and the newest where
// the key's producer writes next unless it warns. It never stops if it can keep the partitions, or if no
// key is in two.
func TestRouterKeepsKeysOrRefuses(t *testing.T) {
	random := rand.New(rand.NewPCG(7, 8))
	outcomes, warnings := map[error]int{}, 0
	for range 1000 {
		producer := pipeline.Partitioners()[random.IntN(3)]
		source, target, growth := 2+random.IntN(3), 1+random.IntN(4), random.IntN(2)
		logs, newest := make([][]*kgo.Record, source), map[string]int64{}
		for age := range 200 { // Offset orders the records of all partitions
			key, partitions := fmt.Sprint("k", random.IntN(60)), source
			if age < 100 {
				partitions -= growth
			}
			p := producer.Of([]byte(key), partitions)
			logs[p] = append(logs[p], &kgo.Record{Key: []byte(key), Partition: p, Offset: int64(age)})
			if age >= 100 {
				newest[key] = int64(age)
			}
		}
		job, state := Job{Partitioner: []pipeline.Partitioner{"", producer}[random.IntN(2)]}, &State{Ranges: make([]Range, source)}
		var copied []*kgo.Record
		recall := func(visit func(*kgo.Record)) error {
			for _, record := range copied {
				visit(record)
			}
			return nil
		}
		var r *router
		var err error
		last := map[string]int64{} // by key and target partition
		for _, p := range random.Perm(source) {
			for _, record := range logs[p] {
				if err == nil && (r == nil || random.IntN(30) == 0) {
					r, err = newRouter(job, state, source, target, recall)
				}
				var partition int32
				if err == nil {
					partition, err = r.route(record, record.Key)
				}
				if err != nil {
					break
				}
				state.Copied++
				copied = append(copied, record)
				at := fmt.Sprint(string(record.Key), " ", partition)
				if record.Offset < last[at] {
					t.Fatalf("%s: record %d lands behind %d", at, record.Offset, last[at])
				}
				last[at] = record.Offset
			}
		}
		for key, age := range newest {
			if home := producer.Of([]byte(key), target); err == nil && !r.doubtsJava() && last[fmt.Sprint(key, " ", home)] != age {
				t.Fatalf("%s by %s from %d to %d partitions: its newest record is not in %d", key, producer, source, target, home)
			}
		}
		known := growth == 0 && (cmp.Or(job.Partitioner, pipeline.Java) == producer || target == 1)
		if r.doubtsJava() {
			warnings++
		}
		if known && r.doubtsJava() {
			t.Fatalf("%s from %d to %d partitions: a needless warning", producer, source, target)
		}
		if err != nil && (growth == 0 || source == target && job.Partitioner == "") {
			t.Fatalf("%s from %d to %d partitions: %v", producer, source, target, err)
		}
		outcomes[cmp.Or(errors.Unwrap(err), err)]++
	}
	if min(outcomes[nil], outcomes[ErrKeyOrder], warnings) < 50 {
		t.Errorf("too few copies, refusals or warnings: %v, %d", outcomes, warnings)
	}
}

func TestRouterContinuesAsTheCopyBegan(t *testing.T) {
	record := &kgo.Record{Key: []byte("sku1"), Partition: pipeline.Java.Of([]byte("sku1"), 6)}
	// A state without the fields of the router is from a release that always hashed keys as Java does.
	if r, err := newRouter(Job{}, &State{Copied: 1}, 6, 6, nil); err != nil || !r.assumesJava() {
		t.Errorf("an earlier release's copy does not go on hashing (%v)", err)
	}
	for _, state := range []State{{Copied: 1}, {Copied: 1, KeepsPartitions: true}, {Copied: 1, Partitioner: pipeline.Librdkafka}} {
		if _, err := newRouter(Job{Partitioner: pipeline.Sarama}, &state, 6, 6, nil); !errors.Is(err, ErrOtherPartitioner) {
			t.Errorf("%+v: %v", state, err)
		}
	}
	// A key with a new schema ID goes where its producer in the target's cluster will put it.
	r, _ := newRouter(Job{}, &State{}, 6, 6, nil)
	for _, key := range []string{"a", "b", "c"} {
		record.Key = []byte(key)
		if got, err := r.route(record, []byte("sku1")); err != nil || got != pipeline.Java.Of(record.Key, 6) {
			t.Errorf("the changed key %s goes to partition %d (%v)", key, got, err)
		}
	}
}
