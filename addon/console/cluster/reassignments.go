package cluster

import (
	"slices"

	"sluice/addon/console/call"
	"sluice/addon/console/report"
	"sluice/addon/console/topics"
	"sluice/replication/metadata"
)

// reassignment is a partition whose replicas are moving.
type reassignment struct {
	call.TopicPartition
	Replicas    []int32 `json:"replicas" doc:"The old and the new ones."`
	Adding      []int32 `json:"adding"`
	Removing    []int32 `json:"removing"`
	Bytes       int64   `json:"bytes" doc:"The size of the partition."`
	CopiedBytes int64   `json:"copied_bytes" doc:"By the new replica that is furthest behind."`
}

// reassignments lists the moves in the topics that the user may describe.
func reassignments(c *call.Call, all report.Reports) (moves []reassignment, err error) {
	for t := range c.Node.Image.Topics() {
		for i := range t.Partitions {
			if p := &t.Partitions[i]; len(p.Adding) > 0 || len(p.Removing) > 0 {
				moves = append(moves, newReassignment(call.TopicPartition{Topic: t.Name, Partition: int32(i)}, p, all))
			}
		}
	}
	if len(moves) == 0 {
		return nil, nil
	}
	topics, err := c.Metadata()
	visible := map[string]bool{}
	for _, t := range topics {
		visible[call.TextOf(t.Topic)] = t.ErrorCode == 0
	}
	moves = slices.DeleteFunc(moves, func(m reassignment) bool { return !visible[m.Topic] })
	slices.SortFunc(moves, func(a, b reassignment) int { return a.Compare(b.TopicPartition) })
	return moves, err
}

func newReassignment(name call.TopicPartition, p *metadata.Partition, all report.Reports) reassignment {
	best, _ := all.Log(name.Topic, name.Partition)
	m := reassignment{
		TopicPartition: name, Replicas: topics.BrokerIDs(p.Replicas), Adding: topics.BrokerIDs(p.Adding), Removing: topics.BrokerIDs(p.Removing),
		Bytes: best.Bytes, CopiedBytes: best.Bytes,
	}
	for _, id := range p.Adding {
		if !slices.Contains(p.ISR, id) {
			m.CopiedBytes = min(m.CopiedBytes, all[int32(id)].Logs[name.Topic][name.Partition].Bytes)
		}
	}
	return m
}
