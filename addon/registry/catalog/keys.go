package catalog

// Compaction compares keys as bytes, so a later record must repeat each spelling of its key that has a
// value in the log. There are several only if different registries wrote the key.

import (
	"crypto/sha256"
	"slices"
)

// bytesPerKey is an upper bound for the memory of one key's entries in the tables.
const bytesPerKey = 512

// A keyDigest stands for a key, in less than a quarter of the memory.
type keyDigest [16]byte

// digestOf takes this registry's own spelling of a key.
func digestOf(own []byte) keyDigest {
	sum := sha256.Sum256(own)
	return keyDigest(sum[:len(keyDigest{})])
}

// spellingsOf returns those that have a value in the log. own is k.encode().
func (c *Catalog) spellingsOf(k key, own []byte) []string {
	if listed := c.spellings.get(k); listed != nil {
		return listed
	}
	if _, live := c.keys.lookUp(digestOf(own)); live {
		return []string{string(own)}
	}
	return nil
}

// put returns the records that give a key a value: one for each spelling that is in the log.
func (c *Catalog) put(k key, value any) []Record {
	encoded := encode(value)
	if records := c.overwrite(k, encoded); records != nil {
		return records
	}
	return []Record{{k.encode(), encoded}}
}

// remove returns the tombstones of a key, or nothing if it has no value.
func (c *Catalog) remove(k key) []Record { return c.overwrite(k, nil) }

func (c *Catalog) overwrite(k key, value []byte) (records []Record) {
	for _, spelling := range c.spellingsOf(k, k.encode()) {
		records = append(records, Record{[]byte(spelling), value})
	}
	return records
}

// note updates a key's spellings and bytes after one of its records. A tombstone leaves the other spellings
// listed, since compaction keeps their values.
func (e Editor) note(k key, r Record) {
	c, own := e.c, k.encode()
	spellings := c.spellingsOf(k, own)
	switch spelling := string(r.Key); {
	case r.Value == nil:
		spellings = without(spellings, spelling)
	case !slices.Contains(spellings, spelling):
		spellings = append(slices.Clip(spellings), spelling)
	}
	if len(spellings) > 1 || len(spellings) == 1 && spellings[0] != string(own) {
		set(&c.spellings, c.generation, k, spellings)
	} else {
		remove(&c.spellings, c.generation, k)
	}

	digest := digestOf(own)
	before := int(c.keys.get(digest))
	switch {
	case r.Value != nil:
		bytes := bytesPerKey + len(r.Key) + len(r.Value)
		set(&c.keys, c.generation, digest, int32(bytes))
		c.bytes += bytes - before
	case len(spellings) == 0:
		remove(&c.keys, c.generation, digest)
		c.bytes -= before
	}
}
