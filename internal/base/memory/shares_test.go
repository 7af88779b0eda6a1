package memory

import (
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
