package reassign

import (
	"cmp"
	"slices"
)

// Placement is a partition's replica assignment, preferred leader first.
type Placement struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Replicas  []int32 `json:"replicas"`
	Before    []int32 `json:"before,omitempty"`
}

// Spread balances replicas over racks and brokers, per topic and overall. It starts from each
// partition's Before and moves a replica only if needed or if that improves the balance.
//
// factor is the new replication factor, or 0 to keep it. racks omits brokers without a rack. The
// caller ensures that there are enough brokers.
func Spread(partitions []Placement, brokers []int32, racks map[int32]string, factor int) []Placement {
	s := balancer{racks: racks, replicas: newLoad(), leaders: newLoad()}
	for _, p := range partitions {
		wanted := cmp.Or(factor, len(p.Before))
		next := Placement{Topic: p.Topic, Partition: p.Partition, Before: p.Before}
		for _, id := range p.Before {
			if slices.Contains(brokers, id) && len(next.Replicas) < wanted {
				next.Replicas = append(next.Replicas, id)
				s.replicas.add(p.Topic, id, 1)
			}
		}
		s.placed = append(s.placed, next)
	}
	for i := range s.placed {
		p := &s.placed[i]
		for wanted := cmp.Or(factor, len(p.Before)); len(p.Replicas) < wanted; {
			p.Replicas = append(p.Replicas, s.leastLoaded(p, brokers))
			s.replicas.add(p.Topic, p.Replicas[len(p.Replicas)-1], 1)
		}
	}
	for s.moveReplicas(brokers) {
	}
	for _, p := range s.placed {
		s.leaders.add(p.Topic, p.Replicas[0], 1)
	}
	for s.changeLeaders() {
	}
	return s.placed
}

type balancer struct {
	racks             map[int32]string
	placed            []Placement
	replicas, leaders load
}

// load counts replicas or leaders per broker, by topic and in total.
type load struct {
	ofTopic map[string]map[int32]int
	all     map[int32]int
}

func newLoad() load { return load{ofTopic: map[string]map[int32]int{}, all: map[int32]int{}} }

func (l load) add(topic string, broker int32, n int) {
	if l.ofTopic[topic] == nil {
		l.ofTopic[topic] = map[int32]int{}
	}
	l.ofTopic[topic][broker] += n
	l.all[broker] += n
}

// change returns how one move changes the topic's and the total imbalance (half the sum of squared
// counts).
func (l load) change(topic string, from, to int32) [2]int {
	return [2]int{l.ofTopic[topic][to] - l.ofTopic[topic][from] + 1, l.all[to] - l.all[from] + 1}
}

// leastLoaded returns the best broker for a partition's next replica.
func (s *balancer) leastLoaded(p *Placement, brokers []int32) int32 {
	free := slices.DeleteFunc(slices.Clone(brokers), func(id int32) bool { return slices.Contains(p.Replicas, id) })
	return slices.MinFunc(free, func(a, b int32) int {
		return cmp.Or(
			cmp.Compare(s.rackConflicts(append(slices.Clone(p.Replicas), a)), s.rackConflicts(append(slices.Clone(p.Replicas), b))),
			cmp.Compare(s.replicas.ofTopic[p.Topic][a], s.replicas.ofTopic[p.Topic][b]),
			cmp.Compare(s.replicas.all[a], s.replicas.all[b]),
			cmp.Compare(a, b),
		)
	})
}

// rackConflicts counts the replicas that share a rack with an earlier one.
func (s *balancer) rackConflicts(replicas []int32) int {
	n, taken := 0, map[string]bool{}
	for _, id := range replicas {
		if rack, has := s.racks[id]; has {
			if taken[rack] {
				n++
			}
			taken[rack] = true
		}
	}
	return n
}

// moveReplicas makes every move that lowers the cost and reports whether there was one. The cost orders
// by rack conflicts, then topic imbalance, then total imbalance. It strictly decreases, so repeated
// calls terminate.
func (s *balancer) moveReplicas(brokers []int32) (any bool) {
	for i := range s.placed {
		p := &s.placed[i]
		for at := len(p.Replicas) - 1; at >= 0; at-- { // the preferred leader last
			for _, to := range brokers {
				from := p.Replicas[at]
				if slices.Contains(p.Replicas, to) {
					continue
				}
				moved := slices.Clone(p.Replicas)
				moved[at] = to
				even := s.replicas.change(p.Topic, from, to)
				if cmp.Or(s.rackConflicts(moved)-s.rackConflicts(p.Replicas), even[0], even[1]) < 0 {
					p.Replicas = moved
					any = true
					s.replicas.add(p.Topic, from, -1)
					s.replicas.add(p.Topic, to, 1)
				}
			}
		}
	}
	return any
}

// changeLeaders reorders replicas to balance preferred leaders and reports whether any changed.
func (s *balancer) changeLeaders() (any bool) {
	for i := range s.placed {
		p := &s.placed[i]
		for at := 1; at < len(p.Replicas); at++ {
			from, to := p.Replicas[0], p.Replicas[at]
			if even := s.leaders.change(p.Topic, from, to); cmp.Or(even[0], even[1]) < 0 {
				p.Replicas[0] = to
				p.Replicas[at] = from
				any = true
				s.leaders.add(p.Topic, from, -1)
				s.leaders.add(p.Topic, to, 1)
			}
		}
	}
	return any
}
