package replica

import (
	"errors"
	"math"
	"sync"
	"sync/atomic"

	"sluice/protocol/record"
	"sluice/protocol/uuid"
	"sluice/replication/internal/cleaner"
	"sluice/replication/partition"
	"sluice/storage/logdir"
	"sluice/storage/partlog"
	"sluice/storage/producer"
)

// Replica is this broker's copy of one partition. All methods may be called from any goroutine.
//
// Whoever appends, or changes the replica's role, does so in its own goroutine while holding the writer: there is no goroutine for a
// partition, and so none to wake. Readers take no lock; they work on the published role and high watermark.
type Replica struct {
	set     *Set
	serial  uint64
	topic   string
	topicID uuid.UUID
	index   int32

	current       atomic.Pointer[stored] // the log; another one after it had to be reopened or has moved
	move          atomic.Pointer[move]   // to another directory; nil if none is under way
	config        atomic.Pointer[TopicConfig]
	role          atomic.Pointer[role]
	highWatermark atomic.Int64 // copy of the state's, for readers
	cleanedTo     cleaner.Offset
	toldDamaged   seldom
	suspect       atomic.Pointer[suspect] // nil while the log is trusted
	resigned      atomic.Pointer[error]   // the reason passed to Resign

	writer struct {
		sync.Mutex
		state      *partition.State
		reopenedMs int64 // when the log was last reopened, or tried to
	}
	// flush lets writers whose records must be on the disk before they are acknowledged share one sync.
	flush     sync.Mutex
	listeners listeners
}

// role is what readers need to know of the replica's part in the cluster. It is immutable.
type role struct {
	leader           partition.BrokerID
	leaderEpoch      record.LeaderEpoch
	epochStartOffset int64
	gone             error // the replica is deleted or its storage offline: the error for whoever asks
}

// stored is a log and where it is.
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

// Serial identifies the replica in this process; a topic that is deleted and created again has another.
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

// Gone is nil as long as the replica can be used, else why it cannot: *partition.Unknown after its deletion, *partition.StorageOffline.
func (r *Replica) Gone() error { return r.role.Load().gone }

// HighWatermark is the end of what is committed, exclusive.
func (r *Replica) HighWatermark() int64 { return r.highWatermark.Load() }

// LastStableOffset is the end of what read_committed readers see, exclusive.
func (r *Replica) LastStableOffset() int64 { return r.log().LastStableOffset(r.highWatermark.Load()) }

// LogStartOffset is the first offset of the log, inclusive.
func (r *Replica) LogStartOffset() int64 { return r.log().LogStartOffset() }

// LogEndOffset is the offset of the next record, exclusive end of the log.
func (r *Replica) LogEndOffset() int64 { return r.log().LogEndOffset() }

// SizeBytes is the size of the log on the disk.
func (r *Replica) SizeBytes() int64 { return r.log().SizeBytes() }

// Append appends one validated batch as the leader. It returns once the batch is in the log (and flushed, where the topic says so before
// the acknowledgement); whether it is committed shows in the result's high watermark. b is patched in place and free again on return.
func (r *Replica) Append(b record.Batch, q partition.AppendQuery, origin partlog.Origin, nowMs int64) (partition.AppendResult, error) {
	appendTo := func(l *partlog.Log, epoch record.LeaderEpoch) (partlog.AppendInfo, error) {
		if b.IsTransactional() {
			return l.AppendTransactional(b, epoch, origin, q.Verification, nowMs)
		}
		return l.AppendAsLeader(b, epoch, origin, nowMs)
	}
	return r.write(q, appendTo, nowMs)
}

// AppendMarker is Append for the end marker of a transaction, of a coordinator with that version of transactions.
func (r *Replica) AppendMarker(b record.Batch, q partition.AppendQuery, transactionVersion int16, nowMs int64) (partition.AppendResult, error) {
	r.LastStableOffset() // tells the log what is committed, also when nobody reads it: it need not remember the markers of that
	appendTo := func(l *partlog.Log, epoch record.LeaderEpoch) (partlog.AppendInfo, error) {
		return l.AppendMarker(b, epoch, transactionVersion, nowMs)
	}
	return r.write(q, appendTo, nowMs)
}

// OpenTransaction says whether the producer, in that epoch, has a transaction open here. If not, asOf and in are for a record.Verification, and no batch
// with a higher sequence than this one (record.NoSequence: none) begins it first. An epoch that is over is an error.
func (r *Replica) OpenTransaction(id record.ProducerID, epoch record.ProducerEpoch, sequence int32) (open bool, asOf int64, in record.LeaderEpoch, err error) {
	now, err := r.leading(record.NoLeaderEpoch)
	if err != nil {
		return false, record.NoOffset, record.NoLeaderEpoch, err
	}
	open, asOf, err = r.log().OpenTransaction(id, epoch, sequence)
	return open, asOf, now.leaderEpoch, err
}

// FlushesFirst says whether an append waits for the disk.
func (r *Replica) FlushesFirst() bool { return flushesFirst(r.config.Load()) }

// Writable says why an append for q would fail now, as far as that is known before; nil when nothing is.
func (r *Replica) Writable(q partition.AppendQuery, nowMs int64) error {
	r.writer.Lock()
	err := r.mayAppendLocked(q, r.config.Load())
	if err == nil {
		err = r.readyLocked(nowMs)
	}
	r.writer.Unlock()
	return r.check(err)
}

// mayAppendLocked is what the replica's part in the cluster says against an append.
func (r *Replica) mayAppendLocked(q partition.AppendQuery, config *TopicConfig) error {
	if err := r.role.Load().gone; err != nil {
		return err
	}
	return r.writer.state.CheckAppend(q, config.MinInSyncReplicas)
}

type appendFunc func(l *partlog.Log, epoch record.LeaderEpoch) (partlog.AppendInfo, error)

func (r *Replica) write(q partition.AppendQuery, appendTo appendFunc, nowMs int64) (partition.AppendResult, error) {
	config := r.config.Load()
	result, err := r.append(q, appendTo, config, nowMs)
	if err != nil {
		return result, r.check(err)
	}
	if flushesFirst(config) { // of a duplicate the first one, which may be on its way to the disk
		if err := r.flushTo(result.LastOffset + 1); err != nil {
			return result, r.check(err)
		}
		r.advance(config, nowMs)
		result.HighWatermark = r.highWatermark.Load()
	} else if flushesNowAndThen(config) {
		if err := r.syncFolder(); err != nil { // what the log flushes by itself is not durable without its folder
			return result, r.check(err)
		}
	}
	r.changed()
	return result, nil
}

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
		if r.log().LogEndOffset() == end {
			info, err = appendTo(r.log(), epoch)
		} else { // there was room for the batch, but not for what came after it: a second attempt would have it twice
			err = r.log().Flush()
		}
	}
	if err != nil {
		return partition.AppendResult{}, err
	}
	if !flushesFirst(config) {
		r.advanceLocked(config, nowMs)
	}
	return partition.AppendResult{
		BaseOffset: info.BaseOffset, LastOffset: info.LastOffset,
		LogAppendTimeMs: info.LogAppendTimeMs, LogStartOffset: info.LogStartOffset,
		LeaderEpoch: epoch, HighWatermark: state.HighWatermark(), Duplicate: info.Duplicate,
	}, nil
}

// Committed tells whether what was appended with acks=all is committed, and then whether by as many replicas as the topic asks for. It fails when this
// broker does not lead any more, or has not all the time since.
func (r *Replica) Committed(appended partition.AppendResult) (bool, error) {
	now := r.role.Load()
	if now.gone != nil {
		return false, now.gone
	}
	if err := partition.CheckLeader(r.set.nodeID(), now.leader, now.leaderEpoch, record.NoLeaderEpoch); err != nil {
		return false, err
	}
	if r.highWatermark.Load() <= appended.LastOffset {
		return false, nil
	}
	r.writer.Lock()
	defer r.writer.Unlock()
	return true, r.writer.state.CheckCommitted(appended.LeaderEpoch, r.config.Load().MinInSyncReplicas)
}

// UnderMinimum reports whether this broker leads with fewer replicas in sync than acks=all writes need.
func (r *Replica) UnderMinimum() bool {
	r.writer.Lock()
	defer r.writer.Unlock()
	return r.writer.state.UnderMinimum(r.config.Load().MinInSyncReplicas)
}

// flushesFirst says whether records must be on the disk before they are acknowledged: flush.messages=1. Any larger interval leaves some
// records unflushed anyway, and is the log's own business.
func flushesFirst(c *TopicConfig) bool { return c.Log.FlushMessages <= 1 }

// flushesNowAndThen says whether the log flushes by itself, after so many records.
func flushesNowAndThen(c *TopicConfig) bool {
	return !flushesFirst(c) && c.Log.FlushMessages < math.MaxInt64
}

// syncFolder makes the log's folder durable, if it is new.
func (r *Replica) syncFolder() error {
	d := r.directory()
	if err := d.dir.SyncCreated(); err != nil {
		return &partlog.Fault{Op: "flush", Path: d.Path(), Err: err}
	}
	return nil
}

// flushTo makes everything below endOffset durable. Writers that come while a flush is under way wait for it and then share the next.
func (r *Replica) flushTo(endOffset int64) error {
	r.flush.Lock()
	defer r.flush.Unlock()
	if r.log().RecoveryPoint() >= endOffset {
		return nil
	}
	if err := r.syncFolder(); err != nil {
		return err
	}
	return r.log().Flush()
}

func (r *Replica) advance(config *TopicConfig, nowMs int64) {
	r.writer.Lock()
	defer r.writer.Unlock()
	r.advanceLocked(config, nowMs)
}

// advanceLocked lets the high watermark follow the log end; where records must be flushed first, the end of what is flushed.
func (r *Replica) advanceLocked(config *TopicConfig, nowMs int64) {
	end := r.log().LogEndOffset()
	if flushesFirst(config) {
		end = r.log().RecoveryPoint()
	}
	if r.writer.state.AdvanceHighWatermark(end, config.MinInSyncReplicas, r.set.lagClockMs(nowMs), r.set.lagTimeMaxMs.Load(), r.set.member) {
		r.highWatermark.Store(r.writer.state.HighWatermark())
	}
}

// changed tells those who wait that the replica has changed. It is called without the writer.
func (r *Replica) changed() {
	r.tellCommitted()
	r.set.options.Changed(r.serial)
}

// OnCommit calls f with each new high watermark, ascending, in the goroutine that moved it, as long as this broker leads in that epoch and until stop
// is called: what the log holds below the high watermark of another leader may be something else. f must not block nor append.
func (r *Replica) OnCommit(leaderEpoch record.LeaderEpoch, f func(highWatermark int64)) (stop func()) {
	return r.listeners.add(&listener{leaderEpoch: leaderEpoch, f: f})
}

// ActiveProducers lists the producers whose sequences the log remembers, by id.
func (r *Replica) ActiveProducers(nowMs int64) ([]producer.State, error) {
	if err := r.Gone(); err != nil {
		return nil, err
	}
	return r.log().ActiveProducers(nowMs), nil
}

// check looks at an error of the log before it is handed on: a fault of the disk takes the log directory offline, and what came from a replica
// that is gone by now is told so.
func (r *Replica) check(err error) error {
	if gone := r.Gone(); gone != nil {
		return gone
	}
	var fault *partlog.Fault
	if !errors.As(err, &fault) {
		return err
	}
	if damaged(fault) {
		r.tellDamaged(fault)
		return err
	}
	at := r.set.directoryOf(fault, r.directory())
	if fault.Passing() {
		r.set.tellFull(at, fault)
		r.set.assigner.check(r)
		return &partition.StorageFull{Dir: at.Path(), Err: fault}
	}
	r.set.fail(at, fault)
	return at.offlineError()
}
