// Package lru is a map of limited size that evicts the least recently used key. Entries do not expire,
// because the callers follow a clock that tests can move.
package lru

import (
	"iter"

	"github.com/jellydator/ttlcache/v3"
)

// A Cache must not be changed during an iteration. It is an interface, so that only the callers of New
// compile the generic code behind it.
type Cache[K comparable, V any] interface {
	// Get returns a key's value, and makes the key the newest.
	Get(key K) (value V, found bool)
	// Put sets a key's value, and makes the key the newest.
	Put(key K, value V)
	Delete(key K)
	Clear()
	Len() int
	NewestFirst() iter.Seq2[K, V]
	OldestFirst() iter.Seq2[K, V]
}

// New returns an empty Cache for a positive number of keys.
func New[K comparable, V any](capacity uint64) Cache[K, V] {
	return &cache[K, V]{ttlcache.New(ttlcache.WithCapacity[K, V](capacity))}
}

type cache[K comparable, V any] struct{ items *ttlcache.Cache[K, V] }

func (c *cache[K, V]) Get(key K) (value V, found bool) {
	item := c.items.Get(key)
	if item == nil {
		return value, false
	}
	return item.Value(), true
}

func (c *cache[K, V]) Put(key K, value V)           { c.items.Set(key, value, ttlcache.NoTTL) }
func (c *cache[K, V]) Delete(key K)                 { c.items.Delete(key) }
func (c *cache[K, V]) Clear()                       { c.items.DeleteAll() }
func (c *cache[K, V]) Len() int                     { return c.items.Len() }
func (c *cache[K, V]) NewestFirst() iter.Seq2[K, V] { return entries(c.items.Range) }
func (c *cache[K, V]) OldestFirst() iter.Seq2[K, V] { return entries(c.items.RangeBackwards) }

func entries[K comparable, V any](items iter.Seq[*ttlcache.Item[K, V]]) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		items(func(item *ttlcache.Item[K, V]) bool { return yield(item.Key(), item.Value()) })
	}
}
