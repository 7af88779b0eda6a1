package reader

import (
	"cmp"
	"container/list"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"go.uber.org/zap"

	"sluice/addon/bucket/layout"
	"sluice/internal/clock"
	"sluice/internal/progress"
	"sluice/protocol/uuid"
	"sluice/replication/partition"
	"sluice/replication/replica"
)

const (
	// retryAfter is how long a failed download answers for its object, so that clients that retry at
	// once do not multiply the requests to a failing store.
	retryAfter = time.Second
	// logEvery limits the log lines about failed downloads.
	logEvery = 10 * time.Second
	// smallBytes is charged for a failure, and for indexes until their size is known.
	smallBytes = 4 << 10
	// minCacheBytes stays under any pressure. With less, blocks would be evicted before they are read.
	minCacheBytes = 8 << 20
)

// item names what is downloaded: a block of a segment, or one of the two values below.
type item struct {
	segment uuid.UUID
	block   int
}

const (
	indexItem = -1
	stateItem = -2 // stateItem - n is the state n offsets before the end
)

// content is a download's result. One field is set, according to the item.
type content struct {
	index *layout.Index
	state *layout.State
	block *layout.Block
}

// download fetches an item and returns the memory that it holds.
type download func(context.Context) (c content, bytes int64, err error)

// signal is an event that reads wait for. It is also the error of a read that must wait.
type signal struct {
	done     chan struct{}             // closed when it fires
	replicas map[uint64]replica.Tiered // to wake then, by serial; guarded by Reader.mu
}

func newSignal() *signal {
	return &signal{done: make(chan struct{}), replicas: map[uint64]replica.Tiered{}}
}

func (*signal) Error() string { return "waiting for a download" }

// fire wakes the waiting reads. The signal must be unreachable by then, and the caller holds no lock.
func (s *signal) fire() {
	close(s.done)
	for _, serial := range slices.Sorted(maps.Keys(s.replicas)) {
		s.replicas[serial].Loaded()
	}
}

// entry is an item that is queued, being downloaded or cached. Reader.mu guards it.
type entry struct {
	item     item
	download download
	bytes    int64   // what it is charged: an estimate until the download ends
	pending  *signal // nil once the download has ended
	wanted   bool    // a read has asked for it, as opposed to a prefetch

	content  content
	err      error
	failedAt time.Duration
	use      *list.Element // in Reader.recent, once the download has ended
}

// get returns a cached item. Otherwise it starts the download, and the error is a *signal.
func (r *Reader) get(t replica.Tiered, it item, bytes int64, d download) (content, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	bytes = r.charge(bytes)
	e := r.entries[it]
	if e != nil && e.err != nil && r.o.Clock.Elapsed()-e.failedAt >= retryAfter {
		r.evictLocked(e)
		e = nil
	}
	if e == nil {
		// Downloads take at most half of the cache, so that what they fetch can be read before it is evicted.
		if limits := r.limits(); !r.admitsLocked(bytes, limits.Threads+limits.MaxPending, limits.CacheBytes/2) {
			r.changed.replicas[t.Serial()] = t
			return content{}, r.changed
		}
		e = r.startLocked(it, bytes, d)
	}
	if !e.wanted && e.pending == nil {
		r.unreadBytes -= e.bytes
	}
	e.wanted = true
	if e.pending != nil {
		e.pending.replicas[t.Serial()] = t
		return content{}, e.pending
	}
	r.recent.MoveToFront(e.use)
	return e.content, e.err
}

// prefetch starts a download if there is room, and returns the item if it is cached. It reports false
// if there was no room.
func (r *Reader) prefetch(it item, bytes int64, d download) (content, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.entries[it]; e != nil {
		// A reader is approaching the item, so it must outlast the blocks that have been read since its
		// download. The items of a reader that has stopped still age.
		if e.pending == nil {
			r.recent.MoveToFront(e.use)
		}
		return e.content, true
	}
	bytes = max(bytes, smallBytes)
	limits := r.limits()
	// Prefetched blocks must not evict each other before they are read.
	keeps := bytes <= r.charge(bytes) && r.unreadBytes+r.pendingBytes+bytes <= limits.CacheBytes/2
	if !keeps || !r.admitsLocked(bytes, (limits.Threads+limits.MaxPending)/2, limits.aheadBytes()) {
		return content{}, false
	}
	r.startLocked(it, bytes, d)
	return content{}, true
}

// charge returns what an item counts for. A huge batch counts for less than it holds: otherwise it and
// its index would evict each other, and it could never be read.
func (r *Reader) charge(bytes int64) int64 {
	return max(min(bytes, r.limits().CacheBytes/4), smallBytes)
}

// admitsLocked reports whether another download keeps the pending ones within the limits. A single
// download always fits.
func (r *Reader) admitsLocked(bytes int64, maxPending int, maxBytes int64) bool {
	return r.pending == 0 || r.pending < maxPending && r.pendingBytes+bytes <= maxBytes
}

func (r *Reader) startLocked(it item, bytes int64, d download) *entry {
	e := &entry{item: it, download: d, bytes: bytes, pending: newSignal()}
	r.entries[it] = e
	r.pending++
	r.pendingBytes += bytes
	r.queue = append(r.queue, e)
	if r.workers < r.limits().requests() {
		r.workers++
		r.o.Go(r.work)
	}
	return e
}

// work runs the queued downloads, those that a read waits for first.
func (r *Reader) work() {
	for {
		r.mu.Lock()
		if len(r.queue) == 0 {
			r.workers--
			r.mu.Unlock()
			return
		}
		i := max(slices.IndexFunc(r.queue, func(e *entry) bool { return e.wanted }), 0)
		e := r.queue[i]
		r.queue = slices.Delete(r.queue, i, i+1)
		r.mu.Unlock()
		c, bytes, err := r.run(e)
		for _, s := range r.finish(e, c, bytes, err) {
			s.fire()
		}
	}
}

func (r *Reader) run(e *entry) (content, int64, error) {
	limits := r.limits()
	if wait := r.pacer.Reserve(e.bytes, limits.BytesPerSecond, r.o.Clock.Elapsed()); wait >= time.Millisecond {
		_ = clock.Sleep(r.ctx, r.o.Clock, wait) // the download sees the cancellation
	}
	ctx, cancel := progress.WithTimeout(r.ctx, time.Duration(limits.TimeoutMs)*time.Millisecond)
	defer cancel()
	return e.download(ctx)
}

// finish stores a download's result, and returns the signals to fire.
func (r *Reader) finish(e *entry, c content, bytes int64, err error) []*signal {
	r.mu.Lock()
	defer r.mu.Unlock()
	signals := []*signal{e.pending, r.changed}
	r.changed = newSignal()
	r.pending--
	r.pendingBytes -= e.bytes
	*e = entry{item: e.item, wanted: e.wanted, content: c, bytes: r.charge(bytes)}
	e.use = r.recent.PushFront(e)
	r.stats.CachedBytes += e.bytes
	if !e.wanted {
		r.unreadBytes += e.bytes
	}
	r.stats.Downloads++
	if err != nil {
		e.err = r.failureLocked(err)
		e.failedAt = r.o.Clock.Elapsed()
	} else {
		r.stats.DownloadedBytes += bytes
	}
	r.shrinkLocked()
	return signals
}

func (r *Reader) shrink() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.shrinkLocked()
}

func (r *Reader) shrinkLocked() {
	for limit := r.limits().CacheBytes; r.stats.CachedBytes+r.pendingBytes > limit && r.recent.Len() > 1; {
		r.evictLocked(r.recent.Back().Value.(*entry))
	}
	r.o.Memory.Set(r.stats.CachedBytes)
}

func (r *Reader) evictLocked(e *entry) {
	r.recent.Remove(e.use)
	delete(r.entries, e.item)
	r.stats.CachedBytes -= e.bytes
	if !e.wanted {
		r.unreadBytes -= e.bytes
	}
}

// failureLocked counts and logs a failed read. Clients get only an error code, so the log names the
// object.
func (r *Reader) failureLocked(err error) error {
	now := r.o.Clock.Elapsed()
	r.stats.Errors++
	r.stats.LastError, r.stats.LastErrorAt = err, now
	if now >= r.logAt && r.ctx.Err() == nil {
		r.logAt = now + logEvery
		r.o.Log.Error("failed to read from tiered storage", zap.Error(err))
	}
	return &partition.RemoteFailure{Damaged: errors.Is(err, layout.ErrDamaged), Err: err}
}

func (r *Reader) failure(err error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.failureLocked(err)
}

// await repeats try for as long as it returns a *signal, until the deadline on Options.Clock.
func await[T any](r *Reader, deadline time.Duration, try func() (T, error)) (T, error) {
	for {
		result, err := try()
		pending, waits := errors.AsType[*signal](err)
		if !waits {
			return result, err
		}
		if fired := r.waitFor(pending, deadline); !fired {
			return result, &partition.Loading{}
		}
	}
}

func (r *Reader) waitFor(s *signal, deadline time.Duration) (fired bool) {
	left := deadline - r.o.Clock.Elapsed()
	if left <= 0 {
		return false
	}
	ctx, cancel := context.WithCancel(r.ctx)
	defer cancel()
	defer r.o.Clock.AfterFunc(left, cancel).Stop()
	select {
	case <-s.done:
		return true
	case <-ctx.Done():
		return false
	}
}

func (r *Reader) deadline(waitMs int64) time.Duration {
	return r.o.Clock.Elapsed() + time.Duration(waitMs)*time.Millisecond
}

func (r *Reader) searchDeadline(waitMs int64) time.Duration {
	return r.deadline(cmp.Or(waitMs, r.limits().SearchTimeoutMs))
}
