package balance

// The steps for costs 1 to 3: what must move, whether or not the load is even.

import (
	"cmp"
	"fmt"
	"slices"
)

const noLeader = "no leader to copy from; start a broker that has a replica"

// leaves reports whether the plan is to empty a broker.
func (pl *planner) leaves(b *broker) bool {
	if len(pl.Drain) > 0 {
		return slices.Contains(pl.Drain, b.ID)
	}
	return b.State == Gone
}

// evacuate replaces the replicas on the brokers that leave. The partitions with the fewest in-sync
// replicas go first, and among those the largest, so that the small ones can even out the result.
func (pl *planner) evacuate() {
	var affected []*partition
	for _, p := range pl.partitions {
		if slices.ContainsFunc(p.replicas, pl.leaves) && !p.busy && !pl.excludes(p.ID.Topic) {
			affected = append(affected, p)
		}
	}
	slices.SortStableFunc(affected, func(a, b *partition) int {
		return cmp.Or(cmp.Compare(len(a.ISR), len(b.ISR)), cmp.Compare(b.bytes, a.bytes))
	})
	for _, p := range affected {
		if problem := pl.evacuatePartition(p); problem != "" {
			pl.obstruct(p, problem)
		}
	}
}

// evacuatePartition replaces all of a partition's replicas that must go, or none and says why. These
// include the ones on cordoned and unregistered brokers, which no new assignment may name.
func (pl *planner) evacuatePartition(p *partition) (problem string) {
	if !p.HasLeader {
		return noLeader
	}
	if !slices.ContainsFunc(p.replicas, func(b *broker) bool { return b.State == Up && slices.Contains(p.ISR, b.ID) }) {
		return "its size is unknown, because no in-sync replica's broker responds"
	}
	// The trial lacks the racks of the replicas that go, and is not counted on any broker.
	trial := &partition{Partition: p.Partition, bytes: p.bytes, replicas: slices.Clone(p.replicas)}
	var places []int
	for at, b := range p.replicas {
		if pl.leaves(b) || b.Cordoned || !b.registered {
			places = append(places, at)
			trial.replicas[at] = new(broker)
		}
	}
	for _, at := range places {
		to, problem := pl.replacement(trial, at)
		if problem != "" {
			return problem
		}
		trial.replicas[at] = to
	}
	if spare := pl.rackLeftOut(p, trial); spare != nil {
		return fmt.Sprintf("its replicas would be in fewer racks, because broker %d is down or lacks the space; add a broker to rack %s", spare.ID, spare.Rack)
	}
	reason := ReasonGone
	if len(pl.Drain) > 0 {
		reason = ReasonDrain
	}
	// Only the first copy is subject to the counts, because the controller would refuse half a move.
	if slices.ContainsFunc(places, func(at int) bool { return pl.mustSeeDisksFirst(trial.replicas[at], p) }) {
		pl.full = true
	}
	pl.moveReplica(p, places[0], trial.replicas[places[0]], reason)
	if pl.full {
		return ""
	}
	for _, at := range places[1:] {
		to := trial.replicas[at]
		pl.expect(to, p)
		p.copyTo(at, to, to.nextDisk())
	}
	return ""
}

// rackLeftOut returns a broker whose rack the trial lacks, if the trial has fewer racks than the
// partition's running replicas. Without such a broker, the operator is giving up the rack.
func (pl *planner) rackLeftOut(p, trial *partition) *broker {
	running := slices.DeleteFunc(slices.Clone(p.replicas), func(b *broker) bool { return b.State != Up })
	if countRacks(trial.replicas) >= countRacks(running) {
		return nil
	}
	for _, b := range pl.brokers {
		if b.Rack != "" && !b.Cordoned && !pl.leaves(b) && trial.rackChange(len(trial.replicas), b) == 0 {
			return b
		}
	}
	return nil
}

// countRacks counts a broker without a rack as a rack of its own.
func countRacks(brokers []*broker) (n int) {
	for i, b := range brokers {
		if b.Rack == "" || !slices.ContainsFunc(brokers[:i], func(other *broker) bool { return other.Rack == b.Rack }) {
			n++
		}
	}
	return n
}

// replacement returns the best broker for a replica that must move, or else the problem. Another copy
// matters more than a rack of its own, unless a broker is about to return. It matters less than the
// limit of a disk: a partition that lacks a replica still accepts writes, and a full disk accepts none.
func (pl *planner) replacement(p *partition, at int) (to *broker, problem string) {
	free := slices.DeleteFunc(slices.Clone(pl.open), p.isOn)
	if len(free) == 0 {
		return nil, "no other broker can take a replica; add or start one"
	}
	free = slices.DeleteFunc(free, func(b *broker) bool { return !b.hasRoom(p, pl.MaxDiskPercent) })
	if len(free) == 0 {
		return nil, fmt.Sprintf("a replica would fill every other broker's disk beyond %d%%; add a broker, free up space, or raise sluice.balance.max.disk.percent", pl.MaxDiskPercent)
	}
	to = slices.MinFunc(free, func(a, b *broker) int {
		return cmp.Or(p.rackChange(at, a)-p.rackChange(at, b), prefer(pl.welcomes(a, p), pl.welcomes(b, p)), pl.compareLoad(p, a, b))
	})
	for _, b := range pl.brokers {
		if b.State == Down && !b.Cordoned && !pl.leaves(b) && !p.isOn(b) && p.rackChange(at, b) < p.rackChange(at, to) {
			return nil, fmt.Sprintf("a replica belongs in the rack of broker %d, which is down; start or unregister it", b.ID)
		}
	}
	return to, ""
}

// prefer orders what has a property before what lacks it.
func prefer(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// destination returns the least loaded broker that welcomes a replica and changes the shared racks
// by at most rackChange, or nil.
func (pl *planner) destination(p *partition, at, rackChange int) (best *broker) {
	for _, b := range pl.open {
		if p.rackChange(at, b) <= rackChange && pl.welcomes(b, p) && (best == nil || pl.compareLoad(p, b, best) < 0) {
			best = b
		}
	}
	return best
}

// separateRacks moves replicas that share a rack to one that the partition lacks.
func (pl *planner) separateRacks() {
	for _, p := range pl.partitions {
		for at := range slices.Backward(p.replicas) { // the preferred leader last
			if sharesRack := p.rackChange(at, new(broker)) < 0; !sharesRack || !pl.movable(p) {
				continue
			}
			if to := pl.destination(p, at, -1); to != nil {
				pl.moveReplica(p, at, to, ReasonRack)
			}
		}
	}
}

// relieveDisks moves replicas off the disks that exceed the limit.
func (pl *planner) relieveDisks() {
	for _, b := range pl.brokers {
		for _, d := range b.disks {
			for pl.excess(d) > 0 && !pl.full {
				if !pl.relieve(b, d) {
					pl.obstacles = append(pl.obstacles, obstacle{problem: fmt.Sprintf(
						"%s of broker %d is over %d%% full, and no replica can leave it; add a broker or a disk, or raise sluice.balance.max.disk.percent", d.Path, b.ID, pl.MaxDiskPercent)})
					break
				}
			}
		}
	}
}

func (pl *planner) excess(d *disk) int64 {
	if d.TotalBytes <= 0 {
		return 0
	}
	return d.usedBytes - d.leavingBytes - d.percent(pl.MaxDiskPercent)
}

// relieve moves one replica off a disk, if any can go: the smallest that suffices, or else the
// largest. It prefers another disk of the same broker, which needs no network.
func (pl *planner) relieve(b *broker, d *disk) (found bool) {
	excess := pl.excess(d)
	candidates := slices.DeleteFunc(slices.Collect(b.holds.all), func(p *partition) bool {
		return p.bytes == 0 || p.disks[slices.Index(p.replicas, b)] != d || !pl.movable(p)
	})
	slices.SortStableFunc(candidates, func(p, q *partition) int {
		if p.bytes >= excess && q.bytes >= excess {
			return cmp.Compare(p.bytes, q.bytes)
		}
		return cmp.Compare(q.bytes, p.bytes)
	})
	for _, p := range candidates {
		at := slices.Index(p.replicas, b)
		if to := pl.spareDisk(b, p); to != nil && p.move == nil {
			if pl.step(p, ReasonDisk, b) {
				p.move.Transfer = &Transfer{Broker: b.ID, From: d.Path, To: to.Path}
				p.busy = true
				p.copyTo(at, b, to)
			}
			return true
		}
		if to := pl.destination(p, at, 0); to != nil {
			pl.moveReplica(p, at, to, ReasonDisk)
			return true
		}
	}
	return false
}

// spareDisk returns the broker's disk with the most free space, if that has room for the replica.
func (pl *planner) spareDisk(b *broker, p *partition) (best *disk) {
	for _, d := range b.disks {
		fits := d.TotalBytes > 0 && !d.Cordoned && d.fits(p.bytes, pl.fillPercent())
		if fits && (best == nil || d.TotalBytes-d.usedBytes > best.TotalBytes-best.usedBytes) {
			best = d
		}
	}
	return best
}
