package memory

import (
	"errors"
	"math"
	"testing"
)

func TestShares_LeaveAQuarterOfTheMemory(t *testing.T) {
	for _, nodeBytes := range []int64{0, 1, 64 * mib, 100*mib + 1, 256 * mib, 4096 * mib, 1 << 40} {
		var sum int64
		names := map[string]bool{"": true}
		for s := range shareCount {
			if s.Of(nodeBytes) <= 0 || names[s.String()] {
				t.Errorf("share %d has %d of %d bytes and the name %q", s, s.Of(nodeBytes), nodeBytes, s)
			}
			names[s.String()] = true
			sum += s.Of(nodeBytes)
		}
		if sum > Assume(nodeBytes)/4*3 {
			t.Errorf("the shares of %d bytes add up to %d", nodeBytes, sum)
		}
	}
}

func TestLimit_IsTheLowestThatSomeoneElseSet(t *testing.T) {
	for _, test := range []struct{ available, cgroup, runtime, want int64 }{
		{8000, 0, math.MaxInt64, 8000},
		{8000, 0, 500, 500},
		{8000, 0, 9000, 8000},
		{0, 0, 500, 500},
		{0, 0, math.MaxInt64, 0},
		{1000, 1000, RuntimePart(1000), 1000},
		{1000, 1000, 500, 500},
	} {
		if got := limitOf(test.available, test.cgroup, test.runtime); got != test.want {
			t.Errorf("%+v: got %d", test, got)
		}
	}
}

func TestAccountant_ReportsPoolsAndTrackers(t *testing.T) {
	a := NewAccountant(256 * mib)
	a.Pool(Responses).Charge(7)
	a.Track(TieredCache, func() (int64, int64) { return 3, 5 })
	got := map[Share]Usage{}
	for u := range a.Usage {
		got[u.Share] = u
	}
	if len(got) != int(shareCount) || got[Responses] != (Usage{Responses, 7, 16 * mib, 0}) || got[TieredCache] != (Usage{TieredCache, 3, 5, 0}) {
		t.Errorf("got %v", got)
	}
}

func TestAccountant_LendsUnusedSharesToConnections(t *testing.T) {
	for _, test := range []struct{ othersMiB, wantMiB int64 }{{0, 128}, {64, 128}, {100, 92}, {200, 40}} {
		a := NewAccountant(256 * mib)
		a.Pool(Connections).Charge(100 * mib)
		a.Pool(Responses).Charge(test.othersMiB / 2 * mib)
		a.Track(TieredCache, func() (int64, int64) { return test.othersMiB / 2 * mib, 0 })
		if got := a.ConnectionRoom() / mib; got != test.wantMiB {
			t.Errorf("%+v: got %d MiB", test, got)
		}
	}
}

func TestAccountant_DividesWhatItLends(t *testing.T) {
	for _, test := range []struct{ node, connections, index, wantConnections, wantIndex int64 }{ // in MiB
		{256, 0, 0, 128, 64}, {256, 100, 8, 128, 36}, {256, 200, 0, 128, 8}, {256, 0, 64, 72, 64}, {8192, 0, 0, 4096, 512},
	} {
		a := NewAccountant(test.node * mib)
		a.Pool(Connections).Charge(test.connections * mib)
		a.Pool(QueueIndex).Charge(test.index * mib)
		if connections, index := a.ConnectionRoom()/mib, a.QueueIndexRoom()/mib; connections != test.wantConnections || index != test.wantIndex {
			t.Errorf("%+v: got %d and %d MiB", test, connections, index)
		}
	}
}

func TestRead_TreatsAnUnusableLimitAsUnknown(t *testing.T) {
	for _, test := range []struct {
		limit uint64
		err   error
		want  int64
	}{
		{500, nil, 500},
		{500, errors.ErrUnsupported, 0},
		{math.MaxInt64, nil, math.MaxInt64},
		{math.MaxInt64 + 1, nil, 0}, // would be negative
	} {
		if got := read(func() (uint64, error) { return test.limit, test.err }); got != test.want {
			t.Errorf("%+v: got %d", test, got)
		}
	}
}

func TestAssume_ReplacesAnUnknownOrTinyMemory(t *testing.T) {
	for nodeBytes, want := range map[int64]int64{0: 4096 * mib, 1: 64 * mib, 100 * mib: 100 * mib} {
		if got := Assume(nodeBytes); got != want {
			t.Errorf("Assume(%d) = %d, want %d", nodeBytes, got, want)
		}
	}
}

func TestAccountant_NilLimitsNothing(t *testing.T) {
	var a *Accountant
	a.Track(TieredCache, func() (int64, int64) { return 3, 5 })
	if p := a.Pool(Responses); p != nil {
		t.Errorf("a pool of %d bytes", p.Limit())
	}
}

func TestAccountant_UsageStopsWhenAsked(t *testing.T) {
	yielded := 0
	NewAccountant(256 * mib).Usage(func(Usage) bool {
		yielded++
		return false
	})
	if yielded != 1 {
		t.Errorf("%d shares were yielded", yielded)
	}
}
