package tier

import (
	"context"
	"errors"
	"io"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/objstore"
	"sluice/addon/bucket/term"
	"sluice/addon/bucket/tier/ownership"
	"sluice/addon/bucket/tier/reader"
	"sluice/broker/service"
	"sluice/internal/clock"
	"sluice/internal/memory"
	"sluice/internal/rate"
	"sluice/internal/wake"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
	"sluice/replication/replica"
)

// Config holds the broker's settings. They may change at any time.
type Config struct {
	reader.Limits
	IntervalMs              int64 // remote.log.manager.task.interval.ms
	BackoffMs, MaxBackoffMs int64 // remote.log.manager.task.retry.backoff.ms and .max.ms
	CopyThreads             int   // remote.log.manager.copier.thread.pool.size
	DeleteThreads           int   // remote.log.manager.expiration.thread.pool.size
	CopyBytesPerSecond      int64 // remote.log.manager.copy.max.bytes.per.second
	MetadataPartitions      int32 // rlmm.config.remote.log.metadata.topic.num.partitions
	DeleteGraceMs           int64 // sluice.tiered.delete.grace.ms
	AuditIntervalMs         int64 // between two searches for a partition's lost objects
	StateIntervalMs         int64 // sluice.tiered.state.interval.ms
}

// Options are a Service's dependencies.
type Options struct {
	NodeID    metadata.BrokerID
	ClusterID string
	Store     objstore.Store
	Replicas  *replica.Set
	// Crashed means that the disks may be a snapshot of a broker that still runs.
	Crashed bool
	// CacheMemory is the reader's. It may be nil.
	CacheMemory *memory.Pool
	// ReadOnly is sluice.tiered.read.only, and PreviousOwner is sluice.tiered.previous.owner.
	ReadOnly      bool
	PreviousOwner string
	// Image returns the node's latest metadata, which the replicas may not have applied yet.
	Image  func() *metadata.Image
	Config func() Config
	Topic  func(name string) *replica.TopicConfig
	// Request sends a Produce, Fetch or ListOffsets request to a broker, which may be this one.
	Request func(ctx context.Context, to metadata.BrokerID, request kmsg.Request) (kmsg.Response, error)
	// CreateTopic creates catalog.Topic, unless it exists.
	CreateTopic func(context.Context) error
	// SwapClaim has the controller set ClaimConfig to next, if it is still old. It returns nil in either
	// case, once Image has the result.
	SwapClaim func(ctx context.Context, old, next string) error
	// PeerTimeMs returns the time on another broker's clock. May be nil.
	PeerTimeMs func(ctx context.Context, of metadata.BrokerID) (int64, error)
	// KeepObjects reports whether deletions must leave the objects for now. May be nil.
	KeepObjects func() bool
	Clock       clock.Clock
	Random      io.Reader
	// Go runs work in the background, never on the caller's stack. Nil starts a goroutine.
	Go  func(work func())
	Log *zap.Logger
}

// Service is tiered storage on one broker.
type Service struct {
	o      Options
	ctx    context.Context
	cancel context.CancelFunc
	reader *reader.Reader
	replay catalogReplay
	pacer  rate.Pacer
	wake   wake.Signal // a Tick is due
	counts counts

	peerClock peerClock

	copies, deletions, checks *service.Queue[*tracked]

	// owned is set once the store has named this cluster as its owner.
	owned atomic.Bool
	// renewed is set once a term has begun since the service was created. Until then the cluster's claim
	// may also be that of a copy of its disks.
	renewed atomic.Bool
	// changed is set when this broker may have changed the store, and cleared when watch renews the term.
	changed atomic.Bool

	original original

	// sampling orders the readings of another writer's heartbeats, and guards observed. Only sample takes it.
	sampling sync.Mutex
	observed ownership.Observation

	// running counts the background work. closing orders its Add before Close's Wait.
	running sync.WaitGroup
	closing sync.Mutex

	mu sync.Mutex
	// image is the metadata that the replicas have applied; nil before the first Apply.
	image      *metadata.Image
	tiered     map[uuid.UUID]bool // the topics of image with remote.storage.enable
	audits     int                // rises when every partition must be audited again
	held       bool               // the claim of image is Held
	partitions map[topicpartition.Key]*tracked
	// altered has the topics whose tiering may have changed. Apply adds them, and the next Tick reviews and
	// removes them. A review of all partitions for each would make the creation of many topics quadratic.
	altered map[uuid.UUID]bool
	// The times on Options.Clock from which Tick reviews, refreshes the catalog, and creates and trims its topic.
	reviewAt, refreshAt, createAt, trimAt time.Duration
	refreshedAt                           time.Duration // when the last refresh began
	intervalMs                            int64         // between the last review and the next
	watcher                               watcher
}

// New returns a service and attaches it to the replicas. It does nothing until Apply and Tick are called.
func New(o Options) *Service {
	if o.ReadOnly {
		o.Store = objstore.ReadOnly(o.Store)
	}
	s := &Service{o: o, wake: wake.NewSignal(), tiered: map[uuid.UUID]bool{}, altered: map[uuid.UUID]bool{}, partitions: map[topicpartition.Key]*tracked{}}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.replay.service = s
	s.original.turn = make(chan struct{}, 1)
	s.copies = s.newQueue(task{"upload", s.upload, func(c Config) int { return c.CopyThreads }, &s.counts.uploadErrors})
	s.deletions = s.newQueue(task{"deletion", s.purge, func(c Config) int { return c.DeleteThreads }, &s.counts.deleteErrors})
	s.checks = s.newQueue(task{"check", s.confirm, func(c Config) int { return c.Threads }, &s.counts.checkErrors})
	s.reader = reader.New(s.ctx, reader.Options{
		Store: o.Store, Catalog: s.replay.lookup, Refresh: s.refreshSoon, Limits: func() reader.Limits { return o.Config().Limits },
		Clock: o.Clock, Go: s.spawn, Log: o.Log, Memory: o.CacheMemory,
	})
	replica.AttachRemote(o.Replicas, s.reader)
	return s
}

// spawn runs work in the background, unless the service is closed.
func (s *Service) spawn(work func()) {
	s.closing.Lock()
	defer s.closing.Unlock()
	switch {
	case s.ctx.Err() != nil:
	case s.o.Go != nil:
		s.o.Go(work)
	default:
		s.running.Go(work)
	}
}

// Close ends the background work and the reads that wait. Later calls do nothing.
func (s *Service) Close() {
	s.closing.Lock()
	s.cancel()
	s.closing.Unlock()
	s.running.Wait()
}

// Step is Tick for the frame. It must follow the first Apply, and Options.Request must work.
func (s *Service) Step(context.Context) (service.Due, error) {
	wait, idle := s.Tick()
	if idle {
		return service.On(s.wake), nil
	}
	return service.After(wait).OrOn(s.wake), nil
}

// Apply takes a metadata delta that the replicas have applied.
func (s *Service) Apply(d *metadata.Delta) {
	changed := slices.Clone(d.TopicsCreated)
	for _, r := range d.ConfigsChanged {
		if t, exists := d.Next.Topic(r.Name); exists && r.Type == metadata.TopicResource && r.Name != catalog.Topic {
			changed = append(changed, t)
		}
	}
	s.replay.follow(d.Next)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.image = d.Next
	held := term.ParseClaim(StoredClaim(d.Next)).Held
	due := held != s.held
	s.held = held
	if due { // a restore or a take-over may have changed what the store has
		s.audits++
		s.watcher.ran = false
	}
	for _, t := range d.TopicsDeleted {
		due = due || s.tiered[t.ID]
		delete(s.tiered, t.ID)
	}
	for _, t := range changed {
		was, is := s.tiered[t.ID], s.o.Topic(t.Name).Log.Tiered
		due = due || t.Name == catalog.Topic
		if was || is {
			s.altered[t.ID] = true
		}
		if is {
			s.tiered[t.ID] = true
		} else if was {
			delete(s.tiered, t.ID)
			s.noteDisabledLocked(t)
		}
	}
	if due {
		s.reviewAt = 0
	}
	if due || len(s.altered) > 0 {
		s.refreshAt = 0
		s.wake.Notify()
	}
}

const (
	// The catalog is refreshed at each review, at least every maxRefreshPause, and on demand at most
	// every minRefreshPause.
	minRefreshPause = 100 * time.Millisecond
	maxRefreshPause = 5 * time.Second
	// createPause is the time between attempts to create the metadata topic.
	createPause = 2 * time.Second
	// trimPause is the least time between two trims of that topic, each of which visits every segment.
	trimPause = 30 * time.Second
	// logEveryFailures limits the log lines about a topic that cannot be created.
	logEveryFailures = 20
)

// Tick starts the work that is due, and returns when to call it again. idle means not before the next
// Apply: the cluster uses no tiered storage.
func (s *Service) Tick() (wait time.Duration, idle bool) {
	now := s.o.Clock.Elapsed()
	s.mu.Lock()
	_, exists := s.image.Topic(catalog.Topic)
	if !exists && len(s.tiered) == 0 {
		for _, p := range s.partitions {
			s.forgetLocked(p)
		}
		clear(s.altered)
		s.mu.Unlock()
		return 0, true
	}
	altered := s.takeAlteredLocked(now)
	create, refresh, review := !exists && now >= s.createAt, now >= s.refreshAt, now >= s.reviewAt
	if create {
		s.createAt = now + createPause
	}
	if review {
		s.intervalMs = s.reviewIntervalLocked()
		s.reviewAt = now + time.Duration(s.intervalMs)*time.Millisecond
	}
	if refresh {
		s.refreshedAt = now
		s.refreshAt = now + min(time.Duration(s.intervalMs)*time.Millisecond, maxRefreshPause)
	}
	wait = min(s.reviewAt, s.refreshAt) - now
	trim := now >= s.trimAt
	if trim {
		s.trimAt = now + trimPause
	}
	mayDelete := !s.held && !s.o.ReadOnly
	s.mu.Unlock()

	review = review || refresh && replica.AnyFull(s.o.Replicas) // an offload frees the disk

	if create {
		s.spawn(s.createTopic)
	}
	if refresh {
		s.replay.refresh(s.o.Image())
	}
	if review {
		s.reviewAll()
	} else {
		for _, p := range altered {
			s.review(p)
		}
	}
	if trim {
		s.replay.trim(mayDelete)
	}
	if exists {
		s.watchIfDue()
	}
	return wait, false
}

// reviewIntervalLocked shortens the interval so that a review falls within every topic's bound on age.
func (s *Service) reviewIntervalLocked() int64 {
	intervalMs := s.o.Config().IntervalMs
	for id := range s.tiered {
		t, _ := s.image.TopicByID(id)
		intervalMs = min(intervalMs, s.longestIntervalMs(t))
	}
	return intervalMs
}

// longestIntervalMs returns the time between reviews that a topic's bound on age allows.
func (s *Service) longestIntervalMs(t *metadata.Topic) int64 {
	if maxAgeMs := s.o.Topic(t.Name).Remote.MaxAgeMs; maxAgeMs > 0 {
		return max(maxAgeMs/4, minRefreshPause.Milliseconds())
	}
	return math.MaxInt64
}

// takeAlteredLocked returns this broker's partitions of the altered topics. If one of them needs a shorter
// interval, it makes the review of all partitions due, which sets that.
func (s *Service) takeAlteredLocked(now time.Duration) (altered []*tracked) {
	for _, id := range slices.SortedFunc(maps.Keys(s.altered), uuid.UUID.Compare) {
		t, exists := s.image.TopicByID(id)
		if !exists {
			continue
		}
		if min(s.o.Config().IntervalMs, s.longestIntervalMs(t)) < s.intervalMs {
			s.reviewAt = now
		}
		for i, p := range t.Partitions {
			if slices.Contains(p.Replicas, s.o.NodeID) {
				altered = append(altered, s.trackLocked(topicpartition.Key{TopicID: id, Index: int32(i)}))
			}
		}
	}
	clear(s.altered)
	return altered
}

func (s *Service) refreshSoon() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if soon := s.refreshedAt + minRefreshPause; soon < s.refreshAt {
		s.refreshAt = soon
		s.wake.Notify()
	}
}

// catalogLoaded lets the reads and reviews proceed that waited for a part of the catalog.
func (s *Service) catalogLoaded() {
	s.reader.CatalogLoaded()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reviewAt = 0
	s.wake.Notify()
}

func (s *Service) createTopic() {
	ctx, cancel := s.withTimeout(s.ctx)
	defer cancel()
	err := s.o.CreateTopic(ctx)
	if err != nil && s.ctx.Err() == nil && s.counts.createErrors.Add(1)%logEveryFailures == 1 {
		s.o.Log.Warn("failed to create "+catalog.Topic+"; will retry", zap.Error(err))
	}
}

// reviewAll reviews the partitions that are tiered or have remote segments, and forgets the others.
func (s *Service) reviewAll() {
	s.compareClocksIfDue()
	keys := s.replay.keys()
	s.mu.Lock()
	for id := range s.tiered {
		t, _ := s.image.TopicByID(id)
		for i, p := range t.Partitions {
			if slices.Contains(p.Replicas, s.o.NodeID) {
				keys[topicpartition.Key{TopicID: id, Index: int32(i)}] = true
			}
		}
	}
	for k, p := range s.partitions {
		if !keys[k] {
			s.forgetLocked(p)
		}
	}
	var all []*tracked
	for _, k := range slices.SortedFunc(maps.Keys(keys), topicpartition.Key.Compare) {
		all = append(all, s.trackLocked(k))
	}
	s.mu.Unlock()
	for _, p := range all {
		s.review(p)
	}
}

// forgetLocked stops tracking a partition, unless it has a task.
func (s *Service) forgetLocked(p *tracked) {
	if slices.ContainsFunc(s.queues(), func(q *service.Queue[*tracked]) bool { return q.Active(p) }) {
		return
	}
	for _, q := range s.queues() {
		q.Remove(p)
	}
	delete(s.partitions, p.key)
}

func (s *Service) trackLocked(k topicpartition.Key) *tracked {
	if s.partitions[k] == nil {
		s.partitions[k] = &tracked{key: k}
	}
	return s.partitions[k]
}

// withTimeout bounds a request to the store or to a broker.
func (s *Service) withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, s.timeout())
}

func (s *Service) timeout() time.Duration {
	return time.Duration(s.o.Config().TimeoutMs) * time.Millisecond
}

// Store returns the object store.
func (s *Service) Store() objstore.Store { return s.o.Store }

// Settle brings the catalog up to date, reviews every partition, and waits until the resulting uploads
// and deletions have ended, with or without success. Retry it after an error.
func (s *Service) Settle(ctx context.Context) error {
	if _, idle := s.Tick(); idle {
		return nil
	}
	if err := s.catchUp(ctx); err != nil {
		return err
	}
	s.reviewAll()
	for s.busy() {
		if err := errors.Join(s.ctx.Err(), clock.Sleep(ctx, s.o.Clock, 5*time.Millisecond)); err != nil {
			return err
		}
	}
	return nil
}

// catchUp reads the whole catalog, or begins to create its topic.
func (s *Service) catchUp(ctx context.Context) error {
	routes := s.replay.routes(s.o.Image())
	if len(routes) == 0 {
		return errors.Join(errNoTopic, s.o.CreateTopic(ctx))
	}
	for _, r := range routes {
		if err := s.replay.catchUp(ctx, r); err != nil {
			return err
		}
	}
	return nil
}

func (s *Service) busy() bool {
	return slices.ContainsFunc(s.queues(), (*service.Queue[*tracked]).Busy)
}
