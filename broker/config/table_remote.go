package config

import (
	"strconv"

	"sluice/protocol/ext/owntopic"
)

// Reasons why a config of tiered storage is ignored.
const (
	memoryCache    = "indexes share the cache in memory, sluice.tiered.cache.bytes"
	pacedTransfers = "transfers are paced without windows"
)

// remoteRows: tiered storage.
var remoteRows = []Row{
	{Name: "remote.log.storage.system.enable", Type: Boolean, Default: "false",
		Doc: "Whether topics may be tiered. sluice.tiered.storage implies it; a dedicated controller needs only this."},
	{Name: "remote.log.storage.manager.class.name", Type: String, NoDefault: true, Valid: NonEmptyText,
		Doc: "The RemoteStorageManager class. If it is Aiven's, Sluice uses the bucket or directory that the plugin's settings name."},
	{Name: "remote.log.storage.manager.class.path", Type: String, NoDefault: true,
		Ignored: javaPlugin,
		Doc:     "The class path of the RemoteStorageManager."},
	{Name: "remote.log.storage.manager.impl.prefix", Type: String, Default: "rsm.config.", Valid: NonEmptyText,
		Doc: "The prefix of configs passed to the RemoteStorageManager."},
	{Name: "remote.log.metadata.manager.class.name", Type: String, Default: "org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager", Valid: NonEmptyText,
		Doc: "The RemoteLogMetadataManager class. Only the default is supported."},
	{Name: "remote.log.metadata.manager.class.path", Type: String, NoDefault: true,
		Ignored: javaPlugin,
		Doc:     "The class path of the RemoteLogMetadataManager."},
	{Name: "remote.log.metadata.manager.impl.prefix", Type: String, Default: "rlmm.config.", Valid: NonEmptyText,
		Doc: "The prefix of configs passed to the RemoteLogMetadataManager."},
	{Name: "remote.log.metadata.manager.listener.name", Type: String, NoDefault: true, Valid: NonEmptyText,
		Ignored: "brokers use the inter-broker listener",
		Doc:     "The listener that the RemoteLogMetadataManager connects to."},
	{Name: "remote.log.metadata.custom.metadata.max.bytes", Type: Int, Default: "128", Valid: AtLeast(0),
		Ignored: "no custom metadata is written",
		Doc:     "Maximum custom metadata size in bytes that is kept with a remote segment."},
	{Name: "remote.log.index.file.cache.total.size.bytes", Type: Long, Default: "1073741824", Valid: AtLeast(1), Update: ClusterWide,
		Ignored: memoryCache,
		Doc:     "Size in bytes of the disk cache for remote index files."},
	{Name: "remote.log.index.file.cache.ttl.ms", Type: Long, Default: "900000", Valid: AtLeast(-1), Internal: true,
		Ignored: memoryCache,
		Doc:     "Milliseconds after which an unused remote index file leaves the cache; -1 means never."},
	{Name: "remote.log.manager.thread.pool.size", Type: Int, Default: "2", Valid: AtLeast(1),
		Ignored: goScheduled,
		Doc:     "Size of the thread pool that plans remote storage work."},
	{Name: "remote.log.manager.copier.thread.pool.size", Type: Int, Default: "10", Valid: AtLeast(1), Update: ClusterWide,
		Doc: "Size of the thread pool that copies segments to remote storage."},
	{Name: "remote.log.manager.expiration.thread.pool.size", Type: Int, Default: "10", Valid: AtLeast(1), Update: ClusterWide,
		Doc: "Size of the thread pool that removes expired remote segments."},
	{Name: "remote.log.manager.follower.thread.pool.size", Type: Int, Default: "2", Valid: AtLeast(1), Update: ClusterWide,
		Ignored: goScheduled,
		Doc:     "Size of the thread pool that keeps followers informed about remote segments."},
	{Name: "remote.log.manager.task.interval.ms", Type: Long, Default: "30000", Valid: AtLeast(1),
		Doc: "Milliseconds between runs of remote storage work."},
	{Name: "remote.log.manager.task.retry.backoff.ms", Type: Long, Default: "500", Valid: AtLeast(1), Internal: true,
		Doc: "Milliseconds before the first retry of failed remote storage work."},
	{Name: "remote.log.manager.task.retry.backoff.max.ms", Type: Long, Default: "30000", Valid: AtLeast(1), Internal: true,
		Doc: "Maximum backoff in milliseconds between retries of remote storage work."},
	{Name: "remote.log.manager.task.retry.jitter", Type: Double, Default: "0.2", Valid: Between(0, 0.5), Internal: true,
		Ignored: "retries start at the next run of remote storage work",
		Doc:     "Jitter of the retry backoff for remote storage tasks."},
	{Name: "remote.log.manager.copy.max.bytes.per.second", Type: Long, Default: "9223372036854775807", Valid: AtLeast(1), Update: ClusterWide,
		Doc: "Maximum bytes per second copied to remote storage."},
	{Name: "remote.log.manager.copy.quota.window.num", Type: Int, Default: "11", Valid: AtLeast(1),
		Ignored: pacedTransfers,
		Doc:     "Number of samples kept to measure the rate of copies to remote storage."},
	{Name: "remote.log.manager.copy.quota.window.size.seconds", Type: Int, Default: "1", Valid: AtLeast(1),
		Ignored: pacedTransfers,
		Doc:     "Length in seconds of each sample of the rate of copies to remote storage."},
	{Name: "remote.log.manager.fetch.max.bytes.per.second", Type: Long, Default: "9223372036854775807", Valid: AtLeast(1), Update: ClusterWide,
		Doc: "Maximum bytes per second read from remote storage."},
	{Name: "remote.log.manager.fetch.quota.window.num", Type: Int, Default: "11", Valid: AtLeast(1),
		Ignored: pacedTransfers,
		Doc:     "Number of samples kept to measure the rate of reads from remote storage."},
	{Name: "remote.log.manager.fetch.quota.window.size.seconds", Type: Int, Default: "1", Valid: AtLeast(1),
		Ignored: pacedTransfers,
		Doc:     "Length in seconds of each sample of the rate of reads from remote storage."},
	{Name: "remote.log.reader.threads", Type: Int, Default: "10", Valid: AtLeast(1), Update: ClusterWide,
		Doc: "Size of the thread pool that reads from remote storage."},
	{Name: "remote.log.reader.max.pending.tasks", Type: Int, Default: "100", Valid: AtLeast(1),
		Doc: "Maximum number of reads from remote storage that may wait."},
	{Name: "remote.fetch.max.wait.ms", Type: Int, Default: "500", Valid: AtLeast(1), Update: ClusterWide,
		Doc: "Milliseconds that a Fetch may wait for remote storage."},
	{Name: "remote.list.offsets.request.timeout.ms", Type: Long, Default: "30000", Valid: AtLeast(1), Update: ClusterWide,
		Doc: "Milliseconds that a ListOffsets may wait for remote storage."},
	{Name: "log.local.retention.ms", Type: Long, Default: "-2", Valid: AtLeast(-2), Update: ClusterWide,
		Doc: "Milliseconds that segments stay on local disk after they were copied; -2 means log.retention.ms."},
	{Name: "log.local.retention.bytes", Type: Long, Default: "-2", Valid: AtLeast(-2), Update: ClusterWide,
		Doc: "Bytes of copied segments retained on local disk; -2 means log.retention.bytes."},
	{Name: "log.remote.copy.lag.ms", Type: Long, Default: "0", Valid: AtLeast(-1), Update: ClusterWide,
		Doc: "Minimum age in milliseconds of a rolled segment before it is copied; 0 means immediately, -1 follows" +
			" local retention."},
	{Name: "log.remote.copy.lag.bytes", Type: Long, Default: "-1", Valid: AtLeast(-1), Update: ClusterWide,
		Doc: "Bytes that must follow a rolled segment before it is copied; 0 means immediately, -1 follows local retention."},
}

// Apache Kafka has none of the following configs.

var tieredBrokerRows = []Row{
	{Name: TieredStorageKey, Type: String, NoDefault: true, Internal: true,
		Doc: "The object store for tiered topics: `s3://BUCKET/PREFIX` or `file:///DIR`. It must be the same on all brokers."},
	{Name: "sluice.tiered.cache.bytes", Type: Long, Default: "134217728", Valid: AtLeast(minTieredCacheBytes), Update: ClusterWide, Internal: true,
		Doc: "Bytes of memory for records and indexes that were downloaded from tiered storage."},
	{Name: "sluice.tiered.delete.grace.ms", Type: Long, Default: "86400000", Valid: Between(0, 365*24*hourMs), Update: ClusterWide, Internal: true,
		Doc: "Milliseconds for which tiered storage keeps expired or purged records and deleted topics, so that `sluice restore TOPIC` can bring them back."},
	{Name: "sluice.tiered.previous.owner", Type: String, NoDefault: true, Internal: true,
		Doc: "The ID of a lost cluster whose tiered storage this one takes over when it starts, to be restored from it."},
	{Name: TieredReadOnlyKey, Type: Boolean, Default: "false", Internal: true,
		Doc: "Whether this cluster is a staging copy, which restores from another cluster's tiered storage and changes nothing there."},
	{Name: "sluice.tiered.state.history.ms", Type: Long, Default: "604800000", Valid: Between(0, 366*24*hourMs), Update: ClusterWide, Internal: true,
		Doc: "Milliseconds of the cluster's running time for which thinned states stay in tiered storage, besides the newest 24."},
	{Name: "sluice.tiered.state.interval.ms", Type: Long, Default: "300000", Valid: Between(1000, 24*hourMs), Update: ClusterWide, Internal: true,
		Doc: "Milliseconds between uploads of the cluster's state to tiered storage, for `sluice restore`."},
	{Name: "sluice.tiered.timeout.ms", Type: Long, Default: "30000", Valid: Between(100, hourMs), Update: ClusterWide, Internal: true,
		Doc: "Milliseconds after which a request to the object store fails. For a transfer of records, only silence counts, and an upload gets another two seconds for each MiB."},
	{Name: "sluice.log.remote.upload.max.age.ms", Type: Long, Default: strconv.Itoa(defaultUploadMaxAgeMs), Valid: AtLeast(-1), Update: ClusterWide, Internal: true,
		Doc: "The default for the topic config sluice.remote.upload.max.age.ms."},
}

var tieredTopicRows = []Row{
	{Name: BackupKey, Type: Boolean, NoDefault: true, Internal: true,
		Doc: "Whether the backup in tiered storage holds the records of this topic although it is not tiered; if unset, only if it is compacted or takes dead letters."},
	{Name: owntopic.SealKey, Type: Boolean, NoDefault: true, Internal: true,
		Doc: "Written by the brokers, on __sluice_state only: the topic was created when no broker let clients write to it."},
	{Name: owntopic.ClaimKey, Type: String, NoDefault: true, Internal: true,
		Doc: "Written by the brokers, on __remote_log_metadata only: the term in which this cluster may write to its tiered storage."},
	{Name: "sluice.remote.delete.immediately", Type: Boolean, Default: "false", Internal: true,
		Doc: "Whether tiered storage erases this topic's expired or purged records without the wait of sluice.tiered.delete.grace.ms."},
	{Name: "sluice.remote.upload.max.age.ms", Type: Long, Default: strconv.Itoa(defaultUploadMaxAgeMs), Valid: AtLeast(-1), Internal: true, Synonyms: same("sluice.log.remote.upload.max.age.ms"),
		Doc: "Milliseconds within which a tiered topic starts to upload a record, even if that means a small segment; -1 or 0 waits for the segment to roll. The default yields to a longer remote.copy.lag.ms."},
}
