package assignor

import (
	"cmp"
	"slices"
)

// Simple assigns partitions to the members of a share group. Unlike a Func, it gives a partition
// to several members when there are more subscribers than partitions, so that none is idle.
// Members keep their previous partitions as far as the balance allows. Every topic must have at
// least one partition.
func Simple(g Group) [][]Partition { return overlapping(g, 1) }

// queueOverlap is how many times more members a partition has with Queue than with Simple.
const queueOverlap = 8

// Queue is Simple with more members for each partition, so that idle members can help with a
// backlog. Every member gets every partition if there are at most queueOverlap of either. Beyond
// that, the size of the assignment grows with their sum, and not with their product.
func Queue(g Group) [][]Partition { return overlapping(g, queueOverlap) }

func overlapping(g Group, overlap int) [][]Partition {
	p := newPlan(g)
	previous := map[*pool]map[int][]Partition{}
	for _, pool := range p.pools {
		previous[pool] = map[int][]Partition{}
	}
	for i, m := range g.Members {
		for _, held := range m.Previous {
			if t := p.byID[held.Topic]; t != nil && held.Index >= 0 && held.Index < t.Partitions {
				previous[t.pool][i] = append(previous[t.pool][i], held)
			}
		}
	}
	assigned := make([][]Partition, len(g.Members))
	for _, pool := range p.pools {
		for shared, members := range pool.share(previous[pool], overlap) {
			for _, member := range members {
				assigned[member] = append(assigned[member], shared)
			}
		}
	}
	for _, partitions := range assigned {
		slices.SortFunc(partitions, Partition.Compare)
	}
	return assigned
}

// share returns the members of each partition. All partitions have the same number of seats: overlap
// times the smallest that seats every member. The seats are divided evenly.
func (p *pool) share(previous map[int][]Partition, overlap int) map[Partition][]int {
	seats := (len(p.members) + p.partitions - 1) / p.partitions
	seats = min(overlap*seats, len(p.members))
	total := seats * p.partitions
	members := slices.Clone(p.members) // those that held the most get the odd seats
	slices.SortStableFunc(members, func(a, b int) int { return cmp.Compare(len(previous[b]), len(previous[a])) })

	seated := make(map[Partition][]int, p.partitions)
	quota := make([]int, len(members))
	offer := func(i int, shared Partition) {
		if quota[i] > 0 && len(seated[shared]) < seats && !slices.Contains(seated[shared], members[i]) {
			seated[shared] = append(seated[shared], members[i])
			quota[i]--
		}
	}
	for i, member := range members {
		quota[i] = (total + len(members) - 1 - i) / len(members)
		for _, held := range previous[member] {
			offer(i, held)
		}
	}
	next := 0
	var unfilled []Partition
	for _, t := range p.topics {
		for index := range t.Partitions {
			shared := Partition{t.ID, index}
			for tried := 0; tried < len(members) && len(seated[shared]) < seats; tried++ {
				offer(next, shared)
				next = (next + 1) % len(members)
			}
			if len(seated[shared]) < seats {
				unfilled = append(unfilled, shared)
			}
		}
	}
	if overlap == 1 {
		return seated // a plain share group needs only one member for each partition
	}
	// The members that have quota left are already in these partitions, so others exceed theirs.
	for _, shared := range unfilled {
		for len(seated[shared]) < seats {
			quota[next] = 1
			offer(next, shared)
			next = (next + 1) % len(members)
		}
	}
	return seated
}
