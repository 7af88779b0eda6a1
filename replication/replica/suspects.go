package replica

import (
	"slices"
	"sync"

	"sluice/replication/metadata"
)

// reviewIntervalMs is how often suspect replicas are reviewed while there are any.
const reviewIntervalMs = 50

// suspectList holds the replicas that may be suspect, and reviews them periodically.
type suspectList struct {
	set *Set
	mu  struct {
		sync.Mutex
		// replicas includes every suspect replica. The audit adds to it, and current drops those
		// that are no longer suspect. The mutex is taken after a replica's write lock.
		replicas []*Replica
	}
}

func (l *suspectList) add(r *Replica) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.replicas = append(l.mu.replicas, r)
}

// current drops the replicas that are trusted or gone, and returns the others.
func (l *suspectList) current() []*Replica {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.replicas = slices.DeleteFunc(l.mu.replicas, func(r *Replica) bool {
		return r.suspect.Load() == nil || r.Gone() != nil
	})
	return slices.Clone(l.mu.replicas)
}

// intervalMs is long while the list is empty: after start-up, only a log that could not be opened
// on a full disk can still join it.
func (l *suspectList) intervalMs() int64 {
	if len(l.current()) > 0 {
		return reviewIntervalMs
	}
	return max(reviewIntervalMs, l.set.lagTimeMaxMs.Load())
}

// review advances every suspect replica, and passes those that start to lead to Options.Opened.
func (l *suspectList) review() {
	var leading []metadata.TopicChange
	for _, r := range l.current() {
		leads := r.review(l.set.lagClockMs(l.set.options.NowMs()))
		if !leads {
			continue
		}
		if t, ok := l.set.image.Load().TopicByID(r.topicID); ok {
			leading = append(leading, metadata.TopicChange{Topic: t, Partitions: []int32{r.index}})
		}
	}
	if opened := l.set.options.Opened; opened != nil && len(leading) > 0 {
		opened(leading)
	}
}

// Losses counts the signs of lost records on this broker.
type Losses struct {
	IncompleteReplicas int   // replicas for which Replica.Incomplete returns an error
	Truncations        int64 // truncations below the high watermark since the start
}

// Losses returns the current counts.
func (s *Set) Losses() Losses {
	losses := Losses{Truncations: s.committedTruncations.Load()}
	for _, r := range s.suspects.current() {
		if r.Incomplete() != nil {
			losses.IncompleteReplicas++
		}
	}
	return losses
}
