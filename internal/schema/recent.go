package schema

import "sync"

const (
	// MemoryPerTextByte is about how much memory a parsed schema keeps for each byte of its text.
	MemoryPerTextByte = 32
	// generationBytes limits the schema text behind each of the two generations of a Recent.
	generationBytes = 4 << 20
	bytesPerEntry   = 512
)

// Recent keeps what was made lately of schema texts, within a limit on their size. The zero value is
// empty, and safe for concurrent use.
type Recent[K comparable, V any] struct {
	mu sync.Mutex
	// recent holds the entries used since it replaced old, which happens when bytes reaches the limit.
	recent, old map[K]sized[V]
	bytes       int // at least that of the entries in recent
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

// Put sets a key's value, which was made of so many bytes of text.
func (r *Recent[K, V]) Put(key K, value V, textBytes int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.putLocked(key, sized[V]{value, bytesPerEntry + textBytes})
}

func (r *Recent[K, V]) putLocked(key K, e sized[V]) {
	if r.recent == nil || r.bytes >= generationBytes {
		r.old = r.recent
		r.recent = map[K]sized[V]{}
		r.bytes = 0
	}
	r.recent[key] = e
	r.bytes += e.bytes
}
