package compact

import (
	"crypto/sha256"
	"encoding/binary"
	"math"
	"math/bits"

	"sluice/protocol/record"
)

// entryBytes is the size of an entry, in an offset map and in a spill file.
const entryBytes = 16

// offsetMap maps keys to their latest offsets in fixed memory. A key is identified by the first 12
// bytes of its SHA-256. Among a billion keys, the chance that any two share those is below 1e-11.
//
// It is an ordered hash table with linear probing: entries are sorted by hash, and an insert shifts
// later ones. A miss stops at the first larger hash, so probes stay short in a nearly full table.
type offsetMap struct {
	table []mapEntry
	slots uint64 // home slots, excluding spareSlots
	limit int    // maximum number of keys
	count int    // keys in it
	first int64  // the offset of the first key that was put

	prefetched prefetched
}

type mapEntry struct {
	high uint64
	low  uint32
	next uint32 // the offset minus the map's first, plus one; 0 = empty
}

// holds reports whether a slot is in use for the key of e.
func (x *mapEntry) holds(e mapEntry) bool { return x.next != 0 && x.high == e.high && x.low == e.low }

// spareSlots are at the end of a table. The last one stays empty.
const spareSlots = 64

// newOffsetMap returns a map for limit keys. slots must exceed limit.
func newOffsetMap(slots, limit int) *offsetMap {
	return &offsetMap{table: make([]mapEntry, slots+spareSlots), slots: uint64(slots), limit: limit}
}

// mapSize sizes a map for bufferBytes and loadFactor, but for at most offsets keys.
func mapSize(bufferBytes int64, loadFactor float64, offsets int64) (slots, limit int) {
	const most = 1<<31 - 1 // bytes, as in Apache Kafka
	slots = max(int(min(bufferBytes, most)/entryBytes), 1)
	limit = max(int(float64(slots)*min(loadFactor, 1)), 1) // or nothing would ever be compacted
	if offsets < int64(limit) {
		limit = int(offsets)
		slots = min(slots, limit+limit/2+1)
	}
	return slots, limit
}

// put records a key's offset; offsets must not decrease. It returns false if the map is
// full, which an empty one never is.
func (m *offsetMap) put(key []byte, offset int64) bool {
	if m.count == 0 {
		m.first = offset
	}
	// A later offset would wrap around in its entry, and the key's older records would stay.
	if offset-m.first >= math.MaxUint32 {
		return false
	}
	at, e := m.find(key)
	here := &m.table[at]
	if !here.holds(e) {
		if m.count >= m.limit {
			return false
		}
		end := at
		for m.table[end].next != 0 {
			end++
		}
		if end == len(m.table)-1 {
			return false // the spare slots are exhausted
		}
		copy(m.table[at+1:end+1], m.table[at:end])
		m.count++
	}
	e.next = uint32(offset-m.first) + 1
	*here = e
	return true
}

// reset empties the map.
func (m *offsetMap) reset() {
	clear(m.table)
	m.count = 0
}

// prepare implements index.
func (m *offsetMap) prepare(b record.Batch) error {
	m.prefetch(b)
	return nil
}

// superseded implements index.
func (m *offsetMap) superseded(v record.View) bool { return v.Offset < m.get(v.Key) }

// get is the newest offset of a key, -1 if the map does not have it.
func (m *offsetMap) get(key []byte) int64 {
	at, e := m.find(key)
	if found := &m.table[at]; found.holds(e) {
		return m.first + int64(found.next) - 1
	}
	return -1
}

// hashOf returns a key's entry without an offset.
func hashOf(key []byte) mapEntry {
	hash := sha256.Sum256(key)
	return mapEntry{high: binary.BigEndian.Uint64(hash[:]), low: binary.BigEndian.Uint32(hash[8:])}
}

// home returns the first slot that an entry can have.
func (m *offsetMap) home(e mapEntry) int {
	home, _ := bits.Mul64(e.high, m.slots)
	return int(home)
}

// find returns where a key is or would be, and its hash.
func (m *offsetMap) find(key []byte) (at int, e mapEntry) {
	e = m.prefetched.hash(key)
	for at = m.home(e); ; at++ {
		if x := &m.table[at]; x.next == 0 || x.high > e.high || x.high == e.high && x.low >= e.low {
			return at, e
		}
	}
}

// utilization returns the used fraction of the map's capacity.
func (m *offsetMap) utilization() float64 { return float64(m.count) / float64(m.slots) }
