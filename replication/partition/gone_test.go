package partition

import (
	"testing"

	"sluice/replication/isr"
)

// The controller may keep the replica that leaves the ISR eligible, so the leader must not commit alone
// before the metadata says otherwise.
func TestGone_HoldsOnlyForTheEpochOfItsMetadata(t *testing.T) {
	gone := []BrokerID{3}
	s := NewState(1, 0, 0, 0)
	s.Register(Registration{Replicas: []BrokerID{1, 2, 3}, ISR: []BrokerID{1, 2}, Leader: 1, Gone: gone}, 0, 0)
	s.Decided(s.ProposeShrink(10, 60_000, 1000, 1), Taken, []BrokerID{1}, 0, 1)
	for _, step := range []struct {
		epoch   Epoch
		refuses bool
	}{{0, true}, {1, false}} {
		s.SetGone(gone, step.epoch)
		if got := s.UnderMinimum(isr.Unset); got != step.refuses {
			t.Errorf("with the metadata of epoch %d, it refuses writes: %v", step.epoch, got)
		}
	}
}

// A proposal that changes nothing keeps the epoch, so no new metadata would restore the list.
func TestGone_OutlastsAResponseInTheSameEpoch(t *testing.T) {
	s := NewState(1, 0, 0, 0)
	s.Register(Registration{Replicas: []BrokerID{1, 2, 3}, ISR: []BrokerID{1}, Leader: 1, Gone: []BrokerID{3}}, 0, 0)
	if !s.Decided(s.ProposeRecovered(1), Taken, []BrokerID{1}, 0, 0) || s.UnderMinimum(isr.Unset) {
		t.Errorf("it refuses writes, or has ignored the response: %+v", s.Registration())
	}
}
