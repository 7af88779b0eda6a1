package produce

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/protocol/record"
	"sluice/storage/producer"
)

func keyOfProducer(id int) sequenceKey {
	return sequenceKey{producer: record.ProducerID(id)}
}

func TestRefusedBatches_KeepsTheNewestWithinItsLimit(t *testing.T) {
	var r refusedBatches
	const producers = 2*maxRefusals + 1
	for id := range producers {
		r.add(keyOfProducer(id), 0, nil, 0)
	}
	for id := range producers {
		if _, kept := r.get(keyOfProducer(id)); kept != (id >= maxRefusals) {
			t.Fatalf("producer %d of %d: kept is %v", id, producers, kept)
		}
	}
}

func TestRefusedBatches_ForgetsAllAfterAQuietPeriod(t *testing.T) {
	for pauseMs, want := range map[int64]bool{refusalMemoryMs - 1: true, refusalMemoryMs: false} {
		var r refusedBatches
		r.add(keyOfProducer(1), 0, nil, 0)
		r.add(keyOfProducer(2), 0, nil, pauseMs)
		if _, kept := r.get(keyOfProducer(1)); kept != want {
			t.Errorf("after %d ms: kept is %v", pauseMs, kept)
		}
	}
}

// The batch with sequence 0 waits for its retry. Only the return of the first batch that was held back
// shows that the producer has given it up.
func TestRefusedBatches_HoldsBackAllButTheFirstThatOvertook(t *testing.T) {
	var r refusedBatches
	key := keyOfProducer(1)
	r.add(key, 0, kerr.NotLeaderForPartition, 0)
	r.add(key, 1, kerr.NotLeaderForPartition, 0)
	r.add(key, 2, producer.ErrOvertakes, 0)
	r.add(key, 3, producer.ErrOvertakes, 0)
	refused, _ := r.get(key)
	if refused.precedes(2) || !refused.precedes(3) {
		t.Errorf("the refusal is %+v", refused)
	}
}
