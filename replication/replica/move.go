package replica

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"

	"go.uber.org/zap"

	"sluice/protocol/record"
	"sluice/replication/partition"
	"sluice/storage/logdir"
	"sluice/storage/partlog"
)

// A replica moves to another log directory of this broker while it serves (KIP-113): what its log has is copied to a future log in the other
// directory, batch by batch and together with what is appended meanwhile, and when that has everything it takes the place of the first. What
// is done next partition.MoveView decides; a few threads do it, for all moves in turn.

// move is a replica's way to another log directory. While it lasts the replica's log is not compacted.
type move struct {
	replica *Replica
	dir     *directory
	log     *partlog.Log // the copy
	asked   bool         // the controller is to know the replica in dir; guarded by assignments.mu

	mu struct {
		sync.Mutex       // held to change the copy; taken after the replica's writer
		ended       bool // the copy is closed
		truncations int  // of the copy: what was read before the last one must not be appended
		noted       int  // how many of them the directory's checkpoints know of; less than truncations: nothing may be appended
	}
}

// moves are those under way.
type moves struct {
	throttle Throttle
	wake     chan struct{} // has room for one: there is a move to be worked on
	mu       struct {
		sync.Mutex
		due       []due                                // that no thread is at, in the order in which they were put here
		preferred map[logdir.TopicPartition]*directory // where replicas that are not here are to be created
	}
}

type due struct {
	move *move
	atMs int64
}

// preferredMax is how many directories are remembered for replicas that are not here. It is a matter of the next moments: the tool that moves
// a partition to this broker names its directory first.
const preferredMax = 10_000

// Pauses of a move, in ms.
const (
	moveAwaitsController = 10
	moveAwaitsOthers     = 50 // the throttle, or a compaction
	moveAwaitsSpace      = 1000
)

// MoveReplica starts to move a replica to the log directory of that path, which ends another move of it; it is no error if the replica is there
// or on its way there. For a replica that is not here the directory is remembered, for when it is created. Errors: *partition.NameTooLong,
// *partition.LogDirNotFound, *partition.LogDirCordoned, *partition.StorageOffline (also while any directory is offline), *partition.StorageFull, and where there is no
// such replica those of Get.
func (s *Set) MoveReplica(topic string, index int32, path string) error {
	s.applying.Lock()
	defer s.applying.Unlock()
	tp := logdir.TopicPartition{Topic: topic, Partition: index}
	if !logdir.FitsFuture(tp) {
		return &partition.NameTooLong{Topic: topic, Partition: index}
	}
	at := slices.IndexFunc(s.dirs, func(d *directory) bool { return d.Path() == path })
	if at < 0 {
		return &partition.LogDirNotFound{Dir: path}
	}
	d := s.dirs[at]
	if err := d.offlineError(); err != nil {
		return err
	}
	if s.cordoned(d) {
		return &partition.LogDirCordoned{Dir: path}
	}
	r, err := s.Get(topic, index)
	if offline, full := (*partition.StorageOffline)(nil), (*partition.StorageFull)(nil); errors.As(err, &offline) || errors.As(err, &full) {
		return err
	}
	if err != nil {
		s.prefer(tp, d)
		return err
	}
	if m := r.move.Load(); m != nil {
		if m.dir == d {
			return nil
		}
		s.abandonMove(r)
	}
	if r.directory() == d {
		return nil
	}
	return s.startMove(r, d)
}

// startMove begins a move. It holds applying.
func (s *Set) startMove(r *Replica, d *directory) error {
	for _, other := range s.dirs {
		// In the one that is offline there may be a copy already.
		if err := other.offlineError(); err != nil {
			return err
		}
	}
	if s.full(d) {
		return &partition.StorageFull{Dir: d.Path(), Err: errors.New("no space for a copy of the partition")}
	}
	path, err := d.dir.CreateFuture(r.partition(), r.topicID)
	if err != nil && d.dir.Failure() == nil {
		return &partition.StorageFull{Dir: d.Path(), Err: err}
	}
	if err != nil {
		s.fail(d, err)
		return d.offlineError()
	}
	fresh := checkpoints{logStartOffset: r.LogStartOffset(), recoveryPoint: r.LogStartOffset(), cleanedTo: r.cleanedTo.Load()}
	log, err := s.openLogAt(path, r.topicID, r.index, r.config.Load(), fresh)
	if err != nil {
		s.fail(d, err)
		return d.offlineError()
	}
	s.options.Log.Info("moving a partition to another log directory", zap.String("topic", r.topic), zap.Int32("partition", r.index),
		zap.String("from", r.directory().Path()), zap.String("to", d.Path()))
	s.addMove(r, d, log)
	return nil
}

func (s *Set) addMove(r *Replica, d *directory, log *partlog.Log) {
	m := &move{replica: r, dir: d, log: log}
	m.mu.noted = -1 // what the directory's checkpoints say may be of a log that was there before
	r.move.Store(m)
	s.moves.put(m, 0)
}

// resumeMove goes on with a move that a stop has interrupted. The copy may have what the log has lost since.
func (s *Set) resumeMove(r *Replica) {
	tp := r.partition()
	for _, d := range s.dirs {
		if d.offlineError() != nil {
			continue
		}
		copied, ok := d.dir.Future(tp)
		if !ok {
			continue
		}
		log, err := s.openCopy(r, d, copied)
		if err != nil {
			s.options.Log.Warn("a copy of a partition that was under way is given up", zap.Stringer("partition", tp), zap.String("folder", copied.Path), zap.Error(err))
			if err := d.dir.DeleteFuture(tp, s.options.NowMs()); err != nil {
				s.fail(d, err)
			}
			continue
		}
		s.addMove(r, d, log)
	}
}

var errNotACopy = errors.New("it is of another topic, in the partition's own directory, or there is another one")

// openCopy opens the log of a future folder, and cuts it where it agrees with the replica's.
func (s *Set) openCopy(r *Replica, d *directory, copied logdir.Partition) (*partlog.Log, error) {
	if copied.TopicID != r.topicID || d == r.directory() || r.move.Load() != nil {
		return nil, errNotACopy
	}
	found := d.found(r.partition())
	found.cleanedTo = r.cleanedTo.Load()
	log, err := s.openLogAt(copied.Path, r.topicID, r.index, r.config.Load(), found)
	if err != nil {
		return nil, err
	}
	if err := log.TruncateTo(agreement(r.log(), log)); err != nil {
		log.Discard()
		return nil, err
	}
	return log, nil
}

// agreement is the offset up to which (exclusive) a copy has what a log has, by their leader epochs.
func agreement(current, copied *partlog.Log) int64 {
	end := min(copied.LogEndOffset(), current.LogEndOffset())
	for epoch := copied.LatestEpoch(); epoch != record.NoLeaderEpoch; {
		has, ends := current.EndOffsetForEpoch(epoch)
		if has == record.NoLeaderEpoch {
			return 0 // nothing is known of what the copy has
		}
		end = min(end, ends)
		if has == epoch {
			break
		}
		var copiedEnds int64
		if epoch, copiedEnds = copied.EndOffsetForEpoch(has); epoch != record.NoLeaderEpoch {
			end = min(end, copiedEnds)
		}
		if epoch == has {
			break
		}
	}
	return end
}

// abandonMove ends a replica's move, if there is one, and gives the copy up. It holds applying.
func (s *Set) abandonMove(r *Replica) {
	m := r.move.Load()
	if m == nil {
		return
	}
	s.stale = true // the checkpoints know the copy
	m.close(r, (*partlog.Log).Discard)
	if m.dir.offlineError() == nil {
		if err := m.dir.dir.DeleteFuture(r.partition(), s.options.NowMs()); err != nil {
			s.fail(m.dir, err)
		}
	}
	s.options.Log.Info("a move to another log directory has ended before it was done", zap.String("topic", r.topic), zap.Int32("partition", r.index),
		zap.String("to", m.dir.Path()))
	s.assignments.again()
}

// close ends the use of the copy.
func (m *move) close(r *Replica, closeLog func(*partlog.Log)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.ended = true
	closeLog(m.log)
	r.move.Store(nil)
}

// truncate cuts the copy along with the log. It holds the replica's writer.
func (m *move) truncate(end int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.truncations++
	if !m.mu.ended && end < m.log.LogEndOffset() {
		// If it fails the copy takes nothing more, and the next step of the move finds out.
		_ = m.log.TruncateTo(end)
	}
}

// put has a thread work on a move from some time on.
func (ms *moves) put(m *move, atMs int64) {
	ms.mu.Lock()
	ms.mu.due = append(ms.mu.due, due{m, atMs})
	ms.mu.Unlock()
	select {
	case ms.wake <- struct{}{}:
	default:
	}
}

// take gives out the first move that is due. waiting says that there are others.
func (ms *moves) take(nowMs int64) (m *move, waiting bool) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	at := slices.IndexFunc(ms.mu.due, func(d due) bool { return d.atMs <= nowMs })
	if at < 0 {
		return nil, len(ms.mu.due) > 0
	}
	m = ms.mu.due[at].move
	ms.mu.due = slices.Delete(ms.mu.due, at, at+1)
	return m, len(ms.mu.due) > 0
}

func (s *Set) prefer(tp logdir.TopicPartition, d *directory) {
	s.moves.mu.Lock()
	defer s.moves.mu.Unlock()
	if s.moves.mu.preferred == nil {
		s.moves.mu.preferred = map[logdir.TopicPartition]*directory{}
	}
	if _, ok := s.moves.mu.preferred[tp]; ok || len(s.moves.mu.preferred) < preferredMax {
		s.moves.mu.preferred[tp] = d
	}
}

func (s *Set) takePreferred(tp logdir.TopicPartition) *directory {
	s.moves.mu.Lock()
	defer s.moves.mu.Unlock()
	d := s.moves.mu.preferred[tp]
	delete(s.moves.mu.preferred, tp)
	return d
}

// runMoves keeps the threads running that work on moves, until ctx ends.
func (s *Set) runMoves(ctx context.Context, wait *sync.WaitGroup) {
	threads := s.options.Broker().MoveThreads
	if threads <= 0 {
		threads = len(s.dirs)
	}
	for range threads {
		wait.Go(func() {
			var buffer []byte
			for ctx.Err() == nil {
				switch worked, waiting := s.WorkOnMoves(&buffer); {
				case worked:
				case waiting:
					pause(ctx, moveAwaitsController)
				default:
					buffer = nil
					select {
					case <-s.moves.wake:
					case <-ctx.Done():
					}
				}
			}
		})
	}
}

// WorkOnMoves does one step of the first move that is due. Without one, waiting says whether there are any. The buffer is the caller's, to be given
// again.
func (s *Set) WorkOnMoves(buffer *[]byte) (worked, waiting bool) {
	m, waiting := s.moves.take(s.options.NowMs())
	if m == nil {
		return false, waiting
	}
	s.work(m, buffer)
	return true, waiting
}

// work does one step of a move.
func (s *Set) work(m *move, buffer *[]byte) {
	if pauseMs, ended := s.step(m, buffer); !ended {
		s.moves.put(m, s.options.NowMs()+pauseMs)
	}
}

// step does what is next for a move. pauseMs is how long nothing has to be done for it.
func (s *Set) step(m *move, buffer *[]byte) (pauseMs int64, ended bool) {
	r, nowMs := m.replica, s.options.NowMs()
	if r.move.Load() != m {
		return 0, true
	}
	if r.Gone() != nil || m.dir.offlineError() != nil {
		s.leaveMove(m)
		return 0, true
	}
	if r.Incomplete() != nil { // the copy would hide the loss
		return moveAwaitsOthers, false
	}
	if wait, err := s.noteCopy(m); err != nil {
		return s.failedMove(m, err)
	} else if wait {
		return moveAwaitsSpace, false
	}
	v := partition.MoveView{
		CurrentStart: r.LogStartOffset(), CurrentEnd: r.LogEndOffset(), FutureEnd: m.log.LogEndOffset(), Throttled: s.moves.throttle.Exceeded(nowMs),
		Asked: s.assignments.asked(m), Registered: s.registered(r, m.dir.dir.ID()),
	}
	next := v.Next()
	if next == partition.MoveStartOver {
		if err := m.startAt(v.CurrentStart); err != nil {
			return s.failedMove(m, err)
		}
		return 0, false
	}
	if next == partition.MoveCopy {
		if err := s.copy(m, buffer, nowMs); err != nil {
			return s.failedMove(m, err)
		}
		// Whoever writes all the time is caught up with when the copy has what there was before this step.
		v.FutureEnd = m.log.LogEndOffset()
		if next = v.Next(); next == partition.MoveCopy {
			return 0, false
		}
	}
	switch next {
	case partition.MoveAsk:
		s.assignments.ask(m)
	case partition.MoveTakeOver:
		return s.takeOver(m, buffer)
	case partition.MoveWait:
		if v.Throttled {
			return moveAwaitsOthers, false
		}
	}
	return moveAwaitsController, false
}

// noteCopy writes what the checkpoints of the directory say of the copy, when it was begun or truncated: an older entry would make a recovery
// believe what was never flushed. wait says that there is no space for it.
func (s *Set) noteCopy(m *move) (wait bool, err error) {
	m.mu.Lock()
	truncations, noted := m.mu.truncations, m.mu.noted
	m.mu.Unlock()
	if truncations == noted {
		return false, nil
	}
	if s.full(m.dir) {
		return true, nil
	}
	for _, name := range []string{recoveryPoints, logStartOffsets} {
		if err := s.checkpointOne(name, m.dir); err != nil {
			return false, &partlog.Fault{Op: "write the " + name, Path: m.dir.Path(), Err: err}
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.noted = truncations
	return false, nil
}

// copy appends to the copy what comes next in the log.
func (s *Set) copy(m *move, buffer *[]byte, nowMs int64) error {
	m.mu.Lock()
	truncations := m.mu.truncations
	from := m.log.LogEndOffset()
	m.mu.Unlock()
	batches, err := m.replica.batchesFrom(from, s.options.Broker().MoveBytes, buffer)
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.ended || m.mu.truncations != truncations || m.mu.noted != truncations {
		return nil
	}
	if err := m.appendLocked(batches, nowMs); err != nil {
		return err
	}
	s.moves.throttle.Took(len(batches), nowMs)
	return m.log.AdvanceLogStartOffset(min(m.replica.LogStartOffset(), m.log.LogEndOffset()))
}

// batchesFrom reads batches of the log into a buffer, which grows where one batch does not fit.
func (r *Replica) batchesFrom(offset int64, maxBytes int, buffer *[]byte) ([]byte, error) {
	slice, err := reread(r, func(l *partlog.Log) (partlog.Slice, error) { return l.Read(offset, maxBytes, true, l.LogEndOffset()) })
	if outside := (*partlog.OffsetOutOfRange)(nil); errors.As(err, &outside) {
		return nil, nil // it has changed just now
	}
	if err != nil {
		return nil, err
	}
	defer slice.Close()
	if slice.Bytes == 0 {
		return nil, nil
	}
	*buffer = slices.Grow((*buffer)[:0], int(slice.Bytes))[:slice.Bytes]
	if _, err := slice.File.ReadAt(*buffer, slice.Position); err != nil {
		return nil, &partlog.Fault{Op: "read", Path: slice.File.Name(), Err: err}
	}
	return *buffer, nil
}

// appendLocked appends batches to the copy. It holds mu.
func (m *move) appendLocked(batches []byte, nowMs int64) error {
	if len(batches) == 0 {
		return nil
	}
	first, _, err := record.Split(batches)
	if err != nil {
		return err
	}
	if end := m.log.LogEndOffset(); first.BaseOffset() < end && m.log.LogStartOffset() == end {
		// The log starts within a batch. A copy that has nothing yet starts with the whole batch.
		if err := m.log.TruncateFullyAndStartAt(first.BaseOffset()); err != nil {
			return err
		}
	}
	m.log.LastStableOffset(m.replica.HighWatermark()) // as in AppendMarker: nobody reads a copy
	_, err = m.log.AppendReplicated(batches, math.MaxInt32, nowMs)
	return err
}

// startAt empties the copy.
func (m *move) startAt(offset int64) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.ended {
		return nil
	}
	m.mu.truncations++
	return m.log.TruncateFullyAndStartAt(offset)
}

// leaveMove ends a move whose replica has gone, or whose directory has failed. The copy stays for the next start to see.
func (s *Set) leaveMove(m *move) {
	s.applying.Lock()
	defer s.applying.Unlock()
	if r := m.replica; r.move.Load() == m {
		s.stale = true
		m.dir.leftCopy.Store(true)
		m.close(r, (*partlog.Log).Discard)
		s.assignments.again()
	}
}

// failedMove deals with what a step has met. A directory without space loses the copy, one that fails goes offline, and the replica stays where
// it is.
func (s *Set) failedMove(m *move, err error) (pauseMs int64, ended bool) {
	r := m.replica
	var fault *partlog.Fault
	switch {
	case r.move.Load() != m: // ended meanwhile
		return 0, true
	case r.Gone() != nil: // the next step sees it
		return 0, false
	}
	s.options.Log.Error("a move to another log directory has failed", zap.String("topic", r.topic), zap.Int32("partition", r.index),
		zap.String("to", m.dir.Path()), zap.Error(err))
	if damaged(err) {
		r.scrubLog()
	}
	if errors.As(err, &fault) && !damaged(fault) {
		if at := s.directoryOf(fault, m.dir); !fault.Passing() || at.dir.Failure() != nil {
			s.fail(at, fault)
			return 0, false
		}
	}
	s.applying.Lock()
	defer s.applying.Unlock()
	if r.move.Load() == m {
		s.abandonMove(r)
	}
	return 0, true
}

// isBusy reports whether a replica is being compacted.
func (c *cleaner) isBusy(r *Replica) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.busy[r] != nil
}

// reread reads a log, and the one in its place if that has been closed because the replica has moved.
func reread[T any](r *Replica, read func(*partlog.Log) (T, error)) (T, error) {
	for {
		l := r.log()
		result, err := read(l)
		if !errors.Is(err, partlog.ErrClosed) || r.log() == l {
			return result, err
		}
	}
}
