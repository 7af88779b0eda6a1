package replica

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"

	"go.uber.org/zap"

	"sluice/internal/rate"
	"sluice/internal/wake"
	"sluice/protocol/record"
	"sluice/replication/internal/removal"
	"sluice/replication/partition"
	"sluice/storage/logdir"
	"sluice/storage/partlog"
	"sluice/storage/segment"
)

// A replica moves between log directories while it serves (KIP-113). Its batches are copied to a
// future log, which replaces the current log once it has caught up. partition.MoveView decides each
// step, and a pool of threads runs the steps of all moves in turn.

// move is one move in progress. It suspends compaction of the replica.
type move struct {
	replica *Replica
	dir     *directory
	log     *partlog.Log // the copy
	asked   bool         // the assignment to dir was requested; guarded by assigner.mu

	mu struct {
		sync.Mutex       // guards changes to the copy; taken after the replica's write lock
		ended       bool // the copy is closed
		truncations int  // of the copy; batches read before the last one are stale
		noted       int  // truncations already checkpointed; appends wait until it catches up
	}
}

// mover moves replicas between log directories.
type mover struct {
	set      *Set
	throttle rate.Throttle
	wake     wake.Signal // capacity 1; signals pending work
	mu       struct {
		sync.Mutex
		due       []due                                // moves waiting for a thread, oldest first
		preferred map[logdir.TopicPartition]*directory // targets for replicas not created yet
	}
}

type due struct {
	move *move
	atMs int64
}

// maxPreferred limits the targets remembered for replicas not created yet. They are short-lived:
// the reassignment tool names the directory just before it assigns the replica.
const maxPreferred = 10_000

// Pauses of a move, in ms.
const (
	moveAwaitsController = 10
	moveAwaitsOthers     = 50 // the throttle, or a compaction
	moveAwaitsSpace      = 1000
)

// MoveReplica starts to move a replica to the log directory at path, cancelling a move to any
// other. It is idempotent. If the replica does not exist, it remembers path for its creation and
// returns the error of Get. Other errors are *partition.NameTooLong, *partition.LogDirNotFound,
// *partition.LogDirCordoned, *partition.StorageFull, and *partition.StorageOffline while any
// directory is offline.
func (s *Set) MoveReplica(topic string, index int32, path string) error {
	return s.mover.request(topic, index, path)
}

func (mv *mover) request(topic string, index int32, path string) error {
	mv.set.applying.Lock()
	defer mv.set.applying.Unlock()
	tp := logdir.TopicPartition{Topic: topic, Partition: index}
	if !logdir.FitsFuture(tp) {
		return &partition.NameTooLong{Topic: topic, Partition: index}
	}
	at := slices.IndexFunc(mv.set.dirs, func(d *directory) bool { return d.Path() == path })
	if at < 0 {
		return &partition.LogDirNotFound{Dir: path}
	}
	d := mv.set.dirs[at]
	if err := d.offlineError(); err != nil {
		return err
	}
	if mv.set.cordoned(d) {
		return &partition.LogDirCordoned{Dir: path}
	}
	r, err := mv.set.Get(topic, index)
	if offline, full := (*partition.StorageOffline)(nil), (*partition.StorageFull)(nil); errors.As(err, &offline) || errors.As(err, &full) {
		return err
	}
	if err != nil {
		mv.prefer(tp, d)
		return err
	}
	if m := r.move.Load(); m != nil {
		if m.dir == d {
			return nil
		}
		mv.abandonLocked(r)
	}
	if r.directory() == d {
		return nil
	}
	return mv.startLocked(r, d)
}

// startLocked begins a move. The caller holds Set.applying.
func (mv *mover) startLocked(r *Replica, d *directory) error {
	for _, other := range mv.set.dirs {
		// An offline directory may already hold a future log.
		if err := other.offlineError(); err != nil {
			return err
		}
	}
	if mv.set.full(d) {
		return &partition.StorageFull{Dir: d.Path(), Err: errors.New("no space for the future log")}
	}
	path, err := d.dir.CreateFuture(r.partition(), r.topicID)
	if err != nil && d.dir.Failure() == nil {
		return &partition.StorageFull{Dir: d.Path(), Err: err}
	}
	if err != nil {
		mv.set.fail(d, err)
		return d.offlineError()
	}
	fresh := checkpoints{logStartOffset: r.LogStartOffset(), recoveryPoint: r.LogStartOffset(), cleanedTo: r.cleanedTo.Load()}
	log, err := mv.set.opener.openLogAt(path, nil, r.topicID, r.index, r.config.Load(), fresh)
	if err != nil {
		mv.set.fail(d, err)
		return d.offlineError()
	}
	r.logger().Info("moving a partition to another log directory",
		zap.String("from", r.directory().Path()), zap.String("to", d.Path()))
	mv.add(r, d, log)
	return nil
}

func (mv *mover) add(r *Replica, d *directory, log *partlog.Log) {
	m := &move{replica: r, dir: d, log: log}
	m.mu.noted = -1 // the checkpoints may describe an earlier log
	r.move.Store(m)
	mv.put(m, 0)
}

// resume continues a move that a restart interrupted.
func (mv *mover) resume(r *Replica) {
	tp := r.partition()
	for _, d := range mv.set.dirs {
		if d.offlineError() != nil {
			continue
		}
		copied, ok := d.dir.Future(tp)
		if !ok {
			continue
		}
		if mv.outlasts(copied, r) {
			r.logger().Error("future log has records that the current log has lost; marked it as stray", zap.String("dir", d.Path()))
			if err := d.dir.MarkFutureStray(tp); err != nil {
				mv.set.fail(d, err)
			}
			continue
		}
		log, err := mv.openCopy(r, d, copied)
		if err != nil {
			mv.set.options.Log.Warn("cannot resume move; deleting the future log", zap.Stringer("partition", tp), zap.String("path", copied.Path), zap.Error(err))
			if err := d.dir.DeleteFuture(tp, mv.set.options.NowMs()); err != nil {
				mv.set.fail(d, err)
			}
			continue
		}
		mv.add(r, d, log)
	}
}

// outlasts reports whether a future log may have the last copy of some records: its source has lost them,
// or was on a disk that has been replaced.
func (mv *mover) outlasts(copied logdir.Partition, r *Replica) bool {
	if copied.TopicID != r.topicID || r.Incomplete() == nil && r.LogEndOffset() > 0 {
		return false
	}
	start, last, err := segment.Peek(mv.set.options.FS, copied.Path, math.MaxInt64)
	return err != nil || last.EndOffset > max(start, r.Position().LogEndOffset)
}

var errNotACopy = errors.New("future log has another topic id, shares the current log's directory, or is a duplicate")

// openCopy opens a future log and truncates it where it diverges from the current log.
func (mv *mover) openCopy(r *Replica, d *directory, copied logdir.Partition) (*partlog.Log, error) {
	if copied.TopicID != r.topicID || d == r.directory() || r.move.Load() != nil {
		return nil, errNotACopy
	}
	found := d.found(r.partition())
	found.cleanedTo = r.cleanedTo.Load()
	log, err := mv.set.opener.openLogAt(copied.Path, nil, r.topicID, r.index, r.config.Load(), found)
	if err != nil {
		return nil, err
	}
	end := commonPrefixEnd(r.log(), log)
	// The current log may have been compacted while the copy's disk was away. The copy would then have
	// values whose tombstones are gone, or that the cleaner checkpoint claims to be gone.
	if r.removals.bounds != (removal.Bounds{}) {
		end = 0
	}
	if err := log.TruncateTo(end); err != nil {
		log.Discard()
		return nil, err
	}
	return log, nil
}

// commonPrefixEnd returns the end of the common prefix of two logs, by their leader epochs.
func commonPrefixEnd(current, copied *partlog.Log) int64 {
	end := min(copied.LogEndOffset(), current.LogEndOffset())
	for epoch := copied.LatestEpoch(); epoch != record.NoLeaderEpoch; {
		has, ends := current.EndOffsetForEpoch(epoch)
		if has == record.NoLeaderEpoch {
			return 0 // no common epoch
		}
		end = min(end, ends)
		if has == epoch {
			break
		}
		var copiedEnds int64
		epoch, copiedEnds = copied.EndOffsetForEpoch(has)
		if epoch != record.NoLeaderEpoch {
			end = min(end, copiedEnds)
		}
		if epoch == has {
			break
		}
	}
	return end
}

// abandonLocked cancels r's move, if any, and deletes the future log. The caller holds Set.applying.
func (mv *mover) abandonLocked(r *Replica) {
	m := r.move.Load()
	if m == nil {
		return
	}
	mv.set.checkpointer.stale = true // the checkpoints list the future log
	m.close(r, (*partlog.Log).Discard)
	if m.dir.offlineError() == nil {
		if err := m.dir.dir.DeleteFuture(r.partition(), mv.set.options.NowMs()); err != nil {
			mv.set.fail(m.dir, err)
		}
	}
	r.logger().Info("log directory move cancelled",
		zap.String("to", m.dir.Path()))
	mv.set.assigner.wake.Notify()
}

// close closes the future log and ends the move.
func (m *move) close(r *Replica, closeLog func(*partlog.Log)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.ended = true
	closeLog(m.log)
	r.move.Store(nil)
}

// truncateLocked truncates the copy along with the log. The caller holds the replica's write lock.
func (m *move) truncateLocked(end int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.truncations++
	if !m.mu.ended && end < m.log.LogEndOffset() {
		// An error stops the future log, and the move's next step handles it.
		_ = m.log.TruncateTo(end)
	}
}

// put schedules the next step of m.
func (mv *mover) put(m *move, atMs int64) {
	mv.mu.Lock()
	mv.mu.due = append(mv.mu.due, due{m, atMs})
	mv.mu.Unlock()
	mv.wake.Notify()
}

// take dequeues the first move that is due. waiting reports whether others remain.
func (mv *mover) take(nowMs int64) (m *move, waiting bool) {
	mv.mu.Lock()
	defer mv.mu.Unlock()
	at := slices.IndexFunc(mv.mu.due, func(d due) bool { return d.atMs <= nowMs })
	if at < 0 {
		return nil, len(mv.mu.due) > 0
	}
	m = mv.mu.due[at].move
	mv.mu.due = slices.Delete(mv.mu.due, at, at+1)
	return m, len(mv.mu.due) > 0
}

func (mv *mover) prefer(tp logdir.TopicPartition, d *directory) {
	mv.mu.Lock()
	defer mv.mu.Unlock()
	if mv.mu.preferred == nil {
		mv.mu.preferred = map[logdir.TopicPartition]*directory{}
	}
	if _, ok := mv.mu.preferred[tp]; ok || len(mv.mu.preferred) < maxPreferred {
		mv.mu.preferred[tp] = d
	}
}

func (mv *mover) takePreferred(tp logdir.TopicPartition) *directory {
	mv.mu.Lock()
	defer mv.mu.Unlock()
	d := mv.mu.preferred[tp]
	delete(mv.mu.preferred, tp)
	return d
}

// run starts the threads, which exit when ctx ends.
func (mv *mover) run(ctx context.Context, wait *sync.WaitGroup) {
	threads := mv.set.options.Broker().MoveThreads
	if threads <= 0 {
		threads = len(mv.set.dirs)
	}
	for range threads {
		wait.Go(func() {
			var buffer []byte
			for ctx.Err() == nil {
				switch worked, waiting := mv.workOnNext(&buffer); {
				case worked:
				case waiting:
					pause(ctx, moveAwaitsController)
				default:
					buffer = nil
					select {
					case <-mv.wake:
					case <-ctx.Done():
					}
				}
			}
		})
	}
}

// WorkOnMoves runs one step of the first move that is due. waiting reports whether others are
// queued. The caller reuses buffer across calls.
func (s *Set) WorkOnMoves(buffer *[]byte) (worked, waiting bool) {
	return s.mover.workOnNext(buffer)
}

func (mv *mover) workOnNext(buffer *[]byte) (worked, waiting bool) {
	m, waiting := mv.take(mv.set.options.NowMs())
	if m == nil {
		return false, waiting
	}
	mv.work(m, buffer)
	return true, waiting
}
