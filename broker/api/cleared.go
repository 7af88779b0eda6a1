package api

// After the reset that keeps clients, a consumer's position below a partition's cleared offset counts
// as that offset. Package cleared says why.

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/record"
	"sluice/replication/partition"
	"sluice/storage/partlog"
)

// readPastCleared repeats a consumer's failed read from the end of the cleared records, if the read
// began among them. Otherwise it returns the failure.
func (f *fetchCall) readPastCleared(part *fetchPart, q partition.ReadQuery, failure error) error {
	p := part.partition
	// A follower must see the error, to start its log again at the leader's start.
	for f.follower == partition.NoBroker && q.Offset >= 0 && isOutOfRange(failure) {
		removed := f.handlers.Cleared.Removed(part.replica.TopicID(), p.Key.Index, part.replica.LogStartOffset())
		if removed <= q.Offset {
			break
		}
		p.ResumedAt = removed
		q.Offset = removed
		q.LastFetchedEpoch = record.NoLeaderEpoch // that epoch may end below the new offset
		part.result, part.slice, failure = part.replica.Read(q)
	}
	return failure
}

func isOutOfRange(err error) bool {
	return errors.As(err, new(*partition.OffsetOutOfRange)) || errors.As(err, new(*partlog.OffsetOutOfRange))
}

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
