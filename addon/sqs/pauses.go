package sqs

// Amazon SQS takes up to 60 seconds to delete, purge or change a queue. Sluice needs no such time, and
// imitates it only under sluice.sqs.strict.enable, for the tests of programs that must cope with it.

import (
	"maps"
	"sync"

	"sluice/addon/sqs/attribute"
)

const pauseMs = 60_000

type pauseKind int8

const (
	afterDelete     pauseKind = iota // the name cannot be used again
	afterPurge                       // the queue cannot be purged again
	afterQueueScope                  // deduplication IDs still match in the whole queue
	afterGroupScope                  // they still match only within a message group
)

type pause struct {
	kind  pauseKind
	queue string
}

// pauses holds those that requests to this node have begun.
type pauses struct {
	mu      sync.Mutex
	beganMs map[pause]int64 // each new pause removes those that have ended
}

// lasts is false after a reset has moved the clock back.
func lasts(beganMs, nowMs int64) bool { return beganMs <= nowMs && nowMs < beganMs+pauseMs }

func (s *Server) beginPause(kind pauseKind, queue string) {
	if !s.Config().SQSStrict() {
		return
	}
	p, nowMs := &s.pauses, s.QueueClock.NowMs()
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.beganMs, func(_ pause, beganMs int64) bool { return !lasts(beganMs, nowMs) })
	if p.beganMs == nil {
		p.beganMs = map[pause]int64{}
	}
	p.beganMs[pause{kind, queue}] = nowMs
}

func (s *Server) paused(kind pauseKind, queue string) bool {
	if !s.Config().SQSStrict() {
		return false
	}
	p, nowMs := &s.pauses, s.QueueClock.NowMs()
	p.mu.Lock()
	defer p.mu.Unlock()
	beganMs, found := p.beganMs[pause{kind, queue}]
	return found && lasts(beganMs, nowMs)
}

// deduplicatesByGroup reports whether a queue's deduplication IDs match only within a message group.
func (s *Server) deduplicatesByGroup(q *queue) bool {
	if q.DedupScope == attribute.ScopeGroup {
		return !s.paused(afterQueueScope, q.name)
	}
	return s.paused(afterGroupScope, q.name)
}

// noteScope begins the pause after a queue's DeduplicationScope has been set.
func (s *Server) noteScope(before *queue, scope string) {
	switch {
	case scope == "" || scope == before.DedupScope:
	case s.deduplicatesByGroup(before):
		s.beginPause(afterGroupScope, before.name)
	default:
		s.beginPause(afterQueueScope, before.name)
	}
}
