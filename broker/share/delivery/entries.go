package delivery

import (
	"iter"
	"maps"
	"math/bits"
	"slices"
	"sort"
)

// phase is what an unfinished record waits for.
type phase uint8

const (
	absent  phase = iota // finished, or not for this queue
	fresh                // its first delivery
	retry                // another delivery
	delayed              // its due time
	blocked              // an earlier record with its key
	spent                // a consumer's request, which makes it a dead letter
	expired              // room to save its expiry
	busy                 // the window: it is locked, archiving, or has an unsaved change
	phases
)

const (
	blockOffsets = 64 // the bits of a mask
	allEntries   = ^uint64(0)

	// Upper bounds on the memory of a block without its entries, of an entry and of a key.
	blockBytes, entryBytes, keyBytes = 128, 56, 40
)

type entry struct {
	traits
	// earlier and later are the distances to the unfinished neighbours with the same key, or 0 for
	// none. push links an entry and remove unlinks it.
	earlier, later int64
	// unwantedAfter is how many unwanted offsets follow it and are to be finished with it.
	// Queue.attach raises it.
	unwantedAfter uint16
	phase         phase // only set changes it, because the masks and counts mirror it
	delivered     bool  // a delivery has failed, so the record already has a saved range
	atLimit       bool  // it has had Queue.limit deliveries; backOff and applyLimit set it
}

// wakeMs returns when time next changes the entry's phase.
func (e *entry) wakeMs() int64 {
	switch e.phase {
	case delayed:
		return min(e.dueMs, e.expiresMs)
	case blocked:
		if e.atLimit {
			return never // place keeps it blocked, even when it has expired
		}
		return e.expiresMs
	case fresh, retry, spent:
		return e.expiresMs
	default:
		return never
	}
}

// block holds the entries of 64 offsets. It stores only those that exist, so that a few waiting
// records among finished ones take little memory.
type block struct {
	first  int64
	wakeMs int64          // at most that of any entry
	masks  [phases]uint64 // the offsets in each phase
	// stored marks the offsets that have an element of entries, in the same order. push adds one,
	// and it outlives its record until pack.
	stored  uint64
	entries []entry
}

// slot addresses one entry, until the next push or compact.
type slot struct {
	*entry
	block  *block
	offset int64
}

// entries is the index of a queue's unfinished records.
type entries struct {
	blocks []*block         // ascending
	newest map[uint64]int64 // the offset of each key's last entry; a key without entries is absent
	counts [phases]int64    // the entries in each phase but absent
	// No entry of a phase has an offset below its floor. set lowers it and first raises it.
	floors [phases]int64
	// wakeMs is at most that of any block. set lowers it, and wake makes it exact.
	wakeMs int64

	live     int64 // entries
	capacity int64 // of all blocks, in entries
	removed  int64 // entries, since compact last ran
	mostKeys int   // the largest size of newest, which a map's memory follows; compact lowers it
}

// from returns the blocks that end after an offset.
func (x *entries) from(offset int64) []*block {
	if len(x.blocks) == 0 || offset < x.blocks[0].first {
		return x.blocks
	}
	if i := (offset - x.blocks[0].first) / blockOffsets; i < int64(len(x.blocks)) && x.blocks[i].first <= offset {
		return x.blocks[i:] // no block is missing before it
	}
	return x.blocks[sort.Search(len(x.blocks), func(i int) bool { return x.blocks[i].first+blockOffsets > offset }):]
}

// slot returns an entry that is stored.
func (b *block) slot(offset int64) slot {
	before := uint64(1)<<(offset-b.first) - 1
	return slot{&b.entries[bits.OnesCount64(b.stored&before)], b, offset}
}

// slot returns an entry that exists.
func (x *entries) slot(offset int64) slot { return x.from(offset)[0].slot(offset) }

// within yields the entries of a range.
func (x *entries) within(r Range) iter.Seq[slot] {
	return func(yield func(slot) bool) {
		for _, b := range x.from(r.First) {
			if b.first > r.Last {
				return
			}
			below := max(0, r.First-b.first)
			for rest := ^b.masks[absent] >> below << below; rest != 0; rest &= rest - 1 {
				at := b.first + int64(bits.TrailingZeros64(rest))
				if at > r.Last || !yield(b.slot(at)) {
					return
				}
			}
		}
	}
}

// first returns the lowest offset in a phase from an offset on, or never.
func (x *entries) first(p phase, from int64) int64 {
	if x.counts[p] == 0 {
		return never
	}
	for _, b := range x.from(max(from, x.floors[p])) {
		below := max(0, from-b.first)
		if mask := b.masks[p] >> below << below; mask != 0 {
			found := b.first + int64(bits.TrailingZeros64(mask))
			if from <= x.floors[p] {
				x.floors[p] = found
			}
			return found
		}
	}
	return never
}

// oldest returns the lowest offset of all, or never.
func (x *entries) oldest() int64 {
	for _, b := range x.blocks {
		if b.masks[absent] != allEntries {
			return b.first + int64(bits.TrailingZeros64(^b.masks[absent]))
		}
	}
	return never
}

func (x *entries) set(s slot, to phase) {
	bit := uint64(1) << (s.offset - s.block.first)
	s.block.masks[s.phase] &^= bit
	s.block.masks[to] |= bit
	x.counts[s.phase]--
	x.counts[to]++
	s.phase = to
	x.floors[to] = min(x.floors[to], s.offset)
	s.block.wakeMs = min(s.block.wakeMs, s.wakeMs())
	x.wakeMs = min(x.wakeMs, s.block.wakeMs)
}

// place puts an available record into the phase that applies now.
func (x *entries) place(nowMs int64, s slot) {
	switch {
	case s.atLimit && s.earlier != 0: // its expiry makes a dead letter, which must not overtake
		x.set(s, blocked)
	case s.expiresMs <= nowMs:
		x.set(s, expired)
	case s.dueMs > nowMs && !s.atLimit: // a back-off precedes only another delivery
		x.set(s, delayed)
	case s.earlier != 0:
		x.set(s, blocked)
	case s.atLimit:
		x.set(s, spent)
	case s.delivered:
		x.set(s, retry)
	default:
		x.set(s, fresh)
	}
}

// push adds an entry after all others. The caller sets its phase.
func (x *entries) push(item *Item) slot {
	b := x.blockFor(item.offset)
	x.capacity -= int64(cap(b.entries))
	b.entries = append(b.entries, entry{traits: item.traits})
	x.capacity += int64(cap(b.entries))
	b.stored |= 1 << (item.offset - b.first)
	x.live++
	s := b.slot(item.offset)
	if s.key == 0 {
		return s
	}
	if previous, ok := x.newest[s.key]; ok {
		s.earlier = s.offset - previous
		x.slot(previous).later = s.earlier
	} else if x.newest == nil {
		x.newest = map[uint64]int64{}
	}
	x.newest[s.key] = s.offset
	x.mostKeys = max(x.mostKeys, len(x.newest))
	return s
}

// blockFor returns the block of an offset after all entries, and adds it if needed.
func (x *entries) blockFor(offset int64) *block {
	expected := 1
	if n := len(x.blocks); n > 0 {
		last := x.blocks[n-1]
		if offset < last.first+blockOffsets {
			return last
		}
		expected = len(last.entries)
	}
	b := &block{
		first: offset &^ (blockOffsets - 1), wakeMs: never,
		masks: [phases]uint64{absent: allEntries}, entries: make([]entry, 0, expected),
	}
	x.blocks = append(x.blocks, b)
	x.capacity += int64(expected)
	return b
}

// remove deletes an entry and unblocks the next one with its key.
func (x *entries) remove(nowMs int64, s slot) {
	x.set(s, absent)
	x.live--
	x.removed++
	earlier, later := s.offset-s.earlier, s.offset+s.later
	switch {
	case s.earlier != 0 && s.later != 0:
		distance := s.earlier + s.later
		x.slot(earlier).later = distance
		x.slot(later).earlier = distance
	case s.earlier != 0:
		x.slot(earlier).later = 0
		x.newest[s.key] = earlier
	case s.later != 0:
		next := x.slot(later)
		next.earlier = 0
		if next.phase == blocked {
			x.place(nowMs, next)
		}
	case s.key != 0:
		delete(x.newest, s.key)
	}
}

// compact frees the memory of removed entries, once they are a noticeable part of all.
func (x *entries) compact() {
	if x.removed == 0 || x.live > 0 && x.removed <= x.capacity/16 {
		return
	}
	x.removed = 0
	x.blocks = slices.DeleteFunc(x.blocks, func(b *block) bool { return b.masks[absent] == allEntries })
	x.capacity = 0
	for i, b := range x.blocks {
		// The last block is left alone, as it is still being filled.
		if i < len(x.blocks)-1 && bits.OnesCount64(^b.masks[absent]) <= cap(b.entries)/4 {
			b.pack()
		}
		x.capacity += int64(cap(b.entries))
	}
	if len(x.blocks) < cap(x.blocks)/4 {
		x.blocks = append([]*block(nil), x.blocks...)
	}
	if len(x.newest) < x.mostKeys/4 {
		x.newest = maps.Collect(maps.All(x.newest)) // a map never shrinks
		x.mostKeys = len(x.newest)
	}
}

func (b *block) pack() {
	live := ^b.masks[absent]
	packed := make([]entry, 0, bits.OnesCount64(live))
	for rest := live; rest != 0; rest &= rest - 1 {
		packed = append(packed, *b.slot(b.first + int64(bits.TrailingZeros64(rest))).entry)
	}
	b.entries = packed
	b.stored = live
}

func (x *entries) bytes() int64 {
	return int64(len(x.blocks))*blockBytes + x.capacity*entryBytes + int64(x.mostKeys)*keyBytes
}

// wake places the entries whose time has come.
func (x *entries) wake(nowMs int64) {
	if x.wakeMs > nowMs {
		return
	}
	x.wakeMs = never
	for _, b := range x.blocks {
		if b.wakeMs <= nowMs {
			b.wakeMs = never
			for s := range x.within(Range{b.first, b.first + blockOffsets - 1}) {
				if s.wakeMs() <= nowMs {
					x.place(nowMs, s)
				}
				b.wakeMs = min(b.wakeMs, s.wakeMs())
			}
		}
		x.wakeMs = min(x.wakeMs, b.wakeMs)
	}
}
