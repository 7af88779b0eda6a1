package protobuf

import (
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"

	"sluice/addon/registry/schema"
)

const proto3 = `syntax = "proto3"; `

func mustParse(t testing.TB, text string, imports ...schema.Import) *Schema {
	t.Helper()
	s, err := Parse(schema.Source{Text: text, Imports: imports})
	if err != nil {
		t.Fatalf("%.200s: %v", text, err)
	}
	return s
}

const shop = `// A comment.
syntax='proto3';
service Shop { rpc Watch(Order) returns (stream Order); }
enum State { NEW=0; PAID=1 [deprecated=true]; }
option java_package="x"; option go_package="y";
import "google/protobuf/timestamp.proto"; import "confluent/meta.proto";
package shop;
message Order {
  message Line {}
  oneof payer { string card=7; int32 account=6; }
  map<string,Line> lines=3; /* another */
  reserved 10, 8 to 9; reserved "old";
  optional google.protobuf.Timestamp at=2 [json_name="when", deprecated=true];
  State state=1 [(confluent.field_meta)={tags:["a"] doc:"é\n"}];
}`

const shopCanonical = `syntax = "proto3";
package shop;

import "google/protobuf/timestamp.proto";
import "confluent/meta.proto";

option java_package = "x";
option go_package = "y";

message Order {
  reserved 10, 8 to 9;
  reserved "old";

  map<string, Line> lines = 3;
  optional google.protobuf.Timestamp at = 2 [
    deprecated = true,
    json_name = "when"
  ];
  State state = 1 [(confluent.field_meta) = {
    tags: [
      "a"
    ],
    doc: "é\n"
  }];

  oneof payer {
    string card = 7;
    int32 account = 6;
  }

  message Line {}
}
enum State {
  NEW = 0;
  PAID = 1 [deprecated = true];
}

service Shop {
  rpc Watch (Order) returns (stream Order);
}
`

const shopNormalized = `syntax = "proto3";
package shop;

import "confluent/meta.proto";
import "google/protobuf/timestamp.proto";

option go_package = "y";
option java_package = "x";

message Order {
  reserved 8 to 9;
  reserved 10;
  reserved "old";

  .shop.State state = 1 [(confluent.field_meta) = {
    doc: "é\n",
    tags: "a"
  }];
  optional .google.protobuf.Timestamp at = 2 [
    deprecated = true,
    json_name = "when"
  ];
  map<string, .shop.Order.Line> lines = 3;

  oneof payer {
    int32 account = 6;
    string card = 7;
  }

  message Line {}
}
enum State {
  NEW = 0;
  PAID = 1 [deprecated = true];
}

service Shop {
  rpc Watch (.shop.Order) returns (stream .shop.Order);
}
`

func TestCanonicalText(t *testing.T) {
	s := mustParse(t, shop)
	if s.Canonical() != shopCanonical {
		t.Errorf("canonical text:\n%s", s.Canonical())
	}
	if s.Normalized() != shopNormalized {
		t.Errorf("normalized text:\n%s", s.Normalized())
	}
}

func TestTextAndDescriptorNormalizeAlike(t *testing.T) {
	for _, text := range []string{shop, `syntax = "proto2"; import "google/protobuf/descriptor.proto";
		extend google.protobuf.FieldOptions { repeated int32 mine = 5000; }
		message M {
			optional string a = 1 [default = "q\"", (mine) = 1, (mine) = 2];
			optional bytes b = 2 [default = "\377"];
			optional double c = 3 [default = -inf];
			repeated group G = 4 { required int32 x = 1; }
			extensions 100 to max;
			enum E { option allow_alias = true; A = 0; B = 0; reserved 5 to max; }
		}
		extend M { optional M.E e = 100 [default = A]; }`,
	} {
		s := mustParse(t, text)
		described := mustParse(t, s.Serialized())
		if described.Normalized() != s.Normalized() {
			t.Errorf("from the descriptor:\n%s\nfrom the text:\n%s", described.Normalized(), s.Normalized())
		}
		if again := mustParse(t, described.Canonical()); again.Canonical() != described.Canonical() {
			t.Errorf("canonical text changes when parsed again:\n%s", again.Canonical())
		}
	}
}

func TestSpellingsNormalizeAlike(t *testing.T) {
	rules := schema.Import{Name: "rules.proto", Text: proto3 + `package r; import "google/protobuf/descriptor.proto";
		message Range { int32 low = 1; float high = 2; repeated string units = 3; Range inner = 4; }
		extend google.protobuf.FieldOptions { Range range = 51000; }`}
	field := func(options string) string { return "message M { int32 a_b = 1 [" + options + "]; }" }
	for _, spellings := range [][]string{
		{field("(r.range).low = 16, (r.range).high = 9"), field("(.r.range) = {high: 9.0, low: 0x10}")},
		{field(`(r.range) = {units: "kg"}`), field(`(r.range) = {units: ["kg"]}`), field(`(r.range).units = "kg"`)},
		{field(`(r.range) = {units: "a" units: "b"}`), field(`(r.range).units = "a", (r.range).units = "b"`)},
		{field("(r.range).inner.high = 0.0001"), field("(r.range) = {inner {high: 1e-4}}")},
		{field("(r.range).inner.high = 0.0002"), field(`json_name = "aB", (r.range).inner.high = 0.0002`)},
		{"enum E { Z = 0; N = -1; P = 1; }", "enum E { N = -1; Z = 0; P = 1; }", "enum E { Z = 0; P = 1; N = -1; }"},
		{"message M { oneof a { bool x = 1; } oneof b { bool y = 2; } }", "message M { oneof b { bool y = 2; } oneof a { bool x = 1; } }"},
	} {
		const head = proto3 + `import "rules.proto"; `
		first := mustParse(t, head+spellings[0], rules)
		texts := []string{first.Normalized(), first.Serialized()}
		for _, spelling := range spellings[1:] {
			texts = append(texts, head+spelling)
		}
		for _, text := range texts {
			if got := mustParse(t, text, rules); got.Normalized() != first.Normalized() {
				t.Errorf("%s gives\n%s\nwant\n%s", text, got.Normalized(), first.Normalized())
			}
		}
	}
}

func TestAReferenceMayHaveAnyName(t *testing.T) {
	imports := []schema.Import{
		{Name: "first", Text: proto3 + "message Money { int64 cents = 1; }"},
		{Name: "second", Text: proto3 + `import "money.proto"; message Price { Money net = 1; }`},
	}
	s := mustParse(t, proto3+`import "price.proto"; message M { Price price = 1; }`, imports...)
	for _, s := range []*Schema{s, mustParse(t, s.Serialized(), imports...)} {
		if got, err := s.Decode([]byte{0, 10, 4, 10, 2, 8, 7}); err != nil || string(got) != `{"price":{"net":{"cents":"7"}}}` {
			t.Errorf("Decode = %s, %v", got, err)
		}
		if texts := s.Canonical() + s.Normalized(); strings.Contains(texts, "second") {
			t.Errorf("the imports have changed:\n%s", texts)
		}
	}
}

func TestAFileWithoutDeclarationsHasAText(t *testing.T) {
	for _, text := range []string{`syntax = "proto2";`, "// nothing"} {
		if s := mustParse(t, text); s.Canonical() == "" || s.Normalized() == "" {
			t.Errorf("%s is printed as %q and %q", text, s.Canonical(), s.Normalized())
		}
	}
}

func TestSerializedFormNamesTheFileDefault(t *testing.T) {
	data, err := base64.StdEncoding.DecodeString(mustParse(t, shop).Serialized())
	var file descriptorpb.FileDescriptorProto
	if err := errors.Join(err, proto.Unmarshal(data, &file)); err != nil || file.GetName() != "default" {
		t.Errorf("name %q, error %v", file.GetName(), err)
	}
}

func TestEveryBuiltInFileCompiles(t *testing.T) {
	for _, file := range builtInFiles {
		imported := mustParse(t, proto3+`import "`+file.name+`.proto";`).file.Imports().Get(0)
		if imported.Messages().Len()+imported.Enums().Len() == 0 {
			t.Errorf("%s is empty", file.name)
		}
	}
}

func TestAcceptsWhatConfluentAccepts(t *testing.T) {
	for _, text := range []string{
		`import "nowhere.proto"; message M {}`,
		`import "validate/validate.proto"; message M { string a = 1 [(validate.rules).string.min_len = 1]; }`,
		`message M { int32 a = 1; string b = 1; }`,
		strings.ReplaceAll("message M {} /* @ */ // @ \n option (a) = '\"\\'@';", "@", strings.Repeat("{", 300)),
	} {
		if got, err := mustParse(t, proto3+text).Encode([]byte("{}"), ""); err != nil || len(got) != 1 {
			t.Errorf("%s: Encode = %x, %v", text, got, err)
		}
	}
}

func TestParseErrors(t *testing.T) {
	loop := []schema.Import{{Name: "a", Text: `import "b";`}, {Name: "b", Text: `import "a";`}}
	for text, want := range map[string]string{
		" ":                                    "empty",
		"AAAA":                                 "neither a .proto file nor a FileDescriptorProto",
		`edition = "2099";`:                    "line 1, column 11: edition value",
		proto3 + "\nmessage M { int32 a = ; }": "line 2, column 23: syntax error",
		proto3 + "\nmessage M { N a = 1; }":    "line 2, column 13: field M.a: unknown type N",
		proto3 + "\nenum E { A = 1; }":         "line 2, column 14: enum E: proto3 requires that first value",
		`import "x.proto"; message M { optional N a = 1; }`: "unknown type N; no reference provides the import x.proto",
		proto3 + "message M {} message M {}":                "already defined",
		proto3 + `import "a";`:                              `"a" imports itself`,

		"option (a) = " + strings.Repeat("{a:", 300) + "1" + strings.Repeat("}", 300) + ";":     "nested deeper",
		"message M { extensions 1" + strings.Repeat(", 1", 200) + "; }":                         "200 extension ranges",
		"message M {" + strings.Repeat("A a=1;", 10_001) + "}":                                  "more than 10000 declarations",
		"package " + strings.Repeat("p", 300) + "; service " + strings.Repeat("S", 300) + " {}": "longer than 512",
		"message " + strings.Repeat("M", 600) + " {}":                                           "longer than 512",
	} {
		if _, err := Parse(schema.Source{Text: text, Imports: loop}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.80s: got %v, want %q", text, err, want)
		}
	}
}

func TestPublicImportsCannotMultiply(t *testing.T) {
	imports := []schema.Import{{Name: "0"}, {Name: "1"}}
	for i := 2; i < 80; i++ {
		imports = append(imports, schema.Import{Name: fmt.Sprint(i), Text: fmt.Sprintf(`import public "%d"; import public "%d";`, i-1, i-2)})
	}
	_, err := Parse(schema.Source{Text: proto3 + `import "79"; message M { N n = 1; }`, Imports: imports})
	if !errors.Is(err, schema.ErrTooComplex) {
		t.Errorf("got %v", err)
	}
}

func TestReads(t *testing.T) {
	money := func(cents string) schema.Import {
		return schema.Import{Name: "money.proto", Text: proto3 + "package pay; message Money { " + cents + " cents = 1; Money tip = 2; }"}
	}
	const priced = `import "money.proto"; message M { pay.Money price = 1; }`
	for _, c := range []struct {
		reader, writer string
		want           []string
	}{
		{"message M { int32 b = 2; }", "message M { reserved 2; int32 a = 1; }", nil},
		{"message N {} message M { M m = 1; }", "message M { M m = 1; } message N {}", nil},
		{"enum E { A = 0; } message M { sfixed32 a = 1; }", "enum E { A = 0; B = 1; } message M { fixed32 a = 1; }", nil},
		{"message M { double a = 1; }", "message M { float a = 1; }", []string{"FIELD_SCALAR_KIND_CHANGED M.a: field 1 has the type double in the new schema and float in the old schema"}},
		{"message M { N a = 1; } message N {}", "message M { M a = 1; }", []string{"FIELD_NAMED_TYPE_CHANGED M.a: field 1 has the type N in the new schema and M in the old schema"}},
		{"message M { oneof o { string a = 1; } }", "message M { oneof o { int32 a = 1; } }", []string{"FIELD_SCALAR_KIND_CHANGED M.a: field 1 has the type string in the new schema and int32 in the old schema"}},
		{priced, priced, []string{
			"FIELD_SCALAR_KIND_CHANGED M.price.cents: field 1 has the type string in the new schema and int64 in the old schema",
			"FIELD_NAMED_TYPE_CHANGED M.price: field 1 has the type pay.Money, which has changed",
		}},
		{"message M { Money price = 1; } message Money { int32 cents = 1; }", priced, nil},
		{"message M { oneof p { bool a = 1; bool b = 2; } }", "message M { bool a = 1; oneof o { bool b = 2; } }", []string{"FIELD_MOVED_TO_EXISTING_ONEOF M.p: the field a is in this oneof in the new schema, but beside it in the old schema"}},
	} {
		differences, err := mustParse(t, proto3+c.reader, money("string")).Reads(mustParse(t, proto3+c.writer, money("int64")), schema.Rules{})
		var got []string
		for _, d := range differences {
			got = append(got, d.Kind+" "+d.Description)
		}
		if err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%s reads %s:\n got %q, %v\nwant %q", c.reader, c.writer, got, err, c.want)
		}
	}
}

const payloads = proto3 + `package p; import "google/protobuf/any.proto"; import "google/protobuf/timestamp.proto";
	message First { int32 a_b = 1; string s = 2; repeated fixed32 list = 3; First next = 4; }
	message Second { map<string, int32> m = 1; message Inner { google.protobuf.Timestamp at = 1; } }
	message Third { google.protobuf.Any any = 1; }`

func TestEncodeAndDecode(t *testing.T) {
	s := mustParse(t, payloads)
	for _, c := range []struct{ message, document, payload, decoded, name string }{
		{"", `{"aB":150}`, "00089601", `{"a_b":150,"s":"","list":[]}`, "p.First"},
		{"Second", `{"m":{"k":1}}`, "02020a050a016b1001", "", "p.Second"},
		{"p.Second.Inner", `{"at":"1970-01-01T00:00:01Z"}`, "0402000a020801", "", "p.Second.Inner"},
		{"Third", `{"any":{"@type":"x/p.Second","m":{}}}`, "02040a0c0a0a782f702e5365636f6e64", "", "p.Third"},
		{"Third", `{"any":{"@type":"x/Y","value":"AQI="}}`, "02040a090a03782f5912020102", "", "p.Third"},
	} {
		payload, err := s.Encode([]byte(c.document), c.message)
		if err != nil || hex.EncodeToString(payload) != c.payload {
			t.Errorf("Encode(%s) = %x, %v; want %s", c.document, payload, err, c.payload)
			continue
		}
		if c.decoded == "" {
			c.decoded = c.document
		}
		if got, err := s.Decode(payload); err != nil || string(got) != c.decoded {
			t.Errorf("Decode(%x) = %s, %v; want %s", payload, got, err, c.decoded)
		}
		if name, err := s.RecordName(payload); err != nil || name != c.name || s.Validate(payload) != nil {
			t.Errorf("%x: name %q, %v; Validate: %v", payload, name, err, s.Validate(payload))
		}
	}
}

func TestValidateRefusesDamage(t *testing.T) {
	s := mustParse(t, payloads)
	required := mustParse(t, `syntax = "proto2"; message M { required int32 a = 1; }`)
	for _, c := range []struct {
		schema        *Schema
		payload, want string
	}{
		{s, "", "message indexes"},
		{s, "0206", "index 3 selects no message"},
		{s, "00080100", "tag is cut off"},
		{s, "0008014801", "no field number 9"},
		{s, "000a00", "field a_b: the value has wire type 2"},
		{s, "0022031201ff", "field next.s: the string is not valid UTF-8"},
		{s, "001a03000000", "field list: the value is cut off"},
		{s, "001205", "field number 2: the value is cut off"},
		{s, "02040a100a0a782f702e5365636f6e6412024801", "field any: message p.Second has no field number 9"},
		{required, "00", "field a: the required field is missing"},
	} {
		payload, _ := hex.DecodeString(c.payload)
		if err := c.schema.Validate(payload); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", c.payload, err, c.want)
		}
	}
}

func TestDeepAndExpandingPayloadsAreRefused(t *testing.T) {
	var deep []byte
	for range 200 {
		deep = slices.Concat([]byte{0x22, byte(len(deep)) | 0x80, byte(len(deep) >> 7)}, deep)
	}
	if err := mustParse(t, payloads).Validate(append([]byte{0}, deep...)); !errors.Is(err, schema.ErrTooComplex) {
		t.Errorf("deep: got %v", err)
	}
	wide := mustParse(t, proto3+"message M { repeated M m = 1; int32 "+strings.Repeat("a", 500)+" = 2; }")
	if _, err := wide.Decode([]byte("\x00" + strings.Repeat("\x0a\x00", 150_000))); !errors.Is(err, schema.ErrTooComplex) {
		t.Errorf("expanding: got %v", err)
	}
}

func TestARedefinedWellKnownTypeIsAnError(t *testing.T) {
	s := mustParse(t, proto3+"package google.protobuf; message Timestamp { string seconds = 1; }")
	if got, err := s.Decode([]byte{0}); err == nil {
		t.Errorf("got %s", got)
	}
}

func TestValidateAllocatesNothing(t *testing.T) {
	s := mustParse(t, payloads)
	payload, err := s.Encode([]byte(`{"s":"x","list":[1,2],"next":{"a_b":1}}`), "")
	if err != nil {
		t.Fatal(err)
	}
	if allocations := testing.AllocsPerRun(10, func() { err = s.Validate(payload) }); allocations != 0 || err != nil {
		t.Errorf("%v allocations, error %v", allocations, err)
	}
}
