// Package lru is a map of limited size that evicts the least recently used key. Entries do not expire,
// because the callers follow a clock that tests can move.
package lru

import (
	"iter"
	"slices"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"sluice/internal/assert"
)

// A Cache is not safe for concurrent use. It is an interface, so that only the callers of New
// compile the generic code behind it.
type Cache[K comparable, V any] interface {
	// Get returns a key's value, and makes the key the newest.
	Get(key K) (value V, found bool)
	// Put sets a key's value, and makes the key the newest.
	Put(key K, value V)
	Delete(key K)
	Clear()
	Len() int
	// NewestFirst iterates over a copy, so the loop may change the cache.
	NewestFirst() iter.Seq2[K, V]
	Oldest() (key K, value V, found bool)
}

// New returns an empty Cache for a positive number of keys.
func New[K comparable, V any](capacity int) Cache[K, V] {
	items, err := simplelru.NewLRU[K, V](capacity, nil)
	assert.That(err == nil, "the capacity of a cache is positive")
	return cache[K, V]{items}
}

type cache[K comparable, V any] struct{ *simplelru.LRU[K, V] }

func (c cache[K, V]) Put(key K, value V)   { c.Add(key, value) }
func (c cache[K, V]) Delete(key K)         { c.Remove(key) }
func (c cache[K, V]) Clear()               { c.Purge() }
func (c cache[K, V]) Oldest() (K, V, bool) { return c.GetOldest() }

func (c cache[K, V]) NewestFirst() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		values := c.Values()
		for i, key := range slices.Backward(c.Keys()) {
			if !yield(key, values[i]) {
				return
			}
		}
	}
}
