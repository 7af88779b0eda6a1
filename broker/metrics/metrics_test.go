package metrics

import (
	"errors"
	"io"
	"maps"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/server"
	"sluice/internal/memory"
	"sluice/protocol/ext/queuewire"
)

// populated is a broker with something in each metric.
func populated() *Broker {
	b := New("1.2.3")
	b.ConnectionOpened("PLAINTEXT")
	b.ConnectionOpened("PLAINTEXT")
	b.ConnectionClosed("PLAINTEXT")
	b.ConnectionRefused("PLAINTEXT")
	b.HTTPResponded("admin", 401)
	b.HTTPResponded("admin", 401)
	topic := b.AddTopic("orders")
	topic.Produced(10, 1000)
	topic.Produced(1, 100)
	topic.Fetched(500)
	topic.ProduceFailed()
	topic.FetchFailed()
	topic.VerificationFailed()
	b.RequestFinished(int16(kmsg.Fetch), server.Timing{Local: time.Millisecond, Remote: time.Second, Send: 2 * time.Millisecond, Bytes: 64})
	b.RequestFinished(int16(kmsg.Fetch), server.Timing{Local: 32 * time.Microsecond, Bytes: 36})
	b.Throttled(int16(kmsg.Fetch), 1500)
	b.Errored(int16(kmsg.Fetch), 0, 2)
	b.Errored(int16(kmsg.Fetch), 3, 1)
	b.Errored(int16(kmsg.Fetch), -1, 1)
	b.Errored(int16(kmsg.Fetch), 30000, 1)
	b.SyncObserver("/data")(time.Millisecond)
	b.SetMemory(memory.NewAccountant(0))
	b.SetQuotas(func(yield func(Quota) bool) { yield(Quota{Key: "producer_byte_rate", User: "alice", Limit: 1}) })
	b.SetState(State{
		Findings: func() *Findings {
			return &Findings{EvaluatedMs: 2000, Counts: map[FindingKind]int{{"voter-down", "warning"}: 1}}
		},
		Refusals: func(yield func(Refusal, int64) bool) {
			yield(Refusal{"records", "app", "orders", "MESSAGE_TOO_LARGE", "max.message.bytes"}, 3)
		},
		Certificates: func(yield func(CertificateStore) bool) { yield(CertificateStore{"SSL", "key", 3000}) },
		Ready:        func() error { return errors.New("fenced") },
		Disks:        func() Disks { return Disks{Dirs: []Disk{{Path: "/data", Slow: true}}} },
		Directories: func(yield func(Directory) bool) {
			_ = yield(Directory{Path: "/d1", Full: true, FreeBytes: 5}) && yield(Directory{Path: "/d2", Offline: true, FreeBytes: -1})
		},
		Partitions: func(yield func(Partition) bool) {
			yield(Partition{Topic: "orders", Partition: 0, SizeBytes: 1100, LogStartOffset: 2, LogEndOffset: 11, HighWatermark: 10, LastStable: 7, LateTransaction: true, Leader: true})
		},
		TransactionalIDs: func(yield func(string, int) bool) { yield("Ongoing", 4) },
		Loads: func(yield func(string, Loads) bool) {
			yield("transaction", Loads{Partitions: 3, Total: 1500 * time.Millisecond, Slowest: time.Second})
		},
		Groups: func(yield func(Group) bool) {
			yield(Group{Group: "billing\xff", State: "Stable", Members: 3, Type: "consumer"})
		},
		Rebalances: func(yield func(string, int64) bool) { yield("consumer", 2) },
		Replication: func() Replication {
			return Replication{ISRShrinks: 5, ISRExpands: 4, ISRFailures: 1, FailedPartitions: 2, MaxLag: 7}
		},
		Share: func() Share {
			status := &queuewire.Status{Problems: []queuewire.Problem{{Reason: queuewire.LockLimit}}}
			return Share{
				Acknowledged:  map[string]int64{"accept": 1},
				Partitions:    []SharePartition{{Group: "g", Topic: "orders", Queue: &queuewire.Counts{Ready: 1}, QueueStatus: status}},
				DeletionHolds: []DeletionHold{{Group: "stray", Topic: "orders", Records: 1}},
			}
		},
		Quorum: func() Quorum { return Quorum{Active: true, Replicas: []QuorumReplica{{ID: 1, Role: "voter"}}} },
		Scrubber: func() Scrubber {
			return Scrubber{Passes: 1, Damaged: []DamagedFile{{Topic: "orders", File: "/d1/orders-0/0.log", Offsets: 1}}}
		},
		Mirrors: func(yield func(Mirror) bool) {
			yield(Mirror{Name: "m", Lags: map[string]MirrorLag{"t": {}}, Partitions: map[string]int{"gap": 1}, Failures: map[string]int{"gap": 1}})
		},
		Services: func(yield func(Service) bool) { yield(Service{Name: "backup", FailingMs: 1500}) },
		Balancer: func() *Balancer { return &Balancer{InCharge: true, Started: map[string]int64{"load": 1}} },
		Tiered:   func() Tiered { return Tiered{Uploads: 1, Partitions: []TieredPartition{{Topic: "orders"}}} },
		Cleaner: func() Cleaner {
			return Cleaner{DirtiestRatio: 0.25, LastRunMs: 1500, Uncleanable: map[string]int{"/d1": 1}, Logs: 2, ReadBytes: 30, WrittenBytes: 10, RemovedRecords: 4}
		},
		Lags: func(yield func(Lag) bool) {
			yield(Lag{Group: "billing\xff", Topic: "orders", Partition: 0, Records: -1, HasAge: true})
			yield(Lag{Group: "stuck", Topic: "orders", Records: 2, StuckMs: stallMs})
		},
	})
	return b
}

// gatherer reads the page as Prometheus does.
func gatherer(b *Broker) prometheus.Gatherer {
	return prometheus.GathererFunc(func() (families []*dto.MetricFamily, err error) {
		parser := expfmt.NewTextParser(model.LegacyValidation)
		parsed, err := parser.TextToMetricFamilies(scrape(b.Handler()).Body)
		for _, name := range slices.Sorted(maps.Keys(parsed)) {
			families = append(families, parsed[name])
		}
		return families, err
	})
}

// Counts come out under the names, labels and units of the table.
func TestBroker_Exports(t *testing.T) {
	want := `
# HELP sluice_topic_bytes_in_total Record batches appended for producers, as stored; replication not counted.
# TYPE sluice_topic_bytes_in_total counter
sluice_topic_bytes_in_total{topic="orders"} 1100
# HELP sluice_http_responses_total Finished HTTP responses, by the name of the port (admin) and the status code.
# TYPE sluice_http_responses_total counter
sluice_http_responses_total{port="admin",status="401"} 2
# HELP sluice_connections Open client connections.
# TYPE sluice_connections gauge
sluice_connections{listener="PLAINTEXT"} 1
# HELP sluice_request_phase_seconds_total Request time by phase: local (in the handler), remote (waiting for replication, data or other members) and send (waiting for earlier responses, and writing).
# TYPE sluice_request_phase_seconds_total counter
sluice_request_phase_seconds_total{api="Fetch",phase="local"} 0.001032
sluice_request_phase_seconds_total{api="Fetch",phase="remote"} 1
sluice_request_phase_seconds_total{api="Fetch",phase="send"} 0.002
# HELP sluice_response_errors_total Error codes in responses, counted once for each error field. NONE is success.
# TYPE sluice_response_errors_total counter
sluice_response_errors_total{api="Fetch",error="NONE"} 2
sluice_response_errors_total{api="Fetch",error="UNKNOWN_SERVER_ERROR"} 1
sluice_response_errors_total{api="Fetch",error="UNKNOWN_TOPIC_OR_PARTITION"} 1
sluice_response_errors_total{api="Fetch",error="other"} 1
# HELP sluice_groups Groups that this broker coordinates, by state and type.
# TYPE sluice_groups gauge
sluice_groups{state="Stable",type="consumer"} 1
# HELP sluice_group_rebalances_total Rebalances that this broker has started, by group type. The log has the cause of each.
# TYPE sluice_group_rebalances_total counter
sluice_group_rebalances_total{type="consumer"} 2
# HELP sluice_group_lag_records High watermark minus committed offset, at least 0, for groups that this broker coordinates. Absent if the high watermark is unavailable.
# TYPE sluice_group_lag_records gauge
sluice_group_lag_records{group="\"billing\\xff\"",partition="0",topic="orders"} 0
sluice_group_lag_records{group="stuck",partition="0",topic="orders"} 2
# HELP sluice_ready 1 while /ready succeeds. For a broker, that means it can accept a Produce request.
# TYPE sluice_ready gauge
sluice_ready 0
# HELP sluice_log_dir_offline 1 if the log directory has failed.
# TYPE sluice_log_dir_offline gauge
sluice_log_dir_offline{log_dir="/d1"} 0
sluice_log_dir_offline{log_dir="/d2"} 1
# HELP sluice_log_dir_full 1 if the log directory's volume is full.
# TYPE sluice_log_dir_full gauge
sluice_log_dir_full{log_dir="/d1"} 1
sluice_log_dir_full{log_dir="/d2"} 0
# HELP sluice_log_dir_free_bytes Free space on the log directory's volume. Absent if unknown.
# TYPE sluice_log_dir_free_bytes gauge
sluice_log_dir_free_bytes{log_dir="/d1"} 5
# HELP sluice_last_stable_offset_lag_records High watermark minus last stable offset, on the leader: records that an open transaction hides from read_committed consumers.
# TYPE sluice_last_stable_offset_lag_records gauge
sluice_last_stable_offset_lag_records{partition="0",topic="orders"} 3
# HELP sluice_partitions_with_late_transactions Partitions led by this broker with a hanging transaction: one whose producer has been idle for transaction.max.timeout.ms plus five minutes.
# TYPE sluice_partitions_with_late_transactions gauge
sluice_partitions_with_late_transactions 1
# HELP sluice_transaction_verification_failures_total Transactional writes for which the coordinator failed to verify or add the partition.
# TYPE sluice_transaction_verification_failures_total counter
sluice_transaction_verification_failures_total{topic="orders"} 1
# HELP sluice_transactional_ids Transactional IDs that this broker coordinates, by state. Markers are being written in PrepareCommit and PrepareAbort.
# TYPE sluice_transactional_ids gauge
sluice_transactional_ids{state="Ongoing"} 4
# HELP sluice_coordinator_partition_load_seconds_total Total time spent loading coordinator partitions.
# TYPE sluice_coordinator_partition_load_seconds_total counter
sluice_coordinator_partition_load_seconds_total{coordinator="transaction"} 1.5
# HELP sluice_cleaner_dirtiest_ratio The highest dirty ratio among compacted logs, from 0 to 1.
# TYPE sluice_cleaner_dirtiest_ratio gauge
sluice_cleaner_dirtiest_ratio 0.25
# HELP sluice_cleaner_uncleanable_partitions Partitions excluded from compaction after an error in their data.
# TYPE sluice_cleaner_uncleanable_partitions gauge
sluice_cleaner_uncleanable_partitions{log_dir="/d1"} 1
`
	if err := testutil.GatherAndCompare(gatherer(populated()), strings.NewReader(want), "sluice_topic_bytes_in_total", "sluice_connections", "sluice_http_responses_total",
		"sluice_request_phase_seconds_total", "sluice_response_errors_total", "sluice_group_lag_records",
		"sluice_groups", "sluice_group_rebalances_total",
		"sluice_last_stable_offset_lag_records", "sluice_partitions_with_late_transactions", "sluice_transaction_verification_failures_total",
		"sluice_transactional_ids", "sluice_coordinator_partition_load_seconds_total",
		"sluice_ready", "sluice_log_dir_offline", "sluice_log_dir_full", "sluice_log_dir_free_bytes",
		"sluice_cleaner_dirtiest_ratio", "sluice_cleaner_uncleanable_partitions"); err != nil {
		t.Error(err)
	}
}

func TestScrape_WaitsForNoBlockedDisk(t *testing.T) {
	b := New("")
	b.SetState(State{
		Disks:      func() Disks { return Disks{Blocked: true} },
		Partitions: func(func(Partition) bool) { t.Error("the scrape has asked for the partitions") },
	})
	b.collect(newPage(io.Discard, expfmt.NewFormat(expfmt.TypeTextPlain), 1000))
}

// Every row of the table is exported, under a name and help that Prometheus' own checks accept.
func TestTable_IsExportedWhole(t *testing.T) {
	b := populated()
	families, err := gatherer(b).Gather()
	if err != nil {
		t.Fatal(err)
	}
	exported := map[string]bool{}
	for _, family := range families {
		exported[family.GetName()] = true
	}
	for _, row := range table {
		if !exported[row.Name] {
			t.Errorf("%s is in the table and not exported", row.Name)
		}
	}
	problems, err := testutil.GatherAndLint(gatherer(b))
	if err != nil {
		t.Fatal(err)
	}
	for _, problem := range problems {
		t.Errorf("%s: %s", problem.Metric, problem.Text)
	}
}

// A duration is counted in the bucket whose bound is the next one up, the bound included.
func TestHistogram_Buckets(t *testing.T) {
	for _, test := range []struct {
		d      time.Duration
		bucket int
	}{
		{0, 0}, {time.Nanosecond, 0}, {32 * time.Microsecond, 0}, {32*time.Microsecond + 1, 1}, {64 * time.Microsecond, 1},
		{64*time.Microsecond + 1, 2}, {32 * time.Microsecond << 20, 20}, {32*time.Microsecond<<20 + 1, durationBuckets}, {time.Hour, durationBuckets},
	} {
		var h histogram
		h.observe(test.d)
		if h.buckets[test.bucket].Load() != 1 {
			t.Errorf("%v is not in bucket %d", test.d, test.bucket)
		}
	}
}

// A deleted topic has no series any more, and a nil broker can be asked to record.
func TestBroker_ForgetTopicAndNil(t *testing.T) {
	b := populated()
	b.ForgetTopic("orders")
	if n, err := testutil.GatherAndCount(gatherer(b), "sluice_topic_bytes_in_total"); err != nil || n != 0 {
		t.Errorf("%d series, %v", n, err)
	}
	var none *Broker
	none.Topic("x").Produced(1, 1)
	none.AddTopic("x").Produced(1, 1)
	none.ForgetTopic("x")
	none.Errored(0, 0, 1)
	none.Throttled(0, 1)
}

// The admin port's handler serves text.
func TestBroker_Handler(t *testing.T) {
	recorder := httptest.NewRecorder()
	populated().Handler().ServeHTTP(recorder, httptest.NewRequest("GET", "/metrics", nil))
	body, _ := io.ReadAll(recorder.Body)
	if recorder.Code != 200 || !strings.Contains(string(body), `sluice_build_info{version="1.2.3"} 1`) {
		t.Errorf("status %d: %.200s", recorder.Code, body)
	}
}

// docs/reference/metrics.md is what the table generates.
func TestDoc_IsFresh(t *testing.T) {
	const name = "../../docs/reference/metrics.md"
	var b strings.Builder
	if err := WriteDoc(&b); err != nil {
		t.Fatal(err)
	}
	have, err := os.ReadFile(name)
	if err != nil || string(have) != b.String() {
		t.Errorf("%s is stale (%v): run make docs", name, err)
	}
}

func BenchmarkRequestFinished(b *testing.B) {
	m := New("")
	timing := server.Timing{Local: time.Millisecond, Send: time.Microsecond, Bytes: 100}
	for b.Loop() {
		m.RequestFinished(1, timing)
	}
}

func BenchmarkTopicProduced(b *testing.B) {
	topic := New("").AddTopic("orders")
	for b.Loop() {
		topic.Produced(10, 1000)
	}
}

func BenchmarkScrape(b *testing.B) {
	handler := populated().Handler()
	for b.Loop() {
		scrape(handler)
	}
}
