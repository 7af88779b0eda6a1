package format_test

import (
	"encoding/json"
	"errors"
	"reflect"
	"testing"
	"time"

	"pgregory.net/rapid"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/format"
)

// roundTripSchemas describe the same documents in each format.
var roundTripSchemas = map[schema.Type]string{
	schema.Avro: `{"type":"record","name":"R","fields":[{"name":"number","type":"int"},{"name":"ratio","type":"double"},
		{"name":"texts","type":{"type":"array","items":"string"}},{"name":"flags","type":{"type":"map","values":"boolean"}},
		{"name":"at","type":{"type":"long","logicalType":"timestamp-micros"}},{"name":"next","type":["null","R"],"default":null}]}`,
	schema.Protobuf: `syntax = "proto3"; import "google/protobuf/timestamp.proto";
		message R { sint32 number = 1; double ratio = 2; repeated string texts = 3; map<string, bool> flags = 4;
		google.protobuf.Timestamp at = 5; R next = 6; }`,
	schema.JSON: `{"required":["number"],"properties":{"number":{"type":"integer"},"texts":{"items":{"type":"string"}},"next":{"$ref":"#"}}}`,
}

type document struct {
	Number int32           `json:"number"`
	Ratio  float64         `json:"ratio"`
	Texts  []string        `json:"texts"`
	Flags  map[string]bool `json:"flags"`
	At     time.Time       `json:"at"`
	Next   *document       `json:"next,omitempty"`
}

func drawDocument(t *rapid.T) *document {
	const firstMicros, lastMicros = -62135596800e6, 253402300800e6 - 1 // the years 1 to 9999
	d := &document{
		Number: rapid.Int32().Draw(t, "number"),
		Ratio:  rapid.Float64().Draw(t, "ratio"),
		Texts:  append([]string{}, rapid.SliceOf(rapid.String()).Draw(t, "texts")...),
		Flags:  rapid.MapOf(rapid.String(), rapid.Bool()).Draw(t, "flags"),
		At:     time.UnixMicro(rapid.Int64Range(firstMicros, lastMicros).Draw(t, "at")).UTC(),
	}
	if rapid.Bool().Draw(t, "nested") {
		d.Next = drawDocument(t)
	}
	return d
}

func TestDocumentsSurviveEncodingAndDecoding(t *testing.T) {
	for typ, text := range roundTripSchemas {
		s := mustParse(t, typ, text)
		t.Run(string(typ), rapid.MakeCheck(func(t *rapid.T) {
			want := drawDocument(t)
			text, err := json.Marshal(want)
			if err != nil {
				t.Fatal(err)
			}
			payload, err := s.Encode(text, "")
			if err != nil {
				t.Fatal(err)
			}
			checkRoundTrip(t, s, payload)
			decoded, err := s.Decode(payload)
			var got *document
			if err := errors.Join(err, json.Unmarshal(decoded, &got)); err != nil || !reflect.DeepEqual(got, want) {
				t.Fatalf("%s came back as %s, %v", text, decoded, err)
			}
		}))
	}
}

func BenchmarkValidate(b *testing.B) {
	const document = `{"number":42,"ratio":0.5,"texts":["tea","coffee","milk"],"flags":{"paid":true},"at":"2025-01-31T12:30:00Z"}`
	for _, typ := range format.Types() {
		s := mustParse(b, typ, roundTripSchemas[typ])
		payload, err := s.Encode([]byte(document), "")
		b.Run(string(typ), func(b *testing.B) {
			b.SetBytes(int64(len(payload)))
			for b.Loop() {
				err = errors.Join(err, s.Validate(payload))
			}
			if err != nil {
				b.Fatal(err)
			}
		})
	}
}
