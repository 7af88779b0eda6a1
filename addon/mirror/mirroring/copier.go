package mirroring

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.uber.org/zap"

	"sluice/addon/mirror/status"
	"sluice/broker/service"
	"sluice/internal/rate"
	"sluice/internal/retry"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

// quietFailures in a row are not shown if they usually pass, because each election causes some.
const quietFailures = 3

var (
	backoff = retry.Policy{First: 100 * time.Millisecond, Max: 5 * time.Second}

	errDeposed = errors.New("the partition has a later leader")
)

// copier is one broker's part of a mirror: the partitions that it leads. Its own goroutine follows the
// metadata of both clusters, claims the partitions, routes each to a fetcher, and seals them. The fetchers
// copy them. A goroutine takes a partition before it touches the cursor or the log, and releases it afterwards.
type copier struct {
	o     *Options
	name  string
	store store
	pacer rate.Pacer

	mu     sync.Mutex // never held during a request or a write
	goal   mirror.Goal
	copies map[partitionID]*partitionCopy
	total  int // partitions that the mirror has on all brokers
}

func newCopier(o *Options, name string) *copier {
	return &copier{o: o, name: name, store: newStore(o.State, name)}
}

// reset makes every partition begin with its checks.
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

// follow makes the copies those that this broker leads in an image. It reports false while the replicas have
// not caught up with that image. A copy has its epoch and its mark from the same image, so no leader copies
// after an earlier one has begun to seal.
func (c *copier) follow(image *metadata.Image) (complete bool) {
	topics := markedTopics(image, c.name)
	c.mu.Lock()
	defer c.mu.Unlock()
	previous := c.copies
	c.copies, c.total, complete = map[partitionID]*partitionCopy{}, 0, true
	for _, t := range topics {
		c.total += len(t.Partitions)
		for index, state := range t.Partitions {
			if state.Leader != c.o.Self {
				continue
			}
			id := partitionID{t.ID, int32(index)}
			r, err := c.o.Replicas.GetByID(id.topic, id.index)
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
				p = &partitionCopy{partitionID: id, name: t.Name, epoch: state.LeaderEpoch, replica: r, sourceEnd: -1}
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

// release publishes what the owner of the copies has learnt.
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

// fail drops the cursors of copies that the caller has taken. They begin again after a pause.
func (c *copier) fail(err error, copies ...*partitionCopy) {
	why := conditionOf(err)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range copies {
		if p.cursor != nil && p.cursor.SourceEnd >= 0 {
			p.sourceEnd = p.cursor.SourceEnd
		}
		p.cursor, p.route = nil, nil
		p.failures++
		p.failedAt = p.replica.LogEndOffset()
		p.retryAt = c.o.Clock.Elapsed() + backoff.Pause(p.failures)
		final := p.shown.Diverged != "" // no later failure replaces that state
		lasting := !why.State.Passes() || p.failures > quietFailures
		if lasting && !final && !errors.Is(err, context.Canceled) {
			c.showLocked(p, why)
		}
	}
}

func (c *copier) showLocked(p *partitionCopy, now status.Condition) {
	if now.State != p.condition.State && now.State.NeedsOperator() { // the supervisor logs the others, once
		c.o.Log.Error("mirror has halted a partition", zap.String("mirror", c.name), zap.String("topic", p.name), zap.Int32("partition", p.index),
			zap.String("state", string(now.State)), zap.String("reason", now.Detail), zap.String("next_step", now.State.NextStep(c.name)))
	}
	c.setConditionLocked(p, now)
}

func (c *copier) setConditionLocked(p *partitionCopy, now status.Condition) {
	if !p.condition.State.Failed() {
		p.failingSince = c.o.Clock.Elapsed()
	}
	p.condition = now
}

// failures returns the partitions that are not being copied.
func (c *copier) failures() (all []service.ItemFailure) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.copies {
		if p.condition.State.Failed() {
			err := fmt.Errorf("copy of %s-%d by mirror %s: %w", p.name, p.index, c.name, p.condition)
			all = append(all, service.ItemFailure{Err: err, Failing: c.o.Clock.Elapsed() - p.failingSince})
		}
	}
	return all
}

func byTopic(copies []*partitionCopy) map[uuid.UUID][]*partitionCopy {
	topics := map[uuid.UUID][]*partitionCopy{}
	for _, p := range copies {
		topics[p.topic] = append(topics[p.topic], p)
	}
	return topics
}

// write stores an entry for each copy, with one update for each topic, and returns the copies that it has
// stored. entry gets the one in the table, and may run several times. The other copies have failed.
func (c *copier) write(ctx context.Context, copies []*partitionCopy, entry func(*partitionCopy, storedPartition) storedPartition) (written []*partitionCopy) {
	var down error // spares each further topic the wait for the same failure
	for id, ofTopic := range byTopic(copies) {
		var stored *storedTopic
		err := down
		if err == nil {
			err = c.store.updateTopic(ctx, id, func(t *storedTopic) error {
				for _, p := range ofTopic {
					if t.Partitions[p.index].LeaderEpoch > p.epoch {
						return errDeposed
					}
					next := entry(p, t.Partitions[p.index])
					next.LeaderEpoch = p.epoch
					t.Partitions[p.index] = next
				}
				stored = t
				return nil
			})
		}
		for _, p := range ofTopic {
			p.unsure = err != nil
			if err == nil {
				p.stored = stored.Partitions[p.index]
				p.sourceConfigs = stored.Configs
				p.savedMs = p.stored.CaughtUpMs
				written = append(written, p)
			}
		}
		if err != nil {
			c.fail(err, ofTopic...)
		}
		if !errors.Is(err, errDeposed) {
			down = err
		}
	}
	return written
}

// claim reads the progress of the partitions that this broker has begun to lead.
func (c *copier) claim(ctx context.Context) {
	copies := c.take(func(p *partitionCopy) bool { return !p.claimed && p.mark.Phase != mirror.Rewinding })
	defer c.release(copies)
	claimed := c.write(ctx, copies, func(p *partitionCopy, old storedPartition) storedPartition {
		if !old.Begun { // the entry may have been lost, and the log restored
			old.CopiedSince = p.epoch
		}
		return old
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range claimed {
		p.claimed = true
		if p.stored.Diverged != "" {
			c.setConditionLocked(p, status.Diverged.Because("%s", p.stored.Diverged))
		}
	}
}

func (c *copier) seal(ctx context.Context) {
	copies := c.take(func(p *partitionCopy) bool { return p.claimed && p.mark.Phase == mirror.Sealing })
	defer c.release(copies)
	var changed []*partitionCopy
	for _, p := range copies {
		p.cursor = nil
		if !p.unsure { // otherwise the last step is not stored yet, and the next must wait for that
			stepped, err := p.seal(p.sourceEnd, c.o.NowMs())
			if err != nil {
				c.fail(err, p)
			}
			if !stepped {
				continue
			}
		}
		changed = append(changed, p)
	}
	c.write(ctx, changed, func(p *partitionCopy, _ storedPartition) storedPartition { return p.stored })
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
