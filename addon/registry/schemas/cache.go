package schemas

import (
	"time"

	"sluice/addon/registry/schema"
	"sluice/protocol/schemawire"
)

// failureLifetime is how long a cache remembers that an id is unknown or its schema unusable.
const failureLifetime = 10 * time.Second

// An entry is a parsed schema, or the reason why there is none.
type entry struct {
	schema  schema.Schema
	id      int32 // 0 if the registry has not told it
	err     error
	expires time.Time // set with err
	bytes   int
}

// A name is a record's id or guid, with the subject that tells the registry the id's context.
type name struct {
	ref     schemawire.Ref
	subject string
}

// cache keeps the entries that were used lately. The zero value is empty.
type cache struct {
	entries schema.Recent[name, entry]
}

func (c *cache) get(n name) (entry, bool) {
	e, found := c.entries.Get(n)
	return e, found && (e.err == nil || time.Now().Before(e.expires))
}

func (c *cache) put(n name, e entry) {
	if e.err != nil {
		e.expires = time.Now().Add(failureLifetime)
	}
	c.entries.Put(n, e, e.bytes)
}
