package liveconfig

import (
	"sluice/broker/config"
	"sluice/broker/node/datadir"
	"sluice/replication/fetcher"
	"sluice/replication/pull"
	"sluice/replication/replica"
	"sluice/storage/compact"
	"sluice/storage/partlog"
)

// newTopicSettings derives the settings of a topic. internal is set for one of package owntopic.
func newTopicSettings(t *config.Topic, balanced []string, internal bool) *topicSettings {
	segmentMs := t.SegmentMs
	if t.CleanupPolicyCompact { // the active segment is never compacted
		segmentMs = min(segmentMs, t.MaxCompactionLagMs)
	}
	return &topicSettings{api: t, replica: &replica.TopicConfig{
		MinInSyncReplicas:  t.MinInsyncReplicas,
		ThrottledLeaders:   throttled(t.LeaderReplicationThrottledReplicas, balanced),
		ThrottledFollowers: throttled(t.FollowerReplicationThrottledReplicas, balanced),
		UncleanElection:    t.UncleanLeaderElectionEnable,
		Unsynced:           !t.Syncs && !internal,
		Mirrored:           t.Mirrored,
		Compaction: compact.Policy{
			MinCleanableRatio: t.MinCleanableDirtyRatio,
			MinLagMs:          t.MinCompactionLagMs,
			MaxLagMs:          t.MaxCompactionLagMs,
			DeleteRetentionMs: t.DeleteRetentionMs,
		},
		Remote: remoteConfig(t.Remote),
		Log: partlog.Config{
			SegmentBytes:       t.SegmentBytes,
			SegmentMs:          segmentMs,
			SegmentJitterMs:    t.SegmentJitterMs,
			SegmentIndexBytes:  t.SegmentIndexBytes,
			IndexIntervalBytes: t.IndexIntervalBytes,
			Rule:               t.Retention,
			RetentionBytes:     t.RetentionBytes,
			FileDeleteDelayMs:  t.FileDeleteDelayMs,
			FlushMessages:      t.FlushMessages,
			FlushMs:            t.FlushMs,
			MaxMessageBytes:    t.MaxMessageBytes,
			LogAppendTime:      t.MessageTimestampLogAppendTime,
			Delete:             t.CleanupPolicyDelete,
			// A tiered topic can inherit compaction only through a later change of the broker's default.
			Compact: t.CleanupPolicyCompact && !t.Remote.Enable,
			Tiered:  t.Remote.Enable, LocalRetentionMs: t.Remote.LocalRetentionMs, LocalRetentionBytes: t.Remote.LocalRetentionBytes,
		},
	}}
}

// maxMoveThreads caps num.replica.alter.log.dirs.threads, because all workers start eagerly.
const maxMoveThreads = 1000

// ReplicaBroker returns the broker configs that replicas use.
func (s *Settings) ReplicaBroker() *replica.BrokerConfig {
	b := s.broker.Load()
	c := &replica.BrokerConfig{
		RecoveryThreads:                      b.NumRecoveryThreadsPerDataDir,
		FlushSchedulerIntervalMs:             b.LogFlushSchedulerIntervalMs,
		FlushOffsetCheckpointIntervalMs:      b.LogFlushOffsetCheckpointIntervalMs,
		FlushStartOffsetCheckpointIntervalMs: b.LogFlushStartOffsetCheckpointIntervalMs,
		TruncatedRetentionMs:                 b.TruncatedRetentionMs,
		RetentionCheckIntervalMs:             b.LogRetentionCheckIntervalMs,
		FileDeleteDelayMs:                    b.Topic(nil).FileDeleteDelayMs,
		InitialTaskDelayMs:                   b.LogInitialTaskDelayMs,
		HighWatermarkCheckpointIntervalMs:    b.ReplicaHighWatermarkCheckpointIntervalMs,
		ProducerIDExpirationMs:               b.ProducerIDExpirationMs,
		ProducerIDExpirationCheckIntervalMs:  b.ProducerIDExpirationCheckIntervalMs,
		ReplicaLagTimeMaxMs:                  b.ReplicaLagTimeMaxMs,
		LeaderThrottledRate:                  b.LeaderReplicationThrottledRate,
		FollowerThrottledRate:                b.FollowerReplicationThrottledRate,
		ThrottleWindows:                      b.ReplicationQuotaWindowNum,
		ThrottleWindowMs:                     int64(b.ReplicationQuotaWindowSizeSeconds) * 1000,
		MoveThreads:                          min(b.NumReplicaAlterLogDirsThreads, maxMoveThreads),
		MoveRate:                             b.ReplicaAlterLogDirsIOMaxBytesPerSecond,
		MoveWindows:                          b.AlterLogDirsQuotaWindowNum,
		MoveWindowMs:                         int64(b.AlterLogDirsQuotaWindowSizeSeconds) * 1000,
		MoveBytes:                            int(b.ReplicaFetchMaxBytes),
		CordonedDirs:                         datadir.CordonedPaths(b.CordonedLogDirs, b.LogDirs),
		Cleaner: replica.CleanerConfig{
			Enable:              b.LogCleanerEnable,
			Threads:             b.LogCleanerThreads,
			ReplicaWaitMs:       b.CompactionReplicaWaitMs,
			BackoffMs:           b.LogCleanerBackoffMs,
			DedupeBufferBytes:   b.LogCleanerDedupeBufferSize,
			LoadFactor:          b.LogCleanerIOBufferLoadFactor,
			IOBufferBytes:       b.LogCleanerIOBufferSize,
			IOMaxBytesPerSecond: b.LogCleanerIOMaxBytesPerSecond,
		},
	}
	s.limitBalancing(c, b)
	return c
}

// Fetcher returns the broker configs that replica fetchers use.
func (s *Settings) Fetcher() fetcher.Settings {
	c := s.broker.Load()
	return fetcher.Settings{
		Fetchers: c.NumReplicaFetchers, SocketTimeoutMs: c.ReplicaSocketTimeoutMs,
		Limits: pull.Limits{
			MaxBytes: c.ReplicaFetchResponseMaxBytes, PartitionMaxBytes: c.ReplicaFetchMaxBytes, MinBytes: c.ReplicaFetchMinBytes,
			MaxWaitMs: c.ReplicaFetchWaitMaxMs, BackoffMs: c.ReplicaFetchBackoffMs,
		},
	}
}

func remoteConfig(t config.RemoteTopic) replica.RemoteConfig {
	return replica.RemoteConfig{
		CopyDisabled: t.CopyDisable, DeleteOnDisable: t.DeleteOnDisable, CopyLagMs: t.CopyLagMs, CopyLagBytes: t.CopyLagBytes, MaxAgeMs: t.UploadMaxAgeMs,
		DeleteAtOnce: t.DeleteAtOnce,
	}
}
