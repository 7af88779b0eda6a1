package replica

import (
	"slices"

	"go.uber.org/zap"

	"sluice/replication/metadata"
	"sluice/replication/partition"
	"sluice/storage/logdir"
)

// Apply applies a metadata delta: it creates, opens, deletes and reconfigures replicas and sets
// their roles before it returns. Calls must be sequential and in order, and Options.Topic must
// already reflect the delta. A partition's error is logged and affects no other partition.
//
// The first delta must be caught up with the cluster: partitions on disk that its image lacks are
// marked as stray.
func (s *Set) Apply(d *metadata.Delta) {
	s.applying.Lock()
	defer s.applying.Unlock()
	s.image.Store(d.Next)
	s.jumping = d.Jumps()
	defer func() { s.jumping = false }()
	for _, t := range d.TopicsDeleted {
		s.deleteTopic(t)
	}
	if !s.started {
		s.opener.takeCleanShutdowns()
		s.placer.markStrays(d.Next)
	}
	s.checkpointer.forgetDeleted()
	plan := s.plan(d)
	s.placer.logLost(plan.lost)
	s.opener.open(plan)
	s.started = true
	s.publishPlan(plan)
	s.assigner.checkPlan(plan)
	s.recountBrokers(d)
	s.configure(d)
	s.setServing(true)
}

// publishPlan publishes a plan's topics once their replicas are open.
func (s *Set) publishPlan(p *plan) {
	for _, c := range p.changes {
		s.table.put(c.topic)
	}
	var opened []*Replica
	for _, j := range p.jobs {
		if r := j.topic.replicas[j.index]; r != nil { // checkpoints now take their offsets from the replica
			opened = append(opened, r)
			j.dir.forget(r.partition())
		}
	}
	s.configureSyncing(opened) // after a kill, a leader would otherwise begin with an old high watermark
	for _, r := range opened {
		if err := s.checkpointer.lower(r); err != nil {
			s.report(r, "lower checkpoints", err)
		}
	}
	nowMs := s.lagClockMs(s.options.NowMs())
	for _, c := range p.changes {
		for _, i := range c.partitions {
			if r := c.topic.replicas[i]; r != nil {
				r.register(&c.registered.Partitions[i], nowMs)
			}
		}
	}
	s.StartSyncs() // a new leader may have fetched records that no round has covered yet
}

// plan holds the topics after a delta, and the replicas still to open.
type plan struct {
	changes []change
	jobs    []job
	lost    []logdir.TopicPartition // waiting for their log directory or for a leader
}

type change struct {
	topic      *topic
	registered *metadata.Topic
	partitions []int32
}

// job is one replica to be opened or created.
type job struct {
	topic   *topic
	index   int32
	dir     *directory
	retried bool // an earlier attempt was deferred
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
	if known := s.table.find(t.ID); known != nil {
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
			if offline := s.placer.inOffline(tp, t.ID, assigned); offline != nil {
				next.missing[i] = offline
				continue
			}
			if registered.Leader == metadata.NoBroker && s.placer.lost(tp, t.ID, assigned) {
				next.missing[i] = &partition.NotLeader{LeaderID: partition.NoBroker, LeaderEpoch: registered.LeaderEpoch}
				p.lost = append(p.lost, tp)
				continue
			}
			dir := s.placer.directoryFor(tp, t.ID, assigned)
			if dir == nil {
				next.missing[i] = s.placer.noDirectory()
				continue
			}
			dir.planned++
			p.jobs = append(p.jobs, job{topic: next, index: i, dir: dir})
		}
	}
	p.changes = append(p.changes, change{topic: next, registered: t, partitions: changed})
}

// register applies the partition's registration from the metadata.
func (r *Replica) register(p *metadata.Partition, nowMs int64) {
	r.writer.Lock()
	if r.role.Load().gone != nil {
		r.writer.Unlock()
		return
	}
	state, end := r.writer.state, r.log().LogEndOffset()
	registration, suspect := registrationOf(p), r.suspect.Load()
	registration.Gone = brokerIDs(r.set.image.Load().Gone(p))
	if suspect != nil && registration.Leader == r.set.nodeID() {
		registration.Leader = partition.NoBroker // withheld until review decides
	}
	changed := state.Register(registration, end, nowMs)
	if changed == partition.Stale {
		r.writer.Unlock()
		return
	}
	r.noteISRLocked(registration)
	if suspect != nil {
		suspect.registerLocked(p, r.set.options.NodeID, nowMs)
	}
	if changed == partition.Leads {
		r.log().AssignEpochStart(p.LeaderEpoch, end)
		r.takeOverLocked(p)
	}
	r.reportRecoveredLocked(p)
	r.advanceLocked(r.config.Load(), nowMs)
	r.role.Store(&role{
		leader: registration.Leader, leaderEpoch: p.LeaderEpoch, epochStartOffset: state.EpochStartOffset(),
	})
	r.advanceLocked(r.config.Load(), nowMs) // again: a round that has ended meanwhile has seen the old role
	r.writer.Unlock()
	r.review(nowMs)
	r.changed()
}

// recountBrokers corrects the unset minimums when a broker joins or leaves, which need change no partition.
func (s *Set) recountBrokers(d *metadata.Delta) {
	if d.Prev == nil || !slices.ContainsFunc(d.BrokersChanged, func(id metadata.BrokerID) bool {
		_, was := d.Prev.Broker(id)
		_, is := d.Next.Broker(id)
		return was != is
	}) {
		return
	}
	for t := range d.Next.Topics() {
		for i := range t.Partitions {
			if r, err := s.Get(t.Name, int32(i)); err == nil {
				r.writer.Lock()
				r.writer.state.SetGone(brokerIDs(d.Next.Gone(&t.Partitions[i])), partition.Epoch(t.Partitions[i].PartitionEpoch))
				r.advanceLocked(r.config.Load(), s.options.NowMs())
				r.writer.Unlock()
				r.changed()
			}
		}
	}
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

// leave takes the replica out of service; later requests fail with err.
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
	known := s.table.take(t.Name, t.ID)
	if known == nil {
		return
	}
	for i := range known.replicas {
		s.deletePartition(known, int32(i))
	}
	for _, d := range s.dirs {
		if d.syncer != nil {
			d.syncer.Unmark(t.ID)
		}
	}
}

// deletePartition deletes this broker's replica of a partition, if any.
func (s *Set) deletePartition(t *topic, index int32) {
	s.opener.nameFreed()
	if r := t.replicas[index]; r != nil {
		s.deleteReplica(r)
		return
	}
	// A log that failed to open still has a directory.
	tp := logdir.TopicPartition{Topic: t.name, Partition: index}
	for _, d := range s.dirs {
		if d.offlineError() != nil {
			continue
		}
		if d.forget(tp) {
			s.checkpointer.stale = true
		}
		s.retire(d, tp)
	}
}

// deleteReplica takes a replica out of service and schedules its directory for removal.
func (s *Set) deleteReplica(r *Replica) {
	offline := r.Gone()
	r.leave(&partition.Unknown{Topic: r.topic, Partition: r.index})
	if offline != nil {
		return
	}
	s.mover.abandonLocked(r)
	r.directory().planned--
	s.cleaner.Wait(cleanerLog{r})
	s.checkpointer.stale = s.checkpointer.stale || s.checkpointer.remembered(r)
	r.log().Discard()
	s.retire(r.directory(), r.partition())
}

// retire deletes the directory of a replica that the metadata has dropped. Unless this broker has seen the
// record that did so, it keeps the directory as a stray, as a start would.
func (s *Set) retire(d *directory, tp logdir.TopicPartition) {
	var path string
	var err error
	if s.jumping {
		path, err = d.dir.MarkStray(tp)
	} else {
		err = d.dir.DeletePartition(tp, s.options.NowMs())
	}
	if err != nil {
		s.fail(d, err)
	}
	if path != "" {
		s.options.Log.Warn("partition is not assigned to this broker in the leader's snapshot; marked as stray", zap.Stringer("partition", tp), zap.String("path", path))
	}
}

// configure hands changed configs to the logs.
func (s *Set) configure(d *metadata.Delta) {
	var topics []*topic
	for _, resource := range d.ConfigsChanged {
		switch resource.Type {
		case metadata.TopicResource, metadata.GroupResource: // a queue changes the retention of the topic of its name
			s.table.RLock()
			t := s.table.topics[resource.Name]
			s.table.RUnlock()
			if t != nil {
				topics = append(topics, t)
			}
		case metadata.BrokerResource:
			s.Reconfigure()
			return
		}
	}
	s.configureTopics(topics)
}

// Reconfigure reloads the broker settings and those of every topic, which inherit from them.
func (s *Set) Reconfigure() {
	s.readSettings()
	s.table.RLock()
	topics := make([]*topic, 0, len(s.table.ids))
	for _, t := range s.table.ids {
		topics = append(topics, t)
	}
	s.table.RUnlock()
	s.configureTopics(topics)
}

func (s *Set) configureTopics(topics []*topic) {
	var replicas []*Replica
	for _, t := range topics {
		config := s.options.Topic(t.name)
		for _, r := range t.replicas {
			if r == nil || r.Gone() != nil {
				continue
			}
			r.config.Store(config)
			r.log().SetConfig(&config.Log)
			if m := r.move.Load(); m != nil {
				m.log.SetConfig(&config.Log)
			}
			r.createBoundsFile()
			replicas = append(replicas, r)
		}
	}
	s.configureSyncing(replicas)
	for _, r := range replicas {
		r.advance(r.config.Load(), s.options.NowMs()) // min.insync.replicas or a sync may have held the high watermark back
		r.changed()
	}
}
