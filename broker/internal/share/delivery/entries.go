package delivery

import (
	"iter"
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
	expired              // room to save its expiry
	busy                 // the window: it is locked, archiving, or has an unsaved change
	phases
)

const (
	blockOffsets = 64 // the bits of a mask
	allEntries   = ^uint64(0)
	blockBytes   = 3200
)

type entry struct {
	traits
	// earlier and later are the distances to the unfinished neighbours with the same key, or 0 for
	// none. push links an entry and remove unlinks it.
	earlier, later int32
	phase          phase // only set changes it, because the masks and counts mirror it
	delivered      bool  // a delivery has failed, so the record already has a saved range
}

// wakeMs returns when time next changes the entry's phase.
func (e *entry) wakeMs() int64 {
	switch e.phase {
	case delayed:
		return min(e.dueMs, e.expiresMs)
	case fresh, retry, blocked:
		return e.expiresMs
	default:
		return never
	}
}

type block struct {
	first   int64
	wakeMs  int64          // at most that of any entry
	masks   [phases]uint64 // the entries in each phase
	entries [blockOffsets]entry
}

// slot addresses one entry.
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
	wakeMs  int64
	emptied int // blocks that have lost their last entry since compact last freed some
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

func (b *block) slot(offset int64) slot { return slot{&b.entries[offset-b.first], b, offset} }

// slot returns an entry that exists.
func (x *entries) slot(offset int64) slot { return x.from(offset)[0].slot(offset) }

// within yields the entries of a range.
func (x *entries) within(r Range) iter.Seq[slot] {
	return func(yield func(slot) bool) {
		for _, b := range x.from(r.First) {
			if b.first > r.Last {
				return
			}
			for at := max(r.First, b.first); at <= min(r.Last, b.first+blockOffsets-1); at++ {
				if s := b.slot(at); s.phase != absent && !yield(s) {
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
	case s.expiresMs <= nowMs:
		x.set(s, expired)
	case s.dueMs > nowMs:
		x.set(s, delayed)
	case s.earlier != 0:
		x.set(s, blocked)
	case s.delivered:
		x.set(s, retry)
	default:
		x.set(s, fresh)
	}
}

// push adds an entry after all others. The caller sets its phase.
func (x *entries) push(item *Item) slot {
	if n := len(x.blocks); n == 0 || item.offset >= x.blocks[n-1].first+blockOffsets {
		x.blocks = append(x.blocks, &block{first: item.offset &^ (blockOffsets - 1), wakeMs: never, masks: [phases]uint64{absent: allEntries}})
	}
	s := x.blocks[len(x.blocks)-1].slot(item.offset)
	s.traits = item.traits
	if s.key == 0 {
		return s
	}
	if previous, ok := x.newest[s.key]; ok {
		s.earlier = int32(s.offset - previous)
		x.slot(previous).later = s.earlier
	} else if x.newest == nil {
		x.newest = map[uint64]int64{}
	}
	x.newest[s.key] = s.offset
	return s
}

// remove deletes an entry and unblocks the next one with its key.
func (x *entries) remove(nowMs int64, s slot) {
	x.set(s, absent)
	if s.block.masks[absent] == allEntries {
		x.emptied++
	}
	earlier, later := s.offset-int64(s.earlier), s.offset+int64(s.later)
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

// compact frees the empty blocks, once they are a noticeable part of all.
func (x *entries) compact() {
	if x.emptied <= len(x.blocks)/16 {
		return
	}
	x.blocks = slices.DeleteFunc(x.blocks, func(b *block) bool { return b.masks[absent] == allEntries })
	x.emptied = 0
	if len(x.blocks) == 0 {
		x.blocks = nil
		x.newest = nil // a map never shrinks
	}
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
