package balance

import (
	"cmp"
	"slices"

	"sluice/protocol/topicpartition"
)

// Placement is a partition's replica assignment, preferred leader first.
type Placement struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Replicas  []int32 `json:"replicas"`
	Before    []int32 `json:"before,omitempty"`
}

// ID returns the partition.
func (p Placement) ID() topicpartition.Name { return topicpartition.Of(p.Topic, p.Partition) }

// Spread assigns chosen partitions to chosen brokers, so that each topic is exactly even. Unlike a
// Plan, it knows no sizes and tolerates no difference. It starts from each partition's Before, and
// moves a replica only if it must or if that improves the balance.
//
// factor is the new replication factor, or 0 to keep it. racks omits brokers without a rack. The
// caller ensures that there are enough brokers.
func Spread(partitions []Placement, brokers []int32, racks map[int32]string, factor int) []Placement {
	l := new(layout)
	for _, id := range brokers {
		l.broker(id).Rack = racks[id]
	}
	// All kept replicas are placed before any new one, so that the new ones see the true counts.
	for _, given := range partitions {
		p := &partition{ID: given.ID()}
		l.partitions = append(l.partitions, p)
		for _, id := range given.Before {
			if slices.Contains(brokers, id) && len(p.replicas) < cmp.Or(factor, len(given.Before)) {
				p.place(len(p.replicas), l.broker(id), nil)
			}
		}
	}
	for i, p := range l.partitions {
		for len(p.replicas) < cmp.Or(factor, len(partitions[i].Before)) {
			free := slices.DeleteFunc(slices.Clone(l.brokers), p.isOn)
			p.place(len(p.replicas), slices.MinFunc(free, func(a, b *broker) int {
				ofTopic, all := a.replicas.gaps(&b.replicas, p.ID.Topic)
				return cmp.Or(p.rackChange(len(p.replicas), a)-p.rackChange(len(p.replicas), b), ofTopic, all)
			}), nil)
		}
	}
	for l.spreadReplicas() {
	}
	for l.spreadLeaders() {
	}
	placed := slices.Clone(partitions)
	for i, p := range l.partitions {
		placed[i].Replicas = p.ids()
	}
	return placed
}

func (p *partition) isOn(b *broker) bool { return slices.Contains(p.replicas, b) }

// spreadReplicas makes every move that lowers the cost and reports whether there was one. The cost
// orders by shared racks, then the topic's imbalance, then the total imbalance. It strictly
// decreases, so repeated calls terminate.
func (l *layout) spreadReplicas() (moved bool) {
	for _, p := range l.partitions {
		for at := range slices.Backward(p.replicas) { // the preferred leader last
			for _, to := range l.brokers {
				ofTopic, all := p.replicas[at].replicas.gaps(&to.replicas, p.ID.Topic)
				if !p.isOn(to) && cmp.Or(p.rackChange(at, to), 1-ofTopic, 1-all) < 0 {
					p.place(at, to, nil)
					moved = true
				}
			}
		}
	}
	return moved
}

// spreadLeaders does the same for preferred leaders.
func (l *layout) spreadLeaders() (changed bool) {
	for _, p := range l.partitions {
		for at := 1; at < len(p.replicas); at++ {
			if ofTopic, all := p.replicas[0].leaders.gaps(&p.replicas[at].leaders, p.ID.Topic); cmp.Or(1-ofTopic, 1-all) < 0 {
				p.prefer(at)
				changed = true
			}
		}
	}
	return changed
}
