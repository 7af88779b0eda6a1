package schemas

import (
	"strings"
	"testing"

	"sluice/addon/registry/schema"
)

func TestMisreads(t *testing.T) {
	record := func(fields string) string { return `{"type":"record","name":"R","fields":[` + fields + `]}` }
	message := func(body string) string { return `syntax = "proto2"; message M { ` + body + ` }` }
	decimal := func(digits string) string { return `{"type":"bytes","logicalType":"decimal",` + digits + `}` }
	const (
		a, b     = `{"name":"a","type":"string"}`, `{"name":"b","type":"string"}`
		list     = `{"name":"next","type":["null","R"]}`
		x, y     = `{"type":"fixed","name":"X","size":1}`, `{"type":"fixed","name":"Y","size":1}`
		one, two = "optional string a = 1;", "optional string b = 2;"
		symbols  = "optional E e = 1; enum E { A = 0; "
	)
	for _, test := range []struct{ writer, reader, want string }{
		{record(a + "," + b), record(b + "," + a), "a would be read as b"},
		{record(a), record(b), "a would be read as b"},
		{record(a), record(`{"name":"b","type":"string","aliases":["a"],"doc":"renamed"}`), ""},
		{record(a + "," + b), record(`{"name":"b","type":"string","aliases":["a"]},{"name":"a","type":"string","aliases":["b"]}`), "a would be read as b"},
		{record(a), record(a + `,{"name":"b","type":"string","default":""}`), "lacks the field b"},
		{record(a + "," + b), record(a), "b is removed"},
		{record(list + "," + a), strings.ReplaceAll(record(list+","+a), `"R"`, `"S"`), ""},
		{`"int"`, `"long"`, ""},
		{`"long"`, `"int"`, "from long to int"},
		{`{"type":"array","items":"int"}`, `{"type":"array","items":"string"}`, "from int to string"},
		{`{"type":"long","logicalType":"timestamp-millis"}`, `{"type":"long","logicalType":"timestamp-micros"}`, "logical type"},
		{decimal(`"precision":4,"scale":2`), decimal(`"precision":6,"scale":2`), ""},
		{decimal(`"precision":4,"scale":2`), decimal(`"precision":6,"scale":4`), "logical type"},
		{`"bytes"`, decimal(`"precision":4`), "logical type"},
		{x, strings.Replace(x, "1", "2", 1), "its size"},
		{`{"type":"enum","name":"E","symbols":["A"]}`, `{"type":"enum","name":"E","symbols":["A","B"]}`, ""},
		{`{"type":"enum","name":"E","symbols":["A"]}`, `{"type":"enum","name":"E","symbols":["B","A"]}`, "a symbol"},
		{`["null","int"]`, `["null","int","string"]`, ""},
		{`["null","int"]`, `["null"]`, "the branch int"},
		{"[" + x + "," + y + "]", "[" + y + "," + x + "]", "the branch fixed X"},
		{`"string"`, message(one), "from AVRO to PROTOBUF"},

		{message(one + "optional M next = 3;"), message(two + one + "optional M next = 3;"), ""},
		{message(one + two), message("optional string b = 1; optional string a = 2;"), "a would be read as b"},
		{message(one), message("optional string a = 2; reserved 1;"), "changes its number"},
		{message(one + two), message(one), "reserved 2"},
		{message(one + two), message(one + "reserved 2;"), ""},
		{message(one + two), message("oneof o { string a = 1; string b = 2; }"), "a and b would exclude"},
		{message(one), message("oneof o { string a = 1; string b = 2; }"), ""},
		{message("oneof o { string a = 1; string b = 2; }"), message("oneof p { string a = 1; string b = 2; string c = 3; }"), ""},
		{message(one), message("optional bytes a = 1;"), "its type"},
		{message(one), message("repeated string a = 1;"), "its type"},
		{message(one), message(`optional string a = 1 [default = "x"];`), "its default"},
		{message(one), message(one + "required string b = 2;"), "required field 2"},
		{message(symbols + "B = 1; }"), message(symbols + "B = 1; C = 2; }"), ""},
		{message(symbols + "B = 1; }"), message(symbols + "C = 1; B = 2; }"), "B loses its number"},
		{message("optional N n = 1; message N {" + one + "}"), message("optional N n = 1; message N {" + two + "}"), "reserved 1"},
	} {
		parse := func(text string) *Local {
			source := schema.Source{Type: schema.Avro, Text: text}
			if strings.HasPrefix(text, "syntax") {
				source.Type = schema.Protobuf
			}
			l, err := NewLocal(source, "")
			if err != nil {
				t.Fatal(text, err)
			}
			return l
		}
		if got := parse(test.reader).Misreads(parse(test.writer)); !strings.Contains(got, test.want) || test.want == "" && got != "" {
			t.Errorf("%s as %s: got %q, want %q", test.writer, test.reader, got, test.want)
		}
	}
}
