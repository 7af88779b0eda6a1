package scrub

import (
	"context"
	"sync"
)

// probe is a request to verify part of a log ahead of the pass.
type probe struct {
	probeKey
	offset, bytes int64
}

type probeKey struct {
	replica  Replica
	wholeLog bool
}

// probeQueue is a FIFO queue with at most one probe per key.
type probeQueue struct {
	mu      sync.Mutex
	order   []probeKey
	waiting map[probeKey]probe
}

// push keeps the higher offset of two probes, so that a repeated request does not undo progress.
func (q *probeQueue) push(p probe) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.waiting == nil {
		q.waiting = map[probeKey]probe{}
	}
	old, queued := q.waiting[p.probeKey]
	if !queued {
		q.order = append(q.order, p.probeKey)
	}
	if !queued || p.offset > old.offset {
		q.waiting[p.probeKey] = p
	}
}

func (q *probeQueue) pop() (p probe, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.order) == 0 {
		return probe{}, false
	}
	p, q.order = q.waiting[q.order[0]], q.order[1:]
	delete(q.waiting, p.probeKey)
	return p, true
}

func (q *probeQueue) empty() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.order) == 0
}

func (s *Scrubber) stepProbe(ctx context.Context) {
	p, ok := s.probes.pop()
	if !ok {
		return
	}
	// Readers retry at a quarantined range. Only the pass scans such a segment again.
	if e := p.replica.Log().Extent(p.offset); len(e.Segment.Quarantined()) > 0 {
		s.openIncident(p.replica)
		return
	}
	p.offset, p.bytes = s.verify(ctx, p.replica, p.offset), p.bytes-windowBytes
	if p.offset != endOfLog && p.bytes > 0 {
		s.probes.push(p)
	}
}
