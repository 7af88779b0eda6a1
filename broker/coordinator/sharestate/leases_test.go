package sharestate

import (
	"fmt"
	"testing"

	"sluice/protocol/logrecord"
)

func TestUpdated_KeepsALeaseUntilItsOutcomeIsSaved(t *testing.T) {
	lease := func(offset int64, deliveries int16, untilMs int64) Lease {
		return Lease{Offset: offset, Deliveries: deliveries, UntilMs: untilMs}
	}
	s := updated(State{}, &State{Leases: []Lease{lease(4, 1, 10), lease(0, 1, 10), lease(1, 1, 10), lease(2, 1, 10), lease(3, 2, 10)}})
	s = updated(s, &State{
		StartOffset: 1, Leases: []Lease{lease(4, 1, 30), lease(4, 1, 20)},
		Batches: []Batch{{First: 1, Last: 1, State: acknowledged, Deliveries: 1}, {First: 2, Last: 3, State: available, Deliveries: 1}},
	})
	if got, want := fmt.Sprint(s.Leases), "[{3 2 0 10} {4 1 0 20}]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestUpdated_FitsLeasesIntoOneRecordBatch(t *testing.T) {
	var update State
	for i := range int64(maxBatches - 1000) {
		update.Batches = append(update.Batches, Batch{First: 2 * i, Last: 2 * i, Deliveries: 1})
		update.Leases = append(update.Leases, Lease{Offset: 2*i + 1, Deliveries: 1})
	}
	s := updated(State{}, &update)
	r := logrecord.ShareRecord{Type: logrecord.KeyShareSnapshot, Value: &s}
	value, _ := r.AppendValue(nil)
	parsed, err := logrecord.ParseShareRecord(r.AppendKey(nil), value)
	if err != nil || len(value) > 1<<20 || len(s.Leases) == 0 || fmt.Sprint(parsed.Value.Leases) != fmt.Sprint(s.Leases) {
		t.Errorf("%d leases in %d bytes: %v", len(s.Leases), len(value), err)
	}
}

func TestUpdated_EndsALeaseOnlyByItsOwnRecord(t *testing.T) {
	for name, c := range map[string]struct {
		update     State
		wantLeases int
	}{
		"the start offset reaches it":       {State{StartOffset: 5}, 1},
		"a later record is finished":        {State{Batches: []Batch{deliveredOnce(6, 6, acknowledged)}}, 1},
		"an earlier delivery has succeeded": {State{Batches: []Batch{deliveredOnce(5, 5, acknowledged)}}, 0},
	} {
		s := updated(State{Leases: []Lease{{Offset: 5, Deliveries: 2}}}, &c.update)
		if len(s.Leases) != c.wantLeases {
			t.Errorf("%s: the leases are %v", name, s.Leases)
		}
	}
}
