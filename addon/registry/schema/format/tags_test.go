package format_test

import (
	"fmt"
	"strings"
	"testing"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/format"
)

func parseSource(t *testing.T, source schema.Source) schema.Schema {
	t.Helper()
	s, err := format.Parse(source)
	if err != nil {
		t.Fatalf("%v\n%s", err, source.Text)
	}
	return s
}

// tag takes a path, with "!" before that of a record.
func tag(path string, tags ...string) []schema.EntityTags {
	if record, isRecord := strings.CutPrefix(path, "!"); isRecord {
		return []schema.EntityTags{{Entity: schema.Entity{Path: record, Type: schema.RecordEntity}, Tags: tags}}
	}
	return []schema.EntityTags{{Entity: schema.Entity{Path: path, Type: schema.FieldEntity}, Tags: tags}}
}

// Each path is given with the one that Confluent's client library 8.3.1 reports for the entity, if that differs.
var tagged = []struct {
	source schema.Source
	paths  map[string]string
}{
	{schema.Source{Text: `{"type":"record","name":"A","namespace":"n","fields":[
		{"name":"b","type":["null",{"type":"array","items":{"type":"record","name":"B","namespace":"m","fields":[{"name":"c","type":"int"}]}}]}]}`},
		map[string]string{"!n.A": "", "A.b": "n.A.b", "m.B.c": "", "!B": "!m.B"}},
	{schema.Source{Type: schema.Protobuf, Text: `syntax = "proto3"; package p;
		message A { map<string, int32> m = 1 [deprecated = true]; oneof o { string s = 2; } message B { int32 c = 1; } }`},
		map[string]string{"!A": "", ".A.m": "A.m", "A.o.s": "A.s", "A.B.c": ""}},
	{schema.Source{Type: schema.JSON, Text: `{"type":"object","definitions":{"D":{"type":"object","properties":{"d":{}}}},"properties":{
		"a.b":{"type":"array","items":{"type":"object","properties":{"c":{"type":"string"}}}},
		"n":{"type":["object","null"],"properties":{"e":{}}},
		"u":{"oneOf":[{"type":"string"},{"type":"object","properties":{"y":{}}},{"type":"object","properties":{"x":{}}},{"type":"null"}]}}}`},
		map[string]string{
			"!object": "", "object.a.b": "", "object.a.b.array.object.c": "", "object.definitions.D.object.d": "",
			"object.n.anyof.1.object.e": "", "object.u.oneof.1.object.x": "", "object.u.oneof.2.object.y": "",
		}},
}

func TestRetag_IsListedAndCanBeUndone(t *testing.T) {
	for _, test := range tagged {
		original := parseSource(t, test.source)
		for path, listed := range test.paths {
			if listed == "" {
				listed = path
			}
			retag := func(s schema.Schema, add, remove []schema.EntityTags) schema.Schema {
				text, err := schema.Retag(s, add, remove)
				if err != nil {
					t.Fatal(err)
				}
				return parseSource(t, schema.Source{Type: test.source.Type, Text: text})
			}
			s := retag(retag(original, tag(path, "PII", "old"), nil), tag(path, `it's "é"`, "PII"), tag(path, "old"))
			got, err := schema.TagsOf(s)
			if want := tag(listed, "PII", `it's "é"`); err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
				t.Errorf("%s: got %v, %v, want %v", path, got, err, want)
			}
			if undone := retag(s, nil, got).Canonical(); undone != original.Canonical() {
				t.Errorf("%s: without its tags, the schema is %s", path, undone)
			}
		}
	}
}

func TestRetag_RefusesToGuess(t *testing.T) {
	twice := parseSource(t, schema.Source{Text: `[{"type":"record","name":"a.R","fields":[]},{"type":"record","name":"b.R","fields":[]}]`})
	for path, want := range map[string]string{"!R": "fits several", "a.R": "has no sr_field", "!c.R": "has no sr_record"} {
		if _, err := schema.Retag(twice, tag(path, "PII"), nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", path, err)
		}
	}
	nested := strings.Repeat(`{"properties":{"`+strings.Repeat("n", 5000)+`":`, 90) + "{}" + strings.Repeat("}}", 90)
	if _, err := schema.TagsOf(parseSource(t, schema.Source{Type: schema.JSON, Text: nested})); err == nil {
		t.Error("paths of 20 MB were listed")
	}
}

func TestRetag_KeepsTheOtherFieldsOfAProtobufOption(t *testing.T) {
	s := parseSource(t, schema.Source{Type: schema.Protobuf, Text: `syntax = "proto3"; import "confluent/meta.proto";
		message A { string s = 1 [(confluent.field_meta).tags = "a", (confluent.field_meta).doc = "d", (confluent.field_meta).tags = "b"]; }`})
	text, err := schema.Retag(s, nil, tag("A.s", "a"))
	if want := `[(confluent.field_meta) = { doc: "d", tags: [ "b" ] }]`; err != nil || !strings.Contains(strings.Join(strings.Fields(text), " "), want) {
		t.Errorf("got %s, %v", text, err)
	}
}

func TestParse_RefusesHalfACharacterInANewSchema(t *testing.T) {
	source := schema.Source{Text: `{"type":"string","note":"\ud83d"}`}
	if _, err := format.Parse(source); err == nil {
		t.Error("it was replaced")
	}
	source.Stored = true
	parseSource(t, source)
}
