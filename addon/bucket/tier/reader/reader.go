// Package reader serves the offloaded parts of logs from a cache of verified blocks.
//
// The problem: reads run on goroutines that must not block, such as a producer's that wakes a fetch.
// A read therefore only looks into the cache. On a miss it queues the download and returns
// *partition.Loading; a worker downloads, then wakes the replica's delayed reads, which try again. A
// caller with its own goroutine can wait instead. Sequential reads prefetch the following blocks.
//
// A Reader is safe for concurrent use. Its lock is never held during I/O or while it wakes reads.
package reader

import (
	"container/list"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.uber.org/zap"

	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/layout"
	"sluice/addon/bucket/objstore"
	"sluice/internal/clock"
	"sluice/internal/memory"
	"sluice/internal/rate"
	"sluice/protocol/topicpartition"
	"sluice/replication/replica"
)

// Limits are the settings of a Reader. They may change at any time.
type Limits struct {
	CacheBytes      int64 // sluice.tiered.cache.bytes
	Threads         int   // remote.log.reader.threads
	MaxPending      int   // remote.log.reader.max.pending.tasks
	BytesPerSecond  int64 // remote.log.manager.fetch.max.bytes.per.second
	TimeoutMs       int64 // sluice.tiered.timeout.ms: of one download
	SearchTimeoutMs int64 // remote.list.offsets.request.timeout.ms
	FromLastTiered  bool  // follower.fetch.last.tiered.offset.enable
}

// requests returns how many downloads may run at a time. A block is about a third of the part that
// download tools request, so with one request for each thread the store's latency would dominate.
func (l Limits) requests() int { return 2 * l.Threads }

// aheadBytes limits one reader's prefetched blocks, and the running prefetches of all readers. It is
// less than the half of the cache that downloads may take, which leaves room for other reads.
func (l Limits) aheadBytes() int64 { return l.CacheBytes / 8 * 3 }

// Options are a Reader's dependencies.
type Options struct {
	Store objstore.Store
	// Catalog returns a partition's remote segments. loaded is false while they may be incomplete.
	Catalog func(topicpartition.Key) (p *catalog.Partition, loaded bool)
	// Refresh asks for the latest metadata. It must not block.
	Refresh func()
	Limits  func() Limits
	// Memory is charged for the cache, and may lower Limits.CacheBytes. It may be nil.
	Memory *memory.Pool
	Clock  clock.Clock
	// Go runs work in the background, never on the caller's stack.
	Go  func(work func())
	Log *zap.Logger
}

// Stats describes the reads since the start.
type Stats struct {
	Downloads, DownloadedBytes, Errors int64
	CachedBytes                        int64
	// LastError is that of the last failed read, or nil, and LastErrorAt its time on Options.Clock.
	LastError   error
	LastErrorAt time.Duration
}

// Reader implements replica.Remote.
type Reader struct {
	o     Options
	ctx   context.Context
	pacer rate.Pacer

	mu      sync.Mutex
	entries map[item]*entry
	recent  list.List // the entries whose download has ended, the last used first
	queue   []*entry  // those that wait for a worker
	workers int
	// pending counts the entries that are not in recent, and pendingBytes sums them.
	pending      int
	pendingBytes int64
	unreadBytes  int64 // of the entries in recent that are not wanted
	// changed fires when a download ends or the catalog has loaded. It is replaced each time.
	changed *signal
	logAt   time.Duration // no failure is logged before
	stats   Stats
}

var (
	_ replica.Remote      = (*Reader)(nil)
	_ replica.RemoteTimes = (*Reader)(nil)
)

// New returns a reader whose downloads and waits end with ctx.
func New(ctx context.Context, o Options) *Reader {
	r := &Reader{o: o, ctx: ctx, entries: map[item]*entry{}, changed: newSignal()}
	o.Memory.OnPressure(r.shrink)
	return r
}

// limits returns the settings, with a cache that fits the node's memory.
func (r *Reader) limits() Limits {
	l := r.o.Limits()
	l.CacheBytes = min(l.CacheBytes, max(r.o.Memory.Limit(), minCacheBytes))
	return l
}

// Stats returns the present counts.
func (r *Reader) Stats() Stats {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.stats
}

// CatalogLoaded wakes the reads that wait for the catalog.
func (r *Reader) CatalogLoaded() {
	r.mu.Lock()
	s := r.changed
	r.changed = newSignal()
	r.mu.Unlock()
	s.fire()
}

// LineageOf matches remote segments with a replica's log.
func LineageOf(t replica.Tiered, remote *catalog.Partition) catalog.Lineage {
	end := t.Log.LogEndOffset() // first, so that the epochs cover it
	return catalog.Lineage{Remote: remote, History: t.Log.EpochHistory(), LogEndOffset: end}
}

func keyOf(t replica.Tiered) topicpartition.Key {
	return topicpartition.Key{TopicID: t.TopicID(), Index: t.Index()}
}

func (r *Reader) lineage(t replica.Tiered) (catalog.Lineage, error) {
	if p, loaded := r.o.Catalog(keyOf(t)); loaded {
		return LineageOf(t, p), nil
	}
	r.mu.Lock()
	s := r.changed
	s.replicas[t.Serial()] = t
	r.mu.Unlock()
	if p, loaded := r.o.Catalog(keyOf(t)); loaded { // just before the subscription
		return LineageOf(t, p), nil
	}
	return catalog.Lineage{}, s
}

// CopiedTo implements replica.Remote.
func (r *Reader) CopiedTo(t replica.Tiered) int64 {
	p, _ := r.o.Catalog(keyOf(t))
	return LineageOf(t, p).CopiedTo(t.Log.LocalLogStartOffset())
}

// ErrHole is wrapped by the error of a read for which the catalog has no segment.
var ErrHole = errors.New(catalog.Topic + " lists no copy")

// checkHole returns an error for a span that no copy holds, unless its loss has been accepted.
func (r *Reader) checkHole(t replica.Tiered, span catalog.Span) error {
	if span.Segment != nil || t.AcceptedGapEnd(span.From) >= span.To {
		return nil
	}
	r.o.Refresh()
	return r.failure(fmt.Errorf("%w of offsets %d to %d in %s", ErrHole, span.From, span.To-1,
		r.o.Store.URL(fmt.Sprint(layout.TopicPrefix(t.Topic(), t.TopicID()), t.Index()))))
}

func (r *Reader) index(t replica.Tiered, s *catalog.Segment) (*layout.Index, error) {
	c, err := r.get(t, item{s.ID, indexItem}, smallBytes, r.downloadIndex(s))
	return c.index, err
}

func (r *Reader) downloadIndex(s *catalog.Segment) download {
	return func(ctx context.Context) (content, int64, error) {
		x, _, err := layout.Load(ctx, r.o.Store, s)
		if err != nil {
			return content{}, 0, err
		}
		return content{index: x}, x.MemoryBytes(), nil
	}
}

func (r *Reader) block(t replica.Tiered, x *layout.Index, i int) (*layout.Block, error) {
	c, err := r.get(t, item{x.Segment.ID, i}, x.BlockBytes(i), r.downloadBlock(x, i))
	return c.block, err
}

func (r *Reader) downloadBlock(x *layout.Index, i int) download {
	return func(ctx context.Context) (content, int64, error) {
		b, err := x.ReadBlock(ctx, r.o.Store, i)
		if err != nil {
			return content{}, 0, err
		}
		return content{block: b}, b.MemoryBytes(), nil
	}
}
