package wire

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/compat-tests/sluicetest"
	"sluice/protocol/compress"
	"sluice/protocol/record"
)

// legacyDifferences pins Kafka's and Sluice's results where docs/guides/kafka-versions.md says they differ.
var legacyDifferences = map[string][2]string{
	"3 offsets of CreateTime at 1001": {"error 0, []", "error 0, [4 0]"},
	"commit and fetch offset v0":      {"errors 35 and 35, offset -1", "errors 0 and 0, offset 3"},
	"describe cleanup.policy":         {"delete, default false", "delete, default true"},
	"fetch marker fills the limit":    {"error 0, end 4", "error 0, end 4 (@3 v1 a0 t1000 (nil) (nil))"},
	"fetch v2 over the limit":         {"error 0, end 1", "error 0, end 1 (@0 v1 a0 t1000 (nil) (nil))"},
	"produce empty":                   {"error 0, offset -1, time -1", "error 87, offset -1, time -1"},
	"produce truncated":               {"error 0, offset -1, time -1", "error 87, offset -1, time -1"},
	"fetch inside a compressed batch": {
		"error 0, end 2 (@1 v0 a1 t0 (nil)  (@0 v0 a0 t0 {0x6b} {0x76}) (@1 v0 a0 t0 {0x6b} {0x76}))",
		"error 0, end 2 (@1 v0 a1 t0 (nil)  (@1 v0 a0 t0 {0x6b} {0x76}))",
	},
}

// TestLegacyVersions compares the API versions that Kafka 4.0 removed with Kafka 3.9.1.
func TestLegacyVersions(t *testing.T) {
	sluice := runLegacy(t, own(t).Address)
	t.Setenv("KAFKA_REF_VERSION", "3.9.1")
	t.Setenv("KAFKA_REF_HOME", "")
	kafka := runLegacy(t, sluicetest.StartKafka(t, "../reference/kafka",
		"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1").Bootstrap())
	for _, step := range slices.Sorted(maps.Keys(kafka)) {
		want, differs := legacyDifferences[step]
		if !differs {
			want = [2]string{kafka[step], kafka[step]}
		}
		if got := [2]string{kafka[step], sluice[step]}; got != want {
			t.Errorf("%s:\n Kafka: %s\nSluice: %s", step, got[0], got[1])
		}
	}
	t.Logf("compared %d steps", len(kafka))
}

// legacyRun collects one broker's results by step name.
type legacyRun struct {
	t       *testing.T
	c       *sluicetest.Raw
	results map[string]string
}

func runLegacy(t *testing.T, address string) map[string]string {
	r := &legacyRun{t, sluicetest.Dial(t, address), map[string]string{}}
	r.conversions()
	r.invalidSets()
	r.fetchEdges(address)
	r.listOffsets()
	r.committedOffsets()
	r.admin()
	return r.results
}

func (r *legacyRun) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func oldMessage(magic, attributes int8, offset int64, key, value []byte) []byte {
	b := (&kmsg.MessageV0{Offset: offset, Attributes: attributes, Key: key, Value: value}).AppendTo(nil)
	if magic == 1 {
		b = (&kmsg.MessageV1{Offset: offset, Magic: 1, Attributes: attributes, Timestamp: 1000 + offset, Key: key, Value: value}).AppendTo(nil)
	}
	binary.BigEndian.PutUint32(b[8:], uint32(len(b)-12))
	binary.BigEndian.PutUint32(b[12:], crc32.ChecksumIEEE(b[16:]))
	return b
}

func (r *legacyRun) wrap(magic int8, codec compress.Codec, set []byte) []byte {
	if codec == compress.None {
		return set
	}
	value, err := compress.Compress(nil, codec, 0, set)
	r.check(err)
	if codec == compress.Lz4 && magic == 0 {
		compress.SetLegacyLz4HeaderChecksum(value)
	}
	return oldMessage(magic, int8(codec), 2, nil, value)
}

// describeSet prints every field of the complete messages, except times that the broker chose.
func (r *legacyRun) describeSet(set []byte) string {
	var out strings.Builder
	for ; len(set) > 16 && record.SizeOf(set) <= int64(len(set)); set = set[record.SizeOf(set):] {
		var m kmsg.MessageV1
		if set[16] == 0 {
			var v0 kmsg.MessageV0
			r.check(v0.ReadFrom(set))
			m = kmsg.MessageV1{Offset: v0.Offset, CRC: v0.CRC, Attributes: v0.Attributes, Key: v0.Key, Value: v0.Value}
		} else {
			r.check(m.ReadFrom(set))
		}
		value := fmt.Sprintf("%#v", m.Value)
		if codec := compress.Codec(m.Attributes & 7); codec != compress.None {
			frame := bytes.Clone(m.Value)
			if value = ""; codec == compress.Lz4 {
				value = fmt.Sprintf("%x", frame[:7])
				compress.SetLz4HeaderChecksum(frame)
			}
			inner, err := compress.Decompress(nil, codec, frame, 1<<20)
			r.check(err)
			value += r.describeSet(inner)
		}
		if uint32(m.CRC) != crc32.ChecksumIEEE(set[16:record.SizeOf(set)]) {
			r.t.Errorf("wrong checksum at offset %d", m.Offset)
		}
		fmt.Fprintf(&out, " (@%d v%d a%d t%d %#v %s)", m.Offset, m.Magic, m.Attributes, min(m.Timestamp, 9999), m.Key, value)
	}
	return strings.ReplaceAll(out.String(), "[]byte", "")
}

func (r *legacyRun) produce(step string, version int16, topic string, set []byte) {
	p := sluicetest.Ask[*kmsg.ProduceResponse](r.c, produceRequest(-1, part{topic, 0, set}), version).Topics[0].Partitions[0]
	r.results["produce "+step] = fmt.Sprintf("error %d, offset %d, time %d", p.ErrorCode, p.BaseOffset, min(p.LogAppendTime, 9999))
}

func (r *legacyRun) fetch(step string, version int16, topic string, offset int64, maxBytes int32) {
	request := fetchRequest(topic, [16]byte{}, 0, offset)
	request.MaxWaitMillis, request.Topics[0].Partitions[0].PartitionMaxBytes = 10, maxBytes
	p := sluicetest.Ask[*kmsg.FetchResponse](r.c, request, version).Topics[0].Partitions[0]
	r.results["fetch "+step] = fmt.Sprintf("error %d, end %d%s", p.ErrorCode, p.HighWatermark, r.describeSet(p.RecordBatches))
}

func (r *legacyRun) conversions() {
	for _, timestamps := range []string{"CreateTime", "LogAppendTime"} {
		createTopic(r.t, r.c, timestamps, 1, "message.timestamp.type", timestamps, "retention.ms", "-1")
		base := int64(0)
		for codec := range compress.Zstd {
			for version := range int16(3) {
				for magic := range int8(2) {
					step := fmt.Sprintf("%s %s, format v%d in Produce v%d", timestamps, codec, magic, version)
					r.produce(step, version, timestamps, r.wrap(magic, codec, slices.Concat(
						oldMessage(magic, 0, 0, nil, []byte("a")), oldMessage(magic, 0, 1, []byte("k"), nil), oldMessage(magic, 0, 2, []byte{}, []byte{}))))
					for v := range int16(4) {
						r.fetch(fmt.Sprintf("v%d, %s", v, step), v, timestamps, base, 1<<20)
						if codec == compress.None {
							r.fetch(fmt.Sprintf("v%d mid-batch, %s", v, step), v, timestamps, base+1, 1<<20)
						}
					}
					stored, _, err := record.Split(fetch(r.c, timestamps, 0, base).RecordBatches)
					r.check(err)
					r.results["stored "+step] = fmt.Sprint(stored.Attributes(), stored.Count(), min(stored.MaxTimestamp(), 9999), stored.ProducerID())
					base += 3
				}
			}
		}
	}
}

func (r *legacyRun) invalidSets() {
	v0, v1 := oldMessage(0, 0, 0, []byte("k"), []byte("v")), oldMessage(1, 0, 0, []byte("k"), []byte("v"))
	damaged, wrapped := append(bytes.Clone(v1[:len(v1)-1]), '!'), r.wrap(1, compress.Gzip, v1)
	for name, set := range map[string][]byte{
		"empty":              {},
		"truncated":          v1[:20],
		"trailing-partial":   slices.Concat(v1, v1[:20]),
		"trailing-zeros":     slices.Concat(v1, make([]byte, 30)),
		"checksum":           damaged,
		"inner-checksum":     r.wrap(1, compress.Gzip, damaged),
		"inner-partial":      r.wrap(1, compress.Gzip, slices.Concat(v1, v1[:20])),
		"inner-offsets":      r.wrap(1, compress.Gzip, slices.Concat(v1, v1)),
		"inner-format":       r.wrap(1, compress.Gzip, v0),
		"mixed-formats":      slices.Concat(v0, v1),
		"nested":             r.wrap(1, compress.Gzip, wrapped),
		"two-wrappers":       slices.Concat(wrapped, wrapped),
		"plain-then-wrapper": slices.Concat(v1, wrapped),
		"empty-wrapper":      r.wrap(1, compress.Gzip, nil),
		"null-wrapper":       oldMessage(1, 1, 0, nil, nil),
		"not-gzip":           oldMessage(1, 1, 0, nil, v1),
		"zstd":               r.wrap(1, compress.Zstd, v1),
		"unknown-codec":      oldMessage(1, 7, 0, nil, v1),
		"append-time-flag":   oldMessage(1, 8, 0, []byte("k"), nil),
		"keyless":            oldMessage(1, 0, 0, nil, nil),
		"large-message":      oldMessage(1, 0, 0, make([]byte, 1000), nil),
		"large-set":          bytes.Repeat(v1, 200),
		"shrinking-set":      bytes.Repeat(v1, 50),
		"format-v2":          batch(r.t, plain(), record.Record{Key: []byte("k"), TimestampMs: 1000}),
	} {
		createTopic(r.t, r.c, name, 1, "cleanup.policy", "compact", "min.compaction.lag.ms", "4000000000000", "max.message.bytes", "1000")
		r.produce(name, 2, name, set)
		r.results["end after "+name] = fmt.Sprint(listOffset(r.c, name, 0, latest).Offset)
	}
	r.fetch("inside a compressed batch", 0, "inner-offsets", 1, 1<<20)
	r.produce("unknown topic", 2, "missing", v1)
}

func (r *legacyRun) fetchEdges(address string) {
	const topic = "edges"
	createTopic(r.t, r.c, topic, 1, "retention.ms", "-1")
	produce(r.c, topic, 0, batch(r.t, plain(), record.Record{TimestampMs: 1000, Headers: []record.Header{{Key: "h"}}}))
	r.fetch("headers", 2, topic, 0, 1<<20)
	r.fetch("v2 over the limit", 2, topic, 0, 20)
	r.fetch("v3 over the limit", 3, topic, 0, 20)
	r.fetch("at the end", 2, topic, 1, 1<<20)
	r.fetch("out of range", 2, topic, 2, 1<<20)
	r.fetch("unknown topic", 2, "missing", 0, 1<<20)

	p := initialized(r.t, address, "legacy", txnV1)
	p.write(topic, 0, "a")
	p.finish(false)
	committedEnd(r.t, r.c, topic, 0)
	r.fetch("aborted", 1, topic, 1, 1<<20)
	r.fetch("marker at the end", 3, topic, 2, 1<<20)
	produce(r.c, topic, 0, batch(r.t, plain(), record.Record{TimestampMs: 1000}))
	r.fetch("marker fills the limit", 3, topic, 2, 80)

	zstd := plain()
	zstd.Codec = compress.Zstd
	produce(r.c, topic, 0, batch(r.t, zstd, record.Record{TimestampMs: 1000}))
	r.fetch("zstd", 3, topic, 4, 1<<20)
}

func (r *legacyRun) listOffsets() {
	for _, topic := range []string{"CreateTime", "empty", "missing"} {
		for _, timestamp := range []int64{-3, earliest, latest, 1 << 60} {
			for count := range int32(4) {
				r.listOffset(topic, timestamp, count)
			}
		}
	}
	r.listOffset("CreateTime", 1001, 3)
}

func (r *legacyRun) listOffset(topic string, timestamp int64, count int32) {
	request := &kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{
		{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: timestamp, MaxNumOffsets: count}}},
	}}
	p := sluicetest.Ask[*kmsg.ListOffsetsResponse](r.c, request, 0).Topics[0].Partitions[0]
	r.results[fmt.Sprintf("%d offsets of %s at %d", count, topic, timestamp)] = fmt.Sprintf("error %d, %v", p.ErrorCode, p.OldStyleOffsets)
}

func (r *legacyRun) committedOffsets() {
	commit := func(version int16) int16 {
		request := &kmsg.OffsetCommitRequest{Group: "legacy", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
			{Topic: "edges", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 3 + int64(version), Timestamp: -1}}},
		}}
		return sluicetest.Ask[*kmsg.OffsetCommitResponse](r.c, request, version).Topics[0].Partitions[0].ErrorCode
	}
	sluicetest.Until(r.t, time.Minute, "the group coordinator is ready", func() bool {
		sluicetest.Ask[*kmsg.FindCoordinatorResponse](r.c, &kmsg.FindCoordinatorRequest{CoordinatorKey: "legacy"}, 0)
		return commit(1) == none
	})
	for version := range int16(2) {
		code := commit(version)
		request := &kmsg.OffsetFetchRequest{Group: "legacy", Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "edges", Partitions: []int32{0}}}}
		p := sluicetest.Ask[*kmsg.OffsetFetchResponse](r.c, request, version).Topics[0].Partitions[0]
		r.results[fmt.Sprintf("commit and fetch offset v%d", version)] = fmt.Sprintf("errors %d and %d, offset %d", code, p.ErrorCode, p.Offset)
	}
}

func (r *legacyRun) admin() {
	for version := range int16(2) {
		name := fmt.Sprint("admin", version)
		for range 2 {
			request := &kmsg.CreateTopicsRequest{TimeoutMillis: 30_000, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: 1, ReplicationFactor: 1}}}
			created := sluicetest.Ask[*kmsg.CreateTopicsResponse](r.c, request, version).Topics[0]
			r.results["create "+name] += fmt.Sprintln(created.ErrorCode, created.ErrorMessage != nil)
		}
		for range 2 {
			request := &kmsg.DeleteTopicsRequest{TimeoutMillis: 30_000, TopicNames: []string{name}}
			r.results["delete "+name] += fmt.Sprintln(sluicetest.Ask[*kmsg.DeleteTopicsResponse](r.c, request, 0).Topics[0].ErrorCode)
		}
	}
	request := &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "edges", ConfigNames: []string{"retention.ms", "cleanup.policy"}},
	}}
	for _, c := range sluicetest.Ask[*kmsg.DescribeConfigsResponse](r.c, request, 0).Resources[0].Configs {
		r.results["describe "+c.Name] = fmt.Sprintf("%s, default %t", *c.Value, c.IsDefault)
	}
}
