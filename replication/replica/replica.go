package replica

import (
	"errors"
	"math"
	"sync"
	"sync/atomic"

	"sluice/protocol/record"
	"sluice/protocol/uuid"
	"sluice/replication/internal/cleaner"
	"sluice/replication/metadata"
	"sluice/replication/partition"
	"sluice/storage/logdir"
	"sluice/storage/partlog"
	"sluice/storage/producer"
)

// Replica is this broker's copy of one partition. It is safe for concurrent use.
//
// A partition has no goroutine to wake: appends and role changes run on the caller's goroutine
// under the write lock (writer). Readers use the published role and high watermark without it.
type Replica struct {
	set     *Set
	serial  uint64
	topic   string
	topicID uuid.UUID
	index   int32

	current         atomic.Pointer[stored] // replaced when the log is reopened or moved
	move            atomic.Pointer[move]   // log directory move in progress, or nil
	config          atomic.Pointer[TopicConfig]
	role            atomic.Pointer[role]
	highWatermark   atomic.Int64 // copy of the state's, for readers
	cleanedTo       cleaner.Offset
	removals        removals
	corruptLogLimit logLimiter
	suspect         atomic.Pointer[suspect] // nil while the log is trusted
	resigned        atomic.Pointer[error]   // the reason passed to Resign
	paused          atomic.Bool             // the last answer of pausedToYield was an error

	writer struct {
		sync.Mutex
		state      *partition.State
		reopenedMs int64 // time of the last attempt to reopen the log
		// ledger is what the partition's ledgerFile holds. The audit reads it, saveLedgerLocked
		// changes both together, and a move to another log directory leaves it behind.
		ledger ledger
		// mayLack means that the log may have lost acknowledged records. Opening the log sets it.
		// Catching up with a leader clears it, and so does reporting it to Options.AfterLoss.
		mayLack bool
	}
	// flush lets concurrent callers share one flush.
	flush     sync.Mutex
	listeners listeners
	woken     woken
}

// role is an immutable snapshot of the replica's leadership state.
type role struct {
	leader           partition.BrokerID
	leaderEpoch      record.LeaderEpoch
	epochStartOffset int64
	gone             error // returned to callers once the replica is deleted or offline
}

// stored is a log and its log directory.
type stored struct {
	log *partlog.Log
	dir *directory
}

func (r *Replica) log() *partlog.Log { return r.current.Load().log }

// directory is the log directory that the replica is in now.
func (r *Replica) directory() *directory { return r.current.Load().dir }

// partition names the replica's partition.
func (r *Replica) partition() logdir.TopicPartition {
	return logdir.TopicPartition{Topic: r.topic, Partition: r.index}
}

// Serial identifies the replica in this process. A recreated topic's replica has a new one.
func (r *Replica) Serial() uint64 { return r.serial }

// Topic is the topic's name.
func (r *Replica) Topic() string { return r.topic }

// TopicID is the topic's id.
func (r *Replica) TopicID() uuid.UUID { return r.topicID }

// Index is the partition's number.
func (r *Replica) Index() int32 { return r.index }

// Leader returns the leader's id and epoch, partition.NoBroker when there is none.
func (r *Replica) Leader() (partition.BrokerID, record.LeaderEpoch) {
	now := r.role.Load()
	return now.leader, now.leaderEpoch
}

// Gone returns nil while the replica is usable, *partition.Unknown after its deletion, or
// *partition.StorageOffline.
func (r *Replica) Gone() error { return r.role.Load().gone }

// HighWatermark returns the exclusive end of the committed records.
func (r *Replica) HighWatermark() int64 { return r.highWatermark.Load() }

// LastStableOffset returns the exclusive read limit for read_committed consumers.
func (r *Replica) LastStableOffset() int64 { return r.log().LastStableOffset(r.highWatermark.Load()) }

// LogStartOffset is the first offset of the log, inclusive.
func (r *Replica) LogStartOffset() int64 { return r.log().LogStartOffset() }

// LogEndOffset is the offset of the next record, exclusive end of the log.
func (r *Replica) LogEndOffset() int64 { return r.log().LogEndOffset() }

// SizeBytes is the size of the log on the disk.
func (r *Replica) SizeBytes() int64 { return r.log().SizeBytes() }

// Append appends one validated batch as the leader, and does not wait for the disk. The
// result's high watermark shows whether it is committed. b is modified in place and not retained.
func (r *Replica) Append(b record.Batch, q partition.AppendQuery, origin partlog.Origin, nowMs int64) (partition.AppendResult, error) {
	return r.write(q, appendBatch(b, q, origin, nowMs), nowMs)
}

// AppendTogether is Append for a client's batches, in one write; see partlog.Log.AppendTogether. The
// result spans them all.
func (r *Replica) AppendTogether(batches []record.Batch, q partition.AppendQuery, nowMs int64) (partition.AppendResult, error) {
	appendTo := func(l *partlog.Log, epoch record.LeaderEpoch) (partlog.AppendInfo, error) {
		return l.AppendTogether(batches, epoch, nowMs)
	}
	return r.write(q, appendTo, nowMs)
}

func appendBatch(b record.Batch, q partition.AppendQuery, origin partlog.Origin, nowMs int64) appendFunc {
	return func(l *partlog.Log, epoch record.LeaderEpoch) (partlog.AppendInfo, error) {
		if err := l.CheckStart(b, q.Start); err != nil {
			return partlog.AppendInfo{}, err
		}
		if q.Oversize {
			return l.AppendOversize(b, epoch, origin, q.Verification, nowMs)
		}
		if b.IsTransactional() {
			return l.AppendTransactional(b, epoch, origin, q.Verification, nowMs)
		}
		return l.AppendAsLeader(b, epoch, origin, nowMs)
	}
}

// AppendMarker is Append for a transaction marker written at the given transaction version.
func (r *Replica) AppendMarker(b record.Batch, q partition.AppendQuery, transactionVersion int16, nowMs int64) (partition.AppendResult, error) {
	r.LastStableOffset() // prunes completed transactions even if the partition has no consumer
	appendTo := func(l *partlog.Log, epoch record.LeaderEpoch) (partlog.AppendInfo, error) {
		return l.AppendMarker(b, epoch, transactionVersion, nowMs)
	}
	result, err := r.write(q, appendTo, nowMs)
	if errors.As(err, new(*partition.ReadOnly)) {
		// The transaction has written nothing here, and its coordinator would retry for ever.
		end := r.HighWatermark()
		return partition.AppendResult{BaseOffset: end - 1, LastOffset: end - 1, HighWatermark: end}, nil
	}
	return result, err
}

// OpenTransaction reports whether the producer has an open transaction here in that epoch. If not,
// asOf and in belong in a record.Verification, and no batch with a higher sequence may start the
// transaction (record.NoSequence sets no bound). A stale epoch is an error.
func (r *Replica) OpenTransaction(id record.ProducerID, epoch record.ProducerEpoch, sequence int32) (open bool, asOf int64, in record.LeaderEpoch, err error) {
	now, err := r.leading(record.NoLeaderEpoch)
	if err != nil {
		return false, record.NoOffset, record.NoLeaderEpoch, err
	}
	open, asOf, err = r.log().OpenTransaction(id, epoch, sequence)
	return open, asOf, now.leaderEpoch, err
}

// Writable returns the error that an append for q is known to fail with, or nil.
func (r *Replica) Writable(q partition.AppendQuery, nowMs int64) error {
	defer r.changedSince(r.LogEndOffset())
	r.writer.Lock()
	err := r.mayAppendLocked(q, r.config.Load())
	if err == nil {
		err = r.readyLocked(nowMs)
	}
	r.writer.Unlock()
	return r.check(err)
}

// mayAppendLocked checks that the replica's role and ISR allow an append.
func (r *Replica) mayAppendLocked(q partition.AppendQuery, config *TopicConfig) error {
	if err := r.role.Load().gone; err != nil {
		return err
	}
	if err := r.writer.state.CheckAppend(q, config.MinInSyncReplicas); err != nil {
		return err
	}
	return r.checkCopied(q.Copied) // last, so that a client of a former leader looks for the new one
}

type appendFunc func(l *partlog.Log, epoch record.LeaderEpoch) (partlog.AppendInfo, error)

func (r *Replica) write(q partition.AppendQuery, appendTo appendFunc, nowMs int64) (partition.AppendResult, error) {
	config, end := r.config.Load(), r.LogEndOffset()
	result, err := r.append(q, appendTo, config, nowMs)
	if err != nil {
		defer r.changedSince(end)
		return result, r.check(err)
	}
	r.appended(q)
	switch {
	case !r.log().Syncing() && config.Log.FlushMessages < math.MaxInt64:
		if err := r.syncPartitionDir(); err != nil { // the log's own flushes need a durable directory entry
			return result, r.check(err)
		}
	case !q.SyncLater:
		r.directory().startSync()
	}
	return result, nil
}

// append holds the write lock from the check of the role to the write. Otherwise a former leader
// could add a batch to a log that already follows its successor.
func (r *Replica) append(q partition.AppendQuery, appendTo appendFunc, config *TopicConfig, nowMs int64) (partition.AppendResult, error) {
	r.writer.Lock()
	defer r.writer.Unlock()
	if err := r.mayAppendLocked(q, config); err != nil {
		return partition.AppendResult{}, err
	}
	if err := r.readyLocked(nowMs); err != nil {
		return partition.AppendResult{}, err
	}
	state := r.writer.state
	epoch, end := state.Registration().LeaderEpoch, r.log().LogEndOffset()
	info, err := appendTo(r.log(), epoch)
	if err != nil && r.reopenedLocked(err, nowMs) {
		switch reopenedEnd := r.log().LogEndOffset(); { // if the log kept only some of the batches, the error stands
		case reopenedEnd == end:
			info, err = appendTo(r.log(), epoch)
		case reopenedEnd > max(end, info.LastOffset): // written before the failure; a retry would duplicate the records
			err = r.log().Flush()
		}
	}
	if err != nil {
		return partition.AppendResult{}, err
	}
	if r.log().Synced() > info.LastOffset { // otherwise its round does so
		r.advanceLocked(config, nowMs)
	}
	return partition.AppendResult{
		BaseOffset: info.BaseOffset, LastOffset: info.LastOffset,
		LogAppendTimeMs: info.LogAppendTimeMs, LogStartOffset: info.LogStartOffset,
		LeaderEpoch: epoch, HighWatermark: state.HighWatermark(), Duplicate: info.Duplicate, Unsynced: config.Unsynced,
	}, nil
}

// UnderMinimum reports whether this broker leads with an ISR below min.insync.replicas.
func (r *Replica) UnderMinimum() bool {
	r.writer.Lock()
	defer r.writer.Unlock()
	return r.writer.state.UnderMinimum(r.config.Load().MinInSyncReplicas)
}

// syncPartitionDir makes a newly created partition directory durable.
func (r *Replica) syncPartitionDir() error {
	d := r.directory()
	if err := d.dir.SyncCreated(); err != nil {
		return &partlog.Fault{Op: "flush", Path: d.Path(), Err: err}
	}
	return nil
}

// flushTo makes all records below endOffset durable. Callers that arrive during a flush share the
// next one.
func (r *Replica) flushTo(endOffset int64) error {
	r.flush.Lock()
	defer r.flush.Unlock()
	if r.log().RecoveryPoint() >= endOffset {
		return nil
	}
	if err := r.syncPartitionDir(); err != nil {
		return err
	}
	return r.log().Flush()
}

func (r *Replica) advance(config *TopicConfig, nowMs int64) {
	r.writer.Lock()
	defer r.writer.Unlock()
	r.advanceLocked(config, nowMs)
}

// advanceLocked advances the high watermark, at most to the synced offset. Otherwise a power failure
// could lose a committed record.
func (r *Replica) advanceLocked(config *TopicConfig, nowMs int64) {
	end := r.log().Synced()
	moved := r.writer.state.AdvanceHighWatermark(end, config.MinInSyncReplicas, r.set.lagClockMs(nowMs), r.set.lagTimeMaxMs.Load(), r.awaitedMember)
	if moved {
		r.setHighWatermark(r.writer.state.HighWatermark())
	}
}

// awaitedMember is Set.member for the high watermark, which also waits for followers that are about
// to join the ISR. One whose disk is full or has failed is not, however recently it was caught up.
func (r *Replica) awaitedMember(id partition.BrokerID) (partition.Member, bool) {
	m, registered := r.set.member(id)
	if !registered {
		return m, false
	}
	if p, ok := r.metadata(); ok && !r.set.directoryOnline(p, metadata.BrokerID(id)) {
		m.Serves = false
	}
	return m, true
}

// joiningMember is Set.member for a follower that may join the ISR. A fetch from just before its directory has
// failed would take it back, and writes would wait for it. A replica that has only resigned goes on fetching.
func (r *Replica) joiningMember(id partition.BrokerID) (partition.Member, bool) {
	if p, ok := r.metadata(); ok && assignedTo(p, metadata.BrokerID(id)) == metadata.DirectoryLost {
		return r.set.member(id)
	}
	return r.awaitedMember(id)
}

// changed notifies listeners and delayed operations. The caller must not hold the write lock.
func (r *Replica) changed() {
	r.notifyCommitted()
	r.set.options.Changed(r.serial)
	r.wakeWrites() // last, so that the fetch sessions know of a record before it is acknowledged
}

// appended is changed after the append for q.
func (r *Replica) appended(q partition.AppendQuery) {
	if q.Quiet {
		r.notifyCommitted()
		r.wakeWrites()
		return
	}
	r.changed()
}

// changedSince notifies delayed operations if the log no longer ends at logEndOffset. A failed
// append or a reopened log can move the end.
func (r *Replica) changedSince(logEndOffset int64) {
	if r.LogEndOffset() != logEndOffset {
		r.set.options.Changed(r.serial)
	}
}

// OnCommit calls f with each new high watermark, in ascending order, on the goroutine that advanced
// it. Calls end with stop or with this broker's leadership in that epoch, since another leader may
// commit different records. f must not block or append.
func (r *Replica) OnCommit(leaderEpoch record.LeaderEpoch, f func(highWatermark int64)) (stop func()) {
	return r.listeners.add(&listener{leaderEpoch: leaderEpoch, f: f})
}

// ActiveProducers lists the producers in the log's producer state, by id.
func (r *Replica) ActiveProducers(nowMs int64) ([]producer.State, error) {
	if err := r.Gone(); err != nil {
		return nil, err
	}
	return r.log().ActiveProducers(nowMs), nil
}

// check translates a log error for the caller. An I/O fault takes the log directory offline. If the
// replica is gone, that error takes precedence.
func (r *Replica) check(err error) error {
	if gone := r.Gone(); gone != nil {
		return gone
	}
	var fault *partlog.Fault
	if !errors.As(err, &fault) {
		return err
	}
	if damaged(fault) {
		r.logCorrupt(fault)
		return err
	}
	at := r.set.directoryOf(fault, r.directory())
	if fault.Passing() {
		r.set.logFull(at, fault)
		r.set.assigner.check(r)
		return &partition.StorageFull{Dir: at.Path(), Err: fault}
	}
	r.set.fail(at, fault)
	return at.offlineError()
}
