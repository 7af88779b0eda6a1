package compact

import (
	"bytes"

	"sluice/protocol/compress"
	"sluice/protocol/record"
)

const (
	minPrefetchSlots = 1 << 18 // a smaller table stays in the processor's cache
	maxPrefetchKeys  = 4096    // the slots of more keys would not
	slotsPerLine     = 64 / entryBytes
)

// prefetched caches the hashes of the keys that are likely to be looked up next.
type prefetched struct {
	keys   []hashedKey // in the order of their batch
	used   int         // how many of keys have been looked up
	copies []byte      // holds the bytes of keys
	sum    uint32      // has no meaning; it keeps the compiler from removing the reads of slots
}

type hashedKey struct {
	key  []byte
	hash mapEntry
}

// prefetch speeds up the look-ups of a batch's keys, and changes no result. A look-up in a large table
// mostly waits for memory. When one short loop reads the slots of many keys, those waits overlap.
func (m *offsetMap) prefetch(b record.Batch) {
	// A compressed batch would be decompressed twice, which can cost more than the waits.
	if m.slots < minPrefetchSlots || b.Codec() != compress.None {
		return
	}
	p := &m.prefetched
	*p = prefetched{keys: p.keys[:0], copies: p.copies[:0]}
	// The caller reads the records too, and reports a corrupt one.
	_ = new(record.Filter).Each(b, func(v record.View) bool {
		start := len(p.copies)
		p.copies = append(p.copies, v.Key...)
		p.keys = append(p.keys, hashedKey{p.copies[start:], hashOf(v.Key)})
		return len(p.keys) < maxPrefetchKeys
	})
	for i := range p.keys {
		slots := m.table[m.home(p.keys[i].hash):]
		p.sum += slots[0].next + slots[slotsPerLine].next + slots[2*slotsPerLine].next
	}
}

// hash returns hashOf(key).
func (p *prefetched) hash(key []byte) mapEntry {
	if p.used == len(p.keys) || !bytes.Equal(p.keys[p.used].key, key) {
		return hashOf(key)
	}
	p.used++
	return p.keys[p.used-1].hash
}
