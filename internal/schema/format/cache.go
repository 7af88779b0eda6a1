package format

import (
	"crypto/sha256"
	"fmt"
	"sync"

	"sluice/internal/schema"
)

// An entry of the cache depends only on its source, so nothing ever invalidates one. A Cache is safe for
// concurrent use; two callers may parse the same source at the same time.

const (
	// generationBytes limits the source text behind each of the two generations. A parsed schema takes
	// some tens of times as much memory as its text.
	generationBytes = 4 << 20
	bytesPerEntry   = 512
)

type digest [sha256.Size]byte

type entry struct {
	schema schema.Schema
	err    error
}

// Cache is a cache of parsed schemas. The zero value is empty.
type Cache struct {
	mu sync.Mutex
	// recent holds the entries used since it replaced old, which happens when bytes reaches the limit.
	recent, old map[digest]entry
	bytes       int // of the entries in recent
}

// Parse is Parse.
func (c *Cache) Parse(source schema.Source) (schema.Schema, error) {
	key, size := digestOf(source)
	e, found := c.get(key, size)
	if !found {
		e.schema, e.err = Parse(source)
		c.mu.Lock()
		defer c.mu.Unlock()
		c.putLocked(key, e, size)
	}
	return e.schema, e.err
}

func (c *Cache) get(key digest, size int) (entry, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e, found := c.recent[key]; found {
		return e, true
	}
	e, found := c.old[key]
	if found {
		c.putLocked(key, e, size)
	}
	return e, found
}

func (c *Cache) putLocked(key digest, e entry, size int) {
	if c.recent == nil || c.bytes >= generationBytes {
		c.old = c.recent
		c.recent = map[digest]entry{}
		c.bytes = 0
	}
	c.recent[key] = e
	c.bytes += size
}

func digestOf(source schema.Source) (key digest, size int) {
	h := sha256.New()
	size = bytesPerEntry + len(source.Text)
	fmt.Fprintf(h, "%q %t %d %s", source.Type, source.Stored, len(source.Text), source.Text)
	for _, i := range source.Imports {
		fmt.Fprintf(h, "%q %d %s", i.Name, len(i.Text), i.Text)
		size += len(i.Text)
	}
	return digest(h.Sum(nil)), size
}
