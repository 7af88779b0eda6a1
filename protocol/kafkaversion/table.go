package kafkaversion

import "github.com/twmb/franz-go/pkg/kmsg"

const (
	never     = "9223372036854775807"
	assignors = "org.apache.kafka.coordinator.group.assignor."

	noZooKeeper       = "ZooKeeper is not used; the controllers store the metadata"
	noEncoder         = "stored passwords are not encoded"
	noShutdownRetries = "controlled shutdown has no retry settings"
	alwaysConverted   = "records are always converted for old consumers"
	alwaysV2          = "the log always uses message format v2"
)

// Releases returns the table of what changed in each release, oldest first. The first row has all APIs.
// compat-tests/diff compares every row with a running broker of that release.
//
// Before 3.3 a row describes a broker with ZooKeeper, and from then on one with KRaft. The rows of 3.3
// to 3.5 keep the APIs for SCRAM and delegation tokens, which those releases served only with ZooKeeper.
func Releases() []Release {
	return []Release{
		{
			Version: 208, Protocol: "2.8-IV1",
			APIs: []API{
				{kmsg.Produce, 0, 9}, {kmsg.Fetch, 0, 12}, {kmsg.ListOffsets, 0, 6}, {kmsg.Metadata, 0, 11},
				{kmsg.OffsetCommit, 0, 8}, {kmsg.OffsetFetch, 0, 7}, {kmsg.FindCoordinator, 0, 3}, {kmsg.JoinGroup, 0, 7},
				{kmsg.Heartbeat, 0, 4}, {kmsg.LeaveGroup, 0, 4}, {kmsg.SyncGroup, 0, 5}, {kmsg.DescribeGroups, 0, 5},
				{kmsg.ListGroups, 0, 4}, {kmsg.SASLHandshake, 0, 1}, {kmsg.ApiVersions, 0, 3}, {kmsg.CreateTopics, 0, 7},
				{kmsg.DeleteTopics, 0, 6}, {kmsg.DeleteRecords, 0, 2}, {kmsg.InitProducerID, 0, 4},
				{kmsg.OffsetForLeaderEpoch, 0, 4}, {kmsg.AddPartitionsToTxn, 0, 3}, {kmsg.AddOffsetsToTxn, 0, 3},
				{kmsg.EndTxn, 0, 3}, {kmsg.WriteTxnMarkers, 0, 1}, {kmsg.TxnOffsetCommit, 0, 3}, {kmsg.DescribeACLs, 0, 2},
				{kmsg.CreateACLs, 0, 2}, {kmsg.DeleteACLs, 0, 2}, {kmsg.DescribeConfigs, 0, 4}, {kmsg.AlterConfigs, 0, 2},
				{kmsg.AlterReplicaLogDirs, 0, 2}, {kmsg.DescribeLogDirs, 0, 2}, {kmsg.SASLAuthenticate, 0, 2},
				{kmsg.CreatePartitions, 0, 3}, {kmsg.CreateDelegationToken, 0, 2}, {kmsg.RenewDelegationToken, 0, 2},
				{kmsg.ExpireDelegationToken, 0, 2}, {kmsg.DescribeDelegationToken, 0, 2}, {kmsg.DeleteGroups, 0, 2},
				{kmsg.ElectLeaders, 0, 2}, {kmsg.IncrementalAlterConfigs, 0, 1}, {kmsg.AlterPartitionAssignments, 0, 0},
				{kmsg.ListPartitionReassignments, 0, 0}, {kmsg.OffsetDelete, 0, 0}, {kmsg.DescribeClientQuotas, 0, 1},
				{kmsg.AlterClientQuotas, 0, 1}, {kmsg.DescribeUserSCRAMCredentials, 0, 0},
				{kmsg.AlterUserSCRAMCredentials, 0, 0}, {kmsg.UpdateFeatures, 0, 0}, {kmsg.DescribeCluster, 0, 0},
				{kmsg.DescribeProducers, 0, 0},
			},
		},
		{
			Version: 300, Protocol: "3.0-IV1",
			APIs: []API{
				{kmsg.ListOffsets, 0, 7}, {kmsg.OffsetFetch, 0, 8}, {kmsg.FindCoordinator, 0, 4},
				{kmsg.DescribeTransactions, 0, 0}, {kmsg.ListTransactions, 0, 0},
			},
			Added: []string{
				"metadata.log.max.record.bytes.between.snapshots", "metadata.log.segment.bytes", "metadata.log.segment.ms",
				"metadata.max.retention.bytes", "metadata.max.retention.ms", "remote.log.index.file.cache.total.size.bytes",
				"remote.log.manager.task.interval.ms", "remote.log.manager.thread.pool.size",
				"remote.log.metadata.manager.class.name", "remote.log.metadata.manager.class.path",
				"remote.log.metadata.manager.impl.prefix", "remote.log.metadata.manager.listener.name",
				"remote.log.reader.max.pending.tasks", "remote.log.reader.threads", "remote.log.storage.manager.class.name",
				"remote.log.storage.manager.class.path", "remote.log.storage.manager.impl.prefix",
				"remote.log.storage.system.enable",
			},
			Listed: []string{
				"broker.heartbeat.interval.ms", "broker.session.timeout.ms", "controller.listener.names",
				"controller.quorum.append.linger.ms", "controller.quorum.election.backoff.max.ms",
				"controller.quorum.election.timeout.ms", "controller.quorum.fetch.timeout.ms",
				"controller.quorum.request.timeout.ms", "controller.quorum.retry.backoff.ms", "controller.quorum.voters",
				"initial.broker.registration.timeout.ms", "metadata.log.dir", "node.id", "process.roles",
				"sasl.mechanism.controller.protocol",
			},
			AddedTopic: []string{"local.retention.bytes", "local.retention.ms", "remote.storage.enable"},
			Removed: []Removed{
				{Name: "advertised.host.name", Type: "STRING", Advice: "use advertised.listeners"},
				{Name: "advertised.port", Type: "INT", Advice: "use advertised.listeners"},
				{Name: "host.name", Type: "STRING", Default: new(""), Advice: "use listeners"},
				{Name: "port", Type: "INT", Default: new("9092"), Advice: "use listeners"},
				{Name: "quota.consumer.default", Type: "LONG", Default: new(never), Advice: "use client quotas"},
				{Name: "quota.producer.default", Type: "LONG", Default: new(never), Advice: "use client quotas"},
			},
			Changed: []Before{
				{Name: "log.message.format.version", Default: new("2.8-IV1")},
				{Topic: true, Name: "message.format.version", Default: new("2.8-IV1")},
			},
			RemovedAuthorizer: "kafka.security.auth.SimpleAclAuthorizer",
		},
		{
			Version: 301, Protocol: "3.1-IV0",
			APIs: []API{{kmsg.Fetch, 0, 13}, {kmsg.Metadata, 0, 12}},
			Added: []string{
				"sasl.login.connect.timeout.ms", "sasl.login.read.timeout.ms", "sasl.login.retry.backoff.max.ms",
				"sasl.login.retry.backoff.ms", "sasl.oauthbearer.clock.skew.seconds", "sasl.oauthbearer.expected.audience",
				"sasl.oauthbearer.expected.issuer", "sasl.oauthbearer.jwks.endpoint.refresh.ms",
				"sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms", "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms",
				"sasl.oauthbearer.jwks.endpoint.url", "sasl.oauthbearer.scope.claim.name", "sasl.oauthbearer.sub.claim.name",
				"sasl.oauthbearer.token.endpoint.url",
			},
		},
		{
			Version: 302, Protocol: "3.2-IV0",
			APIs:  []API{{kmsg.JoinGroup, 0, 9}, {kmsg.LeaveGroup, 0, 5}, {kmsg.DescribeLogDirs, 0, 3}},
			Added: []string{"socket.listen.backlog.size"},
			Removed: []Removed{
				{Name: "zookeeper.sync.time.ms", Type: "INT", Default: new("2000"), Advice: noZooKeeper},
			},
		},
		{
			Version: 303, Protocol: "3.3-IV3",
			APIs: []API{
				{kmsg.DescribeACLs, 0, 3}, {kmsg.CreateACLs, 0, 3}, {kmsg.DeleteACLs, 0, 3}, {kmsg.DescribeLogDirs, 0, 4},
				{kmsg.CreateDelegationToken, 0, 3}, {kmsg.DescribeDelegationToken, 0, 3}, {kmsg.DescribeQuorum, 0, 1},
				{kmsg.UpdateFeatures, 0, 1}, {kmsg.UnregisterBroker, 0, 0},
			},
			Features: []Feature{{"metadata.version", 1, 7, 7}},
			Added:    []string{"early.start.listeners", "metadata.max.idle.interval.ms"},
		},
		{
			Version: 304, Protocol: "3.4-IV0",
			Features: []Feature{{"metadata.version", 1, 8, 8}},
			Added: []string{
				"auto.include.jmx.reporter", "metadata.log.max.snapshot.interval.ms", "producer.id.expiration.ms",
				"zookeeper.metadata.migration.enable",
			},
			Changed: []Before{
				{Name: "metadata.max.retention.bytes", Default: new("-1")},
			},
		},
		{
			Version: 305, Protocol: "3.5-IV2",
			APIs:     []API{{kmsg.Fetch, 0, 15}, {kmsg.ListOffsets, 0, 8}},
			Features: []Feature{{"metadata.version", 1, 11, 11}},
			Added: []string{
				"group.consumer.assignors", "group.consumer.heartbeat.interval.ms", "group.consumer.max.heartbeat.interval.ms",
				"group.consumer.max.session.timeout.ms", "group.consumer.max.size", "group.consumer.min.heartbeat.interval.ms",
				"group.consumer.min.session.timeout.ms", "group.consumer.session.timeout.ms", "group.coordinator.threads",
			},
		},
		{
			Version: 306, Protocol: "3.6-IV2",
			APIs:     []API{{kmsg.AddPartitionsToTxn, 0, 4}},
			Features: []Feature{{"metadata.version", 1, 14, 14}},
			Added: []string{
				"log.local.retention.bytes", "log.local.retention.ms", "log.message.timestamp.after.max.ms",
				"log.message.timestamp.before.max.ms", "remote.log.metadata.custom.metadata.max.bytes",
				"transaction.partition.verification.enable",
			},
			Listed: []string{
				"remote.log.manager.task.interval.ms", "remote.log.manager.thread.pool.size",
				"remote.log.metadata.manager.class.name", "remote.log.metadata.manager.class.path",
				"remote.log.metadata.manager.impl.prefix", "remote.log.metadata.manager.listener.name",
				"remote.log.reader.max.pending.tasks", "remote.log.reader.threads", "remote.log.storage.manager.class.name",
				"remote.log.storage.manager.class.path", "remote.log.storage.manager.impl.prefix",
				"remote.log.storage.system.enable",
			},
			AddedTopic:  []string{"message.timestamp.after.max.ms", "message.timestamp.before.max.ms"},
			ListedTopic: []string{"local.retention.bytes", "local.retention.ms", "remote.storage.enable"},
		},
		{
			Version: 307, Protocol: "3.7-IV4",
			APIs: []API{
				{kmsg.Produce, 0, 10}, {kmsg.Fetch, 0, 16}, {kmsg.OffsetCommit, 0, 9}, {kmsg.OffsetFetch, 0, 9},
				{kmsg.DescribeCluster, 0, 1}, {kmsg.ConsumerGroupHeartbeat, 0, 0}, {kmsg.GetTelemetrySubscriptions, 0, 0},
				{kmsg.PushTelemetry, 0, 0}, {kmsg.ListConfigResources, 0, 0},
			},
			Features: []Feature{{"metadata.version", 1, 19, 19}},
			Added: []string{
				"eligible.leader.replicas.enable", "group.coordinator.rebalance.protocols", "ssl.allow.dn.changes",
				"ssl.allow.san.changes", "telemetry.max.bytes",
			},
			Listed: []string{
				"group.consumer.assignors", "group.consumer.heartbeat.interval.ms", "group.consumer.max.heartbeat.interval.ms",
				"group.consumer.max.session.timeout.ms", "group.consumer.max.size", "group.consumer.min.heartbeat.interval.ms",
				"group.consumer.min.session.timeout.ms", "group.consumer.session.timeout.ms", "group.coordinator.threads",
				"remote.log.index.file.cache.total.size.bytes",
			},
		},
		{
			Version: 308, Protocol: "3.8-IV0",
			APIs: []API{
				{kmsg.Produce, 0, 11}, {kmsg.FindCoordinator, 0, 5}, {kmsg.ListGroups, 0, 5}, {kmsg.InitProducerID, 0, 5},
				{kmsg.AddPartitionsToTxn, 0, 5}, {kmsg.AddOffsetsToTxn, 0, 4}, {kmsg.EndTxn, 0, 4}, {kmsg.TxnOffsetCommit, 0, 4},
				{kmsg.ListTransactions, 0, 1}, {kmsg.ConsumerGroupDescribe, 0, 0}, {kmsg.DescribeTopicPartitions, 0, 0},
			},
			Features: []Feature{{"metadata.version", 1, 20, 20}},
			Added: []string{
				"compression.gzip.level", "compression.lz4.level", "compression.zstd.level",
				"controller.quorum.bootstrap.servers", "group.consumer.migration.policy", "group.coordinator.append.linger.ms",
				"log.dir.failure.timeout.ms", "max.request.partition.size.limit", "remote.fetch.max.wait.ms",
				"remote.log.manager.copier.thread.pool.size", "remote.log.manager.copy.max.bytes.per.second",
				"remote.log.manager.copy.quota.window.num", "remote.log.manager.copy.quota.window.size.seconds",
				"remote.log.manager.expiration.thread.pool.size", "remote.log.manager.fetch.max.bytes.per.second",
				"remote.log.manager.fetch.quota.window.num", "remote.log.manager.fetch.quota.window.size.seconds",
			},
			AddedTopic: []string{"compression.gzip.level", "compression.lz4.level", "compression.zstd.level"},
		},
		{
			Version: 309, Protocol: "3.9-IV0",
			APIs: []API{
				{kmsg.Fetch, 0, 17}, {kmsg.ListOffsets, 0, 9}, {kmsg.FindCoordinator, 0, 6}, {kmsg.ApiVersions, 0, 4},
				{kmsg.DescribeQuorum, 0, 2}, {kmsg.AddRaftVoter, 0, 0}, {kmsg.RemoveRaftVoter, 0, 0},
			},
			Features: []Feature{{"kraft.version", 0, 1, 1}, {"metadata.version", 1, 21, 21}},
			Added: []string{
				"group.share.delivery.count.limit", "group.share.heartbeat.interval.ms", "group.share.max.groups",
				"group.share.max.heartbeat.interval.ms", "group.share.max.record.lock.duration.ms",
				"group.share.max.session.timeout.ms", "group.share.max.size", "group.share.min.heartbeat.interval.ms",
				"group.share.min.record.lock.duration.ms", "group.share.min.session.timeout.ms",
				"group.share.partition.max.record.locks", "group.share.record.lock.duration.ms",
				"group.share.session.timeout.ms",
			},
			Listed: []string{
				"controller.quorum.bootstrap.servers", "remote.log.manager.copier.thread.pool.size",
				"remote.log.manager.expiration.thread.pool.size",
			},
			AddedTopic: []string{"remote.log.copy.disable", "remote.log.delete.on.disable"},
		},
		{
			Version: 400, MinProduce: 3,
			APIs: []API{
				{kmsg.Produce, 0, 12}, {kmsg.Fetch, 4, 17}, {kmsg.ListOffsets, 1, 10}, {kmsg.Metadata, 0, 13},
				{kmsg.OffsetCommit, 2, 9}, {kmsg.OffsetFetch, 1, 9}, {kmsg.DescribeGroups, 0, 6}, {kmsg.CreateTopics, 2, 7},
				{kmsg.DeleteTopics, 1, 6}, {kmsg.OffsetForLeaderEpoch, 2, 4}, {kmsg.EndTxn, 0, 5}, {kmsg.WriteTxnMarkers, 1, 1},
				{kmsg.TxnOffsetCommit, 0, 5}, {kmsg.DescribeACLs, 1, 3}, {kmsg.CreateACLs, 1, 3}, {kmsg.DeleteACLs, 1, 3},
				{kmsg.DescribeConfigs, 1, 4}, {kmsg.AlterReplicaLogDirs, 1, 2}, {kmsg.DescribeLogDirs, 1, 4},
				{kmsg.CreateDelegationToken, 1, 3}, {kmsg.RenewDelegationToken, 1, 2}, {kmsg.ExpireDelegationToken, 1, 2},
				{kmsg.DescribeDelegationToken, 1, 3}, {kmsg.UpdateFeatures, 0, 2}, {kmsg.DescribeCluster, 0, 2},
				{kmsg.ConsumerGroupHeartbeat, 0, 1}, {kmsg.ConsumerGroupDescribe, 0, 1},
			},
			Features: []Feature{
				{"eligible.leader.replicas.version", 0, 1, 0}, {"group.version", 0, 1, 1}, {"metadata.version", 7, 25, 25},
				{"transaction.version", 0, 2, 2},
			},
			Added: []string{
				"add.partitions.to.txn.retry.backoff.max.ms", "add.partitions.to.txn.retry.backoff.ms",
				"remote.list.offsets.request.timeout.ms", "share.coordinator.append.linger.ms",
				"share.coordinator.load.buffer.size", "share.coordinator.snapshot.update.records.per.snapshot",
				"share.coordinator.state.topic.compression.codec", "share.coordinator.state.topic.min.isr",
				"share.coordinator.state.topic.num.partitions", "share.coordinator.state.topic.replication.factor",
				"share.coordinator.state.topic.segment.bytes", "share.coordinator.threads", "share.coordinator.write.timeout.ms",
				"share.fetch.purgatory.purge.interval.requests",
			},
			Listed: []string{"group.consumer.migration.policy"},
			Removed: []Removed{
				{Name: "auto.include.jmx.reporter", Type: "BOOLEAN", Default: new("true"), Advice: "metrics are served to Prometheus on the admin port"},
				{Name: "broker.id.generation.enable", Type: "BOOLEAN", Default: new("true"), Advice: "use node.id"},
				{Name: "control.plane.listener.name", Type: "STRING", Advice: "use controller.listener.names"},
				{Name: "controlled.shutdown.max.retries", Type: "INT", Default: new("3"), Advice: noShutdownRetries},
				{Name: "controlled.shutdown.retry.backoff.ms", Type: "LONG", Default: new("5000"), Advice: noShutdownRetries},
				{Name: "delegation.token.master.key", Type: "PASSWORD", Advice: "use delegation.token.secret.key"},
				{Name: "eligible.leader.replicas.enable", Type: "BOOLEAN", Default: new("false"), Advice: "use the feature eligible.leader.replicas.version"},
				{Name: "inter.broker.protocol.version", Type: "STRING", Advice: "the protocol level is the feature metadata.version"},
				{Name: "leader.imbalance.per.broker.percentage", Type: "INT", Default: new("10"), Advice: "preferred leader elections have no imbalance threshold"},
				{Name: "log.message.downconversion.enable", Type: "BOOLEAN", Default: new("true"), Advice: alwaysConverted},
				{Name: "log.message.format.version", Type: "STRING", Default: new("3.0-IV1"), Advice: alwaysV2},
				{Name: "log.message.timestamp.difference.max.ms", Type: "LONG", Default: new(never), Advice: "use log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms", Effective: true},
				{Name: "offsets.commit.required.acks", Type: "SHORT", Default: new("-1"), Advice: "offsets are always committed with acks=all"},
				{Name: "password.encoder.cipher.algorithm", Type: "STRING", Default: new("AES/CBC/PKCS5Padding"), Advice: noEncoder},
				{Name: "password.encoder.iterations", Type: "INT", Default: new("4096"), Advice: noEncoder},
				{Name: "password.encoder.key.length", Type: "INT", Default: new("128"), Advice: noEncoder},
				{Name: "password.encoder.keyfactory.algorithm", Type: "STRING", Advice: noEncoder},
				{Name: "password.encoder.old.secret", Type: "PASSWORD", Advice: noEncoder},
				{Name: "password.encoder.secret", Type: "PASSWORD", Advice: noEncoder},
				{Name: "reserved.broker.max.id", Type: "INT", Default: new("1000"), Advice: "use node.id"},
				{Name: "zookeeper.clientCnxnSocket", Type: "STRING", Advice: noZooKeeper},
				{Name: "zookeeper.connect", Type: "STRING", Advice: noZooKeeper},
				{Name: "zookeeper.connection.timeout.ms", Type: "INT", Advice: noZooKeeper},
				{Name: "zookeeper.max.in.flight.requests", Type: "INT", Default: new("10"), Advice: noZooKeeper},
				{Name: "zookeeper.metadata.migration.enable", Type: "BOOLEAN", Default: new("false"), Advice: noZooKeeper},
				{Name: "zookeeper.session.timeout.ms", Type: "INT", Default: new("18000"), Advice: noZooKeeper},
				{Name: "zookeeper.set.acl", Type: "BOOLEAN", Default: new("false"), Advice: noZooKeeper},
				{Name: "zookeeper.ssl.cipher.suites", Type: "LIST", Advice: noZooKeeper},
				{Name: "zookeeper.ssl.client.enable", Type: "BOOLEAN", Default: new("false"), Advice: noZooKeeper},
				{Name: "zookeeper.ssl.crl.enable", Type: "BOOLEAN", Default: new("false"), Advice: noZooKeeper},
				{Name: "zookeeper.ssl.enabled.protocols", Type: "LIST", Advice: noZooKeeper},
				{Name: "zookeeper.ssl.endpoint.identification.algorithm", Type: "STRING", Default: new("HTTPS"), Advice: noZooKeeper},
				{Name: "zookeeper.ssl.keystore.location", Type: "STRING", Advice: noZooKeeper},
				{Name: "zookeeper.ssl.keystore.password", Type: "PASSWORD", Advice: noZooKeeper},
				{Name: "zookeeper.ssl.keystore.type", Type: "STRING", Advice: noZooKeeper},
				{Name: "zookeeper.ssl.ocsp.enable", Type: "BOOLEAN", Default: new("false"), Advice: noZooKeeper},
				{Name: "zookeeper.ssl.protocol", Type: "STRING", Default: new("TLSv1.2"), Advice: noZooKeeper},
				{Name: "zookeeper.ssl.truststore.location", Type: "STRING", Advice: noZooKeeper},
				{Name: "zookeeper.ssl.truststore.password", Type: "PASSWORD", Advice: noZooKeeper},
				{Name: "zookeeper.ssl.truststore.type", Type: "STRING", Advice: noZooKeeper},
				{Topic: true, Name: "message.downconversion.enable", Type: "BOOLEAN", Default: new("true"), Advice: alwaysConverted},
				{Topic: true, Name: "message.format.version", Type: "STRING", Default: new("3.0-IV1"), Advice: alwaysV2},
				{Topic: true, Name: "message.timestamp.difference.max.ms", Type: "LONG", Default: new(never), Advice: "use message.timestamp.before.max.ms and message.timestamp.after.max.ms", Effective: true},
			},
			Changed: []Before{
				{Name: "log.message.timestamp.after.max.ms", Default: new(never), Lenient: true},
				{Topic: true, Name: "message.timestamp.after.max.ms", Default: new(never), Lenient: true},
				{Name: "log.segment.bytes", Min: 14, Lenient: true},
				{Name: "group.coordinator.rebalance.protocols", Default: new("classic")},
				{Name: "group.consumer.migration.policy", Default: new("disabled")},
				{Name: "group.consumer.assignors", Default: new(assignors + "UniformAssignor," + assignors + "RangeAssignor")},
				{Name: "group.coordinator.append.linger.ms", Default: new("10")},
				{Name: "group.coordinator.threads", Default: new("1")},
				{Name: "metric.reporters", Default: new("")},
				{Name: "num.recovery.threads.per.data.dir", Default: new("1")},
				{Name: "remote.log.manager.thread.pool.size", Default: new("10")},
			},
			RemovedAuthorizer: "kafka.security.authorizer.AclAuthorizer",
		},
		{
			Version: 401,
			APIs: []API{
				{kmsg.Produce, 0, 13}, {kmsg.Fetch, 4, 18}, {kmsg.AlterPartitionAssignments, 0, 1},
				{kmsg.ListTransactions, 0, 2}, {kmsg.ListConfigResources, 0, 1}, {kmsg.ShareGroupHeartbeat, 1, 1},
				{kmsg.ShareGroupDescribe, 1, 1}, {kmsg.ShareFetch, 1, 1}, {kmsg.ShareAcknowledge, 1, 1},
				{kmsg.InitializeShareGroupState, 0, 0}, {kmsg.ReadShareGroupState, 0, 0}, {kmsg.WriteShareGroupState, 0, 0},
				{kmsg.DeleteShareGroupState, 0, 0}, {kmsg.ReadShareGroupStateSummary, 0, 0},
				{kmsg.DescribeShareGroupOffsets, 0, 0}, {kmsg.AlterShareGroupOffsets, 0, 0},
				{kmsg.DeleteShareGroupOffsets, 0, 0},
			},
			Features: []Feature{
				{"eligible.leader.replicas.version", 0, 1, 1}, {"metadata.version", 7, 27, 27}, {"share.version", 0, 1, 0},
			},
			Added: []string{
				"group.share.assignors", "group.share.max.share.sessions", "group.streams.heartbeat.interval.ms",
				"group.streams.max.heartbeat.interval.ms", "group.streams.max.session.timeout.ms", "group.streams.max.size",
				"group.streams.max.standby.replicas", "group.streams.min.heartbeat.interval.ms",
				"group.streams.min.session.timeout.ms", "group.streams.num.standby.replicas", "group.streams.session.timeout.ms",
				"sasl.oauthbearer.assertion.algorithm", "sasl.oauthbearer.assertion.claim.aud",
				"sasl.oauthbearer.assertion.claim.exp.seconds", "sasl.oauthbearer.assertion.claim.iss",
				"sasl.oauthbearer.assertion.claim.jti.include", "sasl.oauthbearer.assertion.claim.nbf.seconds",
				"sasl.oauthbearer.assertion.claim.sub", "sasl.oauthbearer.assertion.file",
				"sasl.oauthbearer.assertion.private.key.file", "sasl.oauthbearer.assertion.private.key.passphrase",
				"sasl.oauthbearer.assertion.template.file", "sasl.oauthbearer.client.credentials.client.id",
				"sasl.oauthbearer.client.credentials.client.secret", "sasl.oauthbearer.jwt.retriever.class",
				"sasl.oauthbearer.jwt.validator.class", "sasl.oauthbearer.scope", "transaction.two.phase.commit.enable",
			},
			AddedTopic: []string{"internal.segment.bytes"},
			Removed: []Removed{
				{Name: "group.share.max.groups", Type: "SHORT", Default: new("10"), Advice: "the number of share groups has no limit"},
				{Name: "group.coordinator.new.enable", Type: "BOOLEAN", Advice: "there is one group coordinator", Unlisted: true},
			},
			Changed: []Before{
				{Topic: true, Name: "segment.bytes", Min: 14, Lenient: true},
				{Name: "group.coordinator.rebalance.protocols", Default: new("classic,consumer")},
				{Name: "share.coordinator.append.linger.ms", Default: new("10")},
			},
		},
		{
			Version: 402,
			APIs: []API{
				{kmsg.ListOffsets, 1, 11}, {kmsg.OffsetCommit, 2, 10}, {kmsg.OffsetFetch, 1, 10}, {kmsg.WriteTxnMarkers, 1, 2},
				{kmsg.ShareFetch, 1, 2}, {kmsg.ShareAcknowledge, 1, 2}, {kmsg.AddRaftVoter, 0, 1},
				{kmsg.WriteShareGroupState, 0, 1}, {kmsg.ReadShareGroupStateSummary, 0, 1}, {kmsg.StreamsGroupHeartbeat, 0, 0},
				{kmsg.StreamsGroupDescribe, 0, 0}, {kmsg.DescribeShareGroupOffsets, 0, 1},
			},
			Features: []Feature{{"metadata.version", 7, 29, 29}, {"share.version", 0, 1, 1}, {"streams.version", 0, 1, 1}},
			Added: []string{
				"config.providers", "controller.quorum.auto.join.enable", "group.streams.initial.rebalance.delay.ms",
				"remote.log.manager.follower.thread.pool.size",
			},
			Changed: []Before{
				{Name: "group.coordinator.append.linger.ms", Default: new("5")},
				{Name: "share.coordinator.append.linger.ms", Default: new("5")},
			},
		},
		{
			Version:  403,
			APIs:     []API{{kmsg.DescribeLogDirs, 1, 5}},
			Features: []Feature{{"metadata.version", 7, 30, 30}},
			Added: []string{
				"controller.quorum.fetch.max.bytes", "controller.quorum.fetch.snapshot.max.bytes", "cordoned.log.dirs",
				"follower.fetch.last.tiered.offset.enable", "group.consumer.assignment.interval.ms",
				"group.consumer.max.assignment.interval.ms", "group.consumer.min.assignment.interval.ms",
				"group.coordinator.background.threads", "group.coordinator.cached.buffer.max.bytes",
				"group.share.assignment.interval.ms", "group.share.max.assignment.interval.ms",
				"group.share.max.delivery.count.limit", "group.share.max.partition.max.record.locks",
				"group.share.min.assignment.interval.ms", "group.share.min.delivery.count.limit",
				"group.share.min.partition.max.record.locks", "group.streams.assignment.interval.ms",
				"group.streams.max.assignment.interval.ms", "group.streams.min.assignment.interval.ms",
				"share.coordinator.cached.buffer.max.bytes",
			},
		},
		{
			Version: 404,
			APIs: []API{
				{kmsg.ApiVersions, 0, 5}, {kmsg.TxnOffsetCommit, 0, 6}, {kmsg.DeleteGroups, 0, 3},
				{kmsg.StreamsGroupHeartbeat, 0, 1}, {kmsg.StreamsGroupDescribe, 0, 1},
				{kmsg.StreamsGroupTopologyDescriptionUpdate, 0, 0}, {kmsg.UnregisterController, 0, 0},
			},
			Features: []Feature{{"metadata.version", 7, 33, 33}, {"share.version", 0, 2, 2}},
			Added: []string{
				"errors.deadletterqueue.auto.create.topics.enable", "errors.deadletterqueue.topic.name.prefix",
				"group.streams.assignors", "group.streams.rack.aware.assignment.tags",
				"group.streams.topology.description.plugin.class", "log.remote.copy.lag.bytes", "log.remote.copy.lag.ms",
				"max.decompressed.message.bytes", "sasl.oauthbearer.allow.unverified.audience",
				"sasl.oauthbearer.allow.unverified.issuer",
			},
			AddedTopic: []string{
				"errors.deadletterqueue.group.enable", "max.decompressed.message.bytes", "remote.copy.lag.bytes",
				"remote.copy.lag.ms",
			},
		},
	}
}
