package mirroring

import (
	"sync"

	"sluice/addon/mirror/status"
	"sluice/internal/rate"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/topicpartition"
	"sluice/replication/metadata"
)

// copier is one broker's part of a mirror: the partitions that it leads. Its own goroutine follows the
// metadata of both clusters, claims the partitions, routes each to a fetcher, and seals them. The fetchers
// copy them.
//
// Work on a partition waits for the source and the disk, and a report must not wait with it. So a
// partition has two parts, and a goroutine works on it in three steps:
//
//  1. take marks the partition as taken, under mu.
//  2. The goroutine uses its ownedState and its log, without mu.
//  3. release copies the results into its sharedState, under mu. Reports read only that part.
//
// Invariants: at most one goroutine has taken a partition. Nothing waits for a taken one: take skips it.
// Of the two mutexes, Copiers.mu comes first.
type copier struct {
	o     *Options
	name  string
	store store
	pacer rate.Pacer

	mu     sync.Mutex // never held during a request or a write
	goal   mirror.Goal
	copies map[topicpartition.Key]*partitionCopy
	total  int // partitions that the mirror has on all brokers
}

func newCopier(o *Options, name string) *copier {
	return &copier{o: o, name: name, store: newStore(o.State, name)}
}

// reset makes every partition compare its log with the source again. No partition may be taken.
func (c *copier) reset(goal mirror.Goal) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.goal = goal
	for _, p := range c.copies {
		p.cursor, p.route, p.failures, p.retryAt = nil, nil, 0, 0
		if p.shown.Diverged == "" {
			p.condition = status.Condition{State: status.Starting}
		}
	}
}

// follow replaces the copies by the partitions that this broker leads in an image. It reports false while the
// replicas have not caught up with that image. A copy takes its epoch and its mark from the same image.
// Otherwise a new leader with an old mark could go on copying after an earlier one has begun to seal.
func (c *copier) follow(image *metadata.Image) (complete bool) {
	topics := markedTopics(image, c.name)
	c.mu.Lock()
	defer c.mu.Unlock()
	previous := c.copies
	c.copies, c.total, complete = map[topicpartition.Key]*partitionCopy{}, 0, true
	for _, t := range topics {
		c.total += len(t.Partitions)
		for index, state := range t.Partitions {
			if state.Leader != c.o.Self {
				continue
			}
			id := topicpartition.Key{TopicID: t.ID, Index: int32(index)}
			r, err := c.o.Replicas.GetByID(id.TopicID, id.Index)
			if err != nil {
				complete = false
				continue
			}
			if _, epoch := r.Leader(); epoch != state.LeaderEpoch {
				complete = false
				continue
			}
			p := previous[id]
			// A rewind changes the log and the stored progress, so the copy begins again with its claim.
			rewinds := p != nil && (p.mark.Phase == mirror.Rewinding) != (t.mark.Phase == mirror.Rewinding)
			if p == nil || p.epoch != state.LeaderEpoch || p.replica != r || rewinds {
				p = &partitionCopy{Key: id, name: t.Name, epoch: state.LeaderEpoch, replica: r}
				p.sourceEnd = -1
				p.condition.State = status.Starting
			}
			p.mark = t.mark
			c.copies[id] = p
		}
	}
	return complete
}

// take returns the due copies that pass a test and are free. The caller must release them.
func (c *copier) take(wanted func(*partitionCopy) bool) (taken []*partitionCopy) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.o.Clock.Elapsed()
	for _, p := range c.copies {
		if !p.taken && now >= p.retryAt && wanted(p) {
			p.taken = true
			taken = append(taken, p)
		}
	}
	return taken
}

// release ends the caller's ownership of the copies, and shows their progress to the reports.
func (c *copier) release(copies []*partitionCopy) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range copies {
		p.taken = false
		p.shown = p.stored.Progress // its slices are replaced, never changed
		if p.cursor == nil {
			continue
		}
		if p.cursor.SourceEnd >= 0 {
			p.sourceEnd = p.cursor.SourceEnd
		}
		// Passing the checks again does not end a failure, since the next append may fail as the last has.
		end := p.replica.LogEndOffset()
		recovered := p.failures == 0 || end > p.failedAt || end >= p.sourceEnd
		if now := p.cursor.Condition; now.State == status.Running && recovered || now.Detail != "" {
			p.failures = 0
			c.showLocked(p, now)
		}
	}
}

func (c *copier) report(r *status.Report) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.copies {
		r.Partitions = append(r.Partitions, p.reportLocked(c.goal, c.o.Clock.NowMs()))
	}
}

// has reports whether a copy passes a test, which runs under the mutex.
func (c *copier) has(test func(*partitionCopy) bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.copies {
		if test(p) {
			return true
		}
	}
	return false
}

func (c *copier) setRoute(p *partitionCopy, to *route) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p.route = to
}

// shareOf returns this broker's part of a mirror's limit, by the partitions that it leads. 0 stays no limit.
func (c *copier) shareOf(bytesPerSecond int64) int64 {
	if bytesPerSecond == 0 {
		return 0
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return max(1, int64(float64(bytesPerSecond)*float64(len(c.copies))/float64(max(c.total, 1))))
}
