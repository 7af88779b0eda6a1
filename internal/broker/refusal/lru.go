package refusal

import (
	"container/list"
	"strings"
)

// lru holds the values of the maxKept keys that were touched last. The zero value is empty.
type lru[V any] struct {
	byKey map[key]*list.Element // the elements of order
	order list.List             // of *item[V], the newest first
}

type item[V any] struct {
	key   key // owns its strings
	value V
}

// touch makes k the newest key and returns its value, which is zero unless k was known.
func (l *lru[V]) touch(k key) (value *V, known bool) {
	if e, found := l.byKey[k]; found {
		l.order.MoveToFront(e)
		return &e.Value.(*item[V]).value, true
	}
	if l.byKey == nil {
		l.byKey = map[key]*list.Element{}
	}
	if len(l.byKey) == maxKept {
		oldest := l.order.Remove(l.order.Back()).(*item[V])
		delete(l.byKey, oldest.key)
	}
	// A cut text would keep the whole of a long one in memory, or alias a buffer that is reused.
	k.clientID, k.user, k.topic, k.group = strings.Clone(k.clientID), strings.Clone(k.user), strings.Clone(k.topic), strings.Clone(k.group)
	added := &item[V]{key: k}
	l.byKey[k] = l.order.PushFront(added)
	return &added.value, false
}

func (l *lru[V]) newestFirst(yield func(*V) bool) {
	for e := l.order.Front(); e != nil; e = e.Next() {
		if !yield(&e.Value.(*item[V]).value) {
			return
		}
	}
}
