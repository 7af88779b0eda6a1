package schemas

import (
	"encoding/json"
	"errors"
	"fmt"
	"testing"

	"github.com/bufbuild/protocompile"
	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"

	"sluice/compat-tests/sluicetest"
)

func TestFranzGo(t *testing.T) {
	address := sluicetest.FreeAddress(t)
	s := site{bootstrap: sluicetest.Start(t, "--schema-registry", address).Address, registry: "http://" + address}
	for _, variant := range []string{"avro", "protobuf", "json"} {
		t.Run(variant, func(t *testing.T) { s.roundTrip(t, newJob(t, variant, variant), franzGo, true) })
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// franzGo is the client of pkg/sr, which leaves payloads to other libraries.
func franzGo(t *testing.T, action string, j job) (output string) {
	registry, err := sr.NewClient(sr.URLs(j.Registry))
	check(t, err)
	kafka, err := kgo.NewClient(kgo.SeedBrokers(j.Bootstrap), kgo.DefaultProduceTopic(j.Topic), kgo.ConsumeTopics(j.Topic))
	check(t, err)
	defer kafka.Close()
	if action == "write" {
		return franzWrite(t, registry, kafka, j)
	}
	for range j.Records {
		fetches := kafka.PollRecords(t.Context(), 1)
		check(t, fetches.Err())
		value := fetches.Records()[0].Value
		id, _, err := new(sr.ConfluentHeader).DecodeID(value)
		check(t, err)
		var document []byte
		check(t, serdeFor(t, registry, id).Decode(value, &document))
		output += toJSON(json.RawMessage(document)) + "\n"
	}
	return output
}

func franzWrite(t *testing.T, registry *sr.Client, kafka *kgo.Client, j job) (output string) {
	for _, v := range j.Versions {
		request := sr.Schema{Schema: v.Text, References: []sr.SchemaReference{sr.SchemaReference(j.References[0])}}
		check(t, request.Type.UnmarshalText([]byte(j.Type)))
		created, err := registry.CreateSchema(t.Context(), j.Topic+"-value", request)
		if refusal, ok := errors.AsType[*sr.ResponseError](err); ok {
			output += fmt.Sprintln("refused", refusal.StatusCode)
			continue
		}
		check(t, err)
		value, err := serdeFor(t, registry, created.ID).Encode([]byte(v.Document))
		check(t, err)
		check(t, kafka.ProduceSync(t.Context(), &kgo.Record{Value: value}).FirstErr())
	}
	return output
}

// serdeFor returns a Serde between JSON and the schema that the registry serves for an id.
func serdeFor(t *testing.T, registry *sr.Client, id int) *sr.Serde {
	order, err := registry.SchemaByID(t.Context(), id)
	check(t, err)
	money, err := registry.SchemaTextByVersion(t.Context(), order.References[0].Subject, order.References[0].Version)
	check(t, err)
	same := func(data []byte) ([]byte, error) { return data, nil }
	encode, decode := same, same
	var options []sr.EncodingOpt
	switch order.Type {
	case sr.TypeAvro:
		encode, decode = avroCodec(t, order.Schema, money)
	case sr.TypeProtobuf:
		encode, decode = protobufCodec(t, order.Schema, money)
		options = append(options, sr.Index(0))
	default:
	}
	serde := &sr.Serde{}
	serde.Register(id, []byte{}, append(options,
		sr.EncodeFn(func(document any) ([]byte, error) { return encode(document.([]byte)) }),
		sr.DecodeFn(func(payload []byte, document any) (err error) {
			*document.(*[]byte), err = decode(payload)
			return err
		}))...)
	return serde
}

type conversion func([]byte) ([]byte, error)

func avroCodec(t *testing.T, order, money string) (encode, decode conversion) {
	var known avro.SchemaCache
	_, err := known.Parse(money)
	check(t, err)
	s, err := known.Parse(order)
	check(t, err)
	return func(document []byte) ([]byte, error) {
			var value any
			check(t, s.DecodeJSON(document, &value))
			return s.Encode(value)
		}, func(payload []byte) ([]byte, error) {
			var value any
			_, err := s.Decode(payload, &value)
			check(t, err)
			return s.EncodeJSON(value)
		}
}

func protobufCodec(t *testing.T, order, money string) (encode, decode conversion) {
	sources := protocompile.SourceAccessorFromMap(map[string]string{"order.proto": order, "money.proto": money})
	files, err := (&protocompile.Compiler{Resolver: &protocompile.SourceResolver{Accessor: sources}}).Compile(t.Context(), "order.proto")
	check(t, err)
	message := dynamicpb.NewMessage(files[0].Messages().Get(0))
	return func(document []byte) ([]byte, error) {
			check(t, protojson.Unmarshal(document, message))
			return proto.Marshal(message)
		}, func(payload []byte) ([]byte, error) {
			check(t, proto.Unmarshal(payload, message))
			return protojson.Marshal(message)
		}
}
