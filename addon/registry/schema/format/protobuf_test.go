package format_test

import (
	"strings"
	"testing"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/format"
)

func proto3(text string) schema.Source {
	return schema.Source{Type: schema.Protobuf, Text: `syntax = "proto3"; package p; ` + text}
}

func differences(t *testing.T, reader, writer schema.Schema) (kinds string) {
	t.Helper()
	found, err := reader.Reads(writer, schema.Rules{})
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range found {
		kinds += d.Kind
	}
	return kinds
}

func TestStoredFileThatDoesNotLink_IsComparedButReadsNothing(t *testing.T) {
	const stamp = `import "google/protobuf/timestamp.proto"; `
	for _, test := range []struct{ stored, repaired string }{
		{`message M { ID google.protobuf.Timestamp at = 2; }`, stamp + `message M { ID google.protobuf.Timestamp at = 2; }`},
		{`message M { ID map<string, lost.T> t = 2; }`, `message M { ID map<string, T> t = 2; } enum T { Z = 0; }`},
		{`message M { ID A a = 2; } enum A { X = 0; } enum B { X = 0; }`, `message M { ID A a = 2; } enum A { X = 0; }`},
		{`message M { ID int32 id = 2; }`, `message M { ID int32 n = 2; }`},
		{`message M { ID reserved 1; }`, `message M { ID }`},
		{`message M { ID E e = 2; } enum E { ONE = 1; }`, `message M { ID int32 e = 2; }`},
		{`message M { ID } message M {}`, `message M { ID }`},
		{`message M { ID } service S { rpc Get (Lost) returns (M); }`, `message M { ID }`},
	} {
		source := proto3(strings.Replace(test.stored, "ID", "string id = 1;", 1))
		if _, err := format.Parse(source); err == nil {
			t.Errorf("%s is accepted as a new schema", test.stored)
		}
		source.Stored = true
		stored := parseSource(t, source)
		for id, want := range map[string]string{"string id = 1;": "", "int64 id = 1;": "FIELD_SCALAR_KIND_CHANGED"} {
			next := parseSource(t, proto3(strings.Replace(test.repaired, "ID", id, 1)))
			if backward, forward := differences(t, next, stored), differences(t, stored, next); backward != want || forward != want {
				t.Errorf("%s, with %s: got %q and %q", test.stored, id, backward, forward)
			}
		}
		_, unencoded := stored.Encode([]byte("{}"), "")
		if _, undecoded := stored.Decode([]byte{0}); undecoded == nil || unencoded == nil || stored.Validate([]byte{0}) == nil {
			t.Errorf("%s has a payload", test.stored)
		}
	}
}

func TestEdition2023(t *testing.T) {
	s := parseSource(t, schema.Source{Type: schema.Protobuf, Text: `edition = "2023"; package p; option features.enum_type = CLOSED;
		message M {
			reserved old;
			int32 explicit = 1;
			int32 implicit = 2 [features.field_presence = IMPLICIT];
			M next = 3 [features.message_encoding = DELIMITED];
			repeated int32 each = 4 [features.repeated_field_encoding = EXPANDED];
			map<string, E> names = 5;
		}
		enum E { A = 0; }`})
	// The bytes follow from the encoding guide: a zero with presence, a group, and unpacked elements.
	const document, payload = `{"explicit":0,"implicit":0,"next":{"explicit":1},"each":[1,2]}`, "\x00\x08\x00\x1b\x08\x01\x1c\x20\x01\x20\x02"
	for _, text := range []string{s.Canonical(), s.Normalized(), s.(schema.Serializer).Serialized()} {
		again := parseSource(t, schema.Source{Type: schema.Protobuf, Text: text})
		if got, err := again.Encode([]byte(document), ""); string(got) != payload || again.Validate(got) != nil {
			t.Errorf("got %q, %v from\n%s", got, err, text)
		}
		if again.Normalized() != s.Normalized() || differences(t, again, s) != "" {
			t.Errorf("got\n%s\nwant\n%s", again.Normalized(), s.Normalized())
		}
	}
	if got := differences(t, s, parseSource(t, proto3(`message M { M next = 3; }`))); got != "FIELD_NAMED_TYPE_CHANGED" {
		t.Errorf("a message that becomes delimited: %q", got)
	}
}

func TestAny_UsesAFileThatTheSchemaDoesNotImport(t *testing.T) {
	source := proto3(`import "google/protobuf/any.proto"; message M { google.protobuf.Any a = 1; }`)
	source.Imports = []schema.Import{{Name: "broken.proto", Text: "message"}, {Name: "e.proto", Text: proto3(`message E { int32 n = 1; }`).Text}}
	got, err := parseSource(t, source).Decode([]byte("\x00\x0a\x0b\x0a\x05x/p.E\x12\x02\x08\x07"))
	if string(got) != `{"a":{"@type":"x/p.E","n":7}}` {
		t.Errorf("got %s, %v", got, err)
	}
}
