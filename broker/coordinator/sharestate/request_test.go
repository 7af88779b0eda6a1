package sharestate

import (
	"errors"
	"math"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/protocol/logrecord"
)

// The group coordinator retries an initialization, and the first attempt arrives after deliveries.
func TestInitialize_LateDuplicateKeepsTheProgress(t *testing.T) {
	progress := []Batch{deliveredOnce(20, 29, acknowledged)}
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
		h := newHarness(t)
		h.do(Initialize, keyA, State{StateEpoch: 3, StartOffset: Unset})
		h.do(Write, keyA, State{StateEpoch: 3, StartOffset: 10, Batches: progress})
		h.do(Initialize, keyA, State{StateEpoch: c.stateEpoch, StartOffset: c.startOffset})
		if got := h.do(Summarize, keyA, State{}); got.StartOffset != c.wantStart || len(got.Batches) != c.wantBatches {
			t.Errorf("%s: start offset %d with %v", c.name, got.StartOffset, got.Batches)
		}
	}
}

func TestRead_FencesEarlierLeaders(t *testing.T) {
	h := newHarness(t)
	h.do(Initialize, keyA, State{})
	h.do(Read, keyA, State{LeaderEpoch: 4})
	h.do(Read, keyA, State{LeaderEpoch: 5})
	for _, op := range []Op{Read, Write} {
		if _, err := h.try(op, keyA, State{LeaderEpoch: 4, StartOffset: 10}); !errors.Is(err, kerr.FencedLeaderEpoch) {
			t.Errorf("operation %d of the old leader: %v", op, err)
		}
	}
	h.wantState(keyA, State{LeaderEpoch: 5})
	h.do(Write, keyA, State{LeaderEpoch: 5, StartOffset: 10})
	h.wantState(keyA, State{LeaderEpoch: 5, StartOffset: 10})
}

func TestDo_ChecksOnlyTheFieldsOfItsOperation(t *testing.T) {
	negative, uninitialized := Key{Group: "g", Topic: keyA.Topic, Partition: -1}, Key{Group: "other", Topic: keyA.Topic}
	invalid, fenced, unknown := kerr.InvalidRequest, kerr.FencedStateEpoch, kerr.UnknownTopicOrPartition
	type byOp [Summarize + 1]error
	for name, c := range map[string]struct {
		key   Key
		state State
		want  byOp
	}{
		"current epochs":        {keyA, State{StateEpoch: 3}, byOp{}},
		"later state epoch":     {keyA, State{StateEpoch: 4}, byOp{}},
		"earlier state epoch":   {keyA, State{StateEpoch: 2}, byOp{Initialize: fenced, Write: fenced}},
		"negative state epoch":  {keyA, State{StateEpoch: -1}, byOp{Initialize: invalid, Write: invalid}},
		"negative leader epoch": {keyA, State{StateEpoch: 3, LeaderEpoch: -1}, byOp{Read: invalid, Write: invalid}},
		"negative partition":    {negative, State{}, byOp{invalid, invalid, invalid, invalid, invalid}},
		"uninitialized":         {uninitialized, State{}, byOp{Read: invalid, Write: invalid}},
		"deleted topic":         {keyB, State{}, byOp{unknown, unknown, unknown, unknown, unknown}},
	} {
		for op, want := range c.want {
			h := newHarness(t)
			h.do(Initialize, keyA, State{StateEpoch: 3})
			h.do(Initialize, keyB, State{})
			h.deleted[keyB.Topic] = true
			logged := len(h.log)
			if _, err := h.try(Op(op), c.key, c.state); !errors.Is(err, want) {
				t.Errorf("%s, operation %d: %v, want %v", name, op, err, want)
			}
			if want != nil && len(h.log) > logged {
				t.Errorf("%s, operation %d: the refused request wrote a record", name, op)
			}
		}
	}
}

func TestDo_WritesOnlyChanges(t *testing.T) {
	h := newHarness(t)
	for i, step := range []struct {
		op          Op
		leaderEpoch int32
		wantRecords int
	}{
		{Summarize, 0, 0}, {Delete, 0, 0}, {Initialize, 0, 1}, {Initialize, 0, 0},
		{Read, 1, 1}, {Read, 1, 0}, {Summarize, 2, 0}, {Delete, 2, 1}, {Delete, 2, 0},
	} {
		logged := len(h.log)
		h.do(step.op, keyA, State{LeaderEpoch: step.leaderEpoch})
		if got := len(h.log) - logged; got != step.wantRecords {
			t.Errorf("step %d wrote %d records, want %d", i, got, step.wantRecords)
		}
	}
	h.wantState(keyA, State{StartOffset: Unset, Completed: -1})
}

func TestInitialize_CountsCompletedRecordsOnlyFromAStartOffset(t *testing.T) {
	h := newHarness(t)
	h.do(Initialize, keyA, State{StartOffset: Unset})
	h.wantState(keyA, State{StartOffset: Unset, Completed: -1})
	h.do(Initialize, keyB, State{StartOffset: 7})
	h.wantState(keyB, State{StartOffset: 7})
}

func TestInitialize_KeepsTheFenceAndAdvancesTheSnapshotEpoch(t *testing.T) {
	h := newHarness(t)
	h.do(Initialize, keyA, State{})
	h.do(Read, keyA, State{LeaderEpoch: 5})
	h.do(Initialize, keyA, State{StateEpoch: 1})
	if _, err := h.try(Read, keyA, State{LeaderEpoch: 4}); !errors.Is(err, kerr.FencedLeaderEpoch) {
		t.Errorf("a read by the old leader: %v", err)
	}
	if got := h.do(Summarize, keyA, State{}).SnapshotEpoch; got != 1 {
		t.Errorf("snapshot epoch %d", got)
	}
}

func TestWrite_ALateOneMovesNothingBackwards(t *testing.T) {
	h := newHarness(t)
	h.do(Initialize, keyA, State{})
	latest := State{StartOffset: 10, Completed: 2, Batches: []Batch{deliveredOnce(11, 12, acknowledged)}}
	h.do(Write, keyA, latest)
	h.do(Write, keyA, State{StartOffset: 10, Completed: 1, Batches: []Batch{deliveredOnce(11, 11, acknowledged)}})
	h.do(Write, keyA, State{StartOffset: 5, Completed: 3, Batches: []Batch{deliveredOnce(5, 12, available)}})
	latest.Batches = []Batch{deliveredOnce(10, 10, available), deliveredOnce(11, 12, acknowledged)}
	h.wantState(keyA, latest)
}

func TestWrite_TakesASnapshotAfterEnoughUpdates(t *testing.T) {
	h := newHarness(t)
	h.m.config.UpdatesPerSnapshot = 2
	h.do(Initialize, keyA, State{})
	const update, snapshot = logrecord.KeyShareUpdate, logrecord.KeyShareSnapshot
	for i, want := range []int16{update, update, snapshot, update, update, snapshot} {
		written := State{StartOffset: int64(i + 1)}
		h.do(Write, keyA, written)
		if got := h.log[len(h.log)-1].Type; got != want {
			t.Errorf("write %d has the record type %d, want %d", i, got, want)
		}
		h.wantState(keyA, written)
	}
}

// separateBatches returns n batches that do not merge, at the odd offsets.
func separateBatches(n int) (batches []Batch) {
	for i := range int64(n) {
		batches = append(batches, deliveredOnce(2*i+1, 2*i+1, archived))
	}
	return batches
}

func TestWrite_LimitsTheBatches(t *testing.T) {
	all, beyond := deliveredOnce(0, math.MaxInt32, available), deliveredOnce(math.MaxInt32, math.MaxInt32, available)
	for name, c := range map[string]struct {
		stored, written []Batch
		want            error
	}{
		"up to the limit":           {nil, separateBatches(maxBatches), nil},
		"one more":                  {separateBatches(maxBatches), []Batch{beyond}, kerr.InvalidRequest},
		"one that fills every gap":  {separateBatches(maxBatches / 2), []Batch{all}, kerr.InvalidRequest},
		"too many that would merge": {nil, make([]Batch, maxBatches+1), kerr.InvalidRequest},
	} {
		h := newHarness(t)
		h.do(Initialize, keyA, State{})
		h.do(Write, keyA, State{Batches: c.stored})
		if _, err := h.try(Write, keyA, State{Batches: c.written}); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
}
