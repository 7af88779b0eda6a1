package assignor

import (
	"slices"

	"sluice/protocol/uuid"
)

// maxExtra limits what Widen adds. Without it, a group's records, sessions and idle fetches would
// grow with the product of its members and partitions.
const maxExtra = 32

// Widen returns a share group member's own partitions, which must be sorted, and up to maxExtra
// others of its topics, sorted too. It adds those that follow the member's own most closely, so that
// the members spread over a large topic. Every topic must have at least one partition.
func Widen(own []Partition, topics []Topic) []Partition {
	place := make(map[uuid.UUID]int, len(topics))
	for i, t := range topics {
		place[t.ID] = i
	}
	// This is a breadth-first search in the ring of all partitions. Each has one predecessor, so the
	// search reaches none twice.
	widened := slices.Clone(own)
	for i := 0; i < len(widened) && len(widened) < len(own)+maxExtra; i++ {
		p := widened[i]
		at, known := place[p.Topic]
		if !known || p.Index >= topics[at].Partitions {
			continue // from outside the ring, the search could go round it repeatedly
		}
		next := Partition{p.Topic, p.Index + 1}
		if next.Index == topics[at].Partitions {
			next = Partition{topics[(at+1)%len(topics)].ID, 0}
		}
		if _, isOwn := slices.BinarySearchFunc(own, next, Partition.Compare); !isOwn {
			widened = append(widened, next)
		}
	}
	slices.SortFunc(widened, Partition.Compare)
	return widened
}
