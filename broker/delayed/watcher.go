package delayed

import (
	"sync"
	"sync/atomic"
)

// firstWatcherKey starts the range of keys that is reserved for watchers.
const firstWatcherKey Key = 7 << 61

// A Watcher records which of many keys have changed, also while no operation is parked. An
// operation parks on the watcher's own key, so unchanged keys cost it nothing.
//
// A watch fires once and is rearmed by Changes. An abandoned watcher therefore adds no cost to a
// key that changes often.
//
// Lock order: Watcher.mu, armedShard.mu, Watcher.fired.
type Watcher struct {
	purgatory *Purgatory
	key       Key
	mu        struct {
		sync.Mutex
		watches map[*Watch]struct{} // nil after Close
		spare   []*Watch            // the previous result of Changes
	}
	fired struct {
		sync.Mutex
		watches []*Watch
	}
}

// A Watch is a Watcher's subscription to one key.
type Watch struct {
	Value any // as passed to Add

	watcher *Watcher
	key     Key
	removed bool // guarded by Watcher.mu
	// Guarded by armedShard.mu.
	armed      bool
	prev, next *Watch
}

// Key returns the watched key.
func (w *Watch) Key() Key { return w.key }

// NewWatcher returns a watcher without keys. The caller must close it.
func (p *Purgatory) NewWatcher() *Watcher {
	w := &Watcher{purgatory: p, key: firstWatcherKey + Key(p.watchers.Add(1))}
	w.mu.watches = map[*Watch]struct{}{}
	return w
}

// Key returns the key that changes when a watch fires or the watcher is closed.
func (w *Watcher) Key() Key { return w.key }

// Add starts watching key. To miss no change, read the state behind the key afterwards.
func (w *Watcher) Add(key Key, value any) *Watch {
	watch := &Watch{Value: value, watcher: w, key: key}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mu.watches != nil {
		w.mu.watches[watch] = struct{}{}
		w.purgatory.armedShard(key).arm(watch)
	}
	return watch
}

// Remove ends a watch.
func (w *Watcher) Remove(watch *Watch) {
	w.mu.Lock()
	defer w.mu.Unlock()
	watch.removed = true
	delete(w.mu.watches, watch)
	w.purgatory.armedShard(watch.key).disarm(watch)
}

// Changes rearms and returns the watches that have fired since the last call. The slice is valid
// until the next call. open is false after Close: any key may then have changed.
func (w *Watcher) Changes() (changed []*Watch, open bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mu.watches == nil {
		return nil, false
	}
	clear(w.mu.spare)
	w.fired.Lock()
	fired := w.fired.watches
	w.fired.watches = w.mu.spare[:0]
	w.fired.Unlock()
	w.mu.spare, changed = fired, fired[:0]
	for _, watch := range fired {
		if !watch.removed {
			w.purgatory.armedShard(watch.key).arm(watch)
			changed = append(changed, watch)
		}
	}
	return changed, true
}

// Close ends all watches. It wakes parked operations asynchronously, so the caller may hold locks.
func (w *Watcher) Close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	p := w.purgatory
	for watch := range w.mu.watches {
		p.armedShard(watch.key).disarm(watch)
	}
	w.mu.watches, w.mu.spare = nil, nil
	if len(p.shard(w.key).tickets(w.key, nil)) > 0 {
		p.after(0, func() { p.Changed(w.key) })
	}
}

// armedShard holds the armed watches of some keys, as one linked list per key.
type armedShard struct {
	count atomic.Int64 // read without the lock
	mu    struct {
		sync.Mutex
		first map[Key]*Watch
	}
	_ [64]byte // keep neighbouring shards out of each other's cache lines
}

func (p *Purgatory) armedShard(key Key) *armedShard { return &p.armed[key%shardCount] }

func (s *armedShard) arm(w *Watch) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.first == nil {
		s.mu.first = map[Key]*Watch{}
	}
	w.next = s.mu.first[w.key]
	if w.next != nil {
		w.next.prev = w
	}
	s.mu.first[w.key], w.armed = w, true
	s.count.Add(1)
}

func (s *armedShard) disarm(w *Watch) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if w.armed {
		s.unlinkLocked(w)
	}
}

func (s *armedShard) unlinkLocked(w *Watch) {
	if w.next != nil {
		w.next.prev = w.prev
	}
	switch {
	case w.prev != nil:
		w.prev.next = w.next
	case w.next != nil:
		s.mu.first[w.key] = w.next
	default:
		delete(s.mu.first, w.key)
	}
	w.armed, w.prev, w.next = false, nil, nil
	s.count.Add(-1)
}

// fire moves the watches of key to their watchers, and appends the watchers' keys to woken.
func (s *armedShard) fire(key Key, woken []Key) []Key {
	if s.count.Load() == 0 {
		return woken
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for w := s.mu.first[key]; w != nil; {
		next, fired := w.next, &w.watcher.fired
		// Record before unlinking: a concurrent change that finds no armed watch relies on it.
		fired.Lock()
		fired.watches = append(fired.watches, w)
		fired.Unlock()
		s.unlinkLocked(w)
		woken, w = append(woken, w.watcher.key), next
	}
	return woken
}
