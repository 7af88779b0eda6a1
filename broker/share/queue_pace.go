package share

import (
	"sync"

	"sluice/broker/share/delivery"
)

// sessionPace is the pace of a session's worker, for all of its partitions together. A worker has its
// own, because a quick worker's pace would give a slow one polls that outlast their locks.
type sessionPace struct {
	mu   sync.Mutex // innermost; a fetch and an acknowledgement can run at once
	pace delivery.Pace
}

func (s *sessionPace) allow(nowMs int64, rules delivery.Rules) (jobs, lockMs int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.pace.Allow(nowMs, rules)
}

// delivered completes a poll with the jobs that its response carries.
func (s *sessionPace) delivered(poll delivery.Poll, results []Fetched) {
	for i := range results {
		if r := &results[i]; len(r.Grants) > 0 {
			poll.Jobs += countOf(r.Grants)
			poll.Partition = uint64(r.source.wakeKey)
			poll.LastOffset = r.Grants[len(r.Grants)-1].Last
		}
	}
	if poll.Jobs == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pace.Delivered(poll)
}

func (s *sessionPace) answered(nowMs int64, rules delivery.Rules, p *sharePartition, acks []delivery.Ack) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pace.Answered(nowMs, rules, uint64(p.wakeKey), acks)
}
