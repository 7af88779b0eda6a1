package schemas

import (
	"fmt"
	"slices"
	"strings"
)

// optionsFile declares the custom options of the generated files.
const optionsFile = `syntax = "proto2"; package rules; import "google/protobuf/descriptor.proto";
message Range { optional int32 low = 1; optional double high = 2; repeated string units = 3; optional Range inner = 4; optional Mode mode = 5; }
enum Mode { SOFT = 0; HARD = 1; }
extend google.protobuf.FieldOptions { optional Range range = 51000; repeated int32 marks = 51001; optional string note = 51002; }
extend google.protobuf.MessageOptions { optional Range limits = 51000; }
extend google.protobuf.MethodOptions { optional Range route = 51000; }`

type protobufGenerator struct {
	variation
	proto3 bool
}

// protobufVersion returns a variant of the file of a seed, and of the file "money.proto" that it imports.
func protobufVersion(seed, variant uint64) (file, money string) {
	g := protobufGenerator{variation{seed, variant, 25}, seed%3 > 0}
	syntax := oneOf(g.variation, "syntax", `syntax = "proto2";`, "")
	if g.proto3 {
		syntax = `syntax = "proto3";`
	}
	moneyPackage := oneOf(g.variation, "money", "pay.v1", "pay.v2")
	money = fmt.Sprintf(`syntax = "proto3"; package %s; message Money { %s cents = 1; %s }`,
		moneyPackage, oneOf(g.variation, "cents", "int64", "int32", "string"), oneOf(g.variation, "unit", "", "message Unit {}"))
	types := []string{
		"int32", "int64", "bool", "sint32", "fixed32", "sfixed32", "double", "string", "bytes",
		"A", "State", "google.protobuf.Timestamp", moneyPackage + ".Money", "." + moneyPackage + ".Money",
	}
	statements := []string{
		`import "money.proto";`, `import "google/protobuf/timestamp.proto";`, `import "rules.proto";`, `import "confluent/meta.proto";`,
		oneOf(g.variation, "file options", "", `option java_package = "a'b"; option go_package = "é";`, "option optimize_for = SPEED;"),
		g.message("A", types, 1),
		oneOf(g.variation, "second", "", g.message("B", types, 0)),
		g.enum("State"),
		oneOf(g.variation, "service", "", "service S {}", "service S { rpc Put(stream A) returns (A); }",
			"service S { option deprecated = true; rpc Get(A) returns (A) { option (rules.route) = {low: 1}; } }"),
	}
	if !g.proto3 {
		statements = append(statements, oneOf(g.variation, "extend", "",
			g.spell("message X { extensions 300; extensions 100 to 199; extensions 1000 to max; } extend X { optional A b = 101; optional int32 a = 100; }",
				"message X { extensions 300, 100 to 199; extensions 1000 to max; } extend X { optional A b = 101; } extend X { optional int32 a = 100; }"),
			"message X { extensions 100 to 199; message In {} extend X { optional In in = 100; } }"))
	}
	return syntax + oneOf(g.fixed(), "package", "", " package shop;", " package shop.v1;") + "\n" + g.join("file", statements), money
}

// spell returns an unusual spelling only for the edited version, which is stored only once normalized.
// Without normalization, Confluent's server keeps such a spelling and Sluice does not.
func (g protobufGenerator) spell(usual, unusual string) string {
	if g.variant == editedVariant {
		return unusual
	}
	return usual
}

// join puts statements in one of two orders.
func (g protobufGenerator) join(place string, statements []string) string {
	if g.choose(place+"order", 2) == 0 {
		slices.Reverse(statements)
	}
	return strings.Join(slices.DeleteFunc(statements, func(s string) bool { return s == "" }), "\n")
}

func (g protobufGenerator) enum(name string) string {
	values := []string{name + "_B = 2 [deprecated = true];", oneOf(g.variation, name+"value", "", name+"_A = 1;")}
	if !g.proto3 { // in proto3, Confluent's normalized text of this is invalid
		values = append(values, oneOf(g.variation, name+"negative", "", name+"_N = -1;"))
	}
	reserved := oneOf(g.variation, name+"reserved", "", "", `reserved 9, 5 to 7; reserved "Z", "Y";`)
	return fmt.Sprintf("enum %s { %[1]s_NONE = 0; %s %s }", name, g.join(name, values), reserved)
}

func (g protobufGenerator) message(name string, types []string, depth int) string {
	statements := []string{
		oneOf(g.variation, name+"reserved", "", "", `reserved 30, 20 to 22, `+g.spell("25", "25 to 25")+`; reserved "z", "y";`, "reserved 100 to max;"),
		oneOf(g.variation, name+"options", "", "", "option deprecated = true;", g.spell(
			"option (rules.limits).low = 16; option (rules.limits).high = 2.5;",
			"option (rules.limits).low = 0x10; option (rules.limits).high = 2.50;")),
	}
	if depth > 0 && g.choose(name+"nested", 2) == 0 {
		statements = append(statements, g.message(name+"In", types, depth-1), g.enum(name+"Kind"))
		types = append(slices.Clone(types), name+"In", name+"Kind")
	}
	members := make([][]string, 2) // of each oneof
	for number := 1; number <= 5; number++ {
		place := fmt.Sprint(name, number)
		typ := oneOf(g.variation, place+"type", types...)
		declaration := fmt.Sprintf("%s_%d = %[2]d%s;", oneOf(g.variation, place+"name", "f", "g"), number, g.fieldOptions(place, typ))
		switch form := g.choose(place+"form", 9); {
		case form < len(members):
			members[form] = append(members[form], typ+" "+declaration)
		case form == 2:
			statements = append(statements, fmt.Sprintf("map<%s, %s> m%d = %[3]d;", oneOf(g.variation, place+"key", "string", "int32"), typ, number))
		case form == 3: // the number is unused
		case g.proto3:
			statements = append(statements, oneOf(g.variation, place+"label", "", "", "optional ", "repeated ")+typ+" "+declaration)
		default:
			statements = append(statements, oneOf(g.variation, place+"label", "optional ", "required ", "repeated ")+typ+" "+declaration)
		}
	}
	for i, fields := range members {
		if place := fmt.Sprint(name, "oneof", i); fields != nil {
			statements = append(statements, fmt.Sprintf("oneof %s%d { %s }", oneOf(g.variation, place, "o", "p"), i, g.join(place, fields)))
		}
	}
	return fmt.Sprintf("message %s {\n%s\n}", name, g.join(name, statements))
}

func (g protobufGenerator) fieldOptions(place, typ string) string {
	if g.choose(place+"has options", 3) > 0 {
		return ""
	}
	return " [" + oneOf(g.variation, place+"options",
		"deprecated = true",
		`json_name = "J`+place+`", deprecated = false`,
		`(rules.note) = "it's \"`+typ+`\"\n\t\\"`,
		"(rules.marks) = 2, (rules.marks) = -1",
		"(rules.range).low = 1, (rules.range).high = 9",
		`(rules.range) = {units: ["kg"], high: 1.0, mode: HARD}`,
		`(rules.range) = {units: ["a", "b"] inner {low: 1}}`,
		`(rules.range).units = "a", (rules.range).units = "b"`,
		"(rules.range).inner.low = 3",
		"(rules.range) = {}",
		`(confluent.field_meta) = {tags: ["PII"], params: [{key: "a", value: "b"}]}`,
		"(unknown.rule).size = 1, (another) = {b: 1, a: 2}",
	) + "]"
}
