// Package cutoff sends the clients away from a broker that the other nodes no longer reach.
//
// Such a broker never learns that it was fenced, and believes that it still leads. Its consumers get empty
// responses and no error, so they would look for the new leaders only when their metadata expires, after
// minutes. A closed connection makes every client look at once.
//
// The broker cannot know whether it is cut off or the others have failed. So it goes on serving whatever
// it can: it closes only the connections that wait or are idle, and refuses only the writes that would
// wait. While a follower still fetches, the fault is the controllers', and it does neither.
//
// A Watch is safe for concurrent use. A nil one never finds the broker cut off.
package cutoff

import (
	"context"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"sluice/internal/wake"
	"sluice/replication/metadata"
)

// checksPerTimeout makes two checks fall within the 500 ms for which a ShareFetch waits by default.
const checksPerTimeout = 10

// Options connect a Watch to its node.
type Options struct {
	Timeout time.Duration // sluice.failover.timeout.ms
	// Unanswered reports whether the voters have probably fenced the broker. It is first called after a follower's Fetch.
	Unanswered func() bool
	// CloseQuiet closes the client connections on which nothing has passed for so long.
	CloseQuiet func(time.Duration)
	Log        *zap.Logger
}

// A Watch decides whether its broker is cut off.
type Watch struct {
	options  Options
	interval time.Duration // between checks
	followed wake.Signal   // notified when fetched is set
	fetched  atomic.Bool   // set by a follower's Fetch, and cleared by each check
	cutOff   atomic.Bool   // as of the last check
}

// New returns a Watch, which does nothing until Run.
func New(o Options) *Watch {
	return &Watch{options: o, interval: max(o.Timeout/checksPerTimeout, time.Millisecond), followed: wake.NewSignal()}
}

// FollowerFetched records the arrival of a follower's Fetch.
func (w *Watch) FollowerFetched() {
	if w != nil && !w.fetched.Load() { // a store would make the fetching goroutines contend
		w.fetched.Store(true)
		w.followed.Notify()
	}
}

func (w *Watch) isCutOff() bool { return w != nil && w.cutOff.Load() }

// Replaced reports whether another broker has probably taken over a partition that this one leads. It
// can commit nothing there anyway, because that takes the other replicas in sync. The topic may be nil.
func (w *Watch) Replaced(t *metadata.Topic, partition int32) bool {
	return w.isCutOff() && t != nil && int(partition) < len(t.Partitions) && len(t.Partitions[partition].ISR) > 1
}

// FetchWait returns how long a Fetch that finds no records waits. While the broker is cut off, a consumer
// that polls faster would never look quiet, and one that polls slower would stay for all of its first
// request on a new connection, which is never closed.
func (w *Watch) FetchWait(asked time.Duration) time.Duration {
	if !w.isCutOff() {
		return asked
	}
	return 3 * w.interval
}

// Run checks until ctx ends.
func (w *Watch) Run(ctx context.Context) {
	select {
	case <-ctx.Done():
		return
	case <-w.followed: // A broker without followers has no successor.
	}
	tick := time.NewTicker(w.interval)
	defer tick.Stop()
	fetchedAt := time.Now()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if fetched := w.fetched.Swap(false); fetched {
			fetchedAt = time.Now()
		}
		cutOff := time.Since(fetchedAt) >= w.options.Timeout/2 && w.options.Unanswered()
		switch was := w.cutOff.Swap(cutOff); {
		case cutOff && !was:
			w.options.Log.Warn("neither the voters nor the followers respond; closing the connections that wait, so that clients look for new leaders")
		case was && !cutOff:
			w.options.Log.Info("other nodes respond again")
		}
		if cutOff {
			w.options.CloseQuiet(w.interval)
		}
	}
}
