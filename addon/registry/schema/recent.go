package schema

import (
	"sync"

	"sluice/internal/memory"
)

const (
	// MemoryPerTextByte is about how much memory a parsed schema keeps for each byte of its text.
	MemoryPerTextByte = 32
	// maxRecentBytes is the most memory that a Recent keeps.
	maxRecentBytes = 256 << 20
	bytesPerEntry  = 512
)

// Recent keeps what was made lately of schema texts, within a limit on its memory. The zero value is
// empty, and safe for concurrent use.
type Recent[K comparable, V any] struct {
	// Memory is charged for the entries, and may lower the limit. It is constant, and may be nil. Each of the
	// two generations may exceed its half with a single entry, which would otherwise be made again for each use.
	Memory *memory.Pool

	mu sync.Mutex
	// recent holds the entries used since it replaced old, which happens when bytes would exceed half the limit.
	recent, old map[K]sized[V]
	bytes       int // at least that of the entries in recent
	oldBytes    int // bytes at the time that recent replaced old
}

type sized[V any] struct {
	value V
	bytes int
}

// Get returns a key's value, which then counts as used.
func (r *Recent[K, V]) Get(key K) (value V, found bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if e, found := r.recent[key]; found {
		return e.value, true
	}
	e, found := r.old[key]
	if found {
		r.putLocked(key, e)
	}
	return e.value, found
}

// Put sets a key's value, whose weight is as Weigh returns it.
func (r *Recent[K, V]) Put(key K, value V, weight int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.putLocked(key, sized[V]{value, (bytesPerEntry + weight) * MemoryPerTextByte})
}

// Shrink drops the generations beyond the present limit, unless only two entries are left.
func (r *Recent[K, V]) Shrink() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for r.bytes+r.oldBytes > r.limit() && len(r.recent)+len(r.old) > 2 {
		r.ageLocked()
	}
	r.Memory.Set(int64(r.bytes + r.oldBytes))
}

func (r *Recent[K, V]) limit() int { return int(min(r.Memory.Limit(), maxRecentBytes)) }

func (r *Recent[K, V]) putLocked(key K, e sized[V]) {
	if r.recent == nil || r.bytes+e.bytes > r.limit()/2 {
		r.ageLocked()
	}
	r.recent[key] = e
	r.bytes += e.bytes
	r.Memory.Set(int64(r.bytes + r.oldBytes))
}

func (r *Recent[K, V]) ageLocked() {
	r.old = r.recent
	r.recent = map[K]sized[V]{}
	r.oldBytes = r.bytes
	r.bytes = 0
}
