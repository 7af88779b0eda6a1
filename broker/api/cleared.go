package api

// After the reset that keeps clients, a consumer's position below a partition's cleared offset counts
// as that offset. Package cleared says why.

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

// raiseCleared reports a committed offset among the cleared records as their end, so that no tool
// counts them as lag.
func (h *Handlers) raiseCleared(g *kmsg.OffsetFetchResponseGroup) {
	if len(h.Cleared.Load()) == 0 {
		return
	}
	image := h.Controller.Image()
	for _, t := range g.Topics {
		topic, exists := image.Topic(t.Topic)
		if !exists {
			continue
		}
		for i := range t.Partitions {
			p := &t.Partitions[i]
			offset := h.Cleared.Offset(topic.ID, p.Partition)
			if p.Offset >= 0 && p.Offset < offset {
				p.Offset = offset
				p.LeaderEpoch = noCommittedLeaderEpoch // with an epoch that ends earlier, a consumer reports truncation
			}
		}
	}
}
