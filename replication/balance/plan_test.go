package balance

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func describe(plan Plan) string {
	var parts []string
	for _, m := range plan.Moves {
		if m.Transfer != nil {
			parts = append(parts, fmt.Sprintf("%s %s %v", m.ID(), m.Reason, *m.Transfer))
		} else {
			parts = append(parts, fmt.Sprintf("%s %s %v", m.ID(), m.Reason, m.Replicas))
		}
	}
	if plan.Waiting != "" {
		parts = append(parts, plan.Waiting)
	}
	return strings.Join(append(parts, plan.Obstacles...), " | ")
}

func (m *model) resize(broker int, sizes ...int64) {
	m.brokers[broker].Disks = nil
	for i, size := range sizes {
		m.brokers[broker].Disks = append(m.brokers[broker].Disks, Disk{Path: fmt.Sprint("/", i), TotalBytes: size, UsableBytes: size})
	}
}

func TestWhole(t *testing.T) {
	const beyondTheLimit = "t-0: a replica would fill every other broker's disk beyond 85%; add a broker, free up space, or raise sluice.balance.max.disk.percent"
	for _, test := range []struct {
		name    string
		brokers int
		racks   []string
		arrange func(*model, *Policy)
		want    string
	}{
		{"a gone broker is replaced within its rack", 4, []string{"a", "b"}, func(m *model, _ *Policy) {
			m.add("t", 1, 0, 1)
			m.brokers[1].State = Gone
		}, "t-0 gone [0 3]"},
		{"a copy matters more than a rack", 3, []string{"a", "b"}, func(m *model, _ *Policy) {
			m.add("t", 1, 0, 1)
			m.brokers[1].State = Gone
		}, "t-0 gone [0 2]"},
		{"a drain waits for the rack's other broker", 4, []string{"a", "b"}, func(m *model, p *Policy) {
			m.add("t", 1, 0, 1)
			m.brokers[3].State, p.Drain = Down, []int32{1}
		}, "t-0: a replica belongs in the rack of broker 3, which is down; start or unregister it"},
		{"a cordoned replica leaves with a drained one", 4, nil, func(m *model, p *Policy) {
			m.add("t", 1, 0, 1)
			m.brokers[0].Cordoned, p.Drain = true, []int32{1}
		}, "t-0 drain [2 3]"},
		{"nothing to copy from", 2, nil, func(m *model, _ *Policy) {
			m.add("t", 1, 1)
			m.add("t", 1, 1)
			m.brokers[1].State = Gone
		}, "t-0 and 1 more: no leader to copy from; start a broker that has a replica"},
		{"no space", 2, nil, func(m *model, p *Policy) {
			m.add("t", 1000, 1)
			m.resize(0, 1000)
			p.Drain = []int32{1}
		}, beyondTheLimit},
		{"a gone broker's replicas stop at the limit", 3, nil, func(m *model, _ *Policy) {
			m.add("t", 400, 0, 2)
			m.add("t", 450, 0, 2)
			m.add("t", 10, 1)
			m.resize(1, 1000)
			m.brokers[2].State = Gone
		}, "t-1 gone [0 1] | " + beyondTheLimit},
		{"a drain keeps the racks apart", 4, []string{"a", "b"}, func(m *model, p *Policy) {
			m.add("t", 900, 0, 1)
			m.resize(3, 1000)
			p.Drain = []int32{1}
		}, "t-0: its replicas would be in fewer racks, because broker 3 is down or lacks the space; add a broker to rack b"},
		{"a drain may give up a whole rack", 3, []string{"a", "b"}, func(m *model, p *Policy) {
			m.add("t", 1, 0, 1)
			p.Drain = []int32{1}
		}, "t-0 drain [0 2]"},
		{"many are down", 6, nil, func(m *model, _ *Policy) {
			m.add("t", 1, 0, 1, 2)
			m.brokers[1].State, m.brokers[2].State = Gone, Gone
		}, "2 of 6 brokers are down, so nothing moves"},
		{"one is down", 3, nil, func(m *model, _ *Policy) {
			m.add("t", 1, 0)
			m.add("t", 1, 0)
			m.add("t", 1, 0, 1)
			m.brokers[1].State = Down
		}, "broker 1 is down, so the load is not evened out"},
		{"an empty one is down", 3, nil, func(m *model, _ *Policy) {
			m.add("t", 1, 0)
			m.add("t", 1, 0)
			m.brokers[1].State = Down
		}, "t-0 load [2]"},
		{"excluded by prefix", 2, nil, func(m *model, p *Policy) {
			m.add("pinned", 1, 0)
			m.add("pinned", 1, 0)
			p.Excluded = []string{"pin*"}
		}, ""},
		{"racks", 3, []string{"a", "b"}, func(m *model, _ *Policy) { m.add("t", 1, 0, 2) }, "t-0 rack [0 1]"},
		{"the smallest replica that suffices leaves a disk", 2, nil, func(m *model, p *Policy) {
			for _, bytes := range []int64{20, 700, 180} {
				m.add("t", bytes, 0)
			}
			m.resize(0, 1000)
			p.Hold = "held"
		}, "t-2 disk [1] | held"},
		{"another disk of the broker is preferred", 2, nil, func(m *model, _ *Policy) {
			m.add("t", 900, 0)
			m.resize(0, 1000, 2000)
		}, "t-0 disk {0 /0 /1}"},
		{"all disks are full", 1, nil, func(m *model, _ *Policy) {
			m.add("t", 900, 0)
			m.resize(0, 1000)
		}, "/0 of broker 0 is over 85% full, and no replica can leave it; add a broker or a disk, or raise sluice.balance.max.disk.percent"},
		{"equal counts but not bytes", 2, nil, func(m *model, _ *Policy) {
			for range 2 {
				m.add("large", 50*gib, 0)
				m.add("small", 0, 1)
			}
		}, "large-0 load [1] | small-1 load [0]"},
		{"leaders", 2, nil, func(m *model, _ *Policy) {
			m.add("t", 1, 0, 1)
			m.add("t", 1, 0, 1)
		}, "t-0 leader [1 0]"},
	} {
		m, policy := newModel(test.brokers, test.racks...), DefaultPolicy()
		test.arrange(m, &policy)
		if got := describe(Whole(m.cluster(), policy)); got != test.want {
			t.Errorf("%s:\n got %s\nwant %s", test.name, got, test.want)
		}
	}
}

func TestWhole_UnregisteredBrokerIsGone(t *testing.T) {
	m := newModel(3)
	m.add("t", 1, 0, 2)
	m.brokers[2].State = Down
	c := m.cluster()
	c.Brokers = c.Brokers[:2]
	if got := describe(Whole(c, DefaultPolicy())); got != "t-0 gone [0 1]" {
		t.Error(got)
	}
}

func TestWhole_AReplicaOfUnknownSizeStays(t *testing.T) {
	m := newModel(2)
	m.add("t", 1, 0)
	c := m.cluster()
	c.Brokers[0].SetDisks(nil)
	if got := describe(Whole(c, Policy{Drain: []int32{0}, MaxDiskPercent: 85})); !strings.HasPrefix(got, "t-0: its size is unknown") {
		t.Error(got)
	}
}

func TestNext_LimitsCopiesToABroker(t *testing.T) {
	for bytes, want := range map[int64]int{0: 1000, 10 << 20: 100, 100 << 20: 10, 1 << 30: 10} {
		m, policy := newModel(2), DefaultPolicy()
		policy.Drain = []int32{0}
		for range want + 1 {
			m.add("t", bytes, 0)
		}
		first := Next(m.cluster(), policy).Moves
		for _, move := range first {
			m.start(move)
		}
		if second := Next(m.cluster(), policy).Moves; len(first) != want || len(second) != 0 {
			t.Errorf("%d moves of %d bytes each, and %d more while those run", len(first), bytes, len(second))
		}
	}
}

// The files of a replica that has left still fill its disk for a while.
func TestMemory_NoSecondReplicaLeaves(t *testing.T) {
	m, policy := newModel(2), DefaultPolicy()
	policy.Hold = "held"
	for range 9 {
		m.add("t", 100, 0)
	}
	m.resize(0, 1000)
	var memory Memory
	next := func(nowMs int64) []Move {
		c := m.cluster()
		memory.Update(&c, nowMs)
		return Next(c, policy).Moves
	}
	for move := range slices.Values(next(0)) {
		m.start(move)
	}
	m.finish(always)
	m.brokers[0].Disks[0].UsableBytes -= 100
	if soon, late := next(1000), next(1000+freeingMs); len(soon) != 0 || len(late) != 1 {
		t.Errorf("while the files may be deleted: %+v; when they were not: %+v", soon, late)
	}
}
