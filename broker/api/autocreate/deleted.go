package autocreate

import (
	"sync"

	"sluice/replication/metadata"
)

// DeletedTopics holds the deleted topics that no client has requested since. The first Metadata
// request for one reports it missing instead of recreating it: clients that poll for a deletion
// allow auto-creation by default and would otherwise wait forever. The zero value is ready to use.
type DeletedTopics struct {
	mu    sync.Mutex
	names map[string]struct{}
	// applied is the last image given to Apply, or nil. It is never newer than the controller's.
	applied *metadata.Image
}

// maxDeletedTopics limits the set, which is emptied when it would overflow.
const maxDeletedTopics = 10_000

// Apply records a delta that the node has applied. It adds the names before it replaces the image,
// so that take always finds a deleted topic in one of them.
func (d *DeletedTopics) Apply(delta *metadata.Delta) {
	d.Add(delta.TopicsDeleted)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.applied = delta.Next
}

// Add records deleted topics.
func (d *DeletedTopics) Add(topics []*metadata.Topic) {
	if len(topics) == 0 {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.names == nil || len(d.names)+len(topics) > maxDeletedTopics {
		d.names = map[string]struct{}{}
	}
	for _, t := range topics[:min(len(topics), maxDeletedTopics)] {
		d.names[t.Name] = struct{}{}
	}
}

// Clear empties the set, so the next request for any of the topics recreates it.
func (d *DeletedTopics) Clear() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.names = nil
}

// take reports whether a topic that the controller's image lacks was just deleted. It returns true
// until the node has applied the deletion, and once more after that.
func (d *DeletedTopics) take(name string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.applied != nil {
		if _, deleting := d.applied.Topic(name); deleting {
			return true
		}
	}
	_, deleted := d.names[name]
	delete(d.names, name)
	return deleted
}
