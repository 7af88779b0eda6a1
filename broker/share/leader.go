// Package share serves share consumers on the leader of their partitions. It keeps their sessions
// and drives one delivery.Window per share partition: it reads the log, runs lock timers, saves
// changes with the share coordinator and writes dead letters.
//
// Invariants: a share partition lives for one leader epoch and has at most one state RPC in
// flight. An acknowledgement succeeds only once it is saved. Unless the group is a queue, fetches
// read only batch headers, and the records are sent from the log's files.
//
// Concurrency: Leader is safe for concurrent use. Leader.mu is taken before sharePartition.mu.
// Neither is held during I/O or while waking fetches.
package share

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"sluice/broker/backend"
	"sluice/broker/config"
	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/sharestate"
	"sluice/broker/delayed"
	"sluice/broker/share/delivery"
	"sluice/broker/share/excerpt"
	"sluice/broker/share/persister"
	"sluice/broker/testhook/cleared"
	"sluice/internal/clock"
	"sluice/internal/memory"
	"sluice/internal/wake"
	"sluice/protocol/ext/keep"
	"sluice/protocol/topicpartition"
	"sluice/replication/metadata"
)

// Options holds the dependencies of a Leader.
type Options struct {
	NodeID     metadata.BrokerID
	Config     func() *config.Broker
	Image      func() *metadata.Image
	Retention  func(topic string) keep.Rule // cached, because every sample of the metrics asks for every queue
	Replicas   backend.Replicas
	Waiting    *delayed.Purgatory
	State      *persister.Client
	Brokers    backend.Peers // for dead letters; reaches this broker too
	Controller backend.Channel
	Clock      clock.Clock
	LogTime    LogTime      // nil if record timestamps follow Clock
	Cleared    *cleared.Set // may be nil
	Log        *zap.Logger
}

// Leader holds this broker's share sessions and share partitions.
type Leader struct {
	Options
	ctx     context.Context
	cancel  context.CancelFunc
	workers sync.WaitGroup

	// Counts of records since the start, for the metrics.
	acknowledged                               [len(delivery.Tally{})]atomic.Int64
	lockTimeouts, deadLetters, lostDeadLetters atomic.Int64
	duplicates, expired, forgottenIDs          atomic.Int64
	// indexBytes is the sum of queueState.indexBytes over all share partitions.
	indexBytes    atomic.Int64
	sizableQueues atomic.Int64 // the groups whose indexBytes are at least sizableBytes
	indexMemory   *memory.Pool // constant; charged for indexBytes; nil without UseMemory

	needs            atomic.Pointer[Needs]                       // as of the last complete sweep; nil before it
	holds            atomic.Pointer[map[topicpartition.Key]Hold] // as of the last sweep; nil before it
	hints            hintLimiter
	excerpts         excerpt.Cache
	queuesConfigured wake.Signal

	mu                sync.Mutex
	groups            map[string]*shareGroup // those with a session or a share partition
	sessions          int                    // over all groups
	sessionPartitions int                    // over all sessions
	lastKey           delayed.Key            // the wakeKey of the newest share partition; never reused
}

// shareGroup keeps its partitions loaded while it has a session on this broker, or is a queue.
// Leader.mu guards it.
type shareGroup struct {
	sessions   map[string]*Session                    // by member ID; none of them is closed
	partitions map[topicpartition.Key]*sharePartition // open adds one; a closed one stays until evict or open
	users      map[topicpartition.Key]int             // the sessions that fetch each partition; never 0
	indexBytes atomic.Int64                           // the sum over the partitions that were opened in it; needs no lock
}

func (g *shareGroup) addUsers(id topicpartition.Key, n int) {
	g.users[id] += n
	if p := g.partitions[id]; p != nil {
		p.users.Store(int64(g.users[id]))
	}
	if g.users[id] == 0 {
		delete(g.users, id)
	}
}

// firstKey keeps the purgatory keys of share partitions apart from replica serials.
const firstKey delayed.Key = 1 << 63

// NewLeader returns a Leader without sessions.
func NewLeader(o Options) *Leader {
	l := &Leader{Options: o, groups: map[string]*shareGroup{}, lastKey: firstKey, queuesConfigured: wake.NewSignal()}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	return l
}

// Lifetime returns a context that ends with Close.
func (l *Leader) Lifetime() context.Context { return l.ctx }

// QueuesConfigured signals that a group may have become a queue, or a topic may delete finished
// records.
func (l *Leader) QueuesConfigured() <-chan struct{} { return l.queuesConfigured }

// Settings returns a group's current configuration.
func (l *Leader) Settings(groupID string) config.ShareDelivery {
	image := l.Image()
	s := l.Config().ShareDelivery(image.Configs(metadata.ConfigResource{Type: metadata.GroupResource, Name: groupID}))
	if image.FeatureLevel(group.ShareFeature) < 2 {
		s.DeadLetterTopic = ""
	}
	return s
}

func rulesOf(s config.ShareDelivery) delivery.Rules {
	return delivery.Rules{
		LockMs: int64(s.LockDurationMs), DeliveryLimit: s.DeliveryLimit, Window: int64(s.MaxRecordLocks),
		Renew: s.Renew, DeadLetters: s.DeadLetterTopic != "",
	}
}

// nowMs is monotonic, so that setting the system time expires no lock.
func (l *Leader) nowMs() int64 { return l.Clock.Elapsed().Milliseconds() }

// groupLocked returns a group's entry, which it creates if needed.
func (l *Leader) groupLocked(id string) *shareGroup {
	if l.groups[id] == nil {
		l.groups[id] = &shareGroup{sessions: map[string]*Session{}, partitions: map[topicpartition.Key]*sharePartition{}, users: map[topicpartition.Key]int{}}
	}
	return l.groups[id]
}

// open returns a share partition, which may still be loading.
func (l *Leader) open(ctx context.Context, groupID string, id topicpartition.Key) (*sharePartition, error) {
	name, at, err := persister.Locate(l.Image(), id.TopicID, id.Index)
	if err != nil {
		return nil, err
	}
	replica, err := l.Replicas.Get(name, id.Index)
	if err != nil {
		return nil, replicaError(err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	// The contexts are checked under the lock, so that a session that has just closed cannot load a
	// partition that nobody would evict.
	if at.Leader != l.NodeID || replica.TopicID() != id.TopicID || l.ctx.Err() != nil || ctx.Err() != nil {
		return nil, kerr.NotLeaderForPartition
	}
	g := l.groupLocked(groupID)
	if p := g.partitions[id]; p != nil {
		if p.ctx.Err() == nil && p.leaderEpoch >= at.LeaderEpoch {
			return p, nil
		}
		p.close(kerr.NotLeaderForPartition)
	}
	l.lastKey++
	p := &sharePartition{
		leader: l, key: sharestate.Key{Group: groupID, Topic: id.TopicID, Partition: id.Index},
		topic: name, leaderEpoch: at.LeaderEpoch, replica: replica, wakeKey: l.lastKey, groupIndexBytes: &g.indexBytes,
	}
	p.users.Store(int64(g.users[id]))
	p.sends = newSendLog()
	p.ctx, p.cancel = context.WithCancelCause(l.ctx)
	context.AfterFunc(p.ctx, p.wake)
	g.partitions[id] = p
	p.reload()
	return p, nil
}

// replicaError hides leader epochs, which are this package's and not the client's.
func replicaError(err error) error {
	err = backend.KafkaError(err)
	if errors.Is(err, kerr.FencedLeaderEpoch) || errors.Is(err, kerr.UnknownLeaderEpoch) {
		return kerr.NotLeaderForPartition
	}
	return err
}

// evict forgets a share partition that is closed, or that is idle in a group without sessions.
func (l *Leader) evict(p *sharePartition) {
	l.mu.Lock()
	defer l.mu.Unlock()
	g, id := l.groups[p.key.Group], topicpartition.Key{TopicID: p.key.Topic, Index: p.key.Partition}
	if g == nil || g.partitions[id] != p {
		return // already evicted or replaced
	}
	if p.ctx.Err() == nil && (len(g.sessions) > 0 || !p.idle()) {
		return
	}
	p.close(kerr.NotLeaderForPartition)
	delete(g.partitions, id)
	l.dropIfUnusedLocked(p.key.Group)
}

func (l *Leader) dropIfUnusedLocked(groupID string) {
	if g := l.groups[groupID]; len(g.partitions)+len(g.sessions) == 0 {
		delete(l.groups, groupID)
	}
}

func (l *Leader) loaded() []*sharePartition {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := make([]*sharePartition, 0, len(l.groups))
	for _, g := range l.groups {
		for _, p := range g.partitions {
			all = append(all, p)
		}
	}
	return all
}

// Apply closes the share partitions whose topic is gone or whose leader epoch has ended, and
// passes config changes to the others.
func (l *Leader) Apply(d *metadata.Delta) {
	l.reconfigure(d)
	if len(d.TopicsChanged)+len(d.TopicsDeleted) == 0 {
		return
	}
	for _, p := range l.loaded() {
		if _, at, err := persister.Locate(l.Image(), p.key.Topic, p.key.Partition); err != nil || at.LeaderEpoch != p.leaderEpoch {
			p.close(cmp.Or[error](err, kerr.NotLeaderForPartition))
			l.evict(p)
		}
	}
}

func (l *Leader) reconfigure(d *metadata.Delta) {
	var affected []*sharePartition
	all := len(d.FeaturesChanged) > 0
	for _, r := range d.ConfigsChanged {
		switch {
		case r.Type == metadata.BrokerResource:
			all = true
		case r.Type == metadata.GroupResource:
			affected = append(affected, l.loadedOf(r.Name)...)
			l.queuesConfigured.Notify()
		case l.Config().DeletesOnAck(d.Next.Configs(r)):
			l.queuesConfigured.Notify()
		}
	}
	if all {
		affected = l.loaded()
	}
	for _, p := range affected {
		p.update(p.configureLocked)
		p.wake()
		l.evict(p) // it may have stayed loaded only because it was a queue
	}
}

func (l *Leader) loadedOf(groupID string) []*sharePartition {
	l.mu.Lock()
	defer l.mu.Unlock()
	if g := l.groups[groupID]; g != nil {
		return slices.Collect(maps.Values(g.partitions))
	}
	return nil
}

// Close fails the waiting requests and stops all background work.
func (l *Leader) Close() {
	l.cancel() // first, so that open adds no partition after the list is taken
	for _, p := range l.loaded() {
		p.close(kerr.NotLeaderForPartition)
	}
	l.workers.Wait()
}
