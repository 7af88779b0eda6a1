package format_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"testing"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/format"
)

// samples have a rich schema of each type, and a document for it.
var samples = []struct {
	typ            schema.Type
	text, document string
}{
	{
		schema.Avro,
		`{"type":"record","name":"a.R","aliases":["Q"],"fields":[{"name":"next","type":["null","R"],"default":null},
		{"name":"m","type":{"type":"map","values":["int","string",{"type":"enum","name":"E","symbols":["A"]}]}},
		{"name":"d","type":{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}},{"name":"f","type":"float","default":1.5},
		{"name":"t","type":{"type":"array","items":{"type":"long","logicalType":"timestamp-micros"}}}]}`,
		`{"m":{"a":1,"b":{"a.E":"A"}},"d":1.25,"t":["2025-01-01T00:00:00Z"]}`,
	},
	{
		schema.Protobuf,
		`syntax = "proto2"; package p; import "google/protobuf/any.proto"; import "google/type/date.proto"; option java_package = "a";
		message M { reserved 9; optional M next = 1; map<int32, string> m = 2; repeated sint64 list = 3 [packed = true];
		oneof o { google.protobuf.Any any = 4; google.type.Date date = 5; } optional group G = 6 { required E e = 1; }
		enum E { A = 0; } extensions 100 to 200; } extend M { optional bytes x = 100 [default = "\1"]; }`,
		`{"next":{"date":{"day":1}},"m":{"1":"a"},"list":[-1],"any":{"@type":"a/p.M"},"g":{"e":"A"},"[p.x]":"AA=="}`,
	},
	{
		schema.JSON,
		`{"$schema":"https://json-schema.org/draft/2020-12/schema","type":"object","required":["a"],"unevaluatedProperties":false,
		"properties":{"a":{"type":["number","null"],"multipleOf":0.5},"next":{"$ref":"#"},"l":{"prefixItems":[{"enum":[1]}],"uniqueItems":true}},
		"patternProperties":{"^x":{"oneOf":[{"pattern":"a+"},{"not":{"$ref":"#/$defs/s"}}]}},"$defs":{"s":{"maxLength":3}}}`,
		`{"a":1.5,"next":{"a":null},"l":[1,2],"x":"aa"}`,
	},
}

// parseSample parses a text as the type of one of the samples.
func parseSample(sample uint8, text string, stored bool) (schema.Schema, error) {
	return format.Parse(schema.Source{Type: samples[int(sample)%len(samples)].typ, Text: text, Stored: stored})
}

// FuzzParse checks what a registry relies on: it can parse the text that it has stored, that text is
// stable, and it is compatible with the original.
func FuzzParse(f *testing.F) {
	for i, sample := range samples {
		f.Add(uint8(i), sample.text)
		if serializer, ok := mustParse(f, sample.typ, sample.text).(schema.Serializer); ok {
			f.Add(uint8(i), serializer.Serialized())
		}
	}
	f.Fuzz(func(t *testing.T, sample uint8, text string) {
		s, err := parseSample(sample, text, false)
		if err != nil {
			return
		}
		for _, printed := range []func(schema.Schema) string{schema.Schema.Canonical, schema.Schema.Normalized} {
			again, err := parseSample(sample, printed(s), true)
			if err != nil {
				t.Fatalf("%s\ncannot be parsed: %v", printed(s), err)
			}
			if printed(again) != printed(s) {
				t.Fatalf("%s\nbecomes\n%s", printed(s), printed(again))
			}
		}
	})
}

func FuzzReads(f *testing.F) {
	for i, sample := range samples {
		f.Add(uint8(i), sample.text, sample.text)
	}
	f.Fuzz(func(t *testing.T, sample uint8, readerText, writerText string) {
		reader, readerErr := parseSample(sample, readerText, false)
		writer, writerErr := parseSample(sample, writerText, false)
		if readerErr != nil || writerErr != nil {
			return
		}
		differences, err := reader.Reads(writer, schema.Rules{})
		if err != nil && !errors.Is(err, schema.ErrTooComplex) {
			t.Fatal(err)
		}
		if readerText == writerText && len(differences) > 0 {
			t.Fatalf("the schema cannot read itself: %v", differences)
		}
	})
}

func FuzzDecode(f *testing.F) {
	for i, sample := range samples {
		payload, err := mustParse(f, sample.typ, sample.text).Encode([]byte(sample.document), "")
		if err != nil {
			f.Fatal(err)
		}
		f.Add(uint8(i), sample.text, payload)
	}
	f.Fuzz(func(t *testing.T, sample uint8, text string, payload []byte) {
		s, err := parseSample(sample, text, false)
		if err != nil {
			return
		}
		invalid := s.Validate(payload)
		document, err := s.Decode(payload)
		if err == nil && !json.Valid(document) {
			t.Fatalf("decoded to invalid JSON: %s", document)
		}
		// A valid Protobuf message may still have no JSON, such as a Timestamp beyond the year 9999.
		if invalid == nil && err != nil && s.Type() != schema.Protobuf && !errors.Is(err, schema.ErrTooComplex) {
			t.Fatalf("the payload is valid, but decoding fails: %v", err)
		}
	})
}

func FuzzEncode(f *testing.F) {
	for i, sample := range samples {
		f.Add(uint8(i), sample.text, []byte(sample.document))
	}
	f.Fuzz(func(t *testing.T, sample uint8, text string, document []byte) {
		s, err := parseSample(sample, text, false)
		if err != nil {
			return
		}
		if payload, err := s.Encode(document, ""); err == nil {
			checkRoundTrip(t, s, payload)
		}
	})
}

// checkRoundTrip checks that a payload is valid, and that its JSON encodes to the same bytes.
func checkRoundTrip(t interface{ Fatalf(string, ...any) }, s schema.Schema, payload []byte) {
	document, err := s.Decode(payload)
	if err = errors.Join(err, s.Validate(payload)); errors.Is(err, schema.ErrTooComplex) {
		return
	}
	if err != nil {
		t.Fatalf("%s\npayload %x: %v", s.Canonical(), payload, err)
	}
	if again, err := s.Encode(document, ""); err != nil || !bytes.Equal(again, payload) {
		t.Fatalf("%s\npayload %x decodes to %s, which encodes to %x, %v", s.Canonical(), payload, document, again, err)
	}
}
