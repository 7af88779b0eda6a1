package restore

// A mirror owns the logs that it copies to, and discards records on purpose (plan.CopiedLog).

import (
	"context"
	"slices"
	"sync"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/restore/plan"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

func markOf(image *metadata.Image, topic string) mirror.Mark {
	return mirror.MarkIn(topicConfigs(image, topic))
}

func cutsIn(image *metadata.Image) map[topicpartition.Key]mirror.Cut {
	cuts := map[topicpartition.Key]mirror.Cut{}
	for t := range image.Topics() {
		for index, cut := range markOf(image, t.Name).Cuts.ByIndex() {
			cuts[topicpartition.Key{TopicID: t.ID, Index: index}] = cut
		}
	}
	return cuts
}

// wasCut returns plan.Partition.Cut. The store follows a rewind with its next state or deletion.
func (r *run) wasCut(h *backup.Head) bool {
	if h.Copy != nil {
		return plan.CopiedLog{Stored: *h.Copy, Rewind: r.Truncations.lastOf(h.Topic.ID, h.Index)}.Cut()
	}
	last := slices.DeleteFunc(slices.Clone(h.Segments), func(c *catalog.Segment) bool { return c.EndOffset != h.EndOffset })
	return r.Tiered.Deleting(last)
}

// unretired returns plan.Partition.Unretired.
func (r *run) unretired(h *backup.Head) bool {
	return slices.ContainsFunc(h.Topic.Discarded[h.Index], func(c *catalog.Segment) bool { return !r.Tiered.Remote(c.Key).Settled(c) })
}

func (r *run) retireDiscarded(ctx context.Context) error {
	for _, h := range r.Retire {
		r.attempt(ctx, "the discarded segments of "+h.Name(), func(ctx context.Context) error {
			return r.Tiered.AdoptRetired(ctx, h.Topic.Discarded[h.Index])
		})
	}
	return nil
}

// Truncations remembers which logs a mirror has rewound, because it may make them writable again before
// the next upload. The zero value is ready, and it is safe for concurrent use.
type Truncations struct {
	mu sync.Mutex
	// last has each topic's last rewind that has ended, by partition, until the topic is deleted.
	last map[uuid.UUID][]plan.Rewind
}

// Apply follows the metadata.
func (t *Truncations) Apply(d *metadata.Delta) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.last == nil {
		t.last = map[uuid.UUID][]plan.Rewind{}
	}
	for _, topic := range d.TopicsDeleted {
		delete(t.last, topic.ID)
	}
	for _, r := range d.ConfigsChanged {
		topic, exists := d.Next.Topic(r.Name)
		if !exists || d.Prev == nil || mirror.MarkIn(d.Prev.Configs(r)).Phase != mirror.Rewinding {
			continue
		}
		again := mirror.MarkIn(d.Prev.Configs(r)).Again
		var rewinds []plan.Rewind
		for _, p := range topic.Partitions {
			rewinds = append(rewinds, plan.Rewind{LeaderEpoch: p.LeaderEpoch, Again: again})
		}
		t.last[topic.ID] = rewinds
	}
}

func (t *Truncations) lastOf(topic uuid.UUID, index int32) plan.Rewind {
	t.mu.Lock()
	defer t.mu.Unlock()
	if last := t.last[topic]; int(index) < len(last) {
		return last[index]
	}
	return plan.Rewind{}
}
