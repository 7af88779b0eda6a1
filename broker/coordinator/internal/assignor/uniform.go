package assignor

import (
	"cmp"
	"iter"
	"slices"
	"sort"

	"sluice/protocol/topicpartition"
)

// maxPasses bounds the balancing of overlapping subscriptions. One pass settles a single pool.
const maxPasses = 32

// Uniform balances the number of partitions per member and otherwise leaves partitions in place.
// With equal subscriptions, the counts differ by at most one and the number of moves is minimal.
//
// It decides counts before partitions:
//  1. Members keep their previous partitions where they are still eligible.
//  2. Each pool in turn sets quotas that level its members' total loads. After the first pass every
//     change lowers the sum of squared loads, so the passes converge.
//  3. Members above their quota release partitions, and members below it take them.
func Uniform(g Group) [][]topicpartition.Key {
	p := newPlan(g)
	loads := make([]int, len(g.Members))
	quotas := make(map[*pool][]int, len(p.pools))
	for _, pool := range p.pools {
		quotas[pool] = make([]int, len(pool.members))
	}
	for member, m := range g.Members {
		for _, held := range m.Previous {
			t := p.byID[held.TopicID]
			if t == nil || held.Index < 0 || held.Index >= t.Partitions || t.owners[held.Index] != unowned {
				continue
			}
			if i, subscribed := slices.BinarySearch(t.pool.members, member); subscribed {
				t.owners[held.Index] = i
				quotas[t.pool][i]++
				loads[member]++
			}
		}
	}

	// Pools with few subscribers go first: they have the least choice.
	slices.SortStableFunc(p.pools, func(a, b *pool) int { return cmp.Compare(len(a.members), len(b.members)) })
	for pass, changed := 0, true; changed && pass < maxPasses; pass++ {
		changed = false
		for _, pool := range p.pools {
			changed = pool.level(quotas[pool], loads) || changed
		}
	}

	for _, pool := range p.pools {
		pool.fill(quotas[pool])
	}
	return p.result(len(g.Members))
}

// level redistributes the pool's quotas to its least loaded members and updates their loads. It
// reports whether a quota changed.
func (p *pool) level(quotas, loads []int) bool {
	before := slices.Clone(quotas)
	lowest := loads[p.members[0]]
	for i, member := range p.members {
		loads[member] -= quotas[i]
		lowest = min(lowest, loads[member])
	}
	needed := func(level int) (n int) {
		for _, member := range p.members {
			n += max(level-loads[member], 0)
		}
		return n
	}
	// The highest load to which the pool can raise all of its members.
	level := lowest + sort.Search(p.partitions, func(n int) bool { return needed(lowest+n+1) > p.partitions })
	spare := p.partitions - needed(level)
	for i, member := range p.members {
		quotas[i] = max(level-loads[member], 0)
		loads[member] += quotas[i]
	}
	// The remainder goes first to members that would otherwise lose a partition.
	for _, anyMember := range []bool{false, true} {
		for i, member := range p.members {
			if spare > 0 && loads[member] == level && (anyMember || before[i] > quotas[i]) {
				quotas[i]++
				loads[member]++
				spare--
			}
		}
	}
	return !slices.Equal(before, quotas)
}

// fill gives each member exactly its quota of the pool's partitions. It consumes quotas.
func (p *pool) fill(quotas []int) {
	var free []*int
	for owner := range p.interleavedOwners() {
		if *owner != unowned && quotas[*owner] > 0 {
			quotas[*owner]--
		} else {
			free = append(free, owner)
		}
	}
	for i, quota := range quotas {
		for _, owner := range free[:quota] {
			*owner = i
		}
		free = free[quota:]
	}
}

// interleavedOwners yields partition 0 of every topic, then partition 1, and so on. Assigning in
// this order spreads each topic over the members.
func (p *pool) interleavedOwners() iter.Seq[*int] {
	return func(yield func(*int) bool) {
		topics := slices.Clone(p.topics)
		for index := 0; len(topics) > 0; index++ {
			topics = slices.DeleteFunc(topics, func(t *plannedTopic) bool { return index >= len(t.owners) })
			for _, t := range topics {
				if !yield(&t.owners[index]) {
					return
				}
			}
		}
	}
}
