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
	"sluice/replication/metadata"
	"sluice/replication/partition"
	"sluice/storage/logdir"
	"sluice/storage/partlog"
	"sluice/storage/vfs"
)

// Apply makes the set follow a metadata delta: replicas are created, opened, deleted, made leader or follower, or configured anew. When it
// returns, what the delta asks of this broker is in force. Calls must not overlap and must be in order; Options.Topic must already answer
// by what the delta brings. Trouble with one partition is logged and is that partition's alone.
//
// The first delta must bring an image that has caught up with the cluster: what is on the disk and not in it is set aside as stray.
func (s *Set) Apply(d *metadata.Delta) {
	s.applying.Lock()
	defer s.applying.Unlock()
	s.image.Store(d.Next)
	for _, t := range d.TopicsDeleted {
		s.deleteTopic(t)
	}
	if !s.started {
		s.takeCleanShutdowns()
		s.setStraysAside(d.Next)
	}
	s.forgetDeleted()
	plan := s.plan(d)
	s.tellLost(plan.lost)
	s.open(plan)
	s.started = true
	s.enact(plan)
	s.checkAssignments(plan)
	s.configure(d)
}

// enact puts the topics of a plan, whose replicas have been opened, into force.
func (s *Set) enact(p *plan) {
	nowMs := s.options.NowMs()
	for _, c := range p.changes {
		s.put(c.topic)
	}
	for _, j := range p.jobs {
		if r := j.topic.replicas[j.index]; r != nil { // from here on the checkpoints ask the replica
			j.dir.forget(r.partition())
			if err := s.lowerCheckpoints(r); err != nil {
				s.report(r, "lower checkpoints", err)
			}
		}
	}
	for _, c := range p.changes {
		for _, i := range c.partitions {
			if r := c.topic.replicas[i]; r != nil {
				r.register(&c.registered.Partitions[i], nowMs)
			}
		}
	}
}

// plan is what a delta asks for: topics as they are to be, with the replicas that have yet to be opened.
type plan struct {
	changes []change
	jobs    []job
	lost    []logdir.TopicPartition // that wait for their log directory, or for a leader to follow
}

type change struct {
	topic      *topic
	registered *metadata.Topic
	partitions []int32
}

// job is one replica to be opened or created.
type job struct {
	topic *topic
	index int32
	dir   *directory
}

func (s *Set) plan(d *metadata.Delta) *plan {
	p := &plan{}
	for _, t := range d.TopicsCreated {
		all := make([]int32, len(t.Partitions))
		for i := range all {
			all[i] = int32(i)
		}
		s.planTopic(p, t, all)
	}
	for _, c := range d.TopicsChanged {
		s.planTopic(p, c.Topic, c.Partitions)
	}
	return p
}

func (s *Set) planTopic(p *plan, t *metadata.Topic, changed []int32) {
	next := &topic{name: t.Name, id: t.ID, replicas: make([]*Replica, len(t.Partitions)), missing: make([]error, len(t.Partitions))}
	if known := s.find(t.ID); known != nil {
		copy(next.replicas, known.replicas)
		copy(next.missing, known.missing)
	}
	for _, i := range changed {
		registered := &t.Partitions[i]
		at := slices.Index(registered.Replicas, s.options.NodeID)
		switch {
		case at < 0:
			s.deletePartition(next, i) // moved away by a reassignment
			next.replicas[i] = nil
			next.missing[i] = &partition.NotLeader{LeaderID: partition.BrokerID(registered.Leader), LeaderEpoch: registered.LeaderEpoch}
		case next.replicas[i] == nil:
			tp := logdir.TopicPartition{Topic: t.Name, Partition: i}
			assigned := metadata.DirectoryUnassigned
			if at < len(registered.Directories) {
				assigned = registered.Directories[at]
			}
			if offline := s.inOffline(tp, t.ID, assigned); offline != nil {
				next.missing[i] = offline
				continue
			}
			if registered.Leader == metadata.NoBroker && s.lost(tp, t.ID, assigned) {
				next.missing[i] = &partition.NotLeader{LeaderID: partition.NoBroker, LeaderEpoch: registered.LeaderEpoch}
				p.lost = append(p.lost, tp)
				continue
			}
			dir := s.directoryFor(tp, t.ID, assigned)
			if dir == nil {
				next.missing[i] = s.noDirectory()
				continue
			}
			dir.planned++
			p.jobs = append(p.jobs, job{topic: next, index: i, dir: dir})
		}
	}
	p.changes = append(p.changes, change{topic: next, registered: t, partitions: changed})
}

// directoryFor finds where a replica is, or is to be: in the directory that already has it, in the one that was asked for, in the assigned
// one, or else in the emptiest. It returns nil when no directory is left.
func (s *Set) directoryFor(tp logdir.TopicPartition, id, assigned uuid.UUID) *directory {
	if d := s.holder(tp, id, assigned); d != nil {
		return d
	}
	if d := s.takePreferred(tp); d != nil && d.offlineError() == nil {
		return d
	}
	for _, d := range s.dirs {
		if d.dir.ID() == assigned && d.offlineError() == nil {
			return d
		}
	}
	return s.emptiest()
}

// emptiest is the directory with the fewest replicas, of those that work, and that are not cordoned if there are any. Nil: none works.
func (s *Set) emptiest() *directory {
	var found *directory
	foundCordoned := false
	for _, d := range s.dirs {
		if d.offlineError() != nil {
			continue
		}
		cordoned := s.cordoned(d)
		if found == nil || foundCordoned && !cordoned || foundCordoned == cordoned && d.planned < found.planned {
			found, foundCordoned = d, cordoned
		}
	}
	return found
}

// inOffline is the error of a replica whose log is in a directory that is offline, as far as one can know: the metadata names one that does not
// work, and the ids of those that could not be opened are not known. A new log elsewhere would count as the replica, and lead without its records;
// and what another directory has under the partition's name is older. One that is known to be lost does not lead, and is begun anew to follow.
func (s *Set) inOffline(tp logdir.TopicPartition, id, assigned uuid.UUID) error {
	if held := s.held(tp, id); assigned == metadata.DirectoryUnassigned || assigned == metadata.DirectoryMigrating && held || assigned == metadata.DirectoryLost && !held {
		return nil
	}
	var offline error
	for _, d := range s.dirs {
		err := d.offlineError()
		if d.dir.ID() == assigned {
			return err
		}
		if offline == nil {
			offline = err
		}
	}
	return offline
}

// lost reports whether the log of a partition is gone with its directory: the metadata names one that this broker does not have, and no other has the
// log. With a leader elsewhere it is begun anew and follows. With none it is not: empty as it is, it would count as the replica and lead, and when
// the directory is back, what is in there would be the older copy.
func (s *Set) lost(tp logdir.TopicPartition, id, assigned uuid.UUID) bool {
	return assigned != metadata.DirectoryUnassigned && assigned != metadata.DirectoryMigrating && !s.held(tp, id) &&
		!slices.ContainsFunc(s.dirs, func(d *directory) bool { return d.dir.ID() == assigned })
}

// tellLost logs which partitions wait, and what can be done.
func (s *Set) tellLost(lost []logdir.TopicPartition) {
	if len(lost) > 0 {
		s.options.Log.Warn("partitions have no leader, and were in a log directory that this broker does not have any more: they are there again when it is back (is its volume mounted?); `sluice cluster elect TOPIC --unclean` gives up what was in it",
			zap.Int("partitions", len(lost)), zap.Stringer("first", lost[0]))
	}
}

// held reports whether any directory had the partition's log when it was opened.
func (s *Set) held(tp logdir.TopicPartition, id uuid.UUID) bool {
	return slices.ContainsFunc(s.dirs, func(d *directory) bool { return d.holds(tp, id) })
}

// noDirectory is the error of a replica that no directory is left for.
func (s *Set) noDirectory() error {
	for _, d := range s.dirs {
		if err := d.offlineError(); err != nil {
			return err
		}
	}
	return &partition.StorageOffline{}
}

// open does the plan's jobs: in each directory several at a time, so that a slow one does not hold up the others.
func (s *Set) open(p *plan) {
	queues := map[*directory][]job{}
	for _, j := range p.jobs {
		queues[j.dir] = append(queues[j.dir], j)
	}
	s.opening.logs.Store(int64(len(p.jobs)))
	var wait sync.WaitGroup
	for _, d := range s.dirs {
		queue := queues[d]
		var next atomic.Int64
		for range min(len(queue), max(1, s.options.Broker().RecoveryThreads)) {
			s.several(&wait, func() {
				for i := int(next.Add(1)) - 1; i < len(queue); i = int(next.Add(1)) - 1 {
					j := queue[i]
					j.topic.replicas[j.index], j.topic.missing[j.index] = s.openReplica(j)
					s.opening.opened.Add(1)
					s.tellProgress()
				}
			})
		}
	}
	wait.Wait()
	s.opening.done.Store(true)
	for _, j := range p.jobs {
		if j.topic.replicas[j.index] == nil {
			j.dir.planned--
		}
	}
}

func (s *Set) openReplica(j job) (*Replica, error) {
	tp := logdir.TopicPartition{Topic: j.topic.name, Partition: j.index}
	config := s.options.Topic(j.topic.name)
	found, held := unknown, j.dir.holds(tp, j.topic.id)
	if held {
		found = j.dir.found(tp)
		found.clean = found.clean && !s.started // who tried to open it before may have left it half repaired
	}
	if (s.started || !held) && s.full(j.dir) { // what is there is read at the start all the same
		s.unopened.Store(true)
		s.tellFull(j.dir, syscall.ENOSPC)
		return nil, &partition.StorageFull{Dir: j.dir.Path(), Err: syscall.ENOSPC}
	}
	check := j.dir.beginAudit(s.options.FS, tp, held, config)
	log, err := s.openLog(j.dir, j.topic.name, j.topic.id, j.index, config, found)
	if err != nil {
		return nil, s.openFailed(j, tp, err)
	}
	r := &Replica{set: s, serial: s.serials.Add(1), topic: j.topic.name, topicID: j.topic.id, index: j.index}
	r.current.Store(&stored{log: log, dir: j.dir})
	r.cleanedTo.Store(min(found.cleanedTo, log.LogEndOffset())) // a crash may have come between a truncation and its checkpoints
	r.config.Store(config)
	r.writer.state = partition.NewState(s.nodeID(), found.highWatermark, log.LogStartOffset(), log.LogEndOffset())
	r.highWatermark.Store(r.writer.state.HighWatermark())
	r.role.Store(&role{leader: partition.NoBroker, leaderEpoch: record.NoLeaderEpoch, epochStartOffset: record.NoOffset})
	if s.started && !held {
		return r, nil
	}
	lacks, err := check.afterOpen(log, r.electable())
	if err == nil {
		err = r.distrust(lacks)
	}
	if err != nil {
		log.Discard()
		return nil, s.openFailed(j, tp, err)
	}
	s.resumeMove(r)
	return r, nil
}

func (s *Set) openLog(d *directory, name string, id uuid.UUID, index int32, config *TopicConfig, found checkpoints) (*partlog.Log, error) {
	path, err := d.dir.CreatePartition(logdir.TopicPartition{Topic: name, Partition: index}, id)
	if err != nil {
		return nil, err
	}
	o := s.logOptions(path, id, index, config, found)
	o.KeepDir = func() string {
		return d.dir.TruncatedPath(logdir.TopicPartition{Topic: name, Partition: index}, o.NowMs)
	}
	return partlog.Open(o)
}

// openLogAt opens the log in a folder.
func (s *Set) openLogAt(path string, id uuid.UUID, index int32, config *TopicConfig, found checkpoints) (*partlog.Log, error) {
	return partlog.Open(s.logOptions(path, id, index, config, found))
}

func (s *Set) logOptions(path string, id uuid.UUID, index int32, config *TopicConfig, found checkpoints) partlog.Options {
	return partlog.Options{
		FS: s.options.FS, Dir: path, Config: &config.Log,
		LogStartOffset: found.logStartOffset, RecoveryPoint: found.recoveryPoint, CleanedTo: max(found.cleanedTo, 0), CleanShutdown: found.clean,
		ProducerIDExpirationMs: s.options.Broker().ProducerIDExpirationMs,
		NowMs:                  s.options.NowMs(),
		JitterSeed:             jitterSeed(id, index),
		Progress:               s.recovering,
		Background:             s.options.Background,
	}
}

// openMissing opens or creates the replicas for which there was no space before.
func (s *Set) openMissing() {
	if !s.unopened.Load() {
		return
	}
	if opened := s.retryOpening(); len(opened) > 0 && s.options.Opened != nil {
		s.options.Opened(opened)
	}
}

func (s *Set) retryOpening() (opened []metadata.TopicChange) {
	s.applying.Lock()
	defer s.applying.Unlock()
	s.unopened.Store(false)
	s.forgetDeleted()
	image, p := s.image.Load(), &plan{}
	for t := range image.Topics() {
		known := s.find(t.ID)
		if known == nil {
			continue
		}
		var missing []int32
		for i, err := range known.missing {
			if full := (*partition.StorageFull)(nil); known.replicas[i] == nil && errors.As(err, &full) {
				missing = append(missing, int32(i))
			}
		}
		if missing != nil {
			s.planTopic(p, t, missing)
		}
	}
	s.open(p)
	s.enact(p)
	s.checkAssignments(p)
	for _, c := range p.changes {
		there := slices.DeleteFunc(c.partitions, func(i int32) bool { return c.topic.replicas[i] == nil })
		if len(there) > 0 {
			opened = append(opened, metadata.TopicChange{Topic: c.registered, Partitions: there})
		}
	}
	return opened
}

// openFailed logs why a replica could not be opened and returns what to tell those who ask for it.
func (s *Set) openFailed(j job, tp logdir.TopicPartition, err error) error {
	s.options.Log.Error("a partition could not be opened", zap.Stringer("partition", tp), zap.String("dir", j.dir.Path()), zap.Error(err))
	if vfs.Passing(err) && j.dir.dir.Failure() == nil {
		s.unopened.Store(true)
		return &partition.StorageFull{Dir: j.dir.Path(), Err: err}
	}
	if fault := (*partlog.Fault)(nil); j.dir.dir.Failure() == nil && (damaged(err) || !errors.As(err, &fault)) {
		return &partition.StorageOffline{Dir: j.dir.dir.PartitionPath(tp), Err: err} // it alone
	}
	s.fail(j.dir, err)
	return j.dir.offlineError()
}

func (s *Set) tellProgress() {
	if s.options.Progress != nil && !s.opening.done.Load() {
		s.options.Progress(Opening{Opened: int(s.opening.opened.Load()), Logs: int(s.opening.logs.Load()), SegmentsScanned: int(s.opening.scanned.Load())})
	}
}

func (s *Set) recovering(r partlog.Recovery) {
	if r.SegmentsLeft > 0 {
		s.opening.scanned.Add(1)
		s.tellProgress()
	}
	if r.KeptIn != "" {
		s.options.Log.Error("truncated log at a corrupt or missing batch; the removed records are kept aside",
			zap.String("file", r.File), zap.Int64("truncated_bytes", r.TruncatedBytes),
			zap.Int("segments_dropped", r.SegmentsDropped), zap.String("kept_in", r.KeptIn))
		return
	}
	if r.TruncatedBytes > 0 || r.Repaired != "" || r.SegmentsDropped > 0 {
		s.options.Log.Warn("a log was repaired when it was opened", zap.String("dir", r.Dir), zap.Int64("segment", r.SegmentBase), zap.String("file", r.File),
			zap.Int64("truncated_bytes", r.TruncatedBytes), zap.Int("segments_dropped", r.SegmentsDropped), zap.String("repaired", r.Repaired))
		return
	}
	if ce := s.options.Log.Check(zap.DebugLevel, "scanning an unflushed segment"); ce != nil {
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

// flushWhatCounts brings what is in the log to the disk where only that counts. Nobody may ever append again, and have it flushed by that.
func (r *Replica) flushWhatCounts() {
	if !flushesFirst(r.config.Load()) {
		return
	}
	if err := r.flushTo(r.LogEndOffset()); err != nil {
		r.set.report(r, "flush", err)
	}
}

// register takes what the metadata says about the partition.
func (r *Replica) register(p *metadata.Partition, nowMs int64) {
	r.flushWhatCounts() // a crash has left some of it
	r.writer.Lock()
	if r.role.Load().gone != nil {
		r.writer.Unlock()
		return
	}
	state, end := r.writer.state, r.log().LogEndOffset()
	registration, suspect := registrationOf(p), r.suspect.Load()
	if suspect != nil && registration.Leader == r.set.nodeID() {
		registration.Leader = partition.NoBroker // withheld until review decides
	}
	changed := state.Register(registration, end, nowMs)
	if changed == partition.Stale {
		r.writer.Unlock()
		return
	}
	if suspect != nil {
		suspect.register(p, r.set.options.NodeID, nowMs)
	}
	if changed == partition.Leads {
		r.log().AssignEpochStart(p.LeaderEpoch, end)
	}
	r.advanceLocked(r.config.Load(), nowMs)
	r.role.Store(&role{
		leader: registration.Leader, leaderEpoch: p.LeaderEpoch, epochStartOffset: state.EpochStartOffset(),
	})
	r.writer.Unlock()
	r.review(nowMs)
	r.changed()
}

func registrationOf(p *metadata.Partition) partition.Registration {
	return partition.Registration{
		Replicas: brokerIDs(p.Replicas), ISR: brokerIDs(p.ISR), Adding: brokerIDs(p.Adding), Removing: brokerIDs(p.Removing),
		Leader: partition.BrokerID(p.Leader), LeaderEpoch: p.LeaderEpoch, Epoch: partition.Epoch(p.PartitionEpoch),
	}
}

func brokerIDs(ids []metadata.BrokerID) []partition.BrokerID {
	if len(ids) == 0 {
		return nil
	}
	converted := make([]partition.BrokerID, len(ids))
	for i, id := range ids {
		converted[i] = partition.BrokerID(id)
	}
	return converted
}

// leave ends the use of the replica: from here on everybody gets err.
func (r *Replica) leave(err error) {
	r.writer.Lock()
	now := *r.role.Load()
	if now.gone == nil {
		now.gone = err
		r.role.Store(&now)
	}
	r.writer.Unlock()
	r.changed()
}

func (s *Set) deleteTopic(t *metadata.Topic) {
	known := s.take(t.Name, t.ID)
	if known == nil {
		return
	}
	for i := range known.replicas {
		s.deletePartition(known, int32(i))
	}
}

// deletePartition ends the use of what this broker has of a partition, if it has anything.
func (s *Set) deletePartition(t *topic, index int32) {
	if r := t.replicas[index]; r != nil {
		s.deleteReplica(r)
		return
	}
	// A log that could not be opened has a folder all the same.
	tp := logdir.TopicPartition{Topic: t.name, Partition: index}
	for _, d := range s.dirs {
		if d.offlineError() != nil {
			continue
		}
		s.stale = d.forget(tp) || s.stale
		if err := d.dir.DeletePartition(tp, s.options.NowMs()); err != nil {
			s.fail(d, err)
		}
	}
}

// deleteReplica ends the use of a replica and gives its folder up; the files are removed some time later.
func (s *Set) deleteReplica(r *Replica) {
	offline := r.Gone()
	r.leave(&partition.Unknown{Topic: r.topic, Partition: r.index})
	if offline != nil {
		return
	}
	s.abandonMove(r)
	r.directory().planned--
	s.cleaner.wait(r)
	s.stale = s.stale || s.remembered(r)
	r.log().Discard()
	if err := r.directory().dir.DeletePartition(logdir.TopicPartition{Topic: r.topic, Partition: r.index}, s.options.NowMs()); err != nil {
		s.fail(r.directory(), err)
	}
}

// configure hands changed configs to the logs.
func (s *Set) configure(d *metadata.Delta) {
	for _, resource := range d.ConfigsChanged {
		switch resource.Type {
		case metadata.TopicResource:
			s.table.RLock()
			t := s.table.topics[resource.Name]
			s.table.RUnlock()
			if t != nil {
				s.configureTopic(t)
			}
		case metadata.BrokerResource:
			s.Reconfigure()
			return
		}
	}
}

// Reconfigure asks for the settings again, those of every topic too: the broker's own, which are the topics' defaults, have changed.
func (s *Set) Reconfigure() {
	s.readSettings()
	s.table.RLock()
	topics := make([]*topic, 0, len(s.table.ids))
	for _, t := range s.table.ids {
		topics = append(topics, t)
	}
	s.table.RUnlock()
	for _, t := range topics {
		s.configureTopic(t)
	}
}

func (s *Set) configureTopic(t *topic) {
	config := s.options.Topic(t.name)
	for _, r := range t.replicas {
		if r != nil && r.Gone() == nil {
			r.config.Store(config)
			r.log().SetConfig(&config.Log)
			if m := r.move.Load(); m != nil {
				m.log.SetConfig(&config.Log)
			}
			r.flushWhatCounts()
			r.advance(config, s.options.NowMs()) // min.insync.replicas may have held the high watermark back
			r.changed()
		}
	}
}
