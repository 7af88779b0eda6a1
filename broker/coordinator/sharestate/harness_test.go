package sharestate

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"sluice/broker/coordinator/machine"
	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
)

// The states of a batch.
const available, acknowledged, archived = 0, 2, 4

var keyA, keyB = Key{Group: "g", Topic: uuid.UUID{0xa}}, Key{Group: "g", Topic: uuid.UUID{0xb}}

// A harness runs a machine as the runtime does: it logs and replays the records of each operation.
type harness struct {
	t       *testing.T
	m       *Machine
	nowMs   int64
	log     []logrecord.ShareRecord
	deleted map[uuid.UUID]bool // topics
}

func newHarness(t *testing.T) *harness {
	h := &harness{t: t, nowMs: 1_000_000, deleted: map[uuid.UUID]bool{}}
	config := Config{UpdatesPerSnapshot: 10, ColdSnapshotIntervalMs: 300, PruneIntervalMs: 1000}
	h.m = New(config, func(k Key) bool { return !h.deleted[k.Topic] })
	h.m.Loaded(h.nowMs)
	return h
}

func (h *harness) append(records ...machine.Record) {
	for _, r := range records {
		h.m.Replay(int64(len(h.log)), machine.NoProducer, r)
		h.log = append(h.log, r.(logrecord.ShareRecord))
	}
}

func (h *harness) try(op Op, key Key, s State) (State, error) {
	state, effects, err := h.m.Do(h.nowMs, Request{Op: op, Key: key, State: s})
	h.append(effects.Records...)
	return state, err
}

// do is try for a request that must succeed.
func (h *harness) do(op Op, key Key, s State) State {
	h.t.Helper()
	state, err := h.try(op, key, s)
	if err != nil {
		h.t.Fatal(err)
	}
	return state
}

// wantState compares a share partition's state, apart from the epoch and the times of its snapshot.
func (h *harness) wantState(key Key, want State) {
	h.t.Helper()
	ignored := cmpopts.IgnoreFields(State{}, "SnapshotEpoch", "CreatedMs", "WrittenMs")
	if diff := cmp.Diff(want, h.do(Summarize, key, State{}), ignored, cmpopts.EquateEmpty()); diff != "" {
		h.t.Fatalf("the state (-want +got):\n%s", diff)
	}
}

// deliveredOnce returns a batch from first to last, inclusive.
func deliveredOnce(first, last int64, state int8) Batch {
	return Batch{First: first, Last: last, State: state, Deliveries: 1}
}
