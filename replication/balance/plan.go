package balance

import (
	"fmt"
	"slices"

	"sluice/protocol/topicpartition"
)

// Plan is what to move, and why.
type Plan struct {
	Moves []Move `json:"moves"` // at most one for each partition, the most urgent first
	// Waiting says why the load is not being evened out, or why nothing moves at all.
	Waiting string `json:"waiting"`
	Paused  bool   `json:"paused"` // too many brokers are down
	// Obstacles are the repairs that the plan cannot make, as clauses for an operator.
	Obstacles []string `json:"obstacles"`
	// Warnings say where the moves leave partitions less protected, likewise.
	Warnings []string `json:"warnings,omitempty"`
	Brokers  []Load   `json:"brokers"` // by ID
	Pending  int64    `json:"pending"` // the bytes that the moves in progress have yet to copy
}

// Bytes returns how much the moves copy.
func (p *Plan) Bytes() (bytes int64) {
	for i := range p.Moves {
		bytes += p.Moves[i].Bytes
	}
	return bytes
}

// Move changes a partition's replicas, their order, or the disk of one.
type Move struct {
	Placement
	Reason Reason `json:"reason"` // of its first step
	Bytes  int64  `json:"bytes"`  // to copy
	// Transfer is set if a replica stays on its broker. Replicas then equals Before.
	Transfer *Transfer `json:"transfer,omitempty"`
}

// Transfer is a copy between two disks of a broker.
type Transfer struct {
	Broker int32  `json:"broker"`
	From   string `json:"from"`
	To     string `json:"to"`
}

// Added returns the brokers that get a new replica.
func (m *Move) Added() []int32 {
	return slices.DeleteFunc(slices.Clone(m.Replicas), func(id int32) bool { return slices.Contains(m.Before, id) })
}

// Reason is the cost that a move lowers.
type Reason string

// The reasons, in order of urgency.
const (
	ReasonDrain  Reason = "drain"  // its broker is being drained
	ReasonGone   Reason = "gone"   // its broker is gone
	ReasonRack   Reason = "rack"   // it shares a rack with another replica
	ReasonDisk   Reason = "disk"   // its disk is filling up
	ReasonLoad   Reason = "load"   // its broker has more replicas or bytes than another
	ReasonLeader Reason = "leader" // its broker is the preferred leader of more partitions than another
)

// Load is a broker's share of the cluster before and after a plan. Both count the moves in progress
// as complete.
type Load struct {
	ID       int32  `json:"id"`
	Rack     string `json:"rack"`
	State    State  `json:"state"`
	Cordoned bool   `json:"cordoned"`
	Before   Share  `json:"before"`
	After    Share  `json:"after"`
}

// Share is what a broker holds.
type Share struct {
	Replicas int   `json:"replicas"`
	Leaders  int   `json:"leaders"` // preferred ones
	Bytes    int64 `json:"bytes"`
	Disk     int   `json:"disk"` // the usage of its fullest disk in percent, or -1 if unknown
}

// The limits of Next, in copies of large partitions. They count the copies in progress too.
const (
	// MaxIncoming limits the copies to one broker, so that each completes soon under the throttle and
	// an interruption wastes little.
	MaxIncoming = 10
	// MaxSteps limits the steps in the whole cluster.
	MaxSteps = 100
)

// What a step counts against those limits. Each batch needs a reading of the whole cluster, so a drain
// of many small partitions would be quadratic if they counted like large ones. A batch has at most
// MaxSteps × largeWeight moves, which is what a controller accepts in one request.
const (
	largeWeight  = 100
	leaderWeight = 10
)

// weight returns what a copy of the partition counts: its size in MiB, from 1 to largeWeight.
func (p *partition) weight() int { return int(min(max(p.bytes>>20, 1), largeWeight)) }

// Whole returns the entire plan, to explain it.
func Whole(c Cluster, p Policy) Plan { return newPlanner(c, p, false).plan() }

// Next returns the start of the plan: the moves to begin now. Obstacles may then be incomplete.
func Next(c Cluster, p Policy) Plan { return newPlanner(c, p, true).plan() }

// planner takes the steps of one plan.
type planner struct {
	*layout
	Policy
	limited bool // by MaxIncoming and MaxSteps
	steps   int  // the weight of those taken, and of the copies in progress
	full    bool // a step has hit a limit. No later one may be taken, or the plan would be no prefix.

	open      []*broker // those that may get replicas
	mean      mean      // of open
	moved     []*partition
	obstacles []obstacle
}

func newPlanner(c Cluster, policy Policy, limited bool) *planner {
	pl := &planner{layout: newLayout(c), Policy: policy, limited: limited}
	for _, b := range pl.brokers {
		if b.State == Up { // copies that cannot go on must not hold up the others
			pl.steps += b.incoming
		}
		if b.State == Up && !b.Cordoned && !pl.leaves(b) {
			pl.open = append(pl.open, b)
		}
	}
	pl.mean = pl.newMean()
	return pl
}

func (pl *planner) plan() Plan {
	out := Plan{Moves: []Move{}, Obstacles: []string{}, Pending: pl.pendingBytes}
	for _, b := range pl.brokers {
		out.Brokers = append(out.Brokers, Load{ID: b.ID, Rack: b.Rack, State: b.State, Cordoned: b.Cordoned, Before: b.share()})
	}
	out.Waiting, out.Paused = pl.run()
	for i, b := range pl.brokers {
		out.Brokers[i].After = b.share()
	}
	for _, p := range pl.moved {
		m := *p.move
		m.Replicas = p.ids()
		m.Bytes = p.bytes * int64(len(m.Added()))
		if m.Transfer != nil {
			m.Bytes = p.bytes
		}
		if m.Transfer != nil || !slices.Equal(m.Replicas, m.Before) {
			out.Moves = append(out.Moves, m)
		}
	}
	for _, o := range pl.obstacles {
		out.Obstacles = append(out.Obstacles, o.String())
	}
	out.Warnings = out.weakened()
	return out
}

// run lowers the costs in their order.
func (pl *planner) run() (waiting string, paused bool) {
	if len(pl.Drain) > 0 {
		pl.evacuate()
		return "", false
	}
	// A stopped broker without replicas, such as a drained one, is no sign of trouble.
	var down, expected []int32
	counted := 0
	for _, b := range pl.brokers {
		if !b.registered || b.State != Up && b.replicas.all == 0 {
			continue
		}
		counted++
		if b.State != Up {
			down = append(down, b.ID)
		}
		if b.State == Down {
			expected = append(expected, b.ID)
		}
	}
	if len(down) > max(1, counted*pl.MaxDownPercent/100) {
		return fmt.Sprintf("%d of %d brokers are down, so nothing moves", len(down), counted), true
	}
	pl.evacuate()
	pl.separateRacks()
	pl.relieveDisks()
	switch {
	case len(expected) > 0:
		return fmt.Sprintf("broker %d is down, so the load is not evened out", expected[0]), false
	case pl.Hold != "":
		return pl.Hold, false
	}
	pl.evenLoad()
	if !pl.limited || pl.steps == 0 { // the copies change the leaders too
		pl.evenLeaders()
	}
	return "", false
}

// step books a step, unless it exceeds a limit. to is the broker that receives a copy, or nil.
func (pl *planner) step(p *partition, reason Reason, to *broker) (taken bool) {
	if pl.limited && (pl.steps >= MaxSteps*largeWeight || to != nil && to.incoming >= MaxIncoming*largeWeight) {
		pl.full = true
	}
	if to != nil && pl.mustSeeDisksFirst(to, p) {
		pl.full = true
	}
	if pl.full {
		return false
	}
	if to == nil {
		pl.steps += leaderWeight
	} else {
		pl.expect(to, p)
	}
	if p.move == nil {
		p.move = &Move{Topic: p.ID.Topic, Partition: p.ID.Partition, Before: p.ids(), Reason: reason}
		pl.moved = append(pl.moved, p)
	}
	return true
}

// mustSeeDisksFirst reports whether a copy to a broker must wait for the next reading. A broker creates
// the replicas of one batch in an order of its own, so each may land on any of its open disks.
func (pl *planner) mustSeeDisksFirst(to *broker, p *partition) bool {
	return pl.limited && to.planned > 0 && len(to.disks) > 1 && slices.ContainsFunc(to.disks, func(d *disk) bool {
		return !d.Cordoned && !d.fits(to.plannedBytes+p.bytes, pl.MaxDiskPercent)
	})
}

// expect books a copy that the plan sends to a broker.
func (pl *planner) expect(b *broker, p *partition) {
	pl.steps += p.weight()
	b.incoming += p.weight()
	b.planned++
	b.plannedBytes += p.bytes
}

// moveReplica takes the step that moves a replica to a disk of another broker.
func (pl *planner) moveReplica(p *partition, at int, to *broker, reason Reason) {
	if pl.step(p, reason, to) {
		p.copyTo(at, to, to.nextDisk())
	}
}

func (p *partition) copyTo(at int, to *broker, d *disk) {
	if from := p.disks[at]; from != nil {
		from.leavingBytes += p.bytes
	}
	d.logs++
	d.usedBytes += p.bytes
	p.place(at, to, d)
}

// movable reports whether a step may change a partition by choice. Its replicas must all be in sync,
// and on brokers that the controller accepts in an assignment.
func (pl *planner) movable(p *partition) bool {
	return !p.busy && p.HasLeader && len(p.ISR) == len(p.Replicas) && !pl.excludes(p.ID.Topic) &&
		!slices.ContainsFunc(p.replicas, func(b *broker) bool { return b.State != Up || b.Cordoned })
}

// welcomes reports whether an open broker may get a replica of a partition by choice.
func (pl *planner) welcomes(to *broker, p *partition) bool {
	return !p.isOn(to) && to.hasRoom(p, pl.fillPercent())
}

func (b *broker) hasRoom(p *partition, percent int) bool {
	d := b.nextDisk()
	return d != nil && d.fits(p.bytes, percent)
}

func (b *broker) share() Share {
	s := Share{Replicas: b.replicas.all, Leaders: b.leaders.all, Bytes: b.bytes, Disk: -1}
	for _, d := range b.disks {
		if d.TotalBytes > 0 {
			s.Disk = max(s.Disk, int(100*float64(max(0, d.usedBytes-d.leavingBytes))/float64(d.TotalBytes)))
		}
	}
	return s
}

// obstacle is a problem, and the partitions that have it.
type obstacle struct {
	problem string
	first   topicpartition.Name
	count   int // 0 if the problem is not one of partitions
}

func (o obstacle) String() string {
	switch o.count {
	case 0:
		return o.problem
	case 1:
		return fmt.Sprintf("%s: %s", o.first, o.problem)
	}
	return fmt.Sprintf("%s and %d more: %s", o.first, o.count-1, o.problem)
}

func (pl *planner) obstruct(p *partition, problem string) {
	at := slices.IndexFunc(pl.obstacles, func(o obstacle) bool { return o.problem == problem })
	if at < 0 {
		at = len(pl.obstacles)
		pl.obstacles = append(pl.obstacles, obstacle{problem: problem, first: p.ID})
	}
	pl.obstacles[at].count++
}
