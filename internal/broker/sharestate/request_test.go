package sharestate

import (
	"testing"

	"sluice/broker/coordinator/machine"
	"sluice/protocol/logrecord"
)

// The group coordinator retries an initialization, and the first attempt arrives after deliveries.
func TestInitialize_LateDuplicateKeepsTheProgress(t *testing.T) {
	acknowledged := []logrecord.ShareBatch{{First: 20, Last: 29, State: 2, Deliveries: 1}}
	for _, c := range []struct {
		name        string
		stateEpoch  int32
		startOffset int64
		wantStart   int64
		wantBatches int
	}{
		{"without a start offset", 3, Unset, 10, 1},
		{"with the same start offset", 3, 10, 10, 1},
		{"a reset by a coordinator that keeps the epoch", 3, 5, 5, 0},
		{"a reset to the same start offset", 4, 10, 10, 0},
		{"a reset without a start offset", 4, Unset, Unset, 0},
	} {
		m := New(Config{UpdatesPerSnapshot: 10}, func(Key) bool { return true })
		do := func(op Op, s State) State {
			state, effects, err := m.Do(1, Request{Op: op, Key: Key{Group: "g"}, State: s})
			if err != nil {
				t.Fatal(err)
			}
			for _, r := range effects.Records {
				m.Replay(m.endOffset, machine.NoProducer, r)
			}
			return state
		}
		do(Initialize, State{StateEpoch: 3, StartOffset: Unset})
		do(Write, State{StateEpoch: 3, StartOffset: 10, Batches: acknowledged})
		do(Initialize, State{StateEpoch: c.stateEpoch, StartOffset: c.startOffset})
		if got := do(Summarize, State{}); got.StartOffset != c.wantStart || len(got.Batches) != c.wantBatches {
			t.Errorf("%s: start offset %d with %v", c.name, got.StartOffset, got.Batches)
		}
	}
}
