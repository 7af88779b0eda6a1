package catalog

import (
	"hash/maphash"
	"iter"
	"maps"
	"slices"
)

const shardCount = 256

// seed only spreads keys over shards. No result depends on it.
var seed = maphash.MakeSeed()

// A table is a map that is cheap to copy: copies share their shards, and an edit first clones a
// shard that belongs to another generation. One registration thus copies a few shards, and a load of
// the whole log, which is one generation, runs at the speed of a plain map.
type table[K comparable, V any] struct {
	shards [shardCount]*shard[K, V]
}

type shard[K comparable, V any] struct {
	generation uint64
	entries    map[K]V
}

func (t *table[K, V]) lookUp(k K) (v V, found bool) {
	if s := t.shards[maphash.Comparable(seed, k)%shardCount]; s != nil {
		v, found = s.entries[k]
	}
	return v, found
}

func (t *table[K, V]) get(k K) V {
	v, _ := t.lookUp(k)
	return v
}

// entriesOf yields the entries in no particular order.
func entriesOf[K comparable, V any](t *table[K, V]) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		for _, s := range &t.shards {
			if s == nil {
				continue
			}
			for k, v := range s.entries {
				if !yield(k, v) {
					return
				}
			}
		}
	}
}

// own returns the entries of k's shard, which the generation may modify.
func own[K comparable, V any](t *table[K, V], generation uint64, k K) map[K]V {
	slot := &t.shards[maphash.Comparable(seed, k)%shardCount]
	switch s := *slot; {
	case s == nil:
		*slot = &shard[K, V]{generation, map[K]V{}}
	case s.generation != generation:
		*slot = &shard[K, V]{generation, maps.Clone(s.entries)}
	}
	return (*slot).entries
}

func set[K comparable, V any](t *table[K, V], generation uint64, k K, v V) {
	own(t, generation, k)[k] = v
}

func remove[K comparable, V any](t *table[K, V], generation uint64, k K) {
	delete(own(t, generation, k), k)
}

// add appends to a list. The list may share its array with older catalogs, which is safe because
// they are shorter, and only the latest catalog is edited.
func add[K comparable, E any](t *table[K, []E], e Editor, k K, element E) {
	entries := own(t, e.c.generation, k)
	list := entries[k]
	if e.draft { // it would overwrite the element of the real successor
		list = slices.Clip(list)
	}
	entries[k] = append(list, element)
}

// drop removes an element from a copy of a list, and the list if that leaves it empty.
func drop[K, E comparable](t *table[K, []E], generation uint64, k K, element E) {
	entries := own(t, generation, k)
	rest := without(entries[k], element)
	if len(rest) == 0 {
		delete(entries, k)
		return
	}
	entries[k] = rest
}

func without[E comparable](list []E, element E) (rest []E) {
	for _, e := range list {
		if e != element {
			rest = append(rest, e)
		}
	}
	return rest
}
