// Package coordinator runs coordinator state machines over the partitions of an internal topic.
// When this node becomes a partition's leader, the runtime loads a machine from the log. It then
// runs operations on the machine one at a time and appends the records that they return.
//
// Invariant: a response is sent only once every record that it depends on is committed. If an
// append fails, the machine is ahead of the log and is reloaded.
//
// Concurrency: each partition is an actor. The caller that queues the first operation starts a
// goroutine, which runs until the queue is empty. An idle partition has no goroutine, and
// operations that arrive during an append share the next batch.
package coordinator

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"sluice/broker/coordinator/machine"
	"sluice/internal/clock"
	"sluice/internal/memory"
	"sluice/protocol/record"
)

// Machine is a coordinator's state. Only the runtime calls it, never from two goroutines at a time.
type Machine interface {
	// Parse decodes a record, or returns machine.ErrUnknownRecord. The result does not alias key or
	// value.
	Parse(key, value []byte) (machine.Record, error)
	// Replay applies a record.
	Replay(offset int64, p machine.Producer, r machine.Record)
	// ReplayEndTxn applies the end of a producer's transaction.
	ReplayEndTxn(p machine.Producer, commit bool)
	// Loaded is called once, after all of the log has been replayed. Timers start here.
	Loaded(nowMs int64) machine.Effects
	// Deadline returns when to call Expire next, in Unix milliseconds.
	Deadline() (atMs int64, ok bool)
	// Expire runs one timer that is due at nowMs; false when none is.
	Expire(nowMs int64) (machine.Effects, bool)
	// ClockMoved reports a jump of the wall clock, such as after a suspend. Timers keep their
	// remaining time.
	ClockMoved(byMs int64)
}

// Log is the leader's view of one partition of the internal topic. Its errors wrap a *kerr.Error
// where Kafka has a code for them, such as NotLeaderForPartition or NotEnoughReplicas.
type Log interface {
	// Writable returns the error that Append is known to return now, or nil.
	Writable(nowMs int64) error
	// Append writes one batch and returns the offset of its last record. The caller may then reuse
	// the batch. v applies to transactional batches.
	Append(b record.Batch, v record.Verification, nowMs int64) (lastOffset int64, err error)
	// AppendMarker is Append for a transaction marker.
	AppendMarker(b record.Batch, transactionVersion int16, nowMs int64) (lastOffset int64, err error)
	// Read returns batches, starting with the one that contains fetchOffset. The first is complete
	// even if it exceeds maxBytes; the last may be truncated. The result is empty if compaction has
	// removed everything up to the log end offset.
	Read(fetchOffset int64, maxBytes int) ([]byte, error)
	// Offsets returns the log start offset (the first readable), the log end offset and the high
	// watermark (both exclusive).
	Offsets() (logStartOffset, logEndOffset, highWatermark int64)
	// Watch calls f after each advance of the high watermark until cancel is called. f may run on
	// any goroutine, including inside Append, and must not block.
	Watch(f func(highWatermark int64)) (cancel func())
	// MaxBatchBytes is the size up to which operations share a batch (max.message.bytes of the
	// topic). Append must take that much, or Batching.MaxOperationBytes if that is more.
	MaxBatchBytes() int
}

// Options set up a Runtime.
type Options[M Machine] struct {
	Topic          string                  // name of the internal topic, for logs
	New            func(partition int32) M // returns an empty machine
	Clock          clock.Clock             // runs the timers; nil means the system clock
	NowMs          func() int64            // overrides Clock.NowMs if not nil
	WriteTimeoutMs func() int64            // how long a reply waits for its records to be committed (offsets.commit.timeout.ms)
	LoadBytes      int                     // how much is read at a time when loading (offsets.load.buffer.size)
	BaseSequence   int32                   // of each batch; it differs between Kafka's coordinators
	// Batching returns the current settings for batches. If it is nil, the runtime compresses
	// nothing and limits an operation to Log.MaxBatchBytes.
	Batching func() Batching
	// Outside executes a request from Effects.Outside. epoch is the leader epoch at which the
	// partition was loaded. It must not block, and passes the result to Report, possibly before it
	// returns. Nil discards the requests.
	Outside func(partition int32, epoch record.LeaderEpoch, request any)
	// Inline runs an operation on an idle partition in the caller's goroutine, append included.
	// That saves a goroutine switch for clients that send one request at a time.
	Inline bool
	// Charges has the shares of the node's memory that the loaded machines use.
	Charges []Charge[M]
	Log     *zap.Logger
}

// A Charge counts a part of each machine in a pool, which may be nil.
type Charge[M Machine] struct {
	Pool  *memory.Pool
	Bytes func(M) int64 // estimates that part in constant time
}

// Bounds of the runtime.
const (
	maxQueued      = 1 << 16 // requests that wait for one partition; further ones fail with COORDINATOR_NOT_AVAILABLE
	maxLoads       = 2       // partitions that are loaded at the same time; the others wait
	maxLoadedBatch = 1 << 28 // bytes that a batch may decompress to when it is loaded
)

// Backoff before a reload that follows a failed append. The first reload is immediate. Without the
// backoff, a machine's own writes could fail and reload in a tight loop.
const (
	minReloadBackoffMs = 20
	maxReloadBackoffMs = 1_000
)

// Exponential backoff between attempts to load a log that is corrupt or unreadable.
const (
	minLoadBackoffMs = 500
	maxLoadBackoffMs = 30_000
)

// maxDriftMs is the largest wall-clock jump that leaves timers alone. Larger jumps shift them, so
// that a laptop's sleep does not expire group members.
const maxDriftMs = 1000

// A Runtime holds the machines of all partitions that this node leads.
type Runtime[M Machine] struct {
	options  Options[M]
	newShard func(*Runtime[M], int32, record.LeaderEpoch, Log) actor[M] // constant; see actor
	loads    chan struct{}                                              // holds a token for each partition that is being loaded

	mu     sync.RWMutex
	shards map[int32]actor[M]

	loadedMu sync.Mutex
	loaded   Loads

	refusedMu sync.Mutex
	refused   Refusal // the latest; zero if there was none
	loggedMs  int64   // when a refusal was last logged
}

// An actor is a shard as the runtime uses it. Behind this interface, only the callers of New compile the
// shard's generic code.
type actor[M Machine] interface {
	leaderEpoch() record.LeaderEpoch
	load()
	post(event[M]) bool
	awaitClosed()
}

// Loads summarizes the successful partition loads since the runtime was created.
type Loads struct {
	Partitions     int64
	Total, Slowest time.Duration
}

// Loads returns the load statistics.
func (rt *Runtime[M]) Loads() Loads {
	rt.loadedMu.Lock()
	defer rt.loadedMu.Unlock()
	return rt.loaded
}

func (rt *Runtime[M]) countLoad(took time.Duration) {
	rt.loadedMu.Lock()
	defer rt.loadedMu.Unlock()
	rt.loaded.Partitions++
	rt.loaded.Total += took
	rt.loaded.Slowest = max(rt.loaded.Slowest, took)
}

// New returns a runtime without partitions.
func New[M Machine](o Options[M]) *Runtime[M] {
	o.Clock = clock.OrSystem(o.Clock)
	if o.NowMs == nil {
		o.NowMs = o.Clock.NowMs
	}
	if o.Outside == nil {
		o.Outside = func(int32, record.LeaderEpoch, any) {}
	}
	return &Runtime[M]{options: o, newShard: newShard[M], loads: make(chan struct{}, maxLoads), shards: map[int32]actor[M]{}}
}

// Load makes this node the coordinator of a partition, which serves requests once its log is
// replayed, or immediately if the log is empty. A repeated call reloads only for a later epoch.
func (rt *Runtime[M]) Load(partition int32, epoch record.LeaderEpoch, log Log) {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	if s := rt.shards[partition]; s != nil {
		if s.leaderEpoch() >= epoch {
			return
		}
		s.post(event[M]{kind: closeEvent})
	}
	s := rt.newShard(rt, partition, epoch, log)
	rt.shards[partition] = s
	s.load()
}

// Unload resigns as coordinator of a partition. epoch is the new leader's epoch; a partition that
// was loaded at a later epoch stays.
func (rt *Runtime[M]) Unload(partition int32, epoch record.LeaderEpoch) {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	if s := rt.shards[partition]; s != nil && s.leaderEpoch() <= epoch {
		delete(rt.shards, partition)
		s.post(event[M]{kind: closeEvent})
	}
}

func (rt *Runtime[M]) shard(partition int32) actor[M] {
	rt.mu.RLock()
	defer rt.mu.RUnlock()
	return rt.shards[partition]
}

// Submit runs op on the partition's machine and calls done once. done gets op's result when op's
// records and all earlier ones are committed, or else a *kerr.Error such as NotCoordinator. It may
// run on any goroutine, including inside Submit, and must not block.
func (rt *Runtime[M]) Submit(partition int32, op func(m M, nowMs int64) (machine.Effects, error), done func(error)) {
	s := rt.shard(partition)
	if s == nil || !s.post(event[M]{kind: opEvent, op: op, done: done}) {
		done(kerr.NotCoordinator)
	}
}

// An EndTransaction is the end of a transaction that has records in a partition.
type EndTransaction struct {
	Producer           machine.Producer
	CoordinatorEpoch   int32 // of the transaction's coordinator
	Commit             bool
	TransactionVersion int16
}

// EndTransaction appends a transaction marker and applies it. done is called as in Submit. If the
// log rejects the marker, done gets that error and the machine is unchanged.
func (rt *Runtime[M]) EndTransaction(partition int32, e EndTransaction, done func(error)) {
	s := rt.shard(partition)
	if s == nil || !s.post(event[M]{kind: endEvent, end: e, done: done}) {
		done(kerr.NotCoordinator)
	}
}

// Park is Submit for a request that a later operation may complete. done gets the Answer for op's
// token.
func (rt *Runtime[M]) Park(partition int32, op func(m M, nowMs int64, t machine.Token) (machine.Effects, error), done func(response any, err error)) {
	s := rt.shard(partition)
	if s == nil || !s.post(event[M]{kind: parkEvent, parkOp: op, parked: done}) {
		done(nil, kerr.NotCoordinator)
	}
}

// Report is Submit for the result of an Effects.Outside request. It ignores the queue limit,
// because no one would retry it and the machine bounds the number of such requests.
func (rt *Runtime[M]) Report(partition int32, op func(m M, nowMs int64) (machine.Effects, error), done func(error)) {
	s := rt.shard(partition)
	if s == nil || !s.post(event[M]{kind: reportEvent, op: op, done: done}) {
		done(kerr.NotCoordinator)
	}
}

// SubmitAll runs op on every partition, after its load if one is in progress. It logs errors,
// except that a partition has moved: callers must expect to miss those that have no coordinator.
func (rt *Runtime[M]) SubmitAll(name string, op func(m M, nowMs int64) (machine.Effects, error)) {
	rt.mu.RLock()
	defer rt.mu.RUnlock()
	for partition, s := range rt.shards {
		s.post(event[M]{kind: deferrableEvent, op: op, done: func(err error) {
			if err != nil && !errors.Is(err, kerr.NotCoordinator) {
				rt.options.Log.Error("operation on all partitions failed", zap.String("operation", name),
					zap.String("topic", rt.options.Topic), zap.Int32("partition", partition), zap.Error(err))
			}
		}})
	}
}

// Each calls f on each active partition in turn, as Look does.
func (rt *Runtime[M]) Each(ctx context.Context, f func(partition int32, m M)) error {
	for _, partition := range rt.Partitions() {
		if err := rt.Look(ctx, partition, func(m M) { f(partition, m) }); err != nil {
			return err
		}
	}
	return nil
}

// Look calls f on a partition, if that is active. f blocks the partition, so it must be brief, and
// it must not modify the machine. If ctx ends before the partition gets to f, Look returns its
// error. f never runs after Look has returned.
func (rt *Runtime[M]) Look(ctx context.Context, partition int32, f func(m M)) error {
	s := rt.shard(partition)
	if s == nil {
		return nil
	}
	// The event stays queued when ctx ends. Whoever sets claimed decides whether f runs, so that it
	// cannot write to what the caller has begun to read.
	var claimed atomic.Bool
	look := func(m M) {
		if !claimed.Swap(true) {
			f(m)
		}
	}
	looked := make(chan struct{})
	if !s.post(event[M]{kind: lookEvent, look: look, looked: func() { close(looked) }}) {
		return nil
	}
	select {
	case <-looked:
		return nil
	case <-ctx.Done():
	}
	if !claimed.Swap(true) {
		return ctx.Err()
	}
	<-looked
	return nil
}

// Partitions are the partitions of which this node is the coordinator, ascending; some may still be loading.
func (rt *Runtime[M]) Partitions() []int32 {
	rt.mu.RLock()
	defer rt.mu.RUnlock()
	return slices.Sorted(maps.Keys(rt.shards))
}

// Close unloads all partitions, fails parked requests and stops timers. No append happens after it
// returns.
func (rt *Runtime[M]) Close() {
	rt.mu.Lock()
	shards := rt.shards
	rt.shards = map[int32]actor[M]{}
	rt.mu.Unlock()
	for _, s := range shards {
		s.post(event[M]{kind: closeEvent})
	}
	for _, s := range shards {
		s.awaitClosed()
	}
}
