package refusal

import (
	"strings"

	"github.com/jellydator/ttlcache/v3"
)

// lru holds the values of the maxKept keys that were touched last. Its keys own their strings, and
// Range yields the newest first.
type lru[V any] struct{ *ttlcache.Cache[key, *V] }

func newLRU[V any]() lru[V] {
	return lru[V]{ttlcache.New(ttlcache.WithCapacity[key, *V](maxKept))}
}

// touch makes k the newest key and returns its value, which is zero unless k was known.
func (l lru[V]) touch(k key) (value *V, known bool) {
	if item := l.Get(k); item != nil {
		return item.Value(), true
	}
	// A cut text would keep the whole of a long one in memory, or alias a buffer that is reused.
	k.clientID, k.user, k.topic, k.group = strings.Clone(k.clientID), strings.Clone(k.user), strings.Clone(k.topic), strings.Clone(k.group)
	value = new(V)
	l.Set(k, value, ttlcache.NoTTL)
	return value, false
}
