package replica

import (
	"sync"
	"sync/atomic"

	"go.uber.org/zap"

	"sluice/internal/clock"
	"sluice/internal/rate"
	"sluice/internal/wake"
	"sluice/protocol/uuid"
	"sluice/replication/commitkey"
	"sluice/replication/internal/cleaner"
	"sluice/replication/internal/scrub"
	"sluice/replication/lastrun"
	"sluice/replication/metadata"
	"sluice/replication/partition"
)

// Set holds this broker's replicas.
type Set struct {
	yielding  atomic.Bool // as SetYielding has said
	resigning atomic.Bool // likewise

	options  Options
	dirs     []*directory
	lastRun  lastrun.Run
	image    atomic.Pointer[metadata.Image]
	serials  atomic.Uint64
	activity activity
	read     unannounced // see AnnounceReads
	// lagTimeMaxMs caches replica.lag.time.max.ms for the append path.
	lagTimeMaxMs atomic.Int64

	applying sync.Mutex // serializes changes to the set of replicas
	// jumping is true while Apply applies a delta that may not follow from the last; guarded by applying.
	jumping bool
	started bool // the first delta has been applied; guarded by applying

	// Each part does one job. They share the replicas and their locks.
	table        topicTable
	placer       placer
	opener       opener
	checkpointer checkpointer
	janitor      janitor
	isr          isrUpdater
	assigner     assigner
	mover        mover
	cleaner      *cleaner.Cleaner
	scrubber     *scrub.Scrubber // nil without AttachScrubber
	remote       Remote          // nil without AttachRemote
	suspects     suspectList
	// committedTruncations counts truncations below the high watermark.
	committedTruncations atomic.Int64
	// LeaderThrottle limits the bytes sent for throttled replicas, FollowerThrottle those fetched.
	LeaderThrottle, FollowerThrottle rate.Throttle
}

// NewSet makes a set without replicas. Apply with the first delta opens those on disk.
func NewSet(o Options) *Set {
	inline := o.InOrder || o.Background != nil || o.Rounds != nil
	if o.Background == nil {
		o.Background = func(work func()) { go work() }
	}
	if o.Rounds == nil {
		o.Rounds = o.Background
	}
	if o.ChangedTogether == nil {
		o.ChangedTogether = func(serials []uint64) {
			for _, serial := range serials {
				o.Changed(serial)
			}
		}
	}
	o.Clock = clock.OrSystem(o.Clock)
	s := &Set{options: o, lastRun: lastrun.Of(o.Dirs)}
	s.isr.wake = wake.NewSignal()
	s.mover.wake = wake.NewSignal()
	s.assigner.wake = wake.NewSignal()
	s.placer.set, s.opener.set, s.checkpointer.set, s.janitor.set = s, s, s, s
	s.isr.set, s.assigner.set, s.mover.set, s.suspects.set = s, s, s, s
	s.cleaner = newCleaner(s)
	s.readSettings()
	for _, dir := range o.Dirs {
		d := newDirectory(dir)
		s.openSyncer(d, inline)
		s.dirs = append(s.dirs, d)
	}
	s.table.topics = make(map[string]*topic)
	s.table.ids = make(map[uuid.UUID]*topic)
	return s
}

// spawn runs part on a new goroutine, or inline if Options.InOrder is set.
func (s *Set) spawn(wait *sync.WaitGroup, part func()) {
	if s.options.InOrder {
		part()
		return
	}
	wait.Go(part)
}

// readSettings caches the settings that hot paths use.
func (s *Set) readSettings() {
	b := s.options.Broker()
	s.lagTimeMaxMs.Store(b.ReplicaLagTimeMaxMs)
	s.LeaderThrottle.Set(b.LeaderThrottledRate, b.ThrottleWindows, b.ThrottleWindowMs)
	s.FollowerThrottle.Set(b.FollowerThrottledRate, b.ThrottleWindows, b.ThrottleWindowMs)
	s.mover.throttle.Set(b.MoveRate, b.MoveWindows, b.MoveWindowMs)
}

func (s *Set) nodeID() partition.BrokerID { return partition.BrokerID(s.options.NodeID) }

// Get returns a partition's replica. The error is a *partition.Unknown if the partition does not
// exist, a *partition.NotLeader if this broker has no replica of it, or a
// *partition.StorageOffline.
func (s *Set) Get(name string, index int32) (*Replica, error) {
	s.table.RLock()
	t := s.table.topics[name]
	s.table.RUnlock()
	if t == nil {
		return nil, &partition.Unknown{Topic: name, Partition: index}
	}
	return t.replica(index)
}

// GetByID is Get for a topic id.
func (s *Set) GetByID(id uuid.UUID, index int32) (*Replica, error) {
	s.table.RLock()
	t := s.table.ids[id]
	s.table.RUnlock()
	if t == nil {
		return nil, &partition.Unknown{Topic: id.String(), Partition: index}
	}
	return t.replica(index)
}

// alive reports whether a broker is registered and not fenced.
func (s *Set) alive(id partition.BrokerID) bool {
	image := s.image.Load()
	if image == nil {
		return false
	}
	broker, ok := image.Broker(metadata.BrokerID(id))
	return ok && !broker.Fenced
}

// fail takes a log directory, and every replica in it, offline.
func (s *Set) fail(d *directory, err error) {
	if !d.goOffline(err) {
		return
	}
	online := 0
	for _, other := range s.dirs {
		if other.offlineError() == nil {
			online++
		}
	}
	s.options.Log.Error("log directory failed; taking its partitions offline",
		zap.String("dir", d.Path()), zap.Error(err), zap.Int("directories_left", online))
	for _, r := range s.table.replicas() {
		if r.directory() == d {
			r.leave(d.offlineError())
		}
	}
	s.options.Changed(commitkey.Synced) // a round may hang on the failed disk
	s.assigner.wake.Notify()            // the metadata may name another directory for one of them
	if s.options.Failed != nil {
		s.options.Failed(d.Path(), err, online)
	}
	// Close the files, so that the volume can be unmounted. This comes last because it waits for
	// any flush that is still running on the failed disk.
	for _, r := range s.table.replicas() {
		if current := r.current.Load(); current.dir == d {
			current.log.Discard()
		}
	}
	_ = d.closeSyncer() // it has the same failure
}

// LogDirs describes the log directories and their replicas, in configuration order.
func (s *Set) LogDirs() []partition.LogDir {
	all := s.table.replicas()
	described := make([]partition.LogDir, 0, len(s.dirs))
	for _, d := range s.dirs {
		l := partition.LogDir{Path: d.Path(), TotalBytes: -1, UsableBytes: -1, Cordoned: s.cordoned(d)}
		l.Err = d.offlineError()
		if l.Err != nil {
			described = append(described, l)
			continue
		}
		l.TotalBytes, l.UsableBytes, l.Err = d.dir.Usage()
		if l.Err != nil {
			s.fail(d, l.Err)
			described = append(described, l)
			continue
		}
		for _, r := range all {
			if r.directory() == d && r.Gone() == nil {
				l.Replicas = append(l.Replicas, partition.LogDirReplica{
					Topic: r.topic, Partition: r.index, SizeBytes: r.SizeBytes(), OffsetLag: max(0, r.HighWatermark()-r.LogEndOffset()),
				})
			}
			if m := r.move.Load(); m != nil && m.dir == d && r.Gone() == nil {
				l.Replicas = append(l.Replicas, partition.LogDirReplica{
					Topic: r.topic, Partition: r.index, SizeBytes: m.log.SizeBytes(), OffsetLag: r.LogEndOffset() - m.log.LogEndOffset(), IsFuture: true,
				})
			}
		}
		described = append(described, l)
	}
	return described
}
