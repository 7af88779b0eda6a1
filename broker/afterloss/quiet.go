package afterloss

// A consumer can commit the offset of a lost record after the takeover: librdkafka keeps that offset until it
// gets the partition's next record, and commits it when it closes. So the leader reports the log's end once
// more, just before the first record of its term.

import (
	"maps"
	"sync"
	"sync/atomic"

	"sluice/protocol/topicpartition"
	"sluice/replication/metadata"
)

// quietTerms are the takeovers that no producer has written to yet. It is safe for concurrent use.
type quietTerms struct {
	any atomic.Bool // len(terms) > 0, for writes that should take no lock

	mu    sync.RWMutex
	terms map[topicpartition.Name]*takeover // nil if empty
}

func (q *quietTerms) add(t *takeover) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.terms == nil {
		q.terms = map[topicpartition.Name]*takeover{}
	}
	q.terms[t.Name] = t
	q.any.Store(true)
}

func (q *quietTerms) find(name topicpartition.Name) (t *takeover, found bool) {
	if !q.any.Load() {
		return nil, false
	}
	q.mu.RLock()
	defer q.mu.RUnlock()
	t, found = q.terms[name]
	return t, found
}

func (q *quietTerms) remove(name topicpartition.Name) {
	q.change(func() { delete(q.terms, name) })
}

func (q *quietTerms) removeDeleted(image *metadata.Image) {
	q.change(func() {
		maps.DeleteFunc(q.terms, func(_ topicpartition.Name, t *takeover) bool {
			_, exists := image.TopicByID(t.topicID)
			return !exists
		})
	})
}

func (q *quietTerms) change(shrink func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	shrink()
	if len(q.terms) == 0 {
		q.terms = nil // a map does not return the memory of deleted keys
		q.any.Store(false)
	}
}

// BeforeAppend implements backend.OffsetChecks.
func (s *Offsets) BeforeAppend(topic string, index int32) {
	t, isQuiet := s.quiet.find(topicpartition.Of(topic, index))
	if !isQuiet {
		return
	}
	now := s.o.Clock.Elapsed() // first, so that no record is older than it and beyond the end
	replica, err := t.open(s.o.Image(), s.o.Replicas)
	if err != nil { // the write fails too
		return
	}
	end, err := replica.EndOffsetForEpoch(t.leaderEpoch, t.leaderEpoch)
	if err != nil {
		return
	}
	again := &takeover{term: t.term, at: now, endOffset: end.EndOffset, lastEpoch: t.lastEpoch, repeated: true}
	s.quiet.remove(t.Name)
	s.add(again)
}
