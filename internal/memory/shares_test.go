package memory

import (
	"errors"
	"math"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestShares_OfAnEmptyNode(t *testing.T) {
	names := map[string]bool{"": true}
	for s := range shareCount {
		if s.Of(1) <= 0 || names[s.String()] {
			t.Errorf("share %d has %d bytes and the name %q", s, s.Of(1), s)
		}
		names[s.String()] = true
	}
	for s, wantMiB := range map[Share]int64{Partitions: 84, Connections: 180, GroupMembers: 90, Requests: 96, QueueCache: 32, ControllerRequests: 16} {
		if got := s.Of(384 * mib); got != wantMiB*mib {
			t.Errorf("%s: %d bytes", s, got)
		}
	}
}

func TestLargestRequest_IsKafkasLimitFrom240MiB(t *testing.T) {
	for nodeMiB, wantMiB := range map[int64]int64{236: 59, 240: 100, 4096: 100} {
		if got := LargestRequest(nodeMiB * mib); got != wantMiB*mib {
			t.Errorf("with %d MiB: %d bytes, want %d MiB", nodeMiB, got, wantMiB)
		}
	}
}

func TestMembersLimit_FallsWithTheSubscriptionToSevenEighths(t *testing.T) {
	for subscriptionBytes, wantMiB := range map[int64]int64{
		0: 16, LargeSubscriptionBytes / 2: 15, LargeSubscriptionBytes: 14, 100 * LargeSubscriptionBytes: 14,
	} {
		if got := MembersLimit(16*mib, subscriptionBytes); got != wantMiB*mib {
			t.Errorf("for a subscription of %d bytes: %d bytes, want %d MiB", subscriptionBytes, got, wantMiB)
		}
	}
}

func TestLimit_IsTheLowestThatSomeoneElseSet(t *testing.T) {
	for _, test := range []struct{ available, cgroup, runtime, want int64 }{
		{8000, 0, math.MaxInt64, 8000},
		{8000, 0, 500, 500},
		{8000, 0, 9000, 8000},
		{0, 0, 500, 500},
		{1000, 1000, 0, 1000},
		{0, 0, math.MaxInt64, 0},
		{1000, 1000, RuntimePart(1000), 1000},
		{1000, 1000, 500, 500},
	} {
		if got := limitOf(test.available, test.cgroup, test.runtime); got != test.want {
			t.Errorf("%+v: got %d", test, got)
		}
	}
}

func TestAccountant_ReportsItsPools(t *testing.T) {
	a := NewAccountant(256 * mib)
	a.Pool(Responses).Charge(7)
	got := map[Share]Usage{}
	for u := range a.Usage {
		got[u.Share] = u
	}
	if len(got) != int(shareCount) || got[Responses] != (Usage{Responses, 7, 64 * mib, 0}) {
		t.Errorf("got %v", got)
	}
}

func TestAccountant_AShareYieldsToItsOwnAndEarlierRanks(t *testing.T) {
	for _, test := range []struct {
		share, other      Share
		otherMiB, wantMiB int64
	}{
		{Partitions, Schemas, 64, 24}, {Partitions, Connections, 100, 84},
		{Connections, Partitions, 64, 52}, {Connections, QueueIndex, 88, 180}, {QueueIndex, Partitions, 64, 64},
		{QueueIndex, Connections, 198, 30}, {QueueIndex, Responses, 90, 96},
		{Requests, Connections, 198, 30}, {Requests, Responses, 90, 66}, {Requests, SchemaCache, 90, 96},
		{TieredCache, Requests, 90, 66}, {TieredCache, SchemaCache, 90, 66}, {TieredCache, Connections, 1000, 12},
		{ControllerRequests, Connections, 1000, 16}, {Requests, ControllerRequests, 90, 96},
	} {
		a := NewAccountant(384 * mib)
		a.Pool(test.share).TryReserve(50 * mib)
		a.Pool(test.other).Set(1)
		a.Pool(test.other).Set(test.otherMiB * mib)
		if got := a.Pool(test.share).Limit(); got != test.wantMiB*mib {
			t.Errorf("%+v: got %d bytes", test, got)
		}
	}
}

func TestAccountant_AConfigOverridesTheRule(t *testing.T) {
	a := NewAccountant(256 * mib)
	p := a.Pool(Connections)
	p.Charge(1)
	p.Claim(200*mib, func() {})
	for _, step := range []struct{ fixedMiB, wantMiB, waiting int64 }{{5, 5, 1}, {0, 84, 1}, {500, 500, 0}} {
		p.SetLimit(step.fixedMiB * mib)
		if got := a.Pool(Connections).Limit(); got != step.wantMiB*mib || p.Waiting() != int(step.waiting) {
			t.Errorf("%+v: got %d bytes, and %d claims wait", step, got, p.Waiting())
		}
	}
}

func TestAccountant_AsksACacheToShrinkOnceAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := NewAccountant(384 * mib)
		var calls atomic.Int64
		proceed := make(chan struct{})
		a.Pool(TieredCache).OnPressure(func() {
			calls.Add(1)
			<-proceed
		})
		a.Pool(TieredCache).Set(66 * mib)
		grow := func(bytes, wantCalls int64) {
			t.Helper()
			synctest.Wait()
			a.Pool(Requests).Charge(bytes)
			synctest.Wait()
			if calls.Load() != wantCalls {
				t.Errorf("%d calls, want %d", calls.Load(), wantCalls)
			}
		}
		grow(90*mib, 0)
		grow(100, 0)
		grow(mib, 1)
		grow(mib, 1)
		close(proceed)
		grow(mib, 2)
	})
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

func TestAccountant_ASoftLimitLowersNoShareOfStoredData(t *testing.T) {
	a := NewSoftAccountant(64*mib, 384*mib)
	for share, wantMiB := range map[Share]int64{Partitions: 84, Schemas: 84, Connections: 32, Requests: 16} {
		if got := a.Pool(share).Limit(); got != wantMiB*mib {
			t.Errorf("%s may hold %d bytes, want %d MiB", share, got, wantMiB)
		}
	}
	a.Pool(Partitions).Charge(200 * mib)
	if got := a.Pool(Requests).Limit(); got != 2*mib {
		t.Errorf("beside partitions above the soft limit, requests may hold %d bytes", got)
	}
	if got := NewSoftAccountant(3*assumedBytes, 0).Pool(Partitions).Limit(); got != Partitions.Of(3*assumedBytes) {
		t.Errorf("with only a soft limit known, partitions may hold %d bytes", got)
	}
}

func TestShares_IDsLeaveRoomForConnections(t *testing.T) {
	for _, share := range []Share{Groups, Transactions} {
		for _, nodeMiB := range []int64{64, 128, 256, 1024, 65536} {
			nodeBytes := nodeMiB * mib
			a := NewAccountant(nodeBytes)
			a.Pool(share).Set(a.Pool(share).Limit())
			connections := a.Pool(Connections).Limit()
			sum := 2*a.Pool(share).Used() + connections + nodeBytes/8 + LargestRequest(nodeBytes) + JournalBytes
			if connections != nodeBytes/8 || sum > nodeBytes {
				t.Errorf("%d MiB full of %s have %d MiB for connections, and admit %d MiB", nodeMiB, share, connections/mib, sum/mib)
			}
		}
	}
}

func TestShares_AddUpToTheMemory(t *testing.T) {
	for _, nodeMiB := range []int64{64, 128, 239, 240, 256, 512, 1024, 65536} {
		for eighths := range int64(9) { // of the partitions that the node admits
			nodeBytes := nodeMiB * mib
			a := NewAccountant(nodeBytes)
			a.Pool(Partitions).Set(a.Pool(Partitions).Limit() / 8 * eighths)
			sum := 2*a.Pool(Partitions).Used() + a.Pool(Connections).Limit() + nodeBytes/8 + LargestRequest(nodeBytes) + JournalBytes
			if sum > nodeBytes/8*7 {
				t.Errorf("%d MiB with %d/8 of its partitions admits %d MiB", nodeMiB, eighths, sum/mib)
			}
		}
	}
	if partitions := Partitions.Of(256*mib) / ReplicaBytes; partitions < 14_000 {
		t.Errorf("the smallest recommended node holds only %d partitions", partitions)
	}
}
