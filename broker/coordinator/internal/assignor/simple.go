package assignor

import (
	"cmp"
	"slices"

	"sluice/protocol/topicpartition"
)

// Simple assigns partitions to the members of a share group. Unlike a Func, it gives a partition
// to several members when there are more subscribers than partitions, so that none is idle.
// Members keep their previous partitions as far as the balance allows. Every topic must have at
// least one partition.
func Simple(g Group) [][]topicpartition.Key {
	p := newPlan(g)
	previous := map[*pool]map[int][]topicpartition.Key{}
	for _, pool := range p.pools {
		previous[pool] = map[int][]topicpartition.Key{}
	}
	for i, m := range g.Members {
		for _, held := range m.Previous {
			if t := p.byID[held.TopicID]; t != nil && held.Index >= 0 && held.Index < t.Partitions {
				previous[t.pool][i] = append(previous[t.pool][i], held)
			}
		}
	}
	assigned := make([][]topicpartition.Key, len(g.Members))
	for _, pool := range p.pools {
		for shared, members := range pool.share(previous[pool]) {
			for _, member := range members {
				assigned[member] = append(assigned[member], shared)
			}
		}
	}
	for _, partitions := range assigned {
		slices.SortFunc(partitions, topicpartition.Key.Compare)
	}
	return assigned
}

// share returns the members of each partition. All partitions have the same number of seats, the
// smallest that seats every member, and the seats are divided evenly.
func (p *pool) share(previous map[int][]topicpartition.Key) map[topicpartition.Key][]int {
	seats := (len(p.members) + p.partitions - 1) / p.partitions
	total := seats * p.partitions
	members := slices.Clone(p.members) // those that held the most get the odd seats
	slices.SortStableFunc(members, func(a, b int) int { return cmp.Compare(len(previous[b]), len(previous[a])) })

	seated := make(map[topicpartition.Key][]int, p.partitions)
	quota := make([]int, len(members))
	offer := func(i int, shared topicpartition.Key) {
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
	for _, t := range p.topics {
		for index := range t.Partitions {
			shared := topicpartition.Key{TopicID: t.ID, Index: index}
			for tried := 0; tried < len(members) && len(seated[shared]) < seats; tried++ {
				offer(next, shared)
				next = (next + 1) % len(members)
			}
		}
	}
	return seated
}
