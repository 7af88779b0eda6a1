package tiered

import (
	"context"
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/compat-tests/sluicetest"
)

// differences holds Sluice's results where they differ from Kafka's on purpose.
// docs/reference/differences.md describes them.
var differences = map[string]string{
	"history, offloaded: ListOffsets -3":                    "offset 5 epoch 0",
	"history, restarted: ListOffsets -3":                    "offset 5 epoch 0",
	"off, read-only: ListOffsets -3":                        "offset 5 epoch 0",
	"history, after DeleteRecords: ListOffsets at 10000 ms": "offset 10 epoch 0 timestamp 10000",
}

// TestSameAsKafka takes both brokers through the life of tiered topics, and compares what clients see.
func TestSameAsKafka(t *testing.T) {
	start := time.Now().Add(-time.Hour)
	sluice := observe(startSluice(t, "file://"+t.TempDir()), start)
	kafka := observe(startKafka(t), start)
	t.Logf("comparing %d results", len(kafka))
	for i, want := range kafka {
		if other, differs := differences[want.what]; differs && other == want.result {
			t.Errorf("%s is no longer a difference", want.what)
		} else if differs {
			want.result = other
		}
		if sluice[i] != want {
			t.Errorf("%s:\n got %s\nwant %s", want.what, sluice[i].result, want.result)
		}
	}
}

type observation struct{ what, result string }

type observer struct {
	*session
	start time.Time // of the first record
	seen  []observation
}

func observe(s *session, start time.Time) []observation {
	o := &observer{session: s, start: start}
	o.configRules()
	o.history()
	o.transactions()
	o.retention()
	o.turningOff()
	s.Kill()
	return o.seen
}

func (o *observer) note(what string, result ...any) {
	o.seen = append(o.seen, observation{what, strings.TrimSpace(fmt.Sprintln(result...))})
}

// A segment holds perSegment of the batches that write sends, so the last one is alone in the active one.
const segmentBytes, perSegment, written = 4400, 4, 21

// write creates a topic, and waits until only its last record is local. Record 5 is the newest; the
// others are a second apart.
func (o *observer) write(topic string) {
	o.create(topic, 1, segmentBytes)
	o.survey(topic, "empty")
	for i := range written {
		r := &kgo.Record{Topic: topic, Value: fmt.Appendf(nil, "%-1000d", i), Timestamp: o.start.Add(time.Duration(i) * time.Second)}
		if i == 5 {
			r.Timestamp = o.start.Add(time.Minute)
		}
		must(o, o.cl.ProduceSync(o.Context(), r).FirstErr())
	}
	o.awaitOffset(topic, 0, earliestLocal, written-1)
}

// survey notes the results of ListOffsets and Fetch.
func (o *observer) survey(topic, when string) {
	when = topic + ", " + when
	for _, timestamp := range []int64{latest, earliest, maxTimestamp, earliestLocal, latestTiered, pendingUpload} {
		p := o.listOffset(topic, 0, timestamp)
		o.note(fmt.Sprintf("%s: ListOffsets %d", when, timestamp), "offset", p.Offset, "epoch", p.LeaderEpoch)
	}
	for _, ms := range []int64{0, 2500, 4000, 10_000, 20_000, 60_000, 60_001} {
		p := o.listOffset(topic, 0, o.start.UnixMilli()+ms)
		o.note(fmt.Sprintf("%s: ListOffsets at %d ms", when, ms), "offset", p.Offset, "epoch", p.LeaderEpoch, "timestamp", max(p.Timestamp-o.start.UnixMilli(), -1))
	}
	for _, offset := range []int64{0, 5, 6, 19, 20, 22} {
		p, first := o.fetch(topic, offset), int64(-1)
		if len(p.RecordBatches) > 0 {
			first = int64(binary.BigEndian.Uint64(p.RecordBatches))
		}
		o.note(fmt.Sprintf("%s: Fetch %d", when, offset), "error", p.ErrorCode, "first", first, "log", p.LogStartOffset, p.LastStableOffset, p.HighWatermark)
	}
}

// fetch repeats a Fetch that is neither refused nor has records, as the first ones from a bucket may be.
func (o *observer) fetch(topic string, offset int64) (p kmsg.FetchResponseTopicPartition) {
	request, partition := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	partition.FetchOffset, partition.PartitionMaxBytes = offset, 1
	request.MinBytes, request.MaxWaitMillis = 1, 100
	sluicetest.Eventually(o, patience, func(ctx context.Context) error {
		topics, err := o.adm.ListTopics(ctx, topic)
		if err != nil {
			return err
		}
		request.Topics = []kmsg.FetchRequestTopic{{Topic: topic, TopicID: topics[topic].ID, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
		response, err := request.RequestWith(ctx, o.cl.SeedBrokers()[0])
		if err != nil {
			return err
		}
		p = response.Topics[0].Partitions[0]
		if p.ErrorCode == 0 && len(p.RecordBatches) == 0 && offset < p.HighWatermark || kerr.IsRetriable(kerr.ErrorForCode(p.ErrorCode)) {
			return fmt.Errorf("no records at %d, error code %d", offset, p.ErrorCode)
		}
		return nil
	})
	return p
}

func (o *observer) alter(topic, settings string) {
	var changes []kadm.AlterConfig
	for key, value := range configs(settings) {
		changes = append(changes, kadm.AlterConfig{Name: key, Value: value})
	}
	results, err := o.adm.AlterTopicConfigs(o.Context(), changes, topic)
	must(o, err)
	o.note(topic+": set "+settings, results[0].Err, results[0].ErrMessage)
}

func (o *observer) configRules() {
	for _, settings := range []string{
		"cleanup.policy=compact", "cleanup.policy=compact,delete", "cleanup.policy=", "local.retention.ms=-3",
		"retention.ms=5 local.retention.ms=6", "retention.ms=5 local.retention.ms=-1", "retention.ms=-1 local.retention.ms=-1",
		"retention.bytes=5 local.retention.bytes=6", "retention.bytes=5 local.retention.bytes=-1",
		"local.retention.ms=5 remote.copy.lag.ms=6", "local.retention.bytes=5 remote.copy.lag.bytes=6", "remote.copy.lag.ms=-1",
		"remote.log.copy.disable=true", "remote.log.copy.disable=true local.retention.ms=5",
	} {
		results, err := o.adm.ValidateCreateTopics(o.Context(), 1, 1, configs("remote.storage.enable=true "+settings), "rules")
		must(o, err)
		o.note("create with "+settings, results["rules"].Err, results["rules"].ErrMessage)
	}
}

func (o *observer) history() {
	o.write("history")
	o.survey("history", "offloaded")
	o.restart()
	o.awaitOffset("history", 0, latestTiered, written-2)
	o.survey("history", "restarted")
	var before kadm.Offsets
	before.AddOffset("history", 0, perSegment+2, -1)
	results, err := o.adm.DeleteRecords(o.Context(), before)
	must(o, err)
	o.note("DeleteRecords", results["history"][0].LowWatermark, results["history"][0].Err)
	o.survey("history", "after DeleteRecords")
}

// transactions aborts every second transaction. Each spans several segments.
func (o *observer) transactions() {
	const each = 7
	o.create("transactions", 1, segmentBytes)
	cl := o.client(kgo.TransactionalID("id"))
	for i := range 5 {
		must(o, cl.BeginTransaction())
		for range each {
			must(o, cl.ProduceSync(o.Context(), &kgo.Record{Topic: "transactions", Value: make([]byte, 1000)}).FirstErr())
		}
		must(o, cl.EndTransaction(o.Context(), i%2 == 0))
	}
	o.awaitOffset("transactions", 0, earliestLocal, 4*(each+1))
	var offsets []int64
	o.read("transactions", 3*each, func(r *kgo.Record) { offsets = append(offsets, r.Offset) }, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	o.note("read_committed", offsets)
}

func (o *observer) retention() {
	o.write("retention")
	o.alter("retention", fmt.Sprint("retention.bytes=", 2*segmentBytes))
	o.awaitOffset("retention", 0, earliest, 3*perSegment)
	o.survey("retention", "limited by size")
}

func (o *observer) turningOff() {
	o.write("off")
	o.alter("off", "remote.storage.enable=false")
	o.alter("off", "remote.log.copy.disable=true")
	o.alter("off", "remote.log.copy.disable=true local.retention.bytes=-2")
	o.survey("off", "read-only")
	o.alter("off", "remote.storage.enable=false remote.log.delete.on.disable=true")
	o.awaitOffset("off", 0, earliest, written-1)
	o.survey("off", "turned off")
}
