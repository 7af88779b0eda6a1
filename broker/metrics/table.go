package metrics

import (
	"fmt"
	"io"
	"strings"
)

// Kind is how a metric behaves over time.
type Kind string

// The kinds of Prometheus that are used here.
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
	Labels []string // in the order of their names, as Prometheus has them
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
	ready
	logDirOffline
	logDirFull
	logDirFree
	logSize
	logStartOffset
	logEndOffset
	highWatermark
	partitionIsLeader
	partitionUnderReplicated
	partitionUnderMinISR
	incompleteReplicas
	committedTruncations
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
	scrubPasses
	scrubLastPass
	scrubBytes
	scrubRepairs
	damagedSegments
	damagedOffsets
	lastStableOffsetLag
	lateTransactions
	verificationFailures
	transactionalIDs
	coordinatorLoads
	coordinatorLoadTime
	coordinatorLoadMax
	groupLag
	groupMembers
	groupCount
	groupRebalances
	buildInfo
	rowCount
)

// table is THE list of metrics: what is exported, and docs/METRICS.md, are computed from it.
var table = [rowCount]Row{
	topicBytesIn: {"sluice_topic_bytes_in_total", Counter, "bytes", []string{"topic"},
		"Record batches appended for producers, as stored; replication not counted.", "kafka.server:type=BrokerTopicMetrics,name=BytesInPerSec"},
	topicRecordsIn: {"sluice_topic_records_in_total", Counter, "records", []string{"topic"},
		"Records appended for producers; replication not counted.", "kafka.server:type=BrokerTopicMetrics,name=MessagesInPerSec"},
	topicBytesOut: {"sluice_topic_bytes_out_total", Counter, "bytes", []string{"topic"},
		"Record batches sent to consumers; replication not counted.", "kafka.server:type=BrokerTopicMetrics,name=BytesOutPerSec"},
	topicProduceFailures: {"sluice_topic_produce_failures_total", Counter, "partitions", []string{"topic"},
		"Partitions of Produce requests that were answered with an error.", "kafka.server:type=BrokerTopicMetrics,name=FailedProduceRequestsPerSec"},
	topicFetchFailures: {"sluice_topic_fetch_failures_total", Counter, "partitions", []string{"topic"},
		"Partitions of Fetch requests that were answered with an error.", "kafka.server:type=BrokerTopicMetrics,name=FailedFetchRequestsPerSec"},

	requests: {"sluice_requests_total", Counter, "requests", []string{"api"},
		"Requests that are over: answered, without an answer, or cut off with their connection.", "kafka.network:type=RequestMetrics,name=RequestsPerSec"},
	requestBytes: {"sluice_request_bytes_total", Counter, "bytes", []string{"api"},
		"Request frames, lengths included.", "kafka.network:type=RequestMetrics,name=RequestBytes"},
	requestDuration: {"sluice_request_duration_seconds", Histogram, "seconds", []string{"api"},
		"From the last byte of a request to the last byte of its answer.", "kafka.network:type=RequestMetrics,name=TotalTimeMs"},
	requestPhase: {"sluice_request_phase_seconds_total", Counter, "seconds", []string{"api", "phase"},
		"Time by phase: local in the handler, remote until replication, data or other members let the answer go, send until it is written, waiting for earlier answers included.",
		"kafka.network:type=RequestMetrics,name=LocalTimeMs, RemoteTimeMs, ResponseSendTimeMs"},
	requestThrottle: {"sluice_request_throttle_seconds_total", Counter, "seconds", []string{"api"},
		"Throttle time told to clients.", "kafka.network:type=RequestMetrics,name=ThrottleTimeMs"},
	quotaLimit: {"sluice_quota_limit", Gauge, "the quota's unit", []string{"client_id", "ip", "quota", "user"},
		"The quota that applies to a recently active client.", ""},
	quotaRate: {"sluice_quota_rate", Gauge, "the quota's unit", []string{"client_id", "ip", "quota", "user"},
		"A client's usage of a quota, averaged over the quota window.", "kafka.server:type=Produce,name=byte-rate"},
	quotaThrottle: {"sluice_quota_throttle_seconds_total", Counter, "seconds", []string{"client_id", "ip", "quota", "user"},
		"Throttle time that a quota has imposed on a client.", "kafka.server:type=Produce,name=throttle-time"},
	responseErrors: {"sluice_response_errors_total", Counter, "codes", []string{"api", "error"},
		"Error codes in responses, one for each place that has a code; NONE is success.", "kafka.network:type=RequestMetrics,name=ErrorsPerSec"},

	connections: {"sluice_connections", Gauge, "connections", []string{"listener"},
		"Open client connections.", "kafka.server:type=socket-server-metrics,name=connection-count"},
	connectionsOpened: {"sluice_connections_opened_total", Counter, "connections", []string{"listener"},
		"Client connections accepted.", "kafka.server:type=socket-server-metrics,name=connection-creation-total"},
	connectionsRefused: {"sluice_connections_refused_total", Counter, "connections", []string{"listener"},
		"Client connections closed at once because of max.connections.per.ip.", ""},

	ready: {"sluice_ready", Gauge, "boolean", nil,
		"1 while a produce would succeed, as /ready on the admin port says, with the reason when not.", "kafka.server:type=KafkaServer,name=BrokerState"},
	logDirOffline: {"sluice_log_dir_offline", Gauge, "boolean", []string{"log_dir"},
		"1 where a log directory has failed: nothing in it can be read or written.", "kafka.log:type=LogManager,name=LogDirectoryOffline"},
	logDirFull: {"sluice_log_dir_full", Gauge, "boolean", []string{"log_dir"},
		"1 where a log directory's volume has no space left to write to.", ""},
	logDirFree: {"sluice_log_dir_free_bytes", Gauge, "bytes", []string{"log_dir"},
		"Bytes that the broker may still write to the log directory's volume; missing where unknown.", ""},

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
		"1 where this broker leads the partition and its in-sync replicas are fewer than its replicas.", "kafka.server:type=ReplicaManager,name=UnderReplicatedPartitions"},

	partitionUnderMinISR: {"sluice_partition_under_min_isr", Gauge, "boolean", []string{"partition", "topic"},
		"1 where this broker leads the partition and its in-sync replicas are fewer than writes with acks=all need.", "kafka.server:type=ReplicaManager,name=UnderMinIsrPartitionCount"},
	incompleteReplicas: {"sluice_incomplete_replicas", Gauge, "replicas", nil,
		"Replicas that were found to lack records at start-up and have not been restored. The log names the files.", ""},
	committedTruncations: {"sluice_truncations_below_high_watermark_total", Counter, "truncations", nil,
		"Truncations that removed committed records from a replica. The records are kept for sluice.truncated.retention.ms.", ""},
	isrShrinks: {"sluice_isr_shrinks_total", Counter, "changes", nil,
		"Changes by which followers that had fallen behind left the in-sync replicas of partitions that this broker leads.", "kafka.server:type=ReplicaManager,name=IsrShrinksPerSec"},
	isrExpands: {"sluice_isr_expands_total", Counter, "changes", nil,
		"Changes by which followers that had caught up joined the in-sync replicas of partitions that this broker leads.", "kafka.server:type=ReplicaManager,name=IsrExpandsPerSec"},
	isrFailures: {"sluice_isr_update_failures_total", Counter, "changes", nil,
		"Changes of in-sync replicas that the controller did not make.", "kafka.server:type=ReplicaManager,name=FailedIsrUpdatesPerSec"},
	fetcherFailed: {"sluice_replica_fetcher_failed_partitions", Gauge, "partitions", nil,
		"Partitions that this broker's followers do not fetch any more because of an error, until their leader changes.", "kafka.server:type=ReplicaFetcherManager,name=FailedPartitionsCount"},
	fetcherMaxLag: {"sluice_replica_fetcher_max_lag_records", Gauge, "records", nil,
		"Of this broker's followers, the largest number of records that one is behind its leader's high watermark.", "kafka.server:type=ReplicaFetcherManager,name=MaxLag"},

	cleanerDirtiest: {"sluice_cleaner_dirtiest_ratio", Gauge, "ratio", nil,
		"Of all compacted logs, the largest part of bytes that wait for compaction, 0 to 1.", "kafka.log:type=LogCleanerManager,name=max-dirty-percent"},
	cleanerLastRun: {"sluice_cleaner_last_run_timestamp_seconds", Gauge, "seconds", nil,
		"When it was last looked for a log to compact, in seconds since 1970; 0 before the first time.", "kafka.log:type=LogCleanerManager,name=time-since-last-run-ms"},
	cleanerUncleanable: {"sluice_cleaner_uncleanable_partitions", Gauge, "partitions", []string{"log_dir"},
		"Partitions that are not compacted any more because of what is in them.", "kafka.log:type=LogCleanerManager,name=uncleanable-partitions-count"},
	cleanerLogs: {"sluice_cleaner_compactions_total", Counter, "logs", nil,
		"Logs that were compacted; each time counts.", ""},
	cleanerRead: {"sluice_cleaner_read_bytes_total", Counter, "bytes", nil,
		"Bytes of segments that were read for compaction, twice where keys were learned too.", ""},
	cleanerWritten: {"sluice_cleaner_written_bytes_total", Counter, "bytes", nil,
		"Bytes of segments that compaction has written.", "kafka.log:type=LogCleaner,name=cleaner-recopy-percent"},
	cleanerRemoved: {"sluice_cleaner_removed_records_total", Counter, "records", nil,
		"Records that compaction has left out.", ""},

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
		"Unfinished records of a share partition, while its group has a session on the partition's leader.", ""},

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
	lastStableOffsetLag: {"sluice_last_stable_offset_lag_records", Gauge, "records", []string{"partition", "topic"},
		"High watermark minus last stable offset, of partitions that this broker leads: what readers of committed records wait for, as a transaction is open.",
		"kafka.cluster:type=Partition,name=LastStableOffsetLag"},
	lateTransactions: {"sluice_partitions_with_late_transactions", Gauge, "partitions", nil,
		"Partitions that this broker leads in which a transaction is open whose producer has written nothing for transaction.max.timeout.ms and five minutes: it hangs, and its coordinator will not end it.",
		"kafka.server:type=ReplicaManager,name=PartitionsWithLateTransactionsCount"},
	verificationFailures: {"sluice_transaction_verification_failures_total", Counter, "partitions", []string{"topic"},
		"Partitions that a transaction was about to write to and that its coordinator did not confirm as part of it, or add to it; each attempt counts.",
		"kafka.server:type=AddPartitionsToTxnManager,name=VerificationFailureRate"},
	transactionalIDs: {"sluice_transactional_ids", Gauge, "ids", []string{"state"},
		"Transactional ids that this broker coordinates, by the state of their transaction: those that are Ongoing are active, in PrepareCommit and PrepareAbort end markers are being written.",
		"kafka.server:type=TransactionMarkerChannelManager,name=LogAppendRetryQueueSize, UnknownDestinationQueueSize"},

	coordinatorLoads: {"sluice_coordinator_partition_loads_total", Counter, "partitions", []string{"coordinator"},
		"Partitions whose state a coordinator, group or transaction, has loaded.", ""},
	coordinatorLoadTime: {"sluice_coordinator_partition_load_seconds_total", Counter, "seconds", []string{"coordinator"},
		"Time that loading took, all partitions together; by the number of loads it is the average.",
		"kafka.server:type=group-coordinator-metrics, transaction-coordinator-metrics, name=partition-load-time-avg"},
	coordinatorLoadMax: {"sluice_coordinator_partition_load_seconds_max", Gauge, "seconds", []string{"coordinator"},
		"Time that the slowest load has taken since the start.",
		"kafka.server:type=group-coordinator-metrics, transaction-coordinator-metrics, name=partition-load-time-max"},
	groupLag: {"sluice_group_lag_records", Gauge, "records", []string{"group", "partition", "topic"},
		"High watermark minus committed offset, of groups that this broker coordinates and partitions that it leads; 0 when the commit is ahead.", ""},
	groupMembers: {"sluice_group_members", Gauge, "members", []string{"group", "state"},
		"Members of a group that this broker coordinates, with the group's state.", "kafka.server:type=group-coordinator-metrics,name=group-count"},
	groupCount: {"sluice_groups", Gauge, "groups", []string{"state", "type"},
		"Groups that this broker coordinates, by state and type.", "kafka.server:type=group-coordinator-metrics,name=consumer-group-count"},
	groupRebalances: {"sluice_group_rebalances_total", Counter, "rebalances", []string{"type"},
		"Rebalances that this broker has started, by group type. The log has the cause of each.",
		"kafka.server:type=group-coordinator-metrics,name=consumer-group-rebalance-count"},

	buildInfo: {"sluice_build_info", Gauge, "constant", []string{"version"},
		"Always 1; the label says what runs.", "kafka.server:type=app-info"},
}

// WriteDoc writes docs/METRICS.md.
func WriteDoc(w io.Writer) error {
	var b strings.Builder
	b.WriteString("# Metrics\n\n")
	b.WriteString("Generated from `broker/metrics/table.go`; do not edit. The admin port serves them at `/metrics` in Prometheus' text format.\n")
	b.WriteString("Beside these there are the usual `go_*` and, on Linux, `process_*` metrics.\n")
	for _, row := range table {
		fmt.Fprintf(&b, "\n## `%s`\n\n%s, in %s", row.Name, row.Kind, row.Unit)
		if len(row.Labels) > 0 {
			fmt.Fprintf(&b, ", by `%s`", strings.Join(row.Labels, "`, `"))
		}
		fmt.Fprintf(&b, ". %s\n", row.Help)
		if row.Kafka != "" {
			fmt.Fprintf(&b, "\nIn Apache Kafka: `%s`.\n", row.Kafka)
		}
	}
	_, err := io.WriteString(w, b.String())
	return err
}
