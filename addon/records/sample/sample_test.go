package sample

import (
	"bytes"
	"errors"
	"regexp"
	"strings"
	"testing"
	"time"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/format"
)

var now = time.Date(2026, 2, 1, 0, 0, 0, 0, time.UTC)

// documents returns 50 lines, and how many attempts the schema has refused.
func documents(t *testing.T, seed uint64, source schema.Source) (lines []byte, refused int, err error) {
	parsed, err := format.Parse(source)
	if err != nil {
		t.Fatal(err)
	}
	outline, err := parsed.(schema.Outliner).Outline("")
	if err != nil {
		t.Fatal(err)
	}
	g := New(seed, now)
	for range 50 {
		g.Next()
		document, err := g.Document(outline, func(document []byte) error {
			_, err := parsed.Encode(document, "")
			if err != nil {
				refused++
			}
			return err
		})
		if err != nil {
			return nil, refused, err
		}
		lines = append(append(lines, document...), '\n')
	}
	return lines, refused, nil
}

// Documents are valid at the first attempt, plausible, and determined by the seed.
func TestDocuments(t *testing.T) {
	for _, test := range []struct {
		format     schema.Type
		text, want string
	}{
		{schema.Avro, `{"type":"record","name":"Order","fields":[{"name":"id","type":"long"},{"name":"customerEmail","type":"string"},
			{"name":"total","type":{"type":"bytes","logicalType":"decimal","precision":4,"scale":2}},
			{"name":"placed","type":{"type":"long","logicalType":"timestamp-millis"}},{"name":"ref","type":{"type":"string","logicalType":"uuid"}},
			{"name":"day","type":{"type":"int","logicalType":"date"}},{"name":"clock","type":{"type":"int","logicalType":"time-millis"}},
			{"name":"created_at","type":"int"},{"name":"state","type":{"type":"enum","name":"S","symbols":["NEW","PAID"]}},
			{"name":"hash","type":{"type":"fixed","name":"H","size":20}},{"name":"any","type":["null","double","bytes","boolean"]},
			{"name":"tags","type":{"type":"map","values":"int"}},{"name":"parent","type":["null","Order"]},
			{"name":"parts","type":{"type":"array","items":"Order"}}]}`,
			`^\{"id":1,"customerEmail":"\w+\.\w+@example.com","total":\d\d?\.\d\d,"placed":"2026-01-.*?Z","ref":"[-0-9a-f]{36}"`},
		{schema.Protobuf, `syntax = "proto3"; import "google/protobuf/timestamp.proto"; import "google/protobuf/duration.proto";
			import "google/protobuf/wrappers.proto"; import "google/protobuf/struct.proto"; import "google/protobuf/any.proto";
			message Order { enum State { STATE_UNSPECIFIED = 0; PAID = 1; } State state = 1; uint32 quantity = 2; int64 updated_at = 3;
			oneof payment { string card = 4; Order other = 5; } map<int32, bytes> blobs = 6; map<bool, float> flags = 7; repeated Order parts = 8;
			google.protobuf.Timestamp at = 9; google.protobuf.Duration took = 10; google.protobuf.BoolValue gift = 11; google.protobuf.Struct extra = 12;
			google.protobuf.Any any = 13; google.protobuf.Value value = 14; google.protobuf.ListValue list = 15; optional uint64 n = 16; }`,
			`^\{"state":"PAID","quantity":\d\d?,"updated_at":176\d{10},`},
		{schema.Protobuf, `syntax = "proto2"; message A { required group G = 1 { required sint32 n = 2; } optional A next = 3; }`, `^\{"G":\{"n":\d+\}`},
		{schema.JSON, `{"allOf":[{"$ref":"#/definitions/base"}],"required":["n"],"properties":{"sku":{"type":"string","pattern":"^[A-Z]{3}-\\d+(x|yz)?$"},
			"n":{"type":"integer","minimum":5000,"multipleOf":7},"ratio":{"type":"number","exclusiveMinimum":0,"maximum":0.001},
			"debt":{"maximum":-3},"site":{"type":"string","format":"uri"},"code":{"minLength":30,"maxLength":31},"v":{"const":2},"e":{"enum":[1,"a",null]},
			"pair":{"items":[{"type":"boolean"},{"type":["null","integer"]}]},"many":{"type":"array","minItems":5},"byName":{"type":"object","additionalProperties":{"type":"integer"}},
			"pay":{"oneOf":[{"type":"integer"},{"properties":{"next":{"$ref":"#"}},"type":"object"}]}},
			"definitions":{"base":{"type":"object","properties":{"n":{"maximum":5010}}}}}`,
			`^\{"sku":"[A-Z]{3}-\d+.*?","n":5005,"ratio":0\.00\d+,"debt":-[\d.]+,"site":"https://example.com/`},
	} {
		source := schema.Source{Type: test.format, Text: test.text}
		lines, refused, err := documents(t, 1, source)
		if err != nil || refused > 0 || !regexp.MustCompile(test.want).Match(lines) {
			t.Errorf("%s: %d refused (%v): %.600s", test.format, refused, err, lines)
		}
		again, _, _ := documents(t, 1, source)
		other, _, _ := documents(t, 2, source)
		if !bytes.Equal(lines, again) || bytes.Equal(lines, other) {
			t.Errorf("%s: the seed does not determine the documents", test.format)
		}
	}
}

func TestSchemasThatAnOutlineDoesNotCapture(t *testing.T) {
	exclusive := `{"properties":{"a":{},"b":{}},"not":{"required":["a","b"]}}`
	if _, refused, err := documents(t, 1, schema.Source{Type: schema.JSON, Text: exclusive}); err != nil || refused == 0 {
		t.Errorf("%d refused: %v", refused, err)
	}
	if _, _, err := documents(t, 1, schema.Source{Type: schema.JSON, Text: `{"minimum":2,"maximum":1}`}); err == nil {
		t.Error("an unsatisfiable schema has documents")
	}
	endless := `{"type":"record","name":"A","fields":[{"name":"a","type":"A"}]}`
	if _, _, err := documents(t, 1, schema.Source{Type: schema.Avro, Text: endless}); !errors.Is(err, errEndless) {
		t.Errorf("an endless record: %v", err)
	}
}

func TestTemplates(t *testing.T) {
	for template, want := range map[string]string{
		`{"id":"{{seq}}","ref":"o-{{ seq }}","n":[1.50,null,"{{bool}}",""]}`: `^\{"id":1,"ref":"o-1","n":\[1.50,null,(true|false),""\]\}$`,
		`["{{number 0.1 0.1}}","{{number -2 -1}}","{{pick a\" b\"}}"]`:       `^\[0.1,-[12],"[ab]\\""\]$`,
		`"{{email}} {{age}}"`: `^"\S+@example.com \d\d"$`,
		`{"n":{{seq}}}`:       `inside a string`,
		`"{{mail}}"`:          `"mail": want number MIN MAX, .* email`,
		`"{{seq"`:             `closing`,
		`"{{}}"`:              `empty`,
		`"{{number 2 1}}"`:    `ascending`,
		`"{{number 1 1e3}}"`:  `ascending`,
	} {
		var got string
		if fill, err := ParseJSON([]byte(template)); err != nil {
			got = err.Error()
		} else {
			g := New(1, now)
			g.Next()
			got = string(fill(g))
		}
		if !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("%s: %s", template, got)
		}
	}
}

// Whatever a template's placeholders are, it yields JSON.
func FuzzTemplate(f *testing.F) {
	f.Add(`["{{` + strings.Join(kinds(), `}}","{{`) + `}}","{{number -.5 +1.}}"]`)
	anything, _ := format.Parse(schema.Source{Type: schema.JSON, Text: "true"})
	f.Fuzz(func(t *testing.T, template string) {
		if fill, err := ParseJSON([]byte(template)); err == nil {
			if document := fill(New(1, now)); anything.Validate(document) != nil {
				t.Fatalf("%s is not JSON", document)
			}
		}
	})
}
