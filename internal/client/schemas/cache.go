package schemas

import (
	"sync"
	"time"

	"sluice/internal/schema"
	"sluice/internal/schema/wire"
)

const (
	// generationBytes bounds the schema text behind each of a cache's two generations.
	generationBytes = 4 << 20
	bytesPerEntry   = 512
	// failureLifetime is how long a cache remembers that an id is unknown or its schema unusable.
	failureLifetime = 10 * time.Second
)

// An entry is a parsed schema, or the reason why there is none.
type entry struct {
	schema  schema.Schema
	id      int32 // 0 if the registry has not told it
	err     error
	expires time.Time // set with err
	bytes   int
}

// cache keeps the entries that were used lately. The zero value is empty.
type cache struct {
	mu sync.Mutex
	// recent holds the entries used since it replaced old, which happens when bytes reaches the limit.
	recent, old map[wire.Ref]entry
	bytes       int // at least that of the entries in recent
}

func (c *cache) get(ref wire.Ref) (entry, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e, found := c.recent[ref]
	if !found {
		e, found = c.old[ref]
		if found {
			c.putLocked(ref, e)
		}
	}
	return e, found && (e.err == nil || time.Now().Before(e.expires))
}

func (c *cache) put(ref wire.Ref, e entry) {
	if e.err != nil {
		e.expires = time.Now().Add(failureLifetime)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.putLocked(ref, e)
}

func (c *cache) putLocked(ref wire.Ref, e entry) {
	if c.recent == nil || c.bytes >= generationBytes {
		c.old = c.recent
		c.recent = map[wire.Ref]entry{}
		c.bytes = 0
	}
	c.recent[ref] = e
	c.bytes += bytesPerEntry + e.bytes
}
