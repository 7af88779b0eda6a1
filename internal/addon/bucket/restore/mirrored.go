package restore

// A mirror owns the logs that it copies to, and discards records on purpose (plan.CopiedLog).

import (
	"sync"

	"sluice/internal/addon/bucket/logcopy"
	"sluice/internal/contract/mirror"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

func markOf(image *metadata.Image, topic string) mirror.Mark {
	return mirror.MarkIn(topicConfigs(image, topic))
}

// Truncations remembers which logs a mirror has rewound, because it may make them writable again before
// the next upload. The zero value is ready, and it is safe for concurrent use.
type Truncations struct {
	mu sync.Mutex
	// epochs has each partition's leader epoch at the end of its topic's last rewind, until the topic is deleted.
	epochs map[uuid.UUID][]record.LeaderEpoch
}

// Apply follows the metadata.
func (t *Truncations) Apply(d *metadata.Delta) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.epochs == nil {
		t.epochs = map[uuid.UUID][]record.LeaderEpoch{}
	}
	for _, topic := range d.TopicsDeleted {
		delete(t.epochs, topic.ID)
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
		t.epochs[topic.ID] = epochs
	}
}

// follow reports whether a rewind is later than a stored copy's last batch. It cannot explain the loss of
// a batch that was written afterwards.
func (t *Truncations) follow(id logcopy.ID, stored logcopy.Copy) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	epochs := t.epochs[id.Topic]
	return int(id.Index) < len(epochs) && stored.LeaderEpoch() < epochs[id.Index]
}
