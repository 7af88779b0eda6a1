package replica

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/internal/clock"
	"sluice/internal/memory"
	"sluice/protocol/ext/losswire"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
	"sluice/storage/compact"
	"sluice/storage/logdir"
	"sluice/storage/partlog"
	"sluice/storage/vfs"
)

// BrokerConfig holds the settings for all replicas, each with the meaning of its Kafka key.
type BrokerConfig struct {
	RecoveryThreads                      int   // num.recovery.threads.per.data.dir
	FlushSchedulerIntervalMs             int64 // log.flush.scheduler.interval.ms
	FlushOffsetCheckpointIntervalMs      int64 // log.flush.offset.checkpoint.interval.ms
	FlushStartOffsetCheckpointIntervalMs int64 // log.flush.start.offset.checkpoint.interval.ms
	RetentionCheckIntervalMs             int64 // log.retention.check.interval.ms
	FileDeleteDelayMs                    int64 // log.segment.delete.delay.ms
	InitialTaskDelayMs                   int64 // log.initial.task.delay.ms
	HighWatermarkCheckpointIntervalMs    int64 // replica.high.watermark.checkpoint.interval.ms
	ProducerIDExpirationMs               int64 // producer.id.expiration.ms
	ProducerIDExpirationCheckIntervalMs  int64 // producer.id.expiration.check.interval.ms
	ReplicaLagTimeMaxMs                  int64 // replica.lag.time.max.ms
	LeaderThrottledRate                  int64 // leader.replication.throttled.rate, bytes a second
	FollowerThrottledRate                int64 // follower.replication.throttled.rate, bytes a second
	ThrottleWindows                      int   // replication.quota.window.num
	ThrottleWindowMs                     int64 // replication.quota.window.size.seconds
	Cleaner                              CleanerConfig
	MoveThreads                          int      // num.replica.alter.log.dirs.threads; 0: one a directory
	MoveRate                             int64    // replica.alter.log.dirs.io.max.bytes.per.second
	MoveWindows                          int      // alter.log.dirs.replication.quota.window.num
	MoveWindowMs                         int64    // alter.log.dirs.replication.quota.window.size.seconds
	MoveBytes                            int      // replica.fetch.max.bytes: copied at a time
	CordonedDirs                         []string // cordoned.log.dirs, paths of Options.Dirs
	TruncatedRetentionMs                 int64    // sluice.truncated.retention.ms; negative: no limit
}

// TopicConfig holds the topic settings that replicas use. It is immutable once passed to a Set.
type TopicConfig struct {
	Log               partlog.Config
	MinInSyncReplicas int // min.insync.replicas, or isr.Unset
	Compaction        compact.Policy
	Remote            RemoteConfig // applies if Log.Tiered is set
	// ThrottledLeaders are the replicas that send at a limited rate to followers outside the ISR.
	// ThrottledFollowers are those that fetch at a limited rate.
	ThrottledLeaders, ThrottledFollowers Throttled
	// Unsynced gives Kafka's acknowledgements: none waits for the disk, and acks=1 for no follower.
	Unsynced bool
	// UncleanElection is unclean.leader.election.enable: the operator prefers a leader to the records.
	UncleanElection bool
	// Mirrored reserves the log for AppendCopied.
	Mirrored bool
}

// Options are a Set's dependencies.
type Options struct {
	NodeID metadata.BrokerID
	FS     vfs.FS
	Dirs   []*logdir.Dir // open and locked; the Set closes them
	Log    *zap.Logger
	NowMs  func() int64
	// Memory is the accountant of the node's memory. May be nil.
	Memory *memory.Accountant
	// Clock times retention, flushing, checkpoints and compaction. Nil means the system clock.
	Clock clock.Clock
	// MonotonicMs measures follower lag, so that a jump of NowMs shrinks no ISR. It starts near the
	// Unix time in milliseconds. Nil means NowMs.
	MonotonicMs func() int64
	// BrokerEpoch returns the epoch of this broker's registration. May be nil.
	BrokerEpoch func() metadata.BrokerEpoch
	// Controller receives ISR changes. May be nil on a standalone broker.
	Controller Controller
	// AssignDirectories sends an AssignReplicasToDirs request, retrying until the active controller
	// responds or ctx ends. May be nil.
	AssignDirectories func(ctx context.Context, request *kmsg.AssignReplicasToDirsRequest) (*kmsg.AssignReplicasToDirsResponse, error)
	// Broker and Topic return the effective settings. The set calls them again after a config
	// change.
	Broker func() *BrokerConfig
	Topic  func(topic string) *TopicConfig
	// NeededFrom returns the offset below which no queue needs a record of a partition. Nil means no queues.
	NeededFrom func(topic string, id topicpartition.Key) int64
	// Changed is called inline when the log end offset, high watermark, log start offset or leader
	// of the replica with that Serial changes, or the replica is gone. A change that can settle a
	// waiting write causes a second call, with commitkey.Of that serial. It must not block.
	Changed func(serial uint64)
	// ChangedTogether is Changed for several replicas, all of which a waiting fetch then sees. Nil
	// calls Changed for each.
	ChangedTogether func(serials []uint64)
	// Progress is called concurrently at start-up for each log opened and each segment scanned. May
	// be nil.
	Progress func(Opening)
	// Background runs work that must not block an append. Nil starts a goroutine.
	Background func(work func())
	// Rounds is Background for the rounds of syncs. Nil means Background. With either set, no rounds overlap.
	Rounds func(work func())
	// InMemory means that FS does not outlast the process, so that nothing is synced.
	InMemory bool
	// Opened receives replicas that became usable after Apply returned: those created once there was
	// free space, and elected ones that first compared logs with their peers. It may wait for an
	// Apply. May be nil.
	Opened func(opened []metadata.TopicChange)
	// Failed is called when a log directory goes offline, with the number still online. It must not
	// block. May be nil.
	Failed func(dir string, err error, online int)
	// Internal reports whether a topic is a coordinator's. Its logs are created even on a full disk,
	// in case FS has held back space for them. May be nil.
	Internal func(topic string) bool
	// BeforeLoss has a function for each topic whose loss needs a precaution. A replica that is known to lack
	// records calls it until it returns true, and only then leads. It must not block. May be nil.
	BeforeLoss map[string]func() (ready bool)
	// AfterLoss is called when a partition continues with a log that may lack acknowledged records, before
	// that log is read or written. It must not block or use the replica. May be nil.
	AfterLoss func(topic string, id uuid.UUID, t losswire.Takeover)
	// DeletedTopics is called by the first Apply, and returns IDs of topics that are known to be deleted. Their
	// logs are removed instead of kept as strays. May be nil.
	DeletedTopics func() map[uuid.UUID]bool
	// Producers bounds the producer state of all logs. May be nil.
	Producers *partlog.ProducerBudget
	// InOrder opens and closes logs sequentially, for deterministic tests.
	InOrder bool
	// BuffersSmallLogs lets a log of any size buffer its appends, because those of a simulation stay small.
	BuffersSmallLogs bool
}

// Opening is the progress of opening logs at start-up.
type Opening struct {
	Opened, Logs    int // logs opened so far, and in total
	SegmentsScanned int // unflushed segments recovered
}
