package sim

import (
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/balancer/auto"
	"sluice/replication/balance"
	"sluice/replication/metadata"
	"sluice/replication/movelist"
)

var (
	balanceSeeds   = flag.Int("balance-seeds", 4, "how many seeds TestBalancer_Faults and TestBalancer_DoesNoHarm play")
	balanceBrokers = flag.String("balance-brokers", "8", "cluster sizes of TestBalancer_Size, comma separated")
)

const balanceTickMs = 100

// balancers runs an auto.Machine on every broker. It mirrors addon/balancer without blocking.
type balancers struct {
	*world
	settings auto.Settings
	running  map[*broker]*balancer // an incarnation starts with a new machine
	reasons  map[balance.Reason]int
	copies   int

	// diskSlots, if set, makes each broker's disk report room for so many replicas of equal size.
	diskSlots int
	// starting, if set, sees each move before the controller does.
	starting func(balance.Move)
}

type balancer struct {
	*broker
	machine auto.Machine
	busy    bool // in a round
}

func (w *world) startBalancers(goneMs int64) *balancers {
	all := &balancers{
		world: w, running: map[*broker]*balancer{}, reasons: map[balance.Reason]int{},
		settings: auto.Settings{Enabled: true, IntervalMs: 500, GoneMs: goneMs, Policy: balance.DefaultPolicy()},
	}
	w.every(balanceTickMs, func() {
		for _, n := range w.nodes {
			if n.up && n.broker != nil && n.broker.handlers != nil {
				n.do(0, func() { all.tick(n.broker) })
			}
		}
	})
	return all
}

func (all *balancers) tick(of *broker) {
	if all.running[of] == nil {
		all.running[of] = &balancer{broker: of, machine: auto.Machine{Self: int32(of.id)}}
	}
	b := all.running[of]
	if b.busy {
		return
	}
	image := b.controller.Image()
	b.machine.Observe(image, all.settings, b.steadyMs())
	if !b.machine.Due(image, all.settings, b.steadyMs()) {
		return
	}
	b.busy = true
	serving, dirs := auto.Serving(image), auto.LogDirs{}
	for _, id := range serving {
		b.send(id, kmsg.NewPtrDescribeLogDirsRequest(), func(response kmsg.Response) {
			dirs[id], _ = response.(*kmsg.DescribeLogDirsResponse)
			all.weigh(dirs[id])
			if len(dirs) == len(serving) {
				all.decide(b, dirs)
			}
		})
	}
}

// weigh replaces the sizes in a response, because simulated logs are tiny.
func (all *balancers) weigh(response *kmsg.DescribeLogDirsResponse) {
	const replicaBytes = 1 << 30
	if response == nil || all.diskSlots == 0 {
		return
	}
	for i := range response.Dirs {
		dir := &response.Dirs[i]
		dir.TotalBytes = int64(all.diskSlots) * replicaBytes
		dir.UsableBytes = dir.TotalBytes
		for _, t := range dir.Topics {
			for j := range t.Partitions {
				t.Partitions[j].Size = replicaBytes
				dir.UsableBytes -= replicaBytes
			}
		}
	}
}

// send sends a request to a broker. The response is nil after an error.
func (b *balancer) send(to int32, request kmsg.Request, answered func(kmsg.Response)) {
	life := b.life
	b.request(b.id, b.nodes[to-1], viaBroker, request, requestTimeoutMs, func(response kmsg.Response, err error) {
		if err != nil {
			response = nil
		}
		b.turn(life, func() { answered(response) })
	})
}

func (all *balancers) decide(b *balancer, dirs auto.LogDirs) {
	round := b.machine.Decide(b.controller.Image(), dirs, all.settings, b.steadyMs())
	if leader, _, known := b.controller.Leader(); round.Record != nil && known && !all.links.cut[link{b.id, int(leader.ID)}] {
		to := all.nodes[leader.ID-1]
		to.do(1, func() {
			to.controller.Begin(metadata.IncrementalAlterConfigs(round.Record), func(kmsg.Response, error) {})
		})
	}
	deadlineMs := all.nowMs + 2*requestTimeoutMs
	var await func()
	await = func() {
		switch image := b.controller.Image(); {
		case round.Recorded(image):
			all.start(b, b.machine.Moves(round, image))
		case all.nowMs < deadlineMs:
			b.do(10, await)
		default:
			b.machine.Failed(errTimedOut)
			b.busy = false
		}
	}
	await()
}

func (all *balancers) start(b *balancer, moves []balance.Move) {
	for _, m := range moves {
		b.note("node %d balances: %+v", b.id, m.Placement)
		all.reasons[m.Reason]++
		all.copies += all.copiesFor(m)
		if all.starting != nil {
			all.starting(m)
		}
	}
	requests := balance.NewRequests(moves)
	for _, t := range requests.Transfers {
		b.send(t.Broker, t.Request, func(kmsg.Response) {})
	}
	if requests.Reassign == nil {
		b.busy = false
		return
	}
	b.ask(requests.Reassign, 2*requestTimeoutMs, func(kmsg.Response, error) {
		if requests.Elect != nil {
			b.ask(requests.Elect, requestTimeoutMs, func(kmsg.Response, error) {})
		}
		b.do(retryMs, func() { b.busy = false })
	})
}

// copiesFor returns how many replicas a move begins to copy. If the controller dies before a broker learns that its
// moves were committed, the broker requests them again, which copies nothing more.
func (w *world) copiesFor(m balance.Move) int {
	t, exists := w.metadata().Topic(m.Topic)
	if !exists {
		return 0
	}
	copies := 0
	for _, id := range m.Added() {
		if !slices.Contains(t.Partitions[m.Partition].Replicas, metadata.BrokerID(id)) {
			copies++
		}
	}
	return copies
}

// counts returns the replicas on each broker, from ID 1 on, or nil while a partition is moving.
func (w *world) counts() []int {
	counts := make([]int, w.brokers)
	for t := range w.metadata().Topics() {
		for _, p := range t.Partitions {
			if len(p.Adding)+len(p.Removing) > 0 {
				return nil
			}
			if t.Name == topicName && len(p.Replicas) != w.replicas {
				w.fail("balancing keeps the replication factor", "%+v", p)
			}
			for _, id := range p.Replicas {
				counts[id-1]++
			}
		}
	}
	return counts
}

// awaitRest runs until the balancers have started nothing for several intervals and the move list is
// empty. It returns the replicas on each broker.
func (all *balancers) awaitRest(quietMs int64) []int {
	for deadlineMs := all.nowMs + 120_000; all.nowMs < deadlineMs; {
		before := fmt.Sprint(all.reasons)
		all.run(all.nowMs+quietMs, nil)
		if counts := all.counts(); counts != nil && before == fmt.Sprint(all.reasons) && len(movelist.Read(all.metadata())) == 0 {
			return counts
		}
	}
	all.fail("balancing ends", "moves so far: %v, listed: %v", all.reasons, movelist.Read(all.metadata()))
	return nil
}

func (w *world) wantEven(counts []int) {
	if least, most := slices.Min(counts), slices.Max(counts); most-least > max(1, most/10) {
		w.fail("a healed cluster is even", "replicas by broker: %v", counts)
	}
}

// checked runs f, and returns the invariant that it broke.
func checked(f func()) (broken *violation) {
	defer func() {
		fault := recover()
		if v, is := fault.(*violation); is || fault == nil {
			broken = v
			return
		}
		panic(fault)
	}()
	f()
	return nil
}

// TestBalancer_Faults adds the balancer to TestCluster's clients, faults and invariants. Brokers are
// gone so soon that restarts make replicas move, and the faults include an operator's reassignments.
func TestBalancer_Faults(t *testing.T) {
	reasons := map[balance.Reason]int{}
	for seed := *firstFlag; seed < *firstFlag+uint64(*balanceSeeds); seed++ {
		w := newWorld(seed, harm{}, *seedFlag == seed)
		w.brokers, w.partitions = 5+int(seed%2), 8
		w.history, w.coordinator = newHistory(w), newCoordinator(w)
		all := w.startBalancers(300)
		broken := checked(func() {
			w.live()
			w.wantEven(all.awaitRest(2000))
			w.finish()
		})
		for _, line := range w.trace {
			t.Log(line)
		}
		if broken != nil {
			t.Errorf("seed %d, %v\nto see the run: go test ./broker/internal/sim -run TestBalancer_Faults -first %[1]d -seed %[1]d -balance-seeds 1", seed, broken)
		}
		for reason, n := range all.reasons {
			reasons[reason] += n
		}
	}
	if t.Logf("moves: %v", reasons); len(reasons) == 0 {
		t.Error("nothing moved")
	}
}

// TestBalancer_DoesNoHarm loses a broker, and then the first destination of its replicas, on disks that
// may be too small for the repair. The balancer must repair all that fits, and report the rest.
func TestBalancer_DoesNoHarm(t *testing.T) {
	const brokers, perBroker, goneMs = 6, 6, 2 * sessionTimeoutMs
	for seed := *firstFlag; seed < *firstFlag+uint64(*balanceSeeds); seed++ {
		w := quietWorld(seed, scenario{brokers: brokers, controllers: 3, apart: true, partitions: brokers * perBroker / 3, measured: true})
		all := w.startBalancers(goneMs)
		all.settings.Policy.MaxDownPercent = 50
		all.diskSlots = []int{9, 10, 11, 16}[seed%4]
		limit := all.diskSlots * all.settings.Policy.MaxDiskPercent / 100
		broken := checked(func() {
			all.awaitRest(2 * goneMs)
			w.every(balanceTickMs, func() { w.wantReplicasAtMost(limit) })
			lost := []*node{w.nodes[w.between(0, brokers-1)]}
			w.crashAndReset(lost[0])
			all.starting = func(m balance.Move) {
				if len(lost) == 1 && m.Reason == balance.ReasonGone {
					lost = append(lost, w.nodes[m.Added()[0]-1])
					w.after(0, func() { w.crashAndReset(lost[1]) })
				}
			}
			counts := all.awaitRest(3 * goneMs)
			if len(lost) != 2 {
				w.fail("a gone broker's replicas move", "replicas by broker: %v", counts)
			}
			left, reported := counts[lost[0].id-1]+counts[lost[1].id-1], all.obstacles()
			mustFit := limit >= brokers*perBroker/3 // a replica of each partition
			if (left > 0) != (len(reported) > 0) || left > 0 && mustFit {
				w.fail("the balancer repairs or reports", "replicas by broker: %v, limit: %d, obstacles: %q", counts, limit, reported)
			}
		})
		if broken != nil {
			t.Errorf("seed %d, %v", seed, broken)
		}
	}
}

func (w *world) crashAndReset(nodes ...*node) {
	for _, n := range nodes {
		n.crash(false)
		w.resetConnections(n)
	}
}

// wantReplicasAtMost also counts the replicas that are arriving or leaving.
func (w *world) wantReplicasAtMost(limit int) {
	held := map[metadata.BrokerID]int{}
	for t := range w.metadata().Topics() {
		for _, p := range t.Partitions {
			for _, id := range p.Replicas {
				held[id]++
			}
		}
	}
	for _, n := range w.nodes {
		if count := held[metadata.BrokerID(n.id)]; count > limit {
			w.fail("no move takes a disk past its limit", "broker %d has %d replicas, and room for %d", n.id, count, limit)
		}
	}
}

// obstacles returns what the running broker in charge reports.
func (all *balancers) obstacles() (obstacles []string) {
	for _, n := range all.nodes {
		if b := all.running[n.broker]; n.up && b != nil {
			obstacles = append(obstacles, b.machine.Status().Obstacles...)
		}
	}
	return obstacles
}

// TestBalancer_Size loses a broker, a quarter of the brokers, the broker in charge and the active controller.
func TestBalancer_Size(t *testing.T) {
	const perBroker, goneMs = 15, 2 * sessionTimeoutMs
	for size := range strings.SplitSeq(*balanceBrokers, ",") {
		brokers, err := strconv.Atoi(size)
		if err != nil || brokers < 8 || brokers > 100 {
			t.Fatalf("-balance-brokers: %q is not a number from 8 to 100", size)
		}
		w := quietWorld(1, scenario{brokers: brokers, controllers: 3, apart: true, partitions: brokers * perBroker / 3, measured: true})
		all := w.startBalancers(goneMs)
		phase := func(name string, maxCopies int) []int {
			counts := all.awaitRest(2 * goneMs)
			if t.Logf("%d brokers, %s: %d copies", brokers, name, all.copies); all.copies > maxCopies {
				t.Errorf("%d brokers, %s: want at most %d copies", brokers, name, maxCopies)
			}
			all.copies = 0
			return counts
		}
		broken := checked(func() {
			held := phase("at the start", perBroker)[0]

			many := w.nodes[1 : 2+brokers/4]
			w.crashAndReset(many...)
			phase("while many are down", 0)
			for _, n := range many {
				n.start()
			}
			phase("after they return", 0)

			w.crashAndReset(w.nodes[0]) // it is in charge
			counts := phase("after a broker is gone", held+held/4)
			if counts[0] != 0 || !w.fullyReplicated() {
				t.Errorf("%d brokers: the replicas were not re-created: %v", brokers, counts)
			}

			w.nodes[0].start()
			w.run(w.nowMs+10*goneMs, func() bool { return all.copies > 0 && w.counts() == nil })
			controller, _ := w.activeController()
			w.crashAndReset(controller)
			w.wantEven(phase("after it returns empty, and the controller dies", held+held/4))
		})
		if broken != nil {
			t.Errorf("%d brokers: %v", brokers, broken)
		}
	}
}
