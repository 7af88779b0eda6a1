package tests

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/protocol/record"
)

// scrape returns the metrics whose lines begin with one of the names.
func scrape(c *brokertest.Cluster, node *broker.Broker, names ...string) map[string]string {
	c.Helper()
	resp, err := c.HTTP().Get("http://" + node.AdminAddress() + "/metrics")
	c.Must(err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	c.Must(err)
	found := map[string]string{}
	for line := range strings.Lines(string(text)) {
		for _, name := range names {
			if series, value, ok := strings.Cut(strings.TrimSpace(line), " "); ok && series == name {
				found[name] = value
			}
		}
	}
	return found
}

// The transaction metrics follow a transaction from its start to its end.
func TestMetrics_Transactions(t *testing.T) {
	t.Parallel()
	b := brokertest.StartOnLoopback(t, 1, broker.Config{Admin: "127.0.0.1:0"})
	cl := b.Client(kgo.TransactionalID("observed"), kgo.DefaultProduceTopic("watched"), kgo.AllowAutoTopicCreation(), kgo.TransactionTimeout(time.Minute))
	const (
		ongoing, committed = `sluice_transactional_ids{state="Ongoing"}`, `sluice_transactional_ids{state="CompleteCommit"}`
		lag                = `sluice_last_stable_offset_lag_records{partition="0",topic="watched"}`
		late               = `sluice_partitions_with_late_transactions`
		failures           = `sluice_transaction_verification_failures_total{topic="watched"}`
		loads              = `sluice_coordinator_partition_loads_total{coordinator="transaction"}`
	)
	want := func(when string, want map[string]string) {
		t.Helper()
		got := scrape(b, b.Nodes[0], ongoing, committed, lag, late, failures)
		for series, value := range want {
			if got[series] != value {
				t.Errorf("%s: %s is %q, want %s", when, series, got[series], value)
			}
		}
	}
	if err := cl.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	if err := cl.ProduceSync(t.Context(), kgo.StringRecord("1"), kgo.StringRecord("2")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	want("in the transaction", map[string]string{ongoing: "1", committed: "0", lag: "2", late: "0", failures: "0"})

	// Another producer id is not part of that transaction.
	id, epoch, err := cl.ProducerID(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	o := record.Unattributed()
	o.ProducerID, o.ProducerEpoch, o.BaseSequence, o.Transactional = record.ProducerID(id+1000), record.ProducerEpoch(epoch), 0, true
	batch, err := record.NewBuilder(o).Add(record.Record{Value: []byte("3")}).Build()
	if err != nil {
		t.Fatal(err)
	}
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis, req.TransactionID = -1, 1000, new("observed")
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: "watched", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}
	resp, err := req.RequestWith(t.Context(), b.Client(kgo.MaxVersions(kversion.V3_9_0()))) // topics by their names
	if err != nil {
		t.Fatal(err)
	}
	if resp.Topics[0].Partitions[0].ErrorCode == 0 {
		t.Error("a stranger could write in the transaction")
	}
	want("after a stranger's write", map[string]string{failures: "1"})

	if err := cl.EndTransaction(t.Context(), kgo.TryCommit); err != nil {
		t.Fatal(err)
	}
	want("after the transaction", map[string]string{ongoing: "0", committed: "1", lag: "0"})
	if got := scrape(b, b.Nodes[0], loads)[loads]; got == "" || got == "0" {
		t.Errorf("%s is %q after a transaction", loads, got)
	}
}

// Unknown topic names get no series. Otherwise clients could exhaust memory, or corrupt the page
// with invalid text.
func TestMetrics_UnknownTopics(t *testing.T) {
	t.Parallel()
	b := brokertest.StartOnLoopback(t, 1, broker.Config{Admin: "127.0.0.1:0"})
	cl := b.Client(kgo.MaxVersions(kversion.V2_8_0())) // topics by their names
	produce := kmsg.NewPtrProduceRequest()
	produce.Acks, produce.TimeoutMillis = -1, 1000
	produce.Topics = []kmsg.ProduceRequestTopic{{Topic: "made-up", Partitions: []kmsg.ProduceRequestTopicPartition{{}}}}
	if _, err := produce.RequestWith(t.Context(), cl); err != nil {
		t.Fatal(err)
	}
	fetch := kmsg.NewPtrFetchRequest()
	fetch.SessionEpoch, fetch.MaxBytes = -1, 1000
	fetch.Topics = []kmsg.FetchRequestTopic{{Topic: "made-up", Partitions: []kmsg.FetchRequestTopicPartition{{CurrentLeaderEpoch: -1}}}}
	if _, err := fetch.RequestWith(t.Context(), cl); err != nil {
		t.Fatal(err)
	}
	if got := scrape(b, b.Nodes[0], `sluice_topic_produce_failures_total{topic="made-up"}`, `sluice_topic_fetch_failures_total{topic="made-up"}`); len(got) > 0 {
		t.Error(got)
	}
}
