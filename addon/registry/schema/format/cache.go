package format

import (
	"context"
	"crypto/sha256"
	"fmt"

	"sluice/addon/registry/schema"
	"sluice/internal/memory"
)

// An entry of the cache depends only on its source, so nothing ever invalidates one. A Cache is safe for
// concurrent use; two callers may parse the same source at the same time.

const (
	// parsingBytesPerByte is the memory that the Protobuf compiler needs for each byte of text.
	parsingBytesPerByte = 140
	// minParsingBytes is the least text that a source counts for. A short one can expand to megabytes.
	minParsingBytes = 128 << 10
)

type digest [sha256.Size]byte

type entry struct {
	schema schema.Schema
	err    error
}

// Cache is a cache of parsed schemas, which also bounds the memory of parsing. The zero value is empty,
// and parses any number of sources at once.
type Cache struct {
	entries schema.Recent[digest, entry]
	parsing *memory.Pool
}

// NewCache returns a cache that takes its memory from a node's shares.
func NewCache(a *memory.Accountant) *Cache {
	c := &Cache{parsing: a.Pool(memory.SchemaParsing)}
	c.entries.Memory = a.Pool(memory.SchemaCache)
	c.entries.Memory.OnPressure(c.entries.Shrink)
	return c
}

// Parse is like the function of that name. It waits while too much other text is being parsed.
func (c *Cache) Parse(source schema.Source) (schema.Schema, error) {
	return c.ParseInTurn(context.Background(), source, func() {})
}

// ParseInTurn is Parse with a limit on the wait, after which it returns ctx's error. It calls begin
// when the wait is over, unless the result was cached.
func (c *Cache) ParseInTurn(ctx context.Context, source schema.Source, begin func()) (schema.Schema, error) {
	key, size := digestOf(source)
	if e, found := c.entries.Get(key); found {
		return e.schema, e.err
	}
	share := int64(max(size, minParsingBytes)) * parsingBytesPerByte
	if err := c.parsing.Reserve(ctx, share); err != nil {
		return nil, err
	}
	defer c.parsing.Release(share)
	begin()

	e, found := c.entries.Get(key) // the wait may have been for this very source
	if !found {
		e.schema, e.err = Parse(source)
		c.entries.Put(key, e, schema.Weigh(source, e.schema))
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
