package tests

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/assembly/broker"
	batches "sluice/protocol/record"
	"sluice/protocol/schemawire"
)

func framed(id int32, payload string) []byte {
	return append(schemawire.Ref{ID: id}.Append(nil), payload...)
}

// produce sends one batch to each broker, and returns the response of the partition's leader.
func (w *registryWorld) produce(topic string, records ...batches.Record) (outcome kmsg.ProduceResponseTopicPartition) {
	batch, err := batches.NewBuilder(batches.Unattributed()).Add(records...).Build()
	w.Must(err)
	cl := w.Kafka
	metadata, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}).RequestWith(w.Context(), cl)
	w.Must(err)
	request := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 5000, Topics: []kmsg.ProduceRequestTopic{{
		Topic: topic, TopicID: metadata.Topics[0].TopicID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}},
	}}}
	response, err := request.RequestWith(w.Context(), cl.Broker(int(metadata.Topics[0].Partitions[0].Leader)))
	w.Must(err)
	return response.Topics[0].Partitions[0]
}

func TestValidation(t *testing.T) {
	t.Parallel()
	runRegistry(t, 3, broker.Config{}, func(w *registryWorld) {
		w.CreateTopic("ids", 1, "confluent.value.schema.validation=true")
		w.CreateTopic("keys", 1, "redpanda.key.schema.id.validation=true")
		w.CreateTopic("payloads", 1, "sluice.value.schema.payload.validation=true")
		w.CreateTopic("names", 1, "confluent.value.schema.validation=true", "confluent.value.subject.name.strategy="+schemawire.StrategyPackage+"RecordNameStrategy")
		for _, subject := range []string{"ids-value", "keys-key", "payloads-value"} {
			w.expect("POST /subjects/"+subject+"/versions", proposal("", `"string"`), `"id":1,`)
		}
		w.expect("POST /subjects/shop.A/versions", proposal("PROTOBUF", `syntax="proto3"; package shop; message A{} message B{}`), `"id":2,`)
		w.CreateTopic("prod", 1, "sluice.value.schema.payload.validation=true", schemawire.ContextConfig+"=.prod")
		w.CreateTopic("aliased", 1, "confluent.value.schema.validation=true")
		w.expect("POST /subjects/:.prod:prod-value/versions", proposal("", `"long"`), `"id":1,`)
		w.expect("PUT /config/aliased-value", `{"alias":":.prod:prod-value"}`, "200")
		guid, _ := schemawire.ParseGUID("095d71cf-1255-6b9d-5e33-0ad575b3df5d")
		inHeader := []batches.Header{{Key: schemawire.ValueHeader, Value: schemawire.Ref{GUID: guid, HasGUID: true}.Append(nil)}}

		for _, test := range []struct {
			topic   string
			record  batches.Record
			refusal string
		}{
			{"ids", batches.Record{Key: []byte("any"), Value: framed(1, "anything")}, ""},
			{"ids", batches.Record{Value: []byte("\x02a"), Headers: inHeader}, ""},
			{"ids", batches.Record{Value: []byte("text")}, "the value has no schema"},
			{"ids", batches.Record{Value: []byte{}}, "the value has no schema"},
			{"ids", batches.Record{Value: framed(9, "")}, "id 9, is not registered"},
			{"ids", batches.Record{Value: framed(2, "")}, "not registered under the subject ids-value"},
			{"prod", batches.Record{Value: framed(1, "\x04")}, ""},
			{"prod", batches.Record{Value: framed(1, "\x02a")}, "does not match its schema"},
			{"prod", batches.Record{Value: framed(2, "\x00")}, "not registered in the context .prod"},
			{"aliased", batches.Record{Value: framed(1, "\x04")}, "not registered under the subject aliased-value"},
			{"keys", batches.Record{Key: framed(1, ""), Value: []byte("any")}, ""},
			{"keys", batches.Record{Key: []byte("text")}, "the key has no schema"},
			{"payloads", batches.Record{Value: framed(1, "\x02a")}, ""},
			{"payloads", batches.Record{Value: framed(1, "\x04a")}, "does not match its schema"},
			{"names", batches.Record{Value: framed(2, "\x00")}, ""},
			{"names", batches.Record{Value: framed(2, "\x02\x02")}, "not registered under the subject shop.B"},
		} {
			test.record.TimestampMs = batches.NoTimestamp
			tombstone := batches.Record{TimestampMs: batches.NoTimestamp}
			got := w.produce(test.topic, tombstone, test.record)
			switch {
			case test.refusal == "":
				w.Must(kerr.ErrorForCode(got.ErrorCode))
			case got.ErrorCode != kerr.InvalidRecord.Code || len(got.ErrorRecords) != 1 || got.ErrorRecords[0].RelativeOffset != 1:
				t.Errorf("%s, %q: got %+v", test.topic, test.record.Value, got)
			case !strings.Contains(*got.ErrorMessage, "record 1 ") || !strings.Contains(*got.ErrorRecords[0].ErrorMessage, test.refusal):
				t.Errorf("%s: got %q, want %q", test.topic, *got.ErrorMessage, test.refusal)
			}
		}

		// A record that passes vouches for no later one with another id, payload, name or header.
		unknown := []batches.Header{{Key: schemawire.ValueHeader, Value: framed(9, "")}}
		for _, test := range []struct {
			topic     string
			good, bad batches.Record
		}{
			{"ids", batches.Record{Value: framed(1, "")}, batches.Record{Value: framed(2, "")}},
			{"ids", batches.Record{Value: framed(1, "")}, batches.Record{Value: framed(1, ""), Headers: unknown}},
			{"ids", batches.Record{Value: framed(9, ""), Headers: inHeader}, batches.Record{Value: framed(9, "")}},
			{"payloads", batches.Record{Value: framed(1, "\x02a")}, batches.Record{Value: framed(1, "\x04a")}},
			{"names", batches.Record{Value: framed(2, "\x00")}, batches.Record{Value: framed(2, "\x02\x02")}},
		} {
			if got := w.produce(test.topic, test.good, test.good, test.bad); len(got.ErrorRecords) != 1 || got.ErrorRecords[0].RelativeOffset != 2 {
				t.Errorf("%s, %q after %q: got %+v", test.topic, test.bad.Value, test.good.Value, got)
			}
		}
	})
}

func TestValidation_FollowsTheRegistryOnEveryBroker(t *testing.T) {
	t.Parallel()
	runRegistry(t, 3, broker.Config{}, func(w *registryWorld) {
		w.CreateTopic("t", 3, "confluent.value.schema.validation=true")
		producer := w.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.ZstdCompression()))
		expect := func(id int32, want error) {
			t.Helper()
			for partition := range int32(3) {
				r := &kgo.Record{Topic: "t", Partition: partition, Value: framed(id, strings.Repeat("compressible", 100))}
				if err := producer.ProduceSync(w.Context(), r).FirstErr(); !errors.Is(err, want) {
					t.Fatalf("ID %d, partition %d: got %v, want %v", id, partition, err, want)
				}
			}
		}
		expect(1, kerr.InvalidRecord)
		w.expect("POST /subjects/t-value/versions", avroRecord("R"), "200")
		expect(1, nil)
		w.expect("POST /subjects/t-value/versions", avroRecord("R", "a"), "200")
		expect(2, nil)
		w.expect("DELETE /subjects/t-value/versions/1", "", "200")
		expect(1, nil)

		w.expect("DELETE /subjects/t-value/versions/1?permanent=true", "", "200")
		w.pass(2 * time.Second)
		expect(2, nil) // these batches start the refresh
		w.pass(time.Second)
		expect(1, kerr.InvalidRecord)
	})
}
