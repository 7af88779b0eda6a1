package assignor

import (
	"slices"

	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
)

// maxExtra limits what Widen adds. Without it, a group's records, sessions and idle fetches would
// grow with the product of its members and partitions.
const maxExtra = 32

// Widen returns a share group member's own partitions, which must be sorted, and up to maxExtra
// others of its topics, sorted too. It adds those that follow the member's own most closely, so that
// the members spread over a large topic. Every topic must have at least one partition.
func Widen(own []topicpartition.Key, topics []Topic) []topicpartition.Key {
	place := make(map[uuid.UUID]int, len(topics))
	for i, t := range topics {
		place[t.ID] = i
	}
	// This is a breadth-first search in the ring of all partitions. Each has one predecessor, so the
	// search reaches none twice.
	widened := slices.Clone(own)
	for i := 0; i < len(widened) && len(widened) < len(own)+maxExtra; i++ {
		p := widened[i]
		at, known := place[p.TopicID]
		if !known || p.Index >= topics[at].Partitions {
			continue // from outside the ring, the search could go round it repeatedly
		}
		next := topicpartition.Key{TopicID: p.TopicID, Index: p.Index + 1}
		if next.Index == topics[at].Partitions {
			next = topicpartition.Key{TopicID: topics[(at+1)%len(topics)].ID, Index: 0}
		}
		if _, isOwn := slices.BinarySearchFunc(own, next, topicpartition.Key.Compare); !isOwn {
			widened = append(widened, next)
		}
	}
	slices.SortFunc(widened, topicpartition.Key.Compare)
	return widened
}
