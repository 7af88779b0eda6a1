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
}

// maxDeletedTopics limits the set, which is emptied when it would overflow.
const maxDeletedTopics = 10_000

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

// take removes name and reports whether it was present.
func (d *DeletedTopics) take(name string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, deleted := d.names[name]
	delete(d.names, name)
	return deleted
}
