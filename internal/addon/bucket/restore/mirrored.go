package restore

// A mirror owns the logs that it copies to, and discards records on purpose (plan.CopiedLog).

import (
	"slices"
	"sync"

	"sluice/internal/addon/bucket/catalog"
	"sluice/internal/addon/bucket/logcopy"
	"sluice/internal/addon/bucket/restore/plan"
	"sluice/internal/contract/mirror"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

func markOf(image *metadata.Image, topic string) mirror.Mark {
	return mirror.MarkIn(topicConfigs(image, topic))
}

// wasCut returns plan.Partition.Cut. The store follows a rewind with its next state or deletion.
func (r *run) wasCut(p plan.Partition) bool {
	h := p.Head
	mark := markOf(r.Image(), h.Topic.Name)
	switch {
	case mark.Phase == mirror.Rewinding:
		return true
	case h.Copy != nil:
		rewind := r.Truncations.after(logcopy.ID{Topic: h.Topic.ID, Index: h.Index}, *h.Copy)
		if !p.Led() { // an idle log's copy stays older than the rewind, also after it has followed that
			rewind = mirror.Mark{}
		}
		return plan.CopiedLog{Stored: *h.Copy, Mark: mark, Rewind: rewind}.Cut()
	}
	last := slices.DeleteFunc(slices.Clone(h.Segments), func(c *catalog.Segment) bool { return c.EndOffset != h.EndOffset })
	return p.Led() && r.Tiered.Deleting(last)
}

// Truncations remembers which logs a mirror has rewound, because it may make them writable again before
// the next upload. The zero value is ready, and it is safe for concurrent use.
type Truncations struct {
	mu sync.Mutex
	// last has each topic's last rewind that has ended, until the topic is deleted.
	last map[uuid.UUID]truncation
}

type truncation struct {
	mark   mirror.Mark
	epochs []record.LeaderEpoch // of each partition, at the rewind's end
}

// Apply follows the metadata.
func (t *Truncations) Apply(d *metadata.Delta) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.last == nil {
		t.last = map[uuid.UUID]truncation{}
	}
	for _, topic := range d.TopicsDeleted {
		delete(t.last, topic.ID)
	}
	for _, r := range d.ConfigsChanged {
		topic, exists := d.Next.Topic(r.Name)
		if !exists || d.Prev == nil || mirror.MarkIn(d.Prev.Configs(r)).Phase != mirror.Rewinding {
			continue
		}
		var epochs []record.LeaderEpoch
		for _, p := range topic.Partitions {
			epochs = append(epochs, p.LeaderEpoch)
		}
		t.last[topic.ID] = truncation{mirror.MarkIn(d.Prev.Configs(r)), epochs}
	}
}

// after returns the mark of a rewind that is later than a stored copy's last batch, or the zero Mark. A rewind
// cannot explain the loss of a batch that was written afterwards.
func (t *Truncations) after(id logcopy.ID, stored logcopy.Copy) mirror.Mark {
	t.mu.Lock()
	defer t.mu.Unlock()
	if last := t.last[id.Topic]; int(id.Index) < len(last.epochs) && stored.LeaderEpoch() < last.epochs[id.Index] {
		return last.mark
	}
	return mirror.Mark{}
}
