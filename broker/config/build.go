package config

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"sluice/internal/assert"
)

// LongestWaitMs caps durations at a hundred years. Kafka accepts MaxInt64 for "never", which would
// overflow a deadline or a time.Duration.
const LongestWaitMs int64 = 100 * 365 * 24 * hourMs

// values holds the effective value of every key in one table.
type values struct {
	table *table
	byKey map[string]value
}

func (v values) get(key string, types ...Type) value {
	row := v.table.byName[key]
	assert.That(row != nil && slices.Contains(types, row.Type), "config %s is unknown or read as the wrong type", key)
	return v.byKey[key]
}

func (v values) int(key string) int        { return int(v.get(key, Int, Short).number) }
func (v values) int16(key string) int16    { return int16(v.get(key, Int, Short).number) }
func (v values) int32(key string) int32    { return int32(v.get(key, Int, Short).number) }
func (v values) int64(key string) int64    { return v.get(key, Int, Short, Long).number }
func (v values) wait(key string) int64     { return min(v.int64(key), LongestWaitMs) }
func (v values) bool(key string) bool      { return v.get(key, Boolean).number == 1 }
func (v values) double(key string) float64 { return v.get(key, Double).double }
func (v values) text(key string) string    { return v.get(key, String, Class).text }
func (v values) list(key string) []string  { return v.get(key, List).list }
func (v values) null(key string) bool      { return v.byKey[key].null }
func (v values) setting(key string) value { // the first non-null synonym, in key's unit
	for _, s := range v.table.byName[key].Synonyms {
		if found := v.byKey[s.Name]; !found.null {
			if s.Factor != 1 {
				found.number *= s.Factor
			}
			return found
		}
	}
	return value{null: true}
}

// build parses l.set into a snapshot. Every error is a *KeyError.
func build(l layers) (*Broker, []error) {
	v := values{table: l.release.broker, byKey: make(map[string]value, len(l.release.broker.rows))}
	var problems []error
	problem := func(key, format string, args ...any) {
		problems = append(problems, l.keyError(key, fmt.Sprintf(format, args...)))
	}
	for _, row := range v.table.rows {
		text, ok := l.set[row.Name]
		if !ok {
			v.byKey[row.Name] = row.defaultValue()
			continue
		}
		parsed, why := row.parse(text)
		if why != nil {
			// A removed config without effect has never stopped a container's start.
			if !row.restored || row.Ignored == "" {
				problem(row.Name, "%s", row.explain(why))
			}
			parsed = row.defaultValue()
		}
		v.byKey[row.Name] = parsed
	}
	for key, text := range l.set {
		if row := brokerRow(key); row != nil && row.Name != key { // a listener override
			if _, why := row.parse(text); why != nil {
				problem(key, "%s", row.explain(why))
			}
		}
	}
	if len(problems) > 0 {
		return nil, problems
	}
	b := &Broker{layers: l, values: v}
	b.fill(v)
	b.checkNode(problem)
	b.checkListeners(problem)
	b.checkRules(problem)
	b.checkAuthorizer(problem)
	b.fillRemote(problem)
	b.fillFailover(problem)
	if len(problems) > 0 {
		return nil, problems
	}
	b.ListenerLimits = make(map[string]ListenerLimits, len(b.Listeners))
	for _, l := range b.Listeners {
		b.ListenerLimits[l.Name] = ListenerLimits{
			MaxConnections:            int(b.ofListener(l.Name, "max.connections").number),
			MaxConnectionCreationRate: int(b.ofListener(l.Name, "max.connection.creation.rate").number),
		}
	}
	b.fitMemory()
	b.topic = b.Topic(nil)
	b.consumerGroup = new(b.ConsumerGroup(nil))
	return b, nil
}

// ofListener returns a listener's override of key, or else the broker's value. Both are already
// validated.
func (b *Broker) ofListener(listener, key string) value {
	row, set := brokerTable.byName[key], b.layers.set
	if row.Update == ReadOnly {
		set = b.layers.static // Kafka accepts but ignores a dynamic override of such a key
	}
	if text, own := set[listenerPrefix+strings.ToLower(listener)+"."+key]; own {
		v, _ := row.parse(text)
		return v
	}
	return b.values.byKey[key]
}

// explain rewrites a wire error message for the operator.
func (r *Row) explain(why *Invalid) string {
	message := cmp.Or(why.reason, why.Message)
	if r.Valid != nil && r.Valid.String() != "" {
		return message + "; accepted: " + r.Type.String() + " " + r.Valid.String()
	}
	return message
}

// keyError describes a problem with a key and where its value came from.
func (l layers) keyError(key, message string) *KeyError {
	e := &KeyError{Key: key, Message: message}
	if text, ok := l.own[key]; ok {
		e.Value, e.Source = text, sourceDynamic
	} else if text, ok := l.cluster[key]; ok {
		e.Value, e.Source = text, sourceDynamic
	} else if text, ok := l.static[key]; ok {
		e.Value, e.Source = text, l.origin[key]
	}
	if row := l.release.brokerRow(key); row != nil && row.Type == Password || key == TieredStorageKey { // an invalid URL may hold a secret
		e.Value = ""
	}
	return e
}

// fill sets the fields that depend on a single key.
func (b *Broker) fill(v values) {
	b.NodeID = v.int32("node.id")
	b.ProcessRoles = v.list("process.roles")
	b.IsBroker = slices.Contains(b.ProcessRoles, "broker")
	b.IsController = slices.Contains(b.ProcessRoles, "controller")
	b.BrokerRack = v.text("broker.rack")
	b.LogDirs = v.list("log.dirs")
	if len(b.LogDirs) == 0 {
		b.LogDirs = v.list("log.dir")
	}
	b.MetadataLogDir = v.text("metadata.log.dir")
	if b.MetadataLogDir == "" {
		b.MetadataLogDir = b.LogDirs[0]
	}
	b.NumRecoveryThreadsPerDataDir = v.int("num.recovery.threads.per.data.dir")
	b.RequestTimeoutMs = v.int64("request.timeout.ms")
	b.AutoCreateTopicsEnable = v.bool("auto.create.topics.enable")
	b.DeleteTopicEnable = v.bool("delete.topic.enable")
	b.NumPartitions = v.int32("num.partitions")
	b.DefaultReplicationFactor = v.int16("default.replication.factor")
	_, b.NumPartitionsSet = b.layers.set["num.partitions"]
	_, b.DefaultReplicationFactorSet = b.layers.set["default.replication.factor"]

	b.SocketRequestMaxBytes = v.int("socket.request.max.bytes")
	b.SocketSendBufferBytes = -1
	if _, set := b.layers.set["socket.send.buffer.bytes"]; set {
		b.SocketSendBufferBytes = v.int("socket.send.buffer.bytes")
	}
	b.MaxConnections = v.int("max.connections")
	b.MaxConnectionsPerIP = v.int("max.connections.per.ip")
	b.MaxConnectionCreationRate = v.int("max.connection.creation.rate")
	b.ConnectionsMaxIdleMs = v.wait("connections.max.idle.ms")
	b.AuthorizerClassName = v.text("authorizer.class.name")
	b.AdminUnrestricted = v.bool("sluice.admin.unrestricted")
	b.AdminTrustedHosts = v.list("sluice.admin.trusted.hosts")
	b.CompactionReplicaWaitMs = v.int64("sluice.compaction.replica.wait.ms")
	b.ScrubIntervalMs = v.int64("sluice.scrub.interval.ms")
	b.ScrubBytesPerSecond = v.int64("sluice.scrub.bytes.per.second")
	b.ConsoleAccess = v.text("sluice.console.access")
	b.ConsoleBrowsersOnly = v.bool("sluice.console.browsers.only")
	b.CapReplicationFactor = v.bool("sluice.cap.replication.factor")
	b.MirrorLoginDir = v.text("sluice.mirror.login.dir")
	b.EphemeralMaxBytes = v.int64("sluice.ephemeral.max.bytes")
	b.QueuedMaxRequestBytes = v.int64("queued.max.request.bytes")
	b.MaxRequestPartitionSizeLimit = v.int32("max.request.partition.size.limit")
	b.SocketConnectionSetupTimeoutMs = v.wait("socket.connection.setup.timeout.ms")
	b.SocketConnectionSetupTimeoutMaxMs = v.wait("socket.connection.setup.timeout.max.ms")

	b.FetchMaxBytes = v.int("fetch.max.bytes")
	b.MaxIncrementalFetchSessionCacheSlots = v.int("max.incremental.fetch.session.cache.slots")
	b.ProducerIDExpirationMs = v.int64("producer.id.expiration.ms")
	b.ProducerIDExpirationCheckIntervalMs = v.int64("producer.id.expiration.check.interval.ms")

	b.LogFlushSchedulerIntervalMs = v.wait("log.flush.scheduler.interval.ms")
	b.LogFlushOffsetCheckpointIntervalMs = v.int64("log.flush.offset.checkpoint.interval.ms")
	b.LogFlushStartOffsetCheckpointIntervalMs = v.int64("log.flush.start.offset.checkpoint.interval.ms")
	b.TruncatedRetentionMs = v.wait("sluice.truncated.retention.ms")
	b.LogRetentionCheckIntervalMs = v.wait("log.retention.check.interval.ms")
	b.LogCleanerEnable = v.bool("log.cleaner.enable")
	b.LogCleanerThreads = v.int("log.cleaner.threads")
	b.LogCleanerBackoffMs = v.wait("log.cleaner.backoff.ms")
	b.LogCleanerDedupeBufferSize = v.int64("log.cleaner.dedupe.buffer.size")
	b.LogCleanerIOBufferLoadFactor = v.double("log.cleaner.io.buffer.load.factor")
	b.LogCleanerIOBufferSize = v.int("log.cleaner.io.buffer.size")
	b.LogCleanerIOMaxBytesPerSecond = v.double("log.cleaner.io.max.bytes.per.second")
	b.LogInitialTaskDelayMs = v.wait("log.initial.task.delay.ms")
	b.LogDirFailureTimeoutMs = v.wait("log.dir.failure.timeout.ms")

	b.ReplicaLagTimeMaxMs = v.wait("replica.lag.time.max.ms")
	b.NumReplicaFetchers = v.int("num.replica.fetchers")
	b.ReplicaFetchMaxBytes = int32(v.int("replica.fetch.max.bytes"))
	b.ReplicaFetchMinBytes = int32(v.int("replica.fetch.min.bytes"))
	b.ReplicaFetchResponseMaxBytes = int32(v.int("replica.fetch.response.max.bytes"))
	b.ReplicaFetchWaitMaxMs = int32(v.int("replica.fetch.wait.max.ms"))
	b.ReplicaFetchBackoffMs = v.int64("replica.fetch.backoff.ms")
	b.ReplicaSocketTimeoutMs = v.int64("replica.socket.timeout.ms")
	b.RackAwareReplicaSelector = v.text("replica.selector.class") == rackAwareReplicaSelector
	b.LeaderReplicationThrottledRate = v.int64("leader.replication.throttled.rate")
	b.FollowerReplicationThrottledRate = v.int64("follower.replication.throttled.rate")
	b.ReplicationQuotaWindowNum = v.int("replication.quota.window.num")
	b.ReplicationQuotaWindowSizeSeconds = v.int("replication.quota.window.size.seconds")
	if threads := v.get("num.replica.alter.log.dirs.threads", Int); !threads.null {
		b.NumReplicaAlterLogDirsThreads = int(threads.number)
	}
	b.ReplicaAlterLogDirsIOMaxBytesPerSecond = v.int64("replica.alter.log.dirs.io.max.bytes.per.second")
	b.AlterLogDirsQuotaWindowNum = v.int("alter.log.dirs.replication.quota.window.num")
	b.AlterLogDirsQuotaWindowSizeSeconds = v.int("alter.log.dirs.replication.quota.window.size.seconds")
	b.ReplicaHighWatermarkCheckpointIntervalMs = v.wait("replica.high.watermark.checkpoint.interval.ms")
	b.UncleanLeaderElectionEnable = v.bool("unclean.leader.election.enable")
	b.MinInsyncReplicas = v.int("min.insync.replicas")

	b.GroupMinSessionTimeoutMs = v.int64("group.min.session.timeout.ms")
	b.GroupMaxSessionTimeoutMs = v.int64("group.max.session.timeout.ms")
	b.GroupInitialRebalanceDelayMs = v.int64("group.initial.rebalance.delay.ms")
	b.GroupMaxSize = v.int("group.max.size")
	b.OffsetMetadataMaxBytes = v.int("offset.metadata.max.bytes")
	b.OffsetsCommitTimeoutMs = v.int64("offsets.commit.timeout.ms")
	b.OffsetsTopicCompressionCodec = v.int("offsets.topic.compression.codec")
	b.OffsetsLoadBufferSize = v.int("offsets.load.buffer.size")
	b.OffsetsRetentionMinutes = v.int64("offsets.retention.minutes")
	b.OffsetsRetentionCheckIntervalMs = v.wait("offsets.retention.check.interval.ms")
	b.OffsetsTopicNumPartitions = v.int32("offsets.topic.num.partitions")
	b.OffsetsTopicReplicationFactor = v.int16("offsets.topic.replication.factor")
	b.OffsetsTopicSegmentBytes = v.int("offsets.topic.segment.bytes")

	b.TransactionTimeoutCheckMs = v.int32("transaction.abort.timed.out.transaction.cleanup.interval.ms")
	b.TransactionMaxTimeoutMs = v.int32("transaction.max.timeout.ms")
	b.TransactionalIDExpirationMs = v.int64("transactional.id.expiration.ms")
	b.TransactionalIDExpirationIntervalMs = v.int64("transaction.remove.expired.transaction.cleanup.interval.ms")
	b.TransactionPartitionVerification = v.bool("transaction.partition.verification.enable")
	b.AddPartitionsToTxnRetryBackoffMs = v.int64("add.partitions.to.txn.retry.backoff.ms")
	b.AddPartitionsToTxnRetryBackoffMaxMs = v.int64("add.partitions.to.txn.retry.backoff.max.ms")
	b.TransactionStateLogLoadBufferSize = v.int("transaction.state.log.load.buffer.size")
	b.TransactionStateLogNumPartitions = v.int32("transaction.state.log.num.partitions")
	b.TransactionStateLogSegmentBytes = v.int("transaction.state.log.segment.bytes")
	b.ShareCoordinatorStateTopicNumPartitions = v.int32("share.coordinator.state.topic.num.partitions")
	b.ShareCoordinatorStateTopicSegmentBytes = v.int("share.coordinator.state.topic.segment.bytes")

	b.ControllerQuorumBootstrapServers = v.list("controller.quorum.bootstrap.servers")
	b.ControllerQuorumAutoJoin = v.bool("controller.quorum.auto.join.enable")
	b.ControllerQuorumElectionTimeoutMs = v.int64("controller.quorum.election.timeout.ms")
	b.ControllerQuorumFetchTimeoutMs = v.int64("controller.quorum.fetch.timeout.ms")
	b.ControllerQuorumElectionBackoffMaxMs = v.int64("controller.quorum.election.backoff.max.ms")
	b.ControllerQuorumRequestTimeoutMs = v.int64("controller.quorum.request.timeout.ms")
	b.ControllerQuorumRetryBackoffMs = v.int64("controller.quorum.retry.backoff.ms")
	b.ControllerQuorumFetchMaxBytes = v.int("controller.quorum.fetch.max.bytes")
	b.ControllerQuorumFetchSnapshotMaxBytes = v.int("controller.quorum.fetch.snapshot.max.bytes")
	b.MetadataLogMaxRecordBytesBetweenSnapshots = v.int64("metadata.log.max.record.bytes.between.snapshots")
	b.MetadataLogMaxSnapshotIntervalMs = v.wait("metadata.log.max.snapshot.interval.ms")
	b.MetadataMaxRetentionBytes = v.int64("metadata.max.retention.bytes")
	b.MetadataMaxRetentionMs = v.int64("metadata.max.retention.ms")
	b.MetadataMaxIdleIntervalMs = v.int64("metadata.max.idle.interval.ms")
	b.BrokerHeartbeatIntervalMs = v.int64("broker.heartbeat.interval.ms")
	b.BrokerSessionTimeoutMs = v.int64("broker.session.timeout.ms")
	b.ControlledShutdownEnable = v.bool("controlled.shutdown.enable")
	b.InitialRegistrationTimeoutMs = v.int64("initial.broker.registration.timeout.ms")
	b.AutoLeaderRebalanceEnable = v.bool("auto.leader.rebalance.enable")
	b.LeaderImbalanceCheckIntervalSeconds = min(v.int64("leader.imbalance.check.interval.seconds"), LongestWaitMs/1000)
	b.UncleanLeaderElectionIntervalMs = v.wait("unclean.leader.election.interval.ms")
	b.ControllerSocketTimeoutMs = v.int64("controller.socket.timeout.ms")
	b.MetadataLogSegmentBytes = v.int("metadata.log.segment.bytes")
	if internal := v.get("internal.metadata.log.segment.bytes", Int); !internal.null {
		b.MetadataLogSegmentBytes = int(internal.number)
	}
	b.MetadataLogSegmentMs = v.int64("metadata.log.segment.ms")
}
