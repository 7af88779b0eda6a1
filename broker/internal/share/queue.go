package share

import (
	"cmp"
	"context"
	"errors"
	"reflect"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/config"
	"sluice/broker/delayed"
	"sluice/broker/internal/share/delivery"
	"sluice/internal/kafkaerr"
	"sluice/internal/queue/queuewire"
	"sluice/replication/metadata"
)

// inspectTimeout is how long Inspect waits for a queue to load and to fill its look-ahead.
const inspectTimeout = 3 * time.Second

var errNotAQueue = kafkaerr.New(kerr.InvalidConfig, "The group has no queue feature enabled.")

// queueState is the part of a sharePartition that only queues use. sharePartition.mu guards it.
type queueState struct {
	queue            *delivery.Queue // nil for a plain share group
	settings         config.ShareDelivery
	readable         int64 // the highest end offset seen at the group's isolation level
	scanning         bool
	scanErr, buryErr error // of the last attempt
	indexBytes       int64 // its part of Leader.indexBytes
}

// QueueSettings returns a group's queue features, or nil if it has none.
func (l *Leader) QueueSettings(groupID string) *config.Queue {
	return l.Config().Queue(l.Image().Configs(metadata.ConfigResource{Type: metadata.GroupResource, Name: groupID}))
}

// configure rebuilds the queue if the group's configs require it. Locks are kept. The caller holds
// p.mu, as for the next two methods.
func (p *sharePartition) configure(w *delivery.Window) {
	features, before := p.leader.QueueSettings(p.key.Group), p.settings
	p.settings = p.leader.Settings(p.key.Group)
	switch {
	case features == nil:
		p.queue = w.Watch(nil)
	case p.queue == nil, before.ReadCommitted != p.settings.ReadCommitted, !reflect.DeepEqual(*features, p.queue.Policy.Queue):
		p.queue, p.readable = w.Watch(delivery.NewPolicy(*features, p.key.Group, p.topic)), 0
	}
}

// advance brings the queue up to date. Joining a group does not need READ on the topic, so with an
// authorizer only a fetch may have undelivered records copied to the dead-letter topic.
func (p *sharePartition) advance(forFetch bool) {
	l, bytes := p.leader, int64(0)
	if p.queue != nil {
		rules := rulesOf(p.settings)
		rules.HoldExpired = !forFetch && l.Config().AuthorizerClassName != ""
		if events := p.queue.Advance(l.Clock.NowMs(), rules); events != (delivery.Events{}) {
			l.duplicates.Add(events.Duplicates)
			l.expired.Add(events.Expired)
			l.forgottenIDs.Add(events.ForgottenIDs)
		}
		bytes = p.queue.Bytes()
	}
	if bytes != p.indexBytes {
		l.indexBytes.Add(bytes - p.indexBytes)
		p.indexBytes = bytes
	}
}

func (p *sharePartition) scheduleQueue() {
	l, q := p.leader, p.queue
	if p.advance(false); q == nil {
		return
	}
	if atMs, ok := q.WakeAt(); ok {
		p.arm(l.nowMs() + min(atMs-l.Clock.NowMs(), queuewire.MaxDurationMs))
	}
	if p.scanning {
		return
	}
	if scan, ok := q.NextScan(p.readable, l.pressure()); ok {
		committed := p.settings.ReadCommitted
		p.spawn(&p.scanning, func() { p.lookAhead(q, scan, committed) })
	}
}

// withQueue updates a loaded queue with the log's bounds and calls f under the lock. It reports
// whether it did.
func (p *sharePartition) withQueue(f func(*delivery.Queue)) (called bool, err error) {
	p.mu.Lock()
	q, committed := p.queue, p.settings.ReadCommitted
	p.mu.Unlock()
	if q == nil {
		return false, p.failure()
	}
	end, err := p.replica.Readable(p.query(0, 0, committed))
	if err != nil {
		return false, replicaError(err)
	}
	logStart := p.replica.LogStartOffset()
	p.update(func(w *delivery.Window) {
		if called = p.queue == q; called {
			w.Truncate(logStart)
			p.readable = max(p.readable, end)
			f(q)
		}
	})
	return called, p.failure()
}

// Attend loads a queue's partition, so that it has counts and expires records without consumers.
// It stays loaded until the leadership, the queue features or the group end.
func (l *Leader) Attend(groupID string, id ID) error {
	_, err := l.open(l.ctx, groupID, id)
	return err
}

// Refresh makes the loaded queues notice new records, and offsets that an administrator has changed.
func (l *Leader) Refresh() {
	for _, p := range l.loaded() {
		highWatermark, err := p.replica.Readable(p.query(0, 0, false))
		if err != nil {
			continue // Apply closes it
		}
		if isQueue, _ := p.withQueue(func(q *delivery.Queue) { q.ForgetIdle(l.Clock.NowMs(), highWatermark) }); isQueue {
			l.recheck(p)
		}
	}
}

// recheck compares a partition that no session uses with its saved state.
func (l *Leader) recheck(p *sharePartition) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if g := l.groups[p.key.Group]; g != nil && g.users[ID{p.key.Topic, p.key.Partition}] == 0 {
		p.update(func(*delivery.Window) { p.stale = true })
	}
}

// condition is a delayed.Operation that waits for a function to return true.
type condition struct {
	holds func() bool
	done  chan struct{}
}

// Ready implements delayed.Operation.
func (c condition) Ready(delayed.Key) bool { return c.holds() }

// Finish implements delayed.Operation.
func (c condition) Finish(delayed.Outcome) { close(c.done) }

// visit loads a queue and calls f under its lock until f returns true or inspectTimeout passes.
func (l *Leader) visit(ctx context.Context, groupID string, id ID, f func(*sharePartition) bool) error {
	if l.QueueSettings(groupID) == nil {
		return errNotAQueue
	}
	for attempt := 0; ; attempt++ {
		p, err := l.open(ctx, groupID, id)
		if err != nil {
			return err
		}
		l.recheck(p)
		var unvisited error = kerr.CoordinatorLoadInProgress
		wait := condition{done: make(chan struct{}), holds: func() (done bool) {
			_, err = p.withQueue(func(*delivery.Queue) {
				if !p.stale {
					done, unvisited = f(p), nil
				}
			})
			return done || err != nil
		}}
		l.Waiting.Park(ctx, wait, []delayed.Key{p.wakeKey}, inspectTimeout)
		// A reset of the offsets fences the loaded partition, and the second attempt replaces it.
		if <-wait.done; attempt > 0 || !errors.Is(err, kerr.NotLeaderForPartition) {
			return cmp.Or(err, unvisited)
		}
	}
}

// Inspect returns the status of a queue on a partition that this broker leads.
func (l *Leader) Inspect(ctx context.Context, groupID string, id ID, peek int) (status queuewire.Status, err error) {
	// It waits for one look-ahead and one save only, because a busy queue never settles.
	var target int64
	var saved chan error
	err = l.visit(ctx, groupID, id, func(p *sharePartition) bool {
		p.advance(false)
		status = p.queue.Status(l.Clock.NowMs(), p.readable, min(peek, queuewire.MaxPeek))
		if problem := cmp.Or(p.scanErr, p.buryErr); problem != nil {
			status.Problem = problem.Error()
		}
		target = cmp.Or(target, min(p.readable, p.window.StartOffset()+delivery.LookAhead))
		if _, incomplete := p.queue.NextScan(target, l.pressure()); !incomplete && saved == nil {
			saved = make(chan error, 1)
			p.notifySaved(saved)
		}
		return len(saved) > 0 || p.scanErr != nil
	})
	return status, err
}

// Purge finishes a queue's readable records below an offset and waits until that is saved.
func (l *Leader) Purge(ctx context.Context, groupID string, id ID, offset int64) error {
	var saved chan error
	if err := l.visit(ctx, groupID, id, func(p *sharePartition) bool {
		saved = make(chan error, 1)
		p.window.Truncate(min(offset, p.readable))
		p.notifySaved(saved)
		return true
	}); err != nil {
		return err
	}
	return <-saved
}
