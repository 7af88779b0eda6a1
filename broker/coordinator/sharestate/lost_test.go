package sharestate

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/logrecord"
)

// write is a Write by the leader of an epoch. Its records pass through their encoding.
func (h *harness) write(leaderEpoch int32, lostFrom *int64, s State) {
	h.t.Helper()
	s.LeaderEpoch = leaderEpoch
	_, effects, err := h.m.Do(h.nowMs, Request{Op: Write, Key: keyA, State: s, LostFrom: lostFrom})
	if err != nil || len(effects.Records) != 1 {
		h.t.Fatalf("%d records, %v", len(effects.Records), err)
	}
	value, _ := effects.Records[0].AppendValue(nil)
	parsed, err := logrecord.ParseShareRecord(effects.Records[0].AppendKey(nil), value)
	if err != nil {
		h.t.Fatal(err)
	}
	h.append(parsed)
}

func TestWrite_AfterALoss(t *testing.T) {
	before := State{StartOffset: 20, Completed: 5, Batches: []Batch{deliveredOnce(22, 26, acknowledged)}, Leases: []Lease{{Offset: 21, Deliveries: 1}, {Offset: 30, Deliveries: 1}}}
	inEpoch := func(s State, leaderEpoch int32, logEpoch *int32) State {
		s.LeaderEpoch = leaderEpoch
		s.LogEpoch = logEpoch
		return s
	}
	start := func(t *testing.T, lostFrom *int64) *harness {
		h := newHarness(t)
		h.do(Initialize, keyA, State{})
		h.do(Read, keyA, State{LeaderEpoch: 3})
		h.write(3, lostFrom, before)
		h.do(Read, keyA, State{LeaderEpoch: 5})
		return h
	}
	nothing := new(int64(NothingLost))

	t.Run("a read keeps the evidence", func(t *testing.T) {
		h := start(t, nothing)
		_, effects, err := h.m.Do(h.nowMs, Request{Op: Read, Key: keyA, LeaderEpoch: 5, LostFrom: new(int64(10))})
		if err != nil || len(effects.Records) != 0 {
			t.Errorf("%d records, %v", len(effects.Records), err)
		}
		h.wantState(keyA, inEpoch(before, 5, new(int32(3))))
	})
	t.Run("the first write cuts the state, and a later one does not", func(t *testing.T) {
		h := start(t, nothing)
		h.write(5, new(int64(10)), State{StartOffset: 12})
		h.write(5, new(int64(10)), State{StartOffset: 11})
		h.wantState(keyA, inEpoch(State{StartOffset: 12}, 5, new(int32(5))))
	})
	t.Run("the state of surviving records stays", func(t *testing.T) {
		h := start(t, nothing)
		h.write(5, new(int64(24)), State{StartOffset: 20})
		want := State{StartOffset: 20, Completed: 2, Batches: []Batch{deliveredOnce(22, 23, acknowledged)}, Leases: before.Leases[:1]}
		h.wantState(keyA, inEpoch(want, 5, new(int32(5))))
	})
	t.Run("a first write that finds no lost record needs no snapshot", func(t *testing.T) {
		h := start(t, nothing)
		h.write(5, new(int64(31)), State{StartOffset: 20})
		if got := h.log[len(h.log)-1].Type; got != logrecord.KeyShareUpdate {
			t.Errorf("the record has the type %d", got)
		}
		h.wantState(keyA, inEpoch(before, 5, new(int32(5))))
	})
	t.Run("a state that an earlier release has written is not cut", func(t *testing.T) {
		h := start(t, nil)
		h.write(5, new(int64(10)), State{StartOffset: 12})
		h.wantState(keyA, inEpoch(before, 5, new(int32(5))))
	})
	t.Run("a write of an earlier release or a mirror clears the epoch", func(t *testing.T) {
		h := start(t, nothing)
		h.write(5, nil, State{StartOffset: 20})
		h.wantState(keyA, inEpoch(before, 5, nil))
	})
	t.Run("a reset clears it", func(t *testing.T) {
		h := start(t, nothing)
		h.do(Initialize, keyA, State{StateEpoch: 1, StartOffset: 99})
		h.wantState(keyA, State{StateEpoch: 1, StartOffset: 99})
	})
}

func TestReaches(t *testing.T) {
	for name, s := range map[string]State{
		"the start offset": {StartOffset: 11},
		"a batch":          {Batches: []Batch{deliveredOnce(5, 10, available)}},
		"a lease":          {Leases: []Lease{{Offset: 10}}},
	} {
		if !Reaches(s, 10) || Reaches(s, 11) || Reaches(Cut(s, 10), 10) {
			t.Errorf("%s names offset 10 and no later one, until it is cut there", name)
		}
	}
}

func TestCut_CountsTheFinishedRecordsThatStay(t *testing.T) {
	kept := []Batch{deliveredOnce(0, 0, acknowledged), deliveredOnce(1, 2, archived), deliveredOnce(3, 9, available)}
	cut := Cut(State{Batches: append(slices.Clone(kept), deliveredOnce(10, 11, acknowledged))}, 10)
	if !slices.Equal(cut.Batches, kept) || cut.Completed != 3 {
		t.Errorf("got %+v", cut)
	}
}

func TestLogTag_ReadsBackAsItWasPut(t *testing.T) {
	var none, epoch, offset kmsg.Tags
	PutLogEpoch(&none, nil)
	PutLostFrom(&none, nil)
	PutLogEpoch(&epoch, new(int32(0)))
	PutLostFrom(&offset, new(int64(7)))
	if none.Len() != 0 || *GetLogEpoch(&epoch) != 0 || *GetLostFrom(&offset) != 7 {
		t.Error("a value has changed")
	}
}

func TestLogTag_IgnoresAMalformedField(t *testing.T) {
	var tags kmsg.Tags
	tags.Set(logTag+1, make([]byte, 8))
	for _, value := range [][]byte{nil, {1}, {0xff, 0, 0, 0, 0, 0, 0, 0}} {
		tags.Set(logTag, value)
		if GetLogEpoch(&tags) != nil || GetLostFrom(&tags) != nil {
			t.Errorf("%x is read", value)
		}
	}
}
