package replica

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"go.uber.org/zap"

	"sluice/protocol/record"
	"sluice/protocol/uuid"
	"sluice/replication/lastrun"
	"sluice/replication/metadata"
	"sluice/replication/partition"
	"sluice/storage/journal"
	"sluice/storage/logdir"
	"sluice/storage/partlog"
	"sluice/storage/vfs"
)

// opener opens and creates logs, and reports the progress of start-up.
type opener struct {
	set                   *Set
	logs, opened, scanned atomic.Int64 // the fields of Opening
	done                  atomic.Bool  // start-up is over
	deferred              atomic.Bool  // some replicas wait for free space
	nameless              atomic.Bool  // some replicas wait for another partition to give up its name
}

// takeCleanShutdowns removes the clean shutdown markers before any log is opened.
func (op *opener) takeCleanShutdowns() {
	for _, d := range op.set.dirs {
		if d.offlineError() != nil {
			continue
		}
		err := d.dir.TakeCleanShutdown()
		if err == nil {
			err = op.set.beginSyncing(d)
		}
		if err != nil {
			op.set.fail(d, err)
		}
	}
}

// open opens the plan's replicas with one pool per directory, so a slow disk delays no other.
func (op *opener) open(p *plan) {
	queues := map[*directory][]job{}
	for _, j := range p.jobs {
		queues[j.dir] = append(queues[j.dir], j)
	}
	op.logs.Store(int64(len(p.jobs)))
	var wait sync.WaitGroup
	for _, d := range op.set.dirs {
		queue := queues[d]
		var next atomic.Int64
		for range min(len(queue), max(1, op.set.options.Broker().RecoveryThreads)) {
			op.set.spawn(&wait, func() {
				for i := int(next.Add(1)) - 1; i < len(queue); i = int(next.Add(1)) - 1 {
					j := queue[i]
					j.topic.replicas[j.index], j.topic.missing[j.index] = op.openReplica(j)
					op.opened.Add(1)
					op.reportProgress()
				}
			})
		}
	}
	wait.Wait()
	op.done.Store(true)
	for _, j := range p.jobs {
		if j.topic.replicas[j.index] == nil {
			j.dir.planned--
			if !op.set.started {
				j.dir.postponeAudit(logdir.TopicPartition{Topic: j.topic.name, Partition: j.index}, j.topic.id, op.rule(j))
			}
		}
	}
}

func (op *opener) rule(j job) lastrun.Rule { return op.set.lastRun.Rule(j.dir.dir, j.topic.id) }

func (op *opener) openReplica(j job) (*Replica, error) {
	tp := logdir.TopicPartition{Topic: j.topic.name, Partition: j.index}
	config := op.set.options.Topic(j.topic.name)
	found, held := unknown, j.dir.holds(tp, j.topic.id)
	if held {
		found = j.dir.found(tp)
		found.clean = found.clean && !op.set.started // an earlier attempt may have left it half repaired
	}
	if op.waitsForSpace(j, held) {
		op.deferred.Store(true)
		op.set.logFull(j.dir, syscall.ENOSPC)
		return nil, &partition.StorageFull{Dir: j.dir.Path(), Err: syscall.ENOSPC}
	}
	check := j.dir.beginAudit(op.set.options.FS, tp, held, config, op.rule(j))
	log, err := op.openLog(j.dir, j.topic.name, j.topic.id, j.index, config, found, op.salvage(j, found))
	if err != nil {
		return nil, op.openFailed(j, tp, err)
	}
	r := &Replica{set: op.set, serial: op.set.serials.Add(1), topic: j.topic.name, topicID: j.topic.id, index: j.index}
	r.setLog(log, j.dir)
	r.cleanedTo.Store(min(found.cleanedTo, log.LogEndOffset())) // a crash may have come between a truncation and its checkpoints
	r.config.Store(config)
	highWatermark := found.highWatermark
	if held {
		committedEnd, err := r.openBounds(found)
		if err != nil {
			log.Discard()
			return nil, op.openFailed(j, tp, err)
		}
		// The checkpoint can lag. Followers take gaps for compaction only below the high watermark.
		highWatermark = max(highWatermark, committedEnd)
	}
	r.createBoundsFile()
	r.writer.state = partition.NewState(op.set.nodeID(), highWatermark, log.LocalLogStartOffset(), log.LogEndOffset())
	r.setHighWatermark(r.writer.state.HighWatermark())
	r.role.Store(&role{leader: partition.NoBroker, leaderEpoch: record.NoLeaderEpoch, epochStartOffset: record.NoOffset})
	if op.set.started && !held {
		r.writer.mayLack = r.isElected() // as after the loss of a directory
		return r, nil
	}
	lacks, err := check.afterOpen(log, r.electable(), r.lastResort())
	if err == nil {
		r.writer.mayLack = r.mayLackAfter(lacks, check.rule)
		err = r.distrust(lacks)
	}
	if err != nil {
		log.Discard()
		return nil, op.openFailed(j, tp, err)
	}
	op.set.mover.resume(r)
	return r, nil
}

// salvage returns nil if a replica with a gap could not be kept from leading: it must then be truncated, so
// that it fetches the missing records.
func (op *opener) salvage(j job, found checkpoints) *partlog.Salvage {
	t, ok := op.set.image.Load().TopicByID(j.topic.id)
	if !ok || int(j.index) >= len(t.Partitions) || !op.set.canResign() {
		return nil
	}
	s := &partlog.Salvage{SyncedTo: found.recoveryPoint, OnlyCopy: len(t.Partitions[j.index].Replicas) == 1}
	if !op.rule(j).Loses {
		s.SyncedTo = max(s.SyncedTo, found.highWatermark)
	}
	return s
}

// waitsForSpace reports whether a log must not be opened because its directory is full. At start-up
// existing logs open regardless, and so do the coordinators' logs at any time: consumers need them
// to finish the records that fill the disk.
func (op *opener) waitsForSpace(j job, held bool) bool {
	if held && !op.set.started {
		return false
	}
	if internal := op.set.options.Internal; internal != nil && internal(j.topic.name) && !j.retried {
		return false
	}
	return op.set.full(j.dir)
}

func (op *opener) openLog(d *directory, name string, id uuid.UUID, index int32, config *TopicConfig, found checkpoints, salvage *partlog.Salvage) (*partlog.Log, error) {
	path, err := d.dir.CreatePartition(logdir.TopicPartition{Topic: name, Partition: index}, id)
	if err != nil {
		return nil, err
	}
	o := op.logOptions(path, id, index, config, found)
	o.Syncer, o.Salvage = d.syncer, salvage
	o.KnownGap = func(from int64) bool {
		l, err := readLedger(o.FS, path)
		return err != nil || l.knows(from) // a failed read is no reason to truncate
	}
	cut := false
	o.KeepDir = func() string {
		cut = true
		return d.dir.TruncatedPath(logdir.TopicPartition{Topic: name, Partition: index}, o.NowMs)
	}
	log, err := partlog.Open(o)
	if err == nil && cut && log.LogEndOffset() < found.highWatermark {
		op.set.committedTruncations.Add(1)
	}
	return log, err
}

// openLogAt opens the log in a partition directory. syncer is nil for a future log, on which no
// acknowledgement depends.
func (op *opener) openLogAt(path string, syncer *journal.Syncer, id uuid.UUID, index int32, config *TopicConfig, found checkpoints) (*partlog.Log, error) {
	o := op.logOptions(path, id, index, config, found)
	o.Syncer = syncer
	return partlog.Open(o)
}

func (op *opener) logOptions(path string, id uuid.UUID, index int32, config *TopicConfig, found checkpoints) partlog.Options {
	return partlog.Options{
		FS: op.set.options.FS, Dir: path, TopicID: id, Config: &config.Log,
		LogStartOffset: found.logStartOffset, RecoveryPoint: found.recoveryPoint, CleanedTo: max(found.cleanedTo, 0), CleanShutdown: found.clean,
		ProducerIDExpirationMs: op.set.options.Broker().ProducerIDExpirationMs,
		NowMs:                  op.set.options.NowMs(),
		Clock:                  op.set.options.NowMs,
		JitterSeed:             jitterSeed(id, index),
		Progress:               op.recovering,
		Background:             op.set.options.Background,
		Producers:              op.set.options.Producers,
	}
}

// openMissing opens or creates the replicas that were deferred for lack of space.
func (op *opener) openMissing() {
	if !op.deferred.Load() {
		return
	}
	if opened := op.retryOpening(); len(opened) > 0 && op.set.options.Opened != nil {
		op.set.options.Opened(opened)
	}
}

func (op *opener) retryOpening() (opened []metadata.TopicChange) {
	op.set.applying.Lock()
	defer op.set.applying.Unlock()
	op.deferred.Store(false)
	op.set.checkpointer.forgetDeleted()
	image, p := op.set.image.Load(), &plan{}
	for t := range image.Topics() {
		known := op.set.table.find(t.ID)
		if known == nil {
			continue
		}
		var missing []int32
		for i, err := range known.missing {
			if known.replicas[i] == nil && mayOpenLater(err) {
				missing = append(missing, int32(i))
			}
		}
		if missing != nil {
			op.set.planTopic(p, t, missing)
		}
	}
	for i := range p.jobs {
		p.jobs[i].retried = true
	}
	op.open(p)
	op.set.publishPlan(p)
	op.set.assigner.checkPlan(p)
	for _, c := range p.changes {
		there := slices.DeleteFunc(c.partitions, func(i int32) bool { return c.topic.replicas[i] == nil })
		if len(there) > 0 {
			opened = append(opened, metadata.TopicChange{Topic: c.registered, Partitions: there})
		}
	}
	return opened
}

// mayOpenLater reports whether a replica that failed to open with err waits for space or for a name.
func mayOpenLater(err error) bool {
	return errors.As(err, new(*partition.StorageFull)) || errors.As(err, new(*logdir.UnusableName))
}

// nameFreed retries the replicas whose directory name was taken, after a partition was deleted.
func (op *opener) nameFreed() {
	if op.nameless.Swap(false) {
		op.deferred.Store(true)
	}
}

// openFailed handles a failure to open a replica, and returns the error for requests to it.
func (op *opener) openFailed(j job, tp logdir.TopicPartition, err error) error {
	op.set.options.Log.Error("failed to open partition", zap.Stringer("partition", tp), zap.String("dir", j.dir.Path()), zap.Error(err))
	if errors.As(err, new(*logdir.UnusableName)) {
		op.nameless.Store(true)
	}
	if vfs.Passing(err) && j.dir.dir.Failure() == nil {
		op.deferred.Store(true)
		return &partition.StorageFull{Dir: j.dir.Path(), Err: err}
	}
	if fault := (*partlog.Fault)(nil); j.dir.dir.Failure() == nil && (damaged(err) || !errors.As(err, &fault)) {
		return &partition.StorageOffline{Dir: j.dir.dir.PartitionPath(tp), Err: err} // only this partition
	}
	op.set.fail(j.dir, err)
	return j.dir.offlineError()
}

func (op *opener) reportProgress() {
	if op.set.options.Progress != nil && !op.done.Load() {
		op.set.options.Progress(Opening{Opened: int(op.opened.Load()), Logs: int(op.logs.Load()), SegmentsScanned: int(op.scanned.Load())})
	}
}

func (op *opener) recovering(r partlog.Recovery) {
	if r.SegmentsLeft > 0 {
		op.scanned.Add(1)
		op.reportProgress()
	}
	if r.Salvaged {
		op.set.options.Log.Error("removed a damaged range from log; its bytes are kept aside, and the records after it stay",
			zap.String("file", r.File), zap.String("kept_in", r.KeptIn))
		return
	}
	if r.KeptIn != "" {
		op.set.options.Log.Error("truncated log at a corrupt or missing batch; the removed records are kept aside",
			zap.String("file", r.File), zap.Int64("truncated_bytes", r.TruncatedBytes),
			zap.Int("segments_dropped", r.SegmentsDropped), zap.String("kept_in", r.KeptIn))
		return
	}
	if r.TruncatedBytes > 0 || r.Repaired != "" || r.SegmentsDropped > 0 {
		op.set.options.Log.Warn("repaired log during recovery", zap.String("dir", r.Dir), zap.Int64("segment", r.SegmentBase), zap.String("file", r.File),
			zap.Int64("truncated_bytes", r.TruncatedBytes), zap.Int("segments_dropped", r.SegmentsDropped), zap.String("repaired", r.Repaired))
		return
	}
	if ce := op.set.options.Log.Check(zap.DebugLevel, "scanning an unflushed segment"); ce != nil {
		ce.Write(zap.String("dir", r.Dir), zap.Int64("segment", r.SegmentBase), zap.Int("segments_left", r.SegmentsLeft))
	}
}

// jitterSeed gives each log its own jitter, the same at every start.
func jitterSeed(id uuid.UUID, index int32) uint64 {
	var seed uint64
	for _, b := range id[8:] {
		seed = seed<<8 | uint64(b)
	}
	return seed ^ uint64(uint32(index))
}
