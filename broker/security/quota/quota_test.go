package quota

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice/broker/config"
	"sluice/internal/clock"
	"sluice/protocol/logrecord"
	"sluice/replication/metadata"
)

type fakeClock struct {
	clock.Clock
	now time.Duration
}

func (c *fakeClock) Elapsed() time.Duration { return c.now }

// rule builds a quota for an entity such as "user=alice client-id"; a bare type is its default.
func rule(entity string, kind Kind, limit float64) *metadata.ClientQuota {
	q := &metadata.ClientQuota{Values: map[string]float64{keys[kind]: limit}}
	for field := range strings.FieldsSeq(entity) {
		entityType, name, named := strings.Cut(field, "=")
		part := logrecord.QuotaEntity{EntityType: entityType}
		if named {
			part.EntityName = &name
		}
		q.Entity = append(q.Entity, part)
	}
	return q
}

func enforcing(rules ...*metadata.ClientQuota) (*Enforcer, *fakeClock) {
	c := &fakeClock{}
	e, _ := New(config.QuotaSettings{Windows: 11, WindowSeconds: 1, ControllerWindows: 10, ControllerWindowSeconds: 1}, c)
	e.Apply(slices.Values(rules))
	return e, c
}

func userQuota(kind Kind, limit float64) (Quota, *fakeClock) {
	e, c := enforcing(rule("user", kind, limit))
	q, _ := e.Find(kind, "u", "c")
	return q, c
}

func TestFind_Precedence(t *testing.T) {
	levels := []string{"user=u client-id=c", "user=u client-id", "user=u", "user client-id=c", "user client-id", "user", "client-id=c", "client-id"}
	for set := 1; set < 1<<len(levels); set++ {
		rules := []*metadata.ClientQuota{rule("user=other", Produce, 99), rule(levels[0], Fetch, 99)}
		var first int
		for i, level := range slices.Backward(levels) {
			if set&(1<<i) != 0 {
				first, rules = i, append(rules, rule(level, Produce, float64(i+1)))
			}
		}
		e, _ := enforcing(rules...)
		q, _ := e.Find(Produce, "u", "c")
		if want := levels[first]; q.limit != float64(first+1) ||
			(q.group.user == "u") != strings.Contains(want, "user") || (q.group.clientID == "c") != strings.Contains(want, "client-id") {
			t.Errorf("rules %08b: got %+v, want %s", set, q.match, want)
		}
	}
}

func TestFind_NoQuotaCostsNothing(t *testing.T) {
	e, _ := enforcing(rule("client-id", Produce, 1), rule("user", Fetch, math.NaN()))
	allocations := testing.AllocsPerRun(10, func() {
		for kind := range kinds {
			if _, found := e.Find(kind, "u", ""); found || e.ThrottleIP("127.0.0.1") != 0 {
				t.Errorf("%s applies", keys[kind])
			}
		}
	})
	if sensors := slices.Collect(e.Metrics); allocations != 0 || sensors != nil {
		t.Errorf("%v allocations, sensors %v", allocations, sensors)
	}
}

func TestRecord_ThrottleTime(t *testing.T) {
	for _, test := range []struct {
		kind          Kind
		limit, amount float64
		want          int32
	}{
		{Produce, 100, 1000, 0},
		{Produce, 100, 1250, 2500},
		{Produce, 1, 1e9, math.MaxInt32},
		{Request, 1, 50, 1000},
		{Request, math.SmallestNonzeroFloat64, 1, 1000},
		{Request, math.Inf(1), 1e9, 0},
	} {
		q, c := userQuota(test.kind, test.limit)
		if got := q.Record(test.amount); got != test.want {
			t.Errorf("%+v: throttled for %d ms", test, got)
		}
		if c.now = maxDebtSeconds * time.Second; q.Record(0) != 0 {
			t.Errorf("%+v: still throttled after the longest debt", test)
		}
	}
}

func TestV34_GreedyClientsGetTheirQuota(t *testing.T) {
	const limit, duration = 100_000, 15 * time.Minute
	for _, kind := range []Kind{Produce, Fetch} {
		for _, size := range []float64{1000, 16_000, 100_000, 600_000} {
			for _, connections := range []int{1, 4} {
				q, c := userQuota(kind, limit)
				unmuted, total := make([]time.Duration, connections), 0.0
				for ; c.now < duration; c.now = slices.Min(unmuted) {
					var ms int32
					admitted := true
					if kind == Produce {
						ms = q.Record(size)
					} else {
						ms, admitted = q.TryRecord(size)
					}
					if admitted {
						total += size
					}
					unmuted[slices.Index(unmuted, c.now)] += time.Duration(ms+1) * time.Millisecond
				}
				if ratio := total / c.now.Seconds() / limit; math.Abs(ratio-1) > 0.05 {
					t.Errorf("%s, %d connections, %v bytes: %.2f of the quota", keys[kind], connections, size, ratio)
				}
			}
		}
	}
}

func TestTryRecord_OversizedAmountProgresses(t *testing.T) {
	q, _ := userQuota(Fetch, 100)
	q.Charge(500)
	if ms, admitted := q.TryRecord(2000); !admitted || ms != 15_000 {
		t.Errorf("within the quota: %d ms, admitted %t", ms, admitted)
	}
	if _, admitted := q.TryRecord(2000); admitted {
		t.Error("admitted over the quota")
	}
}

func TestApply_LoweredLimitCreatesNoDebt(t *testing.T) {
	e, _ := enforcing()
	for _, limit := range []float64{1e9, 100} {
		e.Apply(slices.Values([]*metadata.ClientQuota{rule("user", Fetch, limit)}))
		q, _ := e.Find(Fetch, "u", "c")
		if ms, admitted := q.TryRecord(limit); !admitted {
			t.Errorf("limit %v: throttled for %d ms", limit, ms)
		}
	}
}

func TestMutate(t *testing.T) {
	q, c := userQuota(Mutation, 2) // a burst of 20
	for i, step := range []struct {
		at               time.Duration
		partitions       int
		strict, admitted bool
		ms               int32
	}{
		{0, 30, true, true, 0},
		{0, 1, true, false, 5000},
		{time.Second, 2, false, true, 5000},
		{6 * time.Second, 1, true, true, 0},
		{time.Minute, 21, false, true, 500},
	} {
		c.now = step.at
		if ms, admitted := q.Mutate(step.partitions, step.strict); ms != step.ms || admitted != step.admitted {
			t.Errorf("step %d: %d ms, admitted %t", i, ms, admitted)
		}
	}
}

func TestThrottleIP(t *testing.T) {
	e, _ := enforcing(rule("ip", connection, 1), rule("ip=2001:DB8:0::1", connection, 2), rule("ip=localhost", connection, 3))
	if failed := e.refreshHosts(t.Context()); len(failed) > 0 {
		t.Fatal("unresolved:", failed)
	}
	for ip, want := range map[string]int{"127.0.0.2": 10, "127.0.0.3": 10, "2001:db8::1": 20, "127.0.0.1": 30} {
		for i := range 100 {
			if delay := e.ThrottleIP(ip); (delay == 0) != (i < want) || delay > time.Second {
				t.Fatalf("%s, connection %d: delay %v", ip, i, delay)
			}
		}
	}
}

func TestSensors_AreBounded(t *testing.T) {
	e, c := enforcing(rule("client-id", Produce, 1))
	record := func(clientID string) int32 {
		q, _ := e.Find(Produce, "u", clientID)
		return q.Record(6)
	}
	record("busy")
	for i := range 2 * maxSensors {
		if record(fmt.Sprint(strings.Repeat("x", 500), i)) != 0 || record("busy") == 0 {
			t.Fatalf("client %d shares a sensor or evicted an active one", i)
		}
	}
	reported := slices.Collect(e.Metrics)
	if n := e.limiters[Produce].sensors.Len(); n != maxSensors || len(reported) != maxReported || len(reported[1].ClientID) > 2*maxNameBytes {
		t.Errorf("%d sensors, %d reported, such as %v", n, len(reported), reported[1])
	}
	c.now = time.Hour
	record("new")
	e.Apply(slices.Values([]*metadata.ClientQuota{rule("client-id", Produce, 5)}))
	if got := slices.Collect(e.Metrics); len(got) != 1 || got[0].Limit != 5 || got[0].Rate != 0.6 {
		t.Errorf("after an idle hour and a new limit: %v", got)
	}
	e.Apply(slices.Values([]*metadata.ClientQuota{}))
	if got := slices.Collect(e.Metrics); got != nil {
		t.Errorf("after removal: %v", got)
	}
}
