package balance

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"sluice/protocol/topicpartition"
)

var seeds = flag.Int("seeds", 100, "how many clusters TestModel draws")

const gib = 1 << 30

// model is a cluster that carries out moves. Its brokers place a new replica on the disk with the fewest.
type model struct {
	brokers    []Broker // without Logs; UsableBytes is what other files leave
	partitions []Partition
	bytes      map[topicpartition.Name]int64
	disk       map[replica]int
	transfers  map[replica]int // the target disks of those in progress
}

type replica struct {
	id     topicpartition.Name
	broker int32
}

// newModel returns n empty brokers, from ID 0 on, with one disk each.
func newModel(n int, racks ...string) *model {
	m := &model{bytes: map[topicpartition.Name]int64{}, disk: map[replica]int{}, transfers: map[replica]int{}}
	for id := range n {
		b := Broker{ID: int32(id), State: Up, Disks: []Disk{{Path: "/0", TotalBytes: 100_000 * gib, UsableBytes: 100_000 * gib}}}
		if len(racks) > 0 {
			b.Rack = racks[id%len(racks)]
		}
		m.brokers = append(m.brokers, b)
	}
	return m
}

func (m *model) add(topic string, bytes int64, replicas ...int32) {
	id := topicpartition.Of(topic, int32(len(m.partitions)))
	m.bytes[id] = bytes
	m.partitions = append(m.partitions, Partition{ID: id, Replicas: replicas})
}

func (m *model) cluster() Cluster {
	c := Cluster{Brokers: slices.Clone(m.brokers)}
	for i := range c.Brokers {
		b := &c.Brokers[i]
		b.Disks = slices.Clone(b.Disks)
		if b.State != Up {
			b.Disks = nil
		}
	}
	for _, p := range m.partitions {
		p.ISR = nil
		for _, id := range p.Replicas {
			if m.brokers[id].State != Up {
				continue
			}
			log := Log{ID: p.ID}
			if !slices.Contains(p.Adding, id) {
				p.ISR = append(p.ISR, id)
				log.Bytes = m.bytes[p.ID]
			}
			disks := c.Brokers[id].Disks
			d := &disks[m.disk[replica{p.ID, id}]]
			d.Logs = append(d.Logs, log)
			d.UsableBytes -= log.Bytes
			if to, is := m.transfers[replica{p.ID, id}]; is {
				disks[to].Logs = append(disks[to].Logs, Log{ID: p.ID, Future: true})
			}
		}
		p.HasLeader = len(p.ISR) > 0
		c.Partitions = append(c.Partitions, p)
	}
	return c
}

func (m *model) start(move Move) {
	p := &m.partitions[move.Partition]
	if t := move.Transfer; t != nil {
		m.transfers[replica{p.ID, t.Broker}] = slices.IndexFunc(m.brokers[t.Broker].Disks, func(d Disk) bool { return d.Path == t.To })
		return
	}
	p.Adding = move.Added()
	for _, id := range p.Adding {
		if len(m.brokers[id].Disks) > 1 {
			disks := m.cluster().Brokers[id].Disks
			emptiest := slices.MinFunc(disks, func(a, b Disk) int { return len(a.Logs) - len(b.Logs) })
			m.disk[replica{p.ID, id}] = slices.IndexFunc(disks, func(d Disk) bool { return d.Path == emptiest.Path })
		}
	}
	p.Removing = slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return slices.Contains(move.Replicas, id) })
	p.Replicas = slices.Concat(move.Replicas, p.Removing)
}

func (p *Partition) complete() {
	p.Replicas = p.Replicas[:len(p.Replicas)-len(p.Removing)]
	p.Adding, p.Removing = nil, nil
}

// finish completes the moves that done selects, and reports whether any remain.
func (m *model) finish(done func() bool) (remain bool) {
	for i := range m.partitions {
		p := &m.partitions[i]
		if p.Reassigning() && done() {
			p.complete()
		}
		remain = remain || p.Reassigning()
	}
	maps.Copy(m.disk, m.transfers)
	clear(m.transfers)
	return remain
}

// target describes the assignment that the moves in progress lead to.
func (m *model) target() string {
	var text []byte
	for _, p := range m.partitions {
		for _, id := range p.Replicas[:len(p.Replicas)-len(p.Removing)] {
			disk, is := m.transfers[replica{p.ID, id}]
			if !is {
				disk = m.disk[replica{p.ID, id}]
			}
			text = append(text, byte(id), byte(disk))
		}
	}
	return string(text)
}

// settle carries out Next until nothing moves, with the invariants checked, and returns the moves.
func (m *model) settle(t *testing.T, policy Policy, done func() bool) (all []Move) {
	t.Helper()
	seen := map[string]bool{m.target(): true}
	for remain := false; ; remain = m.finish(done) {
		c := m.cluster()
		plan := Next(c, policy)
		if len(plan.Moves) == 0 && !remain {
			return all
		}
		m.startChecked(t, c, policy, plan.Moves)
		if len(plan.Moves) > 0 && seen[m.target()] {
			t.Fatalf("%+v return to an earlier assignment", plan.Moves)
		}
		seen[m.target()] = true
		all = append(all, plan.Moves...)
	}
}

// startChecked starts a batch in the order of its request, which is not that of the plan.
func (m *model) startChecked(t *testing.T, c Cluster, policy Policy, moves []Move) {
	t.Helper()
	copying, before := c.Copying(), m.booked()
	for _, move := range slices.SortedFunc(slices.Values(moves), func(a, b Move) int { return a.ID().Compare(b.ID()) }) {
		m.check(t, c, policy, move)
		if copying[move.ID()] {
			t.Fatalf("%+v disturbs a move in progress", move)
		}
		copying[move.ID()] = true
		m.start(move)
	}
	for at, bytes := range m.booked() {
		d := m.brokers[at[0]].Disks[at[1]]
		if used := d.TotalBytes - d.UsableBytes + bytes; bytes > before[at] && used*100 > d.TotalBytes*int64(policy.MaxDiskPercent) {
			t.Fatalf("%+v fill %s of broker %d to %d of %d bytes", moves, d.Path, at[0], used, d.TotalBytes)
		}
	}
}

// booked returns the bytes on each broker's disks once all copies have arrived, and before any leaves.
func (m *model) booked() map[[2]int]int64 {
	bytes := map[[2]int]int64{}
	for _, p := range m.partitions {
		for _, id := range p.Replicas {
			bytes[[2]int{int(id), m.disk[replica{p.ID, id}]}] += m.bytes[p.ID]
			if to, is := m.transfers[replica{p.ID, id}]; is {
				bytes[[2]int{int(id), to}] += m.bytes[p.ID]
			}
		}
	}
	return bytes
}

// keepsRacks reports whether a forced move has as many racks as the running replicas had, or else
// uses every rack that the remaining brokers have.
func (m *model) keepsRacks(policy Policy, move Move) bool {
	running := slices.DeleteFunc(slices.Clone(move.Before), func(id int32) bool { return m.brokers[id].State != Up })
	var remaining []int32
	for _, b := range m.brokers {
		if b.State != Gone && !b.Cordoned && !slices.Contains(policy.Drain, b.ID) {
			remaining = append(remaining, b.ID)
		}
	}
	return m.racks(move.Replicas) >= min(m.racks(running), m.racks(remaining))
}

func (m *model) check(t *testing.T, c Cluster, policy Policy, move Move) {
	t.Helper()
	p := c.Partitions[move.Partition]
	forced := move.Reason == ReasonDrain || move.Reason == ReasonGone
	switch distinct := slices.Compact(slices.Sorted(slices.Values(move.Replicas))); {
	case !slices.Equal(move.Before, p.Replicas) || len(distinct) != len(p.Replicas) || len(move.Replicas) != len(p.Replicas):
		t.Fatalf("%+v changes the replication factor of %+v", move, p)
	case !p.HasLeader, !forced && len(p.ISR) < len(p.Replicas):
		t.Fatalf("%+v moves the unhealthy %+v", move, p)
	case !forced && m.racks(move.Replicas) < m.racks(move.Before), !m.keepsRacks(policy, move):
		t.Fatalf("%+v gives up a rack", move)
	case (len(policy.Drain) > 0) != (move.Reason == ReasonDrain), policy.excludes(move.Topic):
		t.Fatalf("%+v is not what %+v asks for", move, policy)
	}
	for _, id := range move.Replicas {
		if b := m.brokers[id]; b.Cordoned || slices.Contains(policy.Drain, id) || b.State != Up && slices.Contains(move.Added(), id) {
			t.Fatalf("%+v names %+v", move, b)
		}
	}
}

func (m *model) racks(replicas []int32) int {
	racks := map[string]bool{}
	for _, id := range replicas {
		racks[m.brokers[id].Rack] = true
	}
	return len(racks)
}

func always() bool { return true }

// drawModel returns a lopsided cluster, with some of everything that the planner must cope with.
func drawModel(r *rand.Rand) (*model, Policy) {
	m, policy := newModel(3+r.IntN(10), []string{"a", "b", "c", "a"}[:r.IntN(5)]...), DefaultPolicy()
	old := 2 + r.IntN(len(m.brokers)-1)
	for topic := range 1 + r.IntN(6) {
		factor, scale := 1+r.IntN(min(3, old)), []int64{1, 1 << 20, gib, 20 * gib}[r.IntN(4)]
		for range 1 + r.IntN(30) {
			var replicas []int32
			for _, id := range r.Perm(old)[:factor] {
				replicas = append(replicas, int32(id))
			}
			m.add(fmt.Sprint("t", topic), r.Int64N(scale), replicas...)
		}
	}
	for i, described := range m.cluster().Brokers {
		b := &m.brokers[i]
		if used := b.Disks[0].TotalBytes - described.Disks[0].UsableBytes; r.IntN(5) == 0 {
			b.Disks[0].TotalBytes = 1000 + used*(100+r.Int64N(30))/100
			b.Disks[0].UsableBytes = b.Disks[0].TotalBytes
		}
		if r.IntN(5) == 0 {
			b.Disks = append(b.Disks, Disk{Path: "/1", TotalBytes: 50 * gib, UsableBytes: 50 * gib})
		}
	}
	switch one := &m.brokers[r.IntN(len(m.brokers))]; r.IntN(8) {
	case 0:
		one.State = Down
	case 1:
		one.State = Gone
	case 2:
		one.Cordoned = true
	case 3:
		policy.Drain = []int32{one.ID, int32(r.IntN(len(m.brokers)))}
	case 4:
		policy.Excluded = []string{"t0"}
	}
	return m, policy
}

// TestModel checks the invariants of the package comment, with moves that complete in any order.
func TestModel(t *testing.T) {
	reasons := map[Reason]int{}
	for seed := range uint64(*seeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 1))
			m, policy := drawModel(r)
			c := m.cluster()
			whole := Whole(c, policy)
			if !reflect.DeepEqual(c, m.cluster()) {
				t.Fatal("planning changed its argument")
			}
			slices.Reverse(c.Brokers)
			slices.Reverse(c.Partitions)
			if again := Whole(c, policy); !reflect.DeepEqual(whole, again) {
				t.Fatalf("the plan depends on the order of the lists:\n%+v\n%+v", whole, again)
			}
			for _, move := range m.settle(t, policy, func() bool { return r.IntN(3) > 0 }) {
				reasons[move.Reason]++
			}
			last := Whole(m.cluster(), policy)
			if len(last.Moves) > 0 {
				t.Errorf("Next has ended, but Whole has %+v", last.Moves)
			}
			for _, b := range last.Brokers {
				leaves := b.State == Gone || slices.Contains(policy.Drain, b.ID)
				overflows := len(policy.Drain) == 0 && b.Before.Disk > policy.MaxDiskPercent
				if (leaves && b.Before.Replicas > 0 || overflows) && len(last.Obstacles) == 0 {
					t.Errorf("%+v is left like this without an explanation", b)
				}
			}
		})
	}
	for _, reason := range []Reason{ReasonDrain, ReasonGone, ReasonRack, ReasonDisk, ReasonLoad, ReasonLeader} {
		if reasons[reason] == 0 {
			t.Errorf("no seed has a move for the reason %q", reason)
		}
	}
}

// evenModel has perBroker replicas on each of its first brokers, which is a multiple of 3.
func evenModel(r *rand.Rand, brokers, empty, perBroker int) *model {
	m := newModel(brokers+empty, "a", "b", "c")
	for i := range brokers * perBroker / 3 {
		m.add(fmt.Sprint("t", i/50), gib+r.Int64N(4*gib), int32(i%brokers), int32((i+1)%brokers), int32((i+2)%brokers))
	}
	return m
}

// New brokers get their share and hardly anything else moves. Sizes that then fluctuate move nothing.
func TestModel_NewBrokers(t *testing.T) {
	for _, old := range []int{3, 12, 48} {
		r, policy := rand.New(rand.NewPCG(uint64(old), 2)), DefaultPolicy()
		m := evenModel(r, old, 3, 90)
		var copied, needed int64
		for _, move := range m.settle(t, policy, always) {
			copied += move.Bytes
		}
		loads := Whole(m.cluster(), policy).Brokers
		for _, b := range loads[old:] {
			needed += b.Before.Bytes
		}
		for name, of := range map[string]func(Share) int64{
			"replicas": func(s Share) int64 { return int64(s.Replicas) }, "bytes": func(s Share) int64 { return s.Bytes },
			"leaders": func(s Share) int64 { return int64(s.Leaders) },
		} {
			var values []int64
			for _, b := range loads {
				values = append(values, of(b.Before))
			}
			if least, most := slices.Min(values), slices.Max(values); least < most*8/10 {
				t.Errorf("%d brokers: the %s range from %d to %d", old, name, least, most)
			}
		}
		if t.Logf("%d brokers: copied %d GiB for %d GiB on the new ones", old, copied/gib, needed/gib); copied > needed*3/2 {
			t.Errorf("%d brokers: too much was copied", old)
		}
		original, later := maps.Clone(m.bytes), 0
		for round := range 10 {
			for _, p := range m.partitions {
				m.bytes[p.ID] = original[p.ID] * (95 + r.Int64N(11)) / 100
			}
			if moves := m.settle(t, policy, always); round >= 5 {
				later += len(moves)
			}
		}
		if later > len(m.partitions)/100+1 {
			t.Errorf("%d brokers: fluctuating sizes still cause %d moves", old, later)
		}
	}
}

func BenchmarkWhole(b *testing.B) {
	c := evenModel(rand.New(rand.NewPCG(1, 3)), 90, 10, 3000).cluster()
	for b.Loop() {
		Whole(c, DefaultPolicy())
	}
}
