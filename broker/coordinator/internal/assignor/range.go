package assignor

import "sluice/protocol/topicpartition"

// Range splits each topic into contiguous ranges, one for each subscriber in order. Topics with the
// same subscribers and partition count are split alike, which keeps them co-partitioned.
func Range(g Group) [][]topicpartition.Key {
	p := newPlan(g)
	for _, t := range p.topics {
		size, larger := len(t.owners)/len(t.pool.members), len(t.owners)%len(t.pool.members)
		for index := range t.owners {
			if index < larger*(size+1) {
				t.owners[index] = index / (size + 1)
			} else {
				t.owners[index] = (index - larger) / size
			}
		}
	}
	return p.result(len(g.Members))
}
