package format

import (
	"crypto/sha256"
	"fmt"

	"sluice/internal/schema"
)

// An entry of the cache depends only on its source, so nothing ever invalidates one. A Cache is safe for
// concurrent use; two callers may parse the same source at the same time.

type digest [sha256.Size]byte

type entry struct {
	schema schema.Schema
	err    error
}

// Cache is a cache of parsed schemas. The zero value is empty.
type Cache struct{ entries schema.Recent[digest, entry] }

// Parse is like the function of that name.
func (c *Cache) Parse(source schema.Source) (schema.Schema, error) {
	key, size := digestOf(source)
	e, found := c.entries.Get(key)
	if !found {
		e.schema, e.err = Parse(source)
		c.entries.Put(key, e, size)
	}
	return e.schema, e.err
}

func digestOf(source schema.Source) (key digest, size int) {
	h := sha256.New()
	size = len(source.Text)
	fmt.Fprintf(h, "%q %t %d %s", source.Type, source.Stored, len(source.Text), source.Text)
	for _, i := range source.Imports {
		fmt.Fprintf(h, "%q %d %s", i.Name, len(i.Text), i.Text)
		size += len(i.Text)
	}
	return digest(h.Sum(nil)), size
}
