package console

import (
	"slices"

	"sluice/replication/metadata"
)

// reassignment is a partition whose replicas are moving.
type reassignment struct {
	topicPartition
	Replicas    []int32 `json:"replicas" doc:"The old and the new ones."`
	Adding      []int32 `json:"adding"`
	Removing    []int32 `json:"removing"`
	Bytes       int64   `json:"bytes" doc:"The size of the partition."`
	CopiedBytes int64   `json:"copied_bytes" doc:"By the new replica that is furthest behind."`
}

// reassignments lists the moves in the topics that the user may describe.
func (c *call) reassignments(all reports) (moves []reassignment, err error) {
	for t := range c.node.Image.Topics() {
		for i := range t.Partitions {
			if p := &t.Partitions[i]; len(p.Adding) > 0 || len(p.Removing) > 0 {
				moves = append(moves, newReassignment(topicPartition{t.Name, int32(i)}, p, all))
			}
		}
	}
	if len(moves) == 0 {
		return nil, nil
	}
	topics, err := c.metadata()
	visible := map[string]bool{}
	for _, t := range topics {
		visible[textOf(t.Topic)] = t.ErrorCode == 0
	}
	moves = slices.DeleteFunc(moves, func(m reassignment) bool { return !visible[m.Topic] })
	slices.SortFunc(moves, func(a, b reassignment) int { return a.compare(b.topicPartition) })
	return moves, err
}

// adding returns the replicas that a reassignment adds to a partition. A Metadata response does not say.
func (c *call) adding(topic string, index int32) []int32 {
	t, exists := c.node.Image.Topic(topic)
	if !exists || int(index) >= len(t.Partitions) {
		return nil
	}
	return brokerIDs(t.Partitions[index].Adding)
}

func newReassignment(name topicPartition, p *metadata.Partition, all reports) reassignment {
	best, _ := all.log(name.Topic, name.Partition)
	m := reassignment{
		topicPartition: name, Replicas: brokerIDs(p.Replicas), Adding: brokerIDs(p.Adding), Removing: brokerIDs(p.Removing),
		Bytes: best.Bytes, CopiedBytes: best.Bytes,
	}
	for _, id := range p.Adding {
		if !slices.Contains(p.ISR, id) {
			m.CopiedBytes = min(m.CopiedBytes, all[int32(id)].Logs[name.Topic][name.Partition].Bytes)
		}
	}
	return m
}

func brokerIDs(brokers []metadata.BrokerID) (ids []int32) {
	for _, id := range brokers {
		ids = append(ids, int32(id))
	}
	return ids
}
