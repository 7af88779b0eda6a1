package partition

import "testing"

// returned is a trio whose broker 3 has been out of the ISR as away, and has missed 1,000 records.
func returned(t *testing.T, away Member) *trio {
	r := newTrio(t)
	r.fetchAt(3, 0, 30)
	r.Register(Registration{Replicas: []BrokerID{1, 2, 3}, ISR: []BrokerID{1, 2}, Leader: 1, Epoch: 1}, r.end, r.nowMs)
	r.AdvanceHighWatermark(r.end, slowMinimum, r.nowMs, slowLagMs, func(BrokerID) (Member, bool) { return away, true })
	r.end += 1000
	r.fetch(2)
	r.nowMs += 5000
	r.fetchAt(3, 0, AnyBrokerEpoch)
	return r
}

func TestReturningFollower_HoldsNoWriteWhileItCatchesUp(t *testing.T) {
	for name, away := range map[string]Member{"fenced": {Epoch: 30}, "restarted": {Epoch: 31, Serves: true}} {
		r := returned(t, away)
		for offset := int64(0); offset < 1000; offset += 100 {
			r.end++
			r.fetchAt(3, offset, AnyBrokerEpoch)
			r.fetch(2)
			if r.HighWatermark() != r.end {
				t.Fatalf("%s, at offset %d: %d of %d records are committed", name, offset, r.HighWatermark(), r.end)
			}
		}
	}
}

// Broker 2 is always first, and broker 3 never fetches at the log end offset.
func TestReturningFollower_JoinsUnderASteadyLoad(t *testing.T) {
	r := returned(t, Member{Epoch: 30})
	for range 3 {
		received := r.end
		r.end += 10
		r.fetch(2)
		r.fetchAt(3, received, AnyBrokerEpoch)
	}
	if !r.InSync(3) {
		t.Error("it trails the high watermark for ever")
	}
}
