package metrics

import (
	"fmt"
	"io"
	"slices"
	"strings"
)

// Kind is a Prometheus metric type.
type Kind string

// The metric types in use.
const (
	Counter   Kind = "counter"
	Gauge     Kind = "gauge"
	Histogram Kind = "histogram"
)

// Row describes one metric.
type Row struct {
	Name   string
	Kind   Kind
	Unit   string
	Labels []string // in the order that page.send takes their values
	Help   string
	Kafka  string // the nearest metric of Apache Kafka, by its JMX name; empty where there is none
}

// Indices of table: the code names metrics by these.
const (
	topicBytesIn = iota
	topicRecordsIn
	topicBytesOut
	topicProduceFailures
	topicFetchFailures
	requests
	requestBytes
	requestDuration
	requestPhase
	requestThrottle
	quotaLimit
	quotaRate
	quotaThrottle
	responseErrors
	connections
	connectionsOpened
	connectionsRefused
	httpResponses
	ready
	logDirOffline
	logDirFull
	logDirFree
	diskSyncDuration
	diskOldest
	diskSlow
	diskHandedOver
	activeController
	offlinePartitions
	imbalancedPartitions
	clusterBrokers
	clusterTopics
	clusterPartitions
	quorumLeader
	quorumElections
	quorumLag
	metadataApplied
	metadataDirFree
	logSize
	logStartOffset
	logEndOffset
	highWatermark
	partitionIsLeader
	partitionUnderReplicated
	partitionUnderMinISR
	incompleteReplicas
	committedTruncations
	producers
	producersForgotten
	producerSearches
	unverifiedBatches
	isrShrinks
	isrExpands
	isrFailures
	fetcherFailed
	fetcherMaxLag
	cleanerDirtiest
	cleanerLastRun
	cleanerUncleanable
	cleanerLogs
	cleanerRead
	cleanerWritten
	cleanerRemoved
	shareSessions
	shareAcknowledged
	shareLockTimeouts
	shareDeadLetters
	shareLostDeadLetters
	shareLocked
	shareLag
	queueRecords
	queueOldestAge
	queueDeadLetters
	queueLockTimeouts
	queueLost
	queueProblem
	queueDeletionHeld
	queueDuplicates
	queueExpired
	queueForgottenIDs
	queueIndexBytes
	scrubPasses
	scrubLastPass
	scrubBytes
	scrubRepairs
	damagedSegments
	damagedOffsets
	scrubComparisons
	divergedPartitions
	memoryUsed
	memoryLimit
	memoryWaiting
	serviceFailing
	findings
	findingsEvaluated
	recentRefusals
	certificateExpiry
	mirrorLagRecords
	mirrorLagSeconds
	mirrorPartitions
	mirrorFailures
	balanceInCharge
	balancePaused
	balanceMoving
	balanceObstacles
	balanceStalled
	balanceMoves
	tieredOperations
	tieredErrors
	tieredUploadedBytes
	tieredDownloadedBytes
	tieredCacheBytes
	tieredStateAge
	tieredUnreachable
	tieredFenced
	tieredUnconfirmed
	tieredLost
	tieredLocalStart
	tieredSegments
	tieredBytes
	tieredLagSegments
	tieredLagBytes
	tieredPendingAge
	tieredStalled
	lastStableOffsetLag
	lateTransactions
	verificationFailures
	transactionalIDs
	coordinatorLoads
	coordinatorLoadTime
	coordinatorLoadMax
	groupLag
	groupLagSeconds
	groupLagUnknown
	groupStalled
	groupCommitted
	groupMembers
	groupCount
	groupRebalances
	summedLabels
	namesHidden
	buildInfo
	rowCount
)

// table lists every metric. The exporter and docs/reference/metrics.md are derived from it.
var table = [rowCount]Row{
	topicBytesIn: {"sluice_topic_bytes_in_total", Counter, "bytes", []string{"topic"},
		"Record batches appended for producers, as stored; replication not counted.", "kafka.server:type=BrokerTopicMetrics,name=BytesInPerSec"},
	topicRecordsIn: {"sluice_topic_records_in_total", Counter, "records", []string{"topic"},
		"Records appended for producers; replication not counted.", "kafka.server:type=BrokerTopicMetrics,name=MessagesInPerSec"},
	topicBytesOut: {"sluice_topic_bytes_out_total", Counter, "bytes", []string{"topic"},
		"Record batches sent to consumers; replication not counted.", "kafka.server:type=BrokerTopicMetrics,name=BytesOutPerSec"},
	topicProduceFailures: {"sluice_topic_produce_failures_total", Counter, "partitions", []string{"topic"},
		"Partitions that got an error in a Produce response.", "kafka.server:type=BrokerTopicMetrics,name=FailedProduceRequestsPerSec"},
	topicFetchFailures: {"sluice_topic_fetch_failures_total", Counter, "partitions", []string{"topic"},
		"Partitions that got an error in a Fetch response.", "kafka.server:type=BrokerTopicMetrics,name=FailedFetchRequestsPerSec"},

	requests: {"sluice_requests_total", Counter, "requests", []string{"api"},
		"Completed requests, including those without a response and those whose connection closed.", "kafka.network:type=RequestMetrics,name=RequestsPerSec"},
	requestBytes: {"sluice_request_bytes_total", Counter, "bytes", []string{"api"},
		"Request bytes, including the size prefix.", "kafka.network:type=RequestMetrics,name=RequestBytes"},
	requestDuration: {"sluice_request_duration_seconds", Histogram, "seconds", []string{"api"},
		"Time from the last byte of a request to the last byte of its response.", "kafka.network:type=RequestMetrics,name=TotalTimeMs"},
	requestPhase: {"sluice_request_phase_seconds_total", Counter, "seconds", []string{"api", "phase"},
		"Request time by phase: local (in the handler), remote (waiting for replication, data or other members) and send (waiting for earlier responses, and writing).",
		"kafka.network:type=RequestMetrics,name=LocalTimeMs, RemoteTimeMs, ResponseSendTimeMs"},
	requestThrottle: {"sluice_request_throttle_seconds_total", Counter, "seconds", []string{"api"},
		"Throttle time returned to clients.", "kafka.network:type=RequestMetrics,name=ThrottleTimeMs"},
	quotaLimit: {"sluice_quota_limit", Gauge, "the quota's unit", []string{"client_id", "ip", "quota", "user"},
		"The quota that applies to a recently active client.", ""},
	quotaRate: {"sluice_quota_rate", Gauge, "the quota's unit", []string{"client_id", "ip", "quota", "user"},
		"A client's usage of a quota, averaged over the quota window.", "kafka.server:type=Produce,name=byte-rate"},
	quotaThrottle: {"sluice_quota_throttle_seconds_total", Counter, "seconds", []string{"client_id", "ip", "quota", "user"},
		"Throttle time that a quota has imposed on a client.", "kafka.server:type=Produce,name=throttle-time"},
	responseErrors: {"sluice_response_errors_total", Counter, "codes", []string{"api", "error"},
		"Error codes in responses, counted once for each error field. NONE is success.", "kafka.network:type=RequestMetrics,name=ErrorsPerSec"},

	connections: {"sluice_connections", Gauge, "connections", []string{"listener"},
		"Open client connections.", "kafka.server:type=socket-server-metrics,name=connection-count"},
	connectionsOpened: {"sluice_connections_opened_total", Counter, "connections", []string{"listener"},
		"Client connections accepted.", "kafka.server:type=socket-server-metrics,name=connection-creation-total"},
	connectionsRefused: {"sluice_connections_refused_total", Counter, "connections", []string{"listener"},
		"Client connections closed immediately because of max.connections.per.ip.", ""},
	httpResponses: {"sluice_http_responses_total", Counter, "responses", []string{"port", "status"},
		"Finished HTTP responses, by the name of the port (admin) and the status code.", ""},

	ready: {"sluice_ready", Gauge, "boolean", nil,
		"1 while /ready succeeds. For a broker, that means it can accept a Produce request.", "kafka.server:type=KafkaServer,name=BrokerState"},
	logDirOffline: {"sluice_log_dir_offline", Gauge, "boolean", []string{"log_dir"},
		"1 if the log directory has failed.", "kafka.log:type=LogManager,name=LogDirectoryOffline"},
	logDirFull: {"sluice_log_dir_full", Gauge, "boolean", []string{"log_dir"},
		"1 if the log directory's volume is full.", ""},
	logDirFree: {"sluice_log_dir_free_bytes", Gauge, "bytes", []string{"log_dir"},
		"Free space on the log directory's volume. Absent if unknown.", ""},
	diskSyncDuration: {"sluice_disk_sync_duration_seconds", Histogram, "seconds", []string{"log_dir"},
		"Duration of each sync in a log directory or the metadata directory.", "kafka.log:type=LogFlushStats,name=LogFlushRateAndTimeMs"},
	diskOldest: {"sluice_disk_oldest_write_seconds", Gauge, "seconds", []string{"log_dir"},
		"Age of the directory's oldest write or sync that has not ended; 0 without one.", ""},
	diskSlow: {"sluice_disk_slow", Gauge, "boolean", []string{"log_dir"},
		"1 if the directory has work and has completed no sync within 0.5 s for a second. Both times scale with sluice.failover.timeout.ms.", ""},
	diskHandedOver: {"sluice_disk_handed_over", Gauge, "boolean", nil,
		"1 while the broker has left partitions to other replicas because a disk is stalled or too slow.", ""},

	activeController: {"sluice_active_controller", Gauge, "boolean", nil,
		"1 on the active controller, 0 on every other node.", "kafka.controller:type=KafkaController,name=ActiveControllerCount"},
	offlinePartitions: {"sluice_offline_partitions", Gauge, "partitions", nil,
		"Partitions without a leader. 0 except on the active controller.", "kafka.controller:type=KafkaController,name=OfflinePartitionsCount"},
	imbalancedPartitions: {"sluice_imbalanced_partitions", Gauge, "partitions", nil,
		"Partitions whose leader is not the preferred replica. 0 except on the active controller.", "kafka.controller:type=KafkaController,name=PreferredReplicaImbalanceCount"},
	clusterBrokers: {"sluice_cluster_brokers", Gauge, "brokers", []string{"state"},
		"Registered brokers, fenced or unfenced. 0 except on the active controller.", "kafka.controller:type=KafkaController,name=ActiveBrokerCount, FencedBrokerCount"},
	clusterTopics: {"sluice_cluster_topics", Gauge, "topics", nil,
		"Topics in the cluster. 0 except on the active controller.", "kafka.controller:type=KafkaController,name=GlobalTopicCount"},
	clusterPartitions: {"sluice_cluster_partitions", Gauge, "partitions", nil,
		"Partitions in the cluster. 0 except on the active controller.", "kafka.controller:type=KafkaController,name=GlobalPartitionCount"},
	quorumLeader: {"sluice_quorum_leader_id", Gauge, "node ID", nil,
		"The leader of the metadata quorum, or -1 if this node knows none.", "kafka.server:type=raft-metrics,name=current-leader"},
	quorumElections: {"sluice_quorum_elections_total", Counter, "elections", nil,
		"Quorum elections since the cluster was formed, failed ones included: the quorum epoch.", "kafka.server:type=raft-metrics,name=current-epoch"},
	quorumLag: {"sluice_quorum_lag_records", Gauge, "records", []string{"node", "role"},
		"Committed metadata records that a voter or observer lacks. Reported by the active controller.", "kafka.server:type=raft-metrics,name=high-watermark, log-end-offset"},
	metadataApplied: {"sluice_metadata_applied_offset", Gauge, "offset", nil,
		"The last metadata record that this node has applied.", "kafka.server:type=broker-metadata-metrics,name=last-applied-record-offset"},
	metadataDirFree: {"sluice_metadata_dir_free_bytes", Gauge, "bytes", nil,
		"Free space on the metadata log's volume, on nodes of every role. Absent if unknown.", ""},

	logSize: {"sluice_log_size_bytes", Gauge, "bytes", []string{"partition", "topic"},
		"Size of the partition's log segments on this broker.", "kafka.log:type=Log,name=Size"},
	logStartOffset: {"sluice_log_start_offset", Gauge, "offset", []string{"partition", "topic"},
		"First offset that can be read.", "kafka.log:type=Log,name=LogStartOffset"},
	logEndOffset: {"sluice_log_end_offset", Gauge, "offset", []string{"partition", "topic"},
		"Offset that the next record will get.", "kafka.log:type=Log,name=LogEndOffset"},
	highWatermark: {"sluice_high_watermark", Gauge, "offset", []string{"partition", "topic"},
		"First offset that is not committed.", ""},
	partitionIsLeader: {"sluice_partition_leader", Gauge, "boolean", []string{"partition", "topic"},
		"1 where this broker leads the partition, 0 where it follows. The sum is the leader count.", "kafka.server:type=ReplicaManager,name=LeaderCount"},
	partitionUnderReplicated: {"sluice_partition_under_replicated", Gauge, "boolean", []string{"partition", "topic"},
		"1 if this broker leads the partition and the ISR is smaller than the replication factor. The replicas that a reassignment adds do not count.", "kafka.server:type=ReplicaManager,name=UnderReplicatedPartitions"},

	partitionUnderMinISR: {"sluice_partition_under_min_isr", Gauge, "boolean", []string{"partition", "topic"},
		"1 if this broker leads the partition and the ISR is smaller than min.insync.replicas.", "kafka.server:type=ReplicaManager,name=UnderMinIsrPartitionCount"},
	incompleteReplicas: {"sluice_incomplete_replicas", Gauge, "replicas", nil,
		"Replicas that were found to lack records at start-up and have not been restored. The log names the files.", ""},
	committedTruncations: {"sluice_truncations_below_high_watermark_total", Counter, "truncations", nil,
		"Truncations that removed committed records from a replica. The records are kept for sluice.truncated.retention.ms.", ""},
	producers: {"sluice_producer_state_entries", Gauge, "producers", nil,
		"Idempotent and transactional producers that this broker remembers, counted once for each partition.", "kafka.server:type=ReplicaManager,name=ProducerIdCount"},
	producersForgotten: {"sluice_producer_state_forgotten_total", Counter, "producers", nil,
		"Those that it has forgotten before they expired, to stay within sluice.producer.state.max.bytes.", ""},
	producerSearches: {"sluice_producer_state_searches_total", Counter, "searches", nil,
		"Searches in a log for the last batches of a forgotten producer.", ""},
	unverifiedBatches: {"sluice_producer_state_unverified_batches_total", Counter, "batches", nil,
		"Batches that were appended although they may be duplicates, because such a search could not decide.", ""},
	isrShrinks: {"sluice_isr_shrinks_total", Counter, "changes", nil,
		"ISR shrinks of partitions that this broker leads.", "kafka.server:type=ReplicaManager,name=IsrShrinksPerSec"},
	isrExpands: {"sluice_isr_expands_total", Counter, "changes", nil,
		"ISR expansions of partitions that this broker leads.", "kafka.server:type=ReplicaManager,name=IsrExpandsPerSec"},
	isrFailures: {"sluice_isr_update_failures_total", Counter, "changes", nil,
		"ISR changes that failed at the controller.", "kafka.server:type=ReplicaManager,name=FailedIsrUpdatesPerSec"},
	fetcherFailed: {"sluice_replica_fetcher_failed_partitions", Gauge, "partitions", nil,
		"Partitions that this broker stopped replicating after an error. A leader change resumes them.", "kafka.server:type=ReplicaFetcherManager,name=FailedPartitionsCount"},
	fetcherMaxLag: {"sluice_replica_fetcher_max_lag_records", Gauge, "records", nil,
		"The largest lag of this broker's followers behind their leader's high watermark.", "kafka.server:type=ReplicaFetcherManager,name=MaxLag"},

	cleanerDirtiest: {"sluice_cleaner_dirtiest_ratio", Gauge, "ratio", nil,
		"The highest dirty ratio among compacted logs, from 0 to 1.", "kafka.log:type=LogCleanerManager,name=max-dirty-percent"},
	cleanerLastRun: {"sluice_cleaner_last_run_timestamp_seconds", Gauge, "seconds", nil,
		"Unix time of the cleaner's last search for a log to compact; 0 before the first.", "kafka.log:type=LogCleanerManager,name=time-since-last-run-ms"},
	cleanerUncleanable: {"sluice_cleaner_uncleanable_partitions", Gauge, "partitions", []string{"log_dir"},
		"Partitions excluded from compaction after an error in their data.", "kafka.log:type=LogCleanerManager,name=uncleanable-partitions-count"},
	cleanerLogs: {"sluice_cleaner_compactions_total", Counter, "logs", nil,
		"Completed log compactions.", ""},
	cleanerRead: {"sluice_cleaner_read_bytes_total", Counter, "bytes", nil,
		"Segment bytes read by compaction, for the offset map and for rewriting.", ""},
	cleanerWritten: {"sluice_cleaner_written_bytes_total", Counter, "bytes", nil,
		"Bytes of segments that compaction has written.", "kafka.log:type=LogCleaner,name=cleaner-recopy-percent"},
	cleanerRemoved: {"sluice_cleaner_removed_records_total", Counter, "records", nil,
		"Records removed by compaction.", ""},

	shareSessions: {"sluice_share_sessions", Gauge, "sessions", nil,
		"Open share sessions.", ""},
	shareAcknowledged: {"sluice_share_acknowledged_records_total", Counter, "records", []string{"type"},
		"Records that share consumers acknowledged: accept, release, reject, renew or gap.", ""},
	shareLockTimeouts: {"sluice_share_lock_timeouts_total", Counter, "records", nil,
		"Records whose acquisition lock timed out.", ""},
	shareDeadLetters: {"sluice_share_dead_letters_total", Counter, "records", nil,
		"Dead letters written.", ""},
	shareLostDeadLetters: {"sluice_share_dead_letters_lost_total", Counter, "records", nil,
		"Records archived although their dead letter could not be written.", ""},
	shareLocked: {"sluice_share_locked_records", Gauge, "records", []string{"group", "partition", "topic"},
		"Records that members of a share group hold.", ""},
	shareLag: {"sluice_share_lag_records", Gauge, "records", []string{"group", "partition", "topic"},
		"Unfinished records of a share partition, while its group is a queue or has a session on the partition's leader.", ""},
	queueRecords: {"sluice_queue_records", Gauge, "records", []string{"group", "partition", "state", "topic"},
		"Unfinished records of a queue: ready, in_flight, delayed, blocked, dying, unscanned or uncommitted.", ""},
	queueOldestAge: {"sluice_queue_oldest_record_age_seconds", Gauge, "seconds", []string{"group", "partition", "topic"},
		"Age of a queue's first unfinished record, or 0.", ""},
	queueDeadLetters: {"sluice_queue_dead_letters_total", Counter, "records", []string{"group", "partition", "topic"},
		"Dead letters that the partition's current leader has written for a queue.", ""},
	queueLockTimeouts: {"sluice_queue_lock_timeouts_total", Counter, "records", []string{"group", "partition", "topic"},
		"Records of a queue whose lock timed out under the partition's current leader.", ""},
	queueLost: {"sluice_queue_lost_records_total", Counter, "records", []string{"group", "partition", "topic"},
		"Unfinished records of a queue that retention, DeleteRecords or compaction removed under the partition's current leader.", ""},
	queueProblem: {"sluice_queue_problem", Gauge, "problems", []string{"group", "partition", "reason", "topic"},
		"1 while a queue's records wait, or are at risk, for this reason. `sluice queue describe` has the details.", ""},
	queueDeletionHeld: {"sluice_queue_deletion_held_records", Gauge, "records", []string{"group", "partition", "topic"},
		"Records that delete on ack keeps for this group, which makes no progress, although another has finished them.", ""},
	queueDuplicates: {"sluice_queue_duplicate_records_total", Counter, "records", nil,
		"Records that queues found to be duplicates.", ""},
	queueExpired: {"sluice_queue_expired_records_total", Counter, "records", nil,
		"Records that queues dropped or dead-lettered after their TTL.", ""},
	queueForgottenIDs: {"sluice_queue_forgotten_ids_total", Counter, "ids", nil,
		"Deduplication IDs that a limit evicted before their window ended.", ""},
	queueIndexBytes: {"sluice_queue_index_bytes", Gauge, "bytes", nil,
		"Estimated memory of all queues' look-ahead and deduplication IDs.", ""},

	scrubPasses: {"sluice_scrub_passes_total", Counter, "passes", nil,
		"Completed scrubber passes over all logs.", ""},
	scrubLastPass: {"sluice_scrub_last_pass_timestamp_seconds", Gauge, "seconds", nil,
		"When the last scrubber pass ended; 0 before the first.", ""},
	scrubBytes: {"sluice_scrub_bytes_total", Counter, "bytes", nil,
		"Log bytes that the scrubber has verified.", ""},
	scrubRepairs: {"sluice_scrub_repairs_total", Counter, "segments", nil,
		"Damaged segments that were repaired.", ""},
	damagedSegments: {"sluice_damaged_segments", Gauge, "segments", nil,
		"Segments with damage that is not yet repaired.", ""},
	damagedOffsets: {"sluice_damaged_offsets", Gauge, "offsets", []string{"topic", "partition", "file", "first_offset", "last_offset"},
		"Unreadable offsets in a damaged segment. They lie between first_offset and last_offset, inclusive.", ""},
	scrubComparisons: {"sluice_scrub_comparisons_total", Counter, "comparisons", nil,
		"Comparisons of a compacted log with another replica that were completed.", ""},
	divergedPartitions: {"sluice_diverged_partitions", Gauge, "partitions", nil,
		"Compacted partitions whose replica on this broker has other contents than the replica that it was compared with.", ""},
	memoryUsed: {"sluice_memory_used_bytes", Gauge, "bytes", []string{"share"},
		"Memory that is reserved in one share of the node's memory.", ""},
	memoryLimit: {"sluice_memory_limit_bytes", Gauge, "bytes", []string{"share"},
		"Present size of that share, which follows what the others hold.", ""},
	memoryWaiting: {"sluice_memory_waiting", Gauge, "reservations", []string{"share"},
		"Reservations that wait for room in that share.", ""},
	serviceFailing: {"sluice_service_failing_seconds", Gauge, "seconds", []string{"service"},
		"Time for which a background service has been failing; 0 while it works. A node lists only the services that it runs.", ""},
	findings: {"sluice_findings", Gauge, "findings", []string{"code", "level"},
		"Failures and missing protection that `sluice doctor` would report, as error or warning. One broker evaluates them each minute; a code without findings has no series.", ""},
	recentRefusals: {"sluice_recent_refusals", Gauge, "partitions", []string{"kind", "client_id", "topic", "error", "setting"},
		"Refusals that a client could miss, with the setting that decides. A series ends ten minutes after its last refusal, and a broker has up to 20.", ""},
	findingsEvaluated: {"sluice_findings_evaluated_timestamp_seconds", Gauge, "seconds since 1970", nil,
		"When this broker last evaluated the findings. Only the broker in charge has it.", ""},
	certificateExpiry: {"sluice_certificate_expiry_timestamp_seconds", Gauge, "seconds since 1970", []string{"listener", "store"},
		"First expiry among the certificates that a listener has loaded from its key store or its trust store.", ""},
	mirrorLagRecords: {"sluice_mirror_lag_records", Gauge, "offsets", []string{"mirror", "topic"},
		"Offsets that the source had at its last response and the copies lack, over the partitions that this broker leads.", ""},
	mirrorLagSeconds: {"sluice_mirror_lag_seconds", Gauge, "seconds", []string{"mirror", "topic"},
		"Longest time since one of those partitions had all that the source had. It also grows while the source is unreachable.", ""},
	mirrorPartitions: {"sluice_mirror_partitions", Gauge, "partitions", []string{"mirror", "state"},
		"Mirrored partitions that this broker leads.", ""},
	mirrorFailures: {"sluice_mirror_failures", Gauge, "failures", []string{"mirror", "state"},
		"Partitions, topics and other things that a mirror does not copy. A state appears only while it has some.", ""},
	balanceInCharge: {"sluice_balance_in_charge", Gauge, "boolean", nil,
		"1 on the broker that runs automatic balancing. The sluice_balance metrics exist only while that is on.", ""},
	balancePaused: {"sluice_balance_paused", Gauge, "boolean", nil,
		"1 while so many brokers are down that the balancer moves nothing.", ""},
	balanceMoving: {"sluice_balance_moving_partitions", Gauge, "partitions", nil,
		"Partitions that the balancer is copying.", ""},
	balanceObstacles: {"sluice_balance_obstacles", Gauge, "problems", nil,
		"Kinds of repair that the balancer cannot make, such as for lack of space; at most 10.", ""},
	balanceStalled: {"sluice_balance_stalled_seconds", Gauge, "seconds", nil,
		"Time since the balancer's copies last made progress; 0 if there are none.", ""},
	balanceMoves: {"sluice_balance_moves_total", Counter, "moves", []string{"reason"},
		"Moves that this broker has requested as the balancer, by reason: gone, rack, disk, load or leader.", ""},
	tieredOperations: {"sluice_tiered_operations_total", Counter, "operations", []string{"operation"},
		"Segments uploaded (upload) and deleted (delete), and downloads of blocks and indexes (read).", ""},
	tieredErrors: {"sluice_tiered_errors_total", Counter, "errors", []string{"operation"},
		"Failed uploads, deletions and reads. The log names the object.", ""},
	tieredUploadedBytes: {"sluice_tiered_uploaded_bytes_total", Counter, "bytes", nil,
		"Log bytes uploaded to tiered storage.", "kafka.server:type=BrokerTopicMetrics,name=RemoteCopyBytesPerSec"},
	tieredDownloadedBytes: {"sluice_tiered_downloaded_bytes_total", Counter, "bytes", nil,
		"Bytes downloaded from tiered storage into the cache.", "kafka.server:type=BrokerTopicMetrics,name=RemoteFetchBytesPerSec"},
	tieredCacheBytes: {"sluice_tiered_cache_bytes", Gauge, "bytes", nil,
		"Memory that the cache of tiered storage holds.", ""},
	tieredStateAge: {"sluice_tiered_state_age_seconds", Gauge, "seconds", nil,
		"Age of the newest complete backup: the time since tiered storage was known to have the cluster's current state. It is 0 except on the broker that uploads it, and while that finds no backup.", ""},
	tieredUnreachable: {"sluice_tiered_unreachable", Gauge, "boolean", nil,
		"1 if the last check of tiered storage failed, or found it without this cluster's objects.", ""},
	tieredFenced: {"sluice_tiered_fenced", Gauge, "boolean", nil,
		"1 if this cluster may not write to its tiered storage, because another cluster or another copy of this one has.", ""},
	tieredUnconfirmed: {"sluice_tiered_restore_unconfirmed", Gauge, "boolean", nil,
		"1 while the cluster deletes no remote segment, because its restore has not been confirmed.", ""},
	tieredLost: {"sluice_tiered_lost_segments", Gauge, "segments", []string{"partition", "topic"},
		"Remote segments of which the last audit found an object missing or damaged.", ""},
	tieredLocalStart: {"sluice_tiered_local_log_start_offset", Gauge, "offset", []string{"partition", "topic"},
		"The first offset on the leader's disk.", ""},
	tieredSegments: {"sluice_tiered_remote_segments", Gauge, "segments", []string{"partition", "topic"},
		"Uploaded segments, on the leader.", ""},
	tieredBytes: {"sluice_tiered_remote_bytes", Gauge, "bytes", []string{"partition", "topic"},
		"Size of the uploaded segments, on the leader.", "kafka.server:type=BrokerTopicMetrics,name=RemoteLogSizeBytes"},
	tieredLagSegments: {"sluice_tiered_lag_segments", Gauge, "segments", []string{"partition", "topic"},
		"Closed segments that the leader has not uploaded.", "kafka.server:type=BrokerTopicMetrics,name=RemoteCopyLagSegments"},
	tieredLagBytes: {"sluice_tiered_lag_bytes", Gauge, "bytes", []string{"partition", "topic"},
		"Size of those segments.", "kafka.server:type=BrokerTopicMetrics,name=RemoteCopyLagBytes"},
	tieredPendingAge: {"sluice_tiered_pending_age_seconds", Gauge, "seconds", []string{"partition", "topic"},
		"An upper bound on the age of the oldest record that the leader has not uploaded.", ""},
	tieredStalled: {"sluice_tiered_upload_stalled_seconds", Gauge, "seconds", []string{"partition", "topic"},
		"How long an upload has been due without one succeeding.", ""},
	lastStableOffsetLag: {"sluice_last_stable_offset_lag_records", Gauge, "records", []string{"partition", "topic"},
		"High watermark minus last stable offset, on the leader: records that an open transaction hides from read_committed consumers.",
		"kafka.cluster:type=Partition,name=LastStableOffsetLag"},
	lateTransactions: {"sluice_partitions_with_late_transactions", Gauge, "partitions", nil,
		"Partitions led by this broker with a hanging transaction: one whose producer has been idle for transaction.max.timeout.ms plus five minutes.",
		"kafka.server:type=ReplicaManager,name=PartitionsWithLateTransactionsCount"},
	verificationFailures: {"sluice_transaction_verification_failures_total", Counter, "partitions", []string{"topic"},
		"Transactional writes for which the coordinator failed to verify or add the partition.",
		"kafka.server:type=AddPartitionsToTxnManager,name=VerificationFailureRate"},
	transactionalIDs: {"sluice_transactional_ids", Gauge, "ids", []string{"state"},
		"Transactional IDs that this broker coordinates, by state. Markers are being written in PrepareCommit and PrepareAbort.",
		"kafka.server:type=TransactionMarkerChannelManager,name=LogAppendRetryQueueSize, UnknownDestinationQueueSize"},

	coordinatorLoads: {"sluice_coordinator_partition_loads_total", Counter, "partitions", []string{"coordinator"},
		"Partitions loaded by the group or transaction coordinator.", ""},
	coordinatorLoadTime: {"sluice_coordinator_partition_load_seconds_total", Counter, "seconds", []string{"coordinator"},
		"Total time spent loading coordinator partitions.",
		"kafka.server:type=group-coordinator-metrics, transaction-coordinator-metrics, name=partition-load-time-avg"},
	coordinatorLoadMax: {"sluice_coordinator_partition_load_seconds_max", Gauge, "seconds", []string{"coordinator"},
		"The longest coordinator partition load since the start.",
		"kafka.server:type=group-coordinator-metrics, transaction-coordinator-metrics, name=partition-load-time-max"},
	groupLag: {"sluice_group_lag_records", Gauge, "records", []string{"group", "partition", "topic"},
		"High watermark minus committed offset, at least 0, for groups that this broker coordinates. Absent if the high watermark is unavailable.", "kafka.consumer:type=consumer-fetch-manager-metrics,name=records-lag"},
	groupLagSeconds: {"sluice_group_lag_seconds", Gauge, "seconds", []string{"group", "partition", "topic"},
		"Age of the oldest record that the group has not committed, by its timestamp; 0 if there is none.", ""},
	groupLagUnknown: {"sluice_group_offsets_without_age", Gauge, "offsets", nil,
		"Committed offsets that sluice_group_lag_seconds leaves out, because of a limit or an unavailable leader.", ""},
	groupStalled: {"sluice_group_stalled_partitions", Gauge, "partitions", []string{"group", "partition", "topic"},
		"1 while a group with members has left records unread, and has not moved its offset, for five minutes. Absent otherwise.", ""},
	groupCommitted: {"sluice_group_committed_offset", Gauge, "offset", []string{"group", "partition", "topic"},
		"Committed offset of a group that this broker coordinates.", ""},
	groupMembers: {"sluice_group_members", Gauge, "members", []string{"group", "state"},
		"Members of a group that this broker coordinates, with the group's state.", "kafka.server:type=group-coordinator-metrics,name=group-count"},
	groupCount: {"sluice_groups", Gauge, "groups", []string{"state", "type"},
		"Groups that this broker coordinates, by state and type.", "kafka.server:type=group-coordinator-metrics,name=consumer-group-count"},
	groupRebalances: {"sluice_group_rebalances_total", Counter, "rebalances", []string{"type"},
		"Rebalances that this broker has started, by group type. The log has the cause of each.",
		"kafka.server:type=group-coordinator-metrics,name=consumer-group-rebalance-count"},

	summedLabels: {"sluice_metrics_summed_labels", Gauge, "labels", []string{"subject"},
		"Labels that the metrics of a subject lack, because they would have more series than sluice.metrics.max.series.", ""},
	namesHidden: {"sluice_metrics_names_hidden", Gauge, "boolean", nil,
		"1 if metrics are summed for the node because the scraper may not learn the names of topics and groups.", ""},
	buildInfo: {"sluice_build_info", Gauge, "constant", []string{"version"},
		"Always 1. The label holds the version.", "kafka.server:type=app-info"},
}

// WriteDoc writes docs/reference/metrics.md.
func WriteDoc(w io.Writer) error {
	var b strings.Builder
	b.WriteString("# Metrics\n\n")
	b.WriteString("Generated from `broker/metrics/table.go`; do not edit. The admin port serves them at `/metrics` in Prometheus' text format.\n")
	b.WriteString("It also serves the standard `go_*` and `process_*` metrics, which replace the JVM's.\n")
	b.WriteString("[Monitoring](../operate/monitoring.md) has alert rules and a dashboard.\n\n| metric | type, unit | labels | meaning |\n|---|---|---|---|\n")
	var jmx []string
	for _, row := range table {
		fmt.Fprintf(&b, "| `%s` | %s, %s | %s | %s |\n", row.Name, row.Kind, row.Unit, strings.Join(row.Labels, ", "), row.Help)
		if row.Kafka != "" {
			jmx = append(jmx, fmt.Sprintf("| `%s` | `%s` |\n", row.Kafka, row.Name))
		}
	}
	writeSubjects(&b)
	b.WriteString("\n## Kafka's JMX metrics\n\nApply `rate()` to a counter for Kafka's `…PerSec`, and `sum()` to a per-partition gauge for its counts.\n")
	b.WriteString("Sluice has no request thread pools, so `RequestHandlerAvgIdlePercent`, `NetworkProcessorAvgIdlePercent` and\n")
	b.WriteString("`RequestQueueSize` have no counterpart; watch `process_cpu_seconds_total` and request durations instead.\n\n")
	slices.Sort(jmx)
	b.WriteString("| Apache Kafka | nearest Sluice metric |\n|---|---|\n" + strings.Join(jmx, ""))
	_, err := io.WriteString(w, b.String())
	return err
}
