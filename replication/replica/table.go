package replica

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"sluice/protocol/uuid"
	"sluice/replication/partition"
)

// topicTable indexes this broker's replicas by topic name and id.
type topicTable struct {
	sync.RWMutex
	topics map[string]*topic
	ids    map[uuid.UUID]*topic
	// order is the result of sorted, or nil. It is stored under the read lock, and each change clears it.
	order atomic.Pointer[[]*topic]
}

// topic holds this broker's replicas of one topic. It is immutable; a change replaces it.
type topic struct {
	name     string
	id       uuid.UUID
	replicas []*Replica // by partition number; nil where this broker has none
	missing  []error    // by partition number; the error for a nil replica
}

func (t *topic) replica(index int32) (*Replica, error) {
	if index < 0 || int(index) >= len(t.replicas) {
		return nil, &partition.Unknown{Topic: t.name, Partition: index}
	}
	r := t.replicas[index]
	if r == nil {
		return nil, t.missing[index]
	}
	if err := r.Gone(); err != nil {
		return nil, err
	}
	return r, nil
}

// put adds or replaces a topic.
func (tt *topicTable) put(t *topic) {
	tt.Lock()
	defer tt.Unlock()
	tt.topics[t.name] = t
	tt.ids[t.id] = t
	tt.order.Store(nil)
}

// take removes a topic and returns it, nil when it is not known.
func (tt *topicTable) take(name string, id uuid.UUID) *topic {
	tt.Lock()
	defer tt.Unlock()
	t := tt.ids[id]
	delete(tt.ids, id)
	tt.order.Store(nil)
	if named := tt.topics[name]; named != nil && named.id == id {
		delete(tt.topics, name)
	}
	return t
}

// find returns a topic, or nil.
func (tt *topicTable) find(id uuid.UUID) *topic {
	tt.RLock()
	defer tt.RUnlock()
	return tt.ids[id]
}

// sorted lists all topics. The caller must not change the slice.
func (tt *topicTable) sorted() []*topic {
	tt.RLock()
	defer tt.RUnlock()
	if known := tt.order.Load(); known != nil {
		return *known
	}
	topics := slices.SortedFunc(maps.Values(tt.ids), func(a, b *topic) int {
		return cmp.Or(strings.Compare(a.name, b.name), a.id.Compare(b.id))
	})
	tt.order.Store(&topics)
	return topics
}

// replicas lists all replicas by topic and partition.
func (tt *topicTable) replicas() []*Replica {
	var all []*Replica
	for _, t := range tt.sorted() {
		for _, r := range t.replicas {
			if r != nil {
				all = append(all, r)
			}
		}
	}
	return all
}

// usable lists the replicas that are neither deleted nor offline.
func (tt *topicTable) usable() []*Replica { return slices.Collect(tt.eachUsable) }

// eachUsable iterates over the usable replicas, by topic and partition.
func (tt *topicTable) eachUsable(yield func(*Replica) bool) {
	for _, t := range tt.sorted() {
		for _, r := range t.replicas {
			if r != nil && r.Gone() == nil && !yield(r) {
				return
			}
		}
	}
}
