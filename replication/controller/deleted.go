package controller

import (
	"sync"

	"sluice/protocol/uuid"
)

// maxDeletedTopics bounds deletedTopics on a node without a broker, which never takes them.
const maxDeletedTopics = 100_000

// deletedTopics collects the deletions that a start replays. An image only lacks a topic, as it also does
// after a loss of metadata, so a broker could not tell whether its files of that topic may go.
type deletedTopics struct {
	mu    sync.Mutex
	ids   map[uuid.UUID]bool
	taken bool
}

func (d *deletedTopics) add(id uuid.UUID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.taken || len(d.ids) == maxDeletedTopics {
		return
	}
	if d.ids == nil {
		d.ids = map[uuid.UUID]bool{}
	}
	d.ids[id] = true
}

// TakeDeletedTopics returns the IDs of the topics whose committed deletion this node has replayed since its
// start. It lacks those that only a snapshot covers. Later calls return none.
func (c *Controller) TakeDeletedTopics() map[uuid.UUID]bool {
	d := &c.deleted
	d.mu.Lock()
	defer d.mu.Unlock()
	ids := d.ids
	d.ids, d.taken = nil, true
	return ids
}
