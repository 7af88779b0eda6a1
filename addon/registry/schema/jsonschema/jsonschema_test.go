package jsonschema

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"sluice/addon/registry/schema"
)

// quote lets the tables write JSON with single quotes.
func quote(text string) string { return strings.ReplaceAll(text, "'", `"`) }

const draft2020Keyword = "'$schema':'https://json-schema.org/draft/2020-12/schema',"

func mustParse(t testing.TB, text string, imports ...schema.Import) *Schema {
	t.Helper()
	s, err := Parse(schema.Source{Text: quote(text), Imports: imports})
	if err != nil {
		t.Fatalf("%.200s: %v", text, err)
	}
	return s
}

func TestCanonicalText(t *testing.T) {
	s := mustParse(t, `{ 'type': 'object', 'required': ['b', 'a'], 'default': {'z': 1.50, 'y': '\u00e9'} }`)
	if want := quote("{'type':'object','required':['b','a'],'default':{'z':1.50,'y':'é'}}"); s.Canonical() != want {
		t.Errorf("canonical text is %s", s.Canonical())
	}
	if want := quote("{'default':{'y':'é','z':1.50},'required':['b','a'],'type':'object'}"); s.Normalized() != want {
		t.Errorf("normalized text is %s", s.Normalized())
	}
}

func TestParseErrors(t *testing.T) {
	for text, want := range map[string]string{
		"[]":                              "an object or a boolean",
		"{\n'type':'text'}":               `line 2, column 8: "text" is not a type`,
		"{'$ref':'#/definitions/a'}":      "points to nothing",
		"{'$ref':'#'}":                    "in a circle",
		"{'$ref':'file:///a.json'}":       "never loaded from a file or URL",
		"{'$ref':'http://127.0.0.1:1/a'}": "never loaded from a file or URL",
		"{'required':true}":               "expected a JSON array",
		"{'maxLength':-1}":                "whole number",
		"{'multipleOf':0}":                "greater than 0",
		"{'pattern':'('}":                 "not a regular expression",

		"{'pattern':'(?i)" + strings.Repeat("[B-\U0001E942]", 200) + "'}": "patterns are larger",
		"{'pattern':'" + strings.Repeat("a{1000}", 300) + "'}":            "patterns are larger",
		strings.Repeat("{'not':", 300) + "{}" + strings.Repeat("}", 300):  "nested deeper",
	} {
		if _, err := Parse(schema.Source{Text: quote(text)}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.80s: got %v, want %q", text, err, want)
		}
	}
}

func TestReferencesByNameAndID(t *testing.T) {
	imports := []schema.Import{
		{Name: "unit.json", Text: quote("{'$id':'https://example.com/ids/unit','enum':['kg']}")},
		{Name: "parts/weight.json", Text: quote("{'definitions':{'a/b':{'$ref':'unit.json'}},'items':{'$ref':'../unit.json'}}")},
	}
	for _, ref := range []string{"unit.json", "https://example.com/ids/unit#", "parts/weight.json#/definitions/a~1b", "./parts/weight.json#/items"} {
		s := mustParse(t, "{'$id':'https://example.com/root','properties':{'u':{'$ref':'"+ref+"'}}}", imports...)
		if s.Validate([]byte(`{"u":"kg"}`)) != nil || s.Validate([]byte(`{"u":"lb"}`)) == nil {
			t.Errorf("%s does not lead to the unit", ref)
		}
	}
}

func TestValidate(t *testing.T) {
	for _, c := range []struct{ schema, valid, invalid, want string }{
		{"{'type':'integer'}", "1.0e999999999", "1e-999999999", "expected integer, got 1e-999999999"},
		{"{}", "1", "1 2", "line 1, column 3: invalid JSON"},
		{"{'multipleOf':0.01}", "19.99", "0.001", "0.001 is not a multiple of 0.01"},
		{"{'multipleOf':4}", "1e999999999", "10", "10 is not a multiple of 4"},
		{"{'maximum':9007199254740992}", "-1e30", "9007199254740993", "greater than the maximum"},
		{"{'minimum':1,'exclusiveMinimum':true}", "1.01", "1", "not greater than 1"},
		{"{'maxLength':1}", "'é'", "'ab'", "the number of characters is 2, and the maximum is 1"},
		{`{'pattern':'^\\u00e9+$'}`, "'é'", "'e'", "does not match the pattern"},
		{"{'enum':[{'a':1,'b':2}]}", "{'b':2.0,'a':1}", "{}", "not among the allowed values"},
		{"{'uniqueItems':true}", "[1,'1']", "[1,2,1.0]", "the elements 0 and 2 are equal"},
		{"{'items':[{}],'additionalItems':false}", "[1]", "[1,2]", "field [1]: the schema allows no value here"},
		{"{'properties':{'a':{'type':'string'}}}", "{'a':''}", "{'a':1,'a':''}", "field a: expected string, got 1"},
		{"{'patternProperties':{'^x':{}},'additionalProperties':false}", "{'x1':1}", "{'y':1}", "field y: the schema does not allow this property"},
		{"{'dependencies':{'a':['b']}}", "{'b':1}", "{'a':1}", "field b: the required property is missing"},
		{"{'oneOf':[{'type':'null'},{'type':'array','items':{'$ref':'#'}}]}", "[[null]]", "[null,[1]]", `field [1][0]: 1 matches no schema of "oneOf"`},
		{"{'oneOf':[{'minimum':1},{'maximum':2}]}", "3", "1", "more than one"},
		{"{'if':{'const':1},'else':{'type':'string'}}", "1", "2", "expected string"},
		{"{'$ref':'#/definitions/a','maximum':1,'definitions':{'a':{'minimum':2}}}", "2", "1", "less than the minimum"},
		{"{" + draft2020Keyword + "'$ref':'#/$defs/a','maximum':2,'$defs':{'a':{'minimum':2}}}", "2", "3", "greater than the maximum"},
		{"{" + draft2020Keyword + "'prefixItems':[{}],'contains':{'const':2},'unevaluatedItems':false}", "[1,2]", "[1,2,3]", "field [2]"},
		{"{" + draft2020Keyword + "'anyOf':[{'properties':{'a':{}}},{'properties':{'b':{'const':1}}}],'unevaluatedProperties':false}", "{'a':1,'b':1}", "{'b':2}", "field b"},
	} {
		s := mustParse(t, c.schema)
		if err := s.Validate([]byte(quote(c.valid))); err != nil {
			t.Errorf("%s refuses %s: %v", c.schema, c.valid, err)
		}
		if err := s.Validate([]byte(quote(c.invalid))); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s, %s: got %v, want %q", c.schema, c.invalid, err, c.want)
		}
	}
}

// doubling returns a schema whose work doubles with each of its 60 definitions.
func doubling(keyword, last string) string {
	definitions := "'d0':" + last
	for i := 1; i <= 60; i++ {
		definitions += fmt.Sprintf(",'d%d':{'%s':[{'$ref':'#/definitions/d%d'},{'$ref':'#/definitions/d%[3]d'}]}", i, keyword, i-1)
	}
	return "{'not':{'$ref':'#/definitions/d60'},'definitions':{" + definitions + "}}"
}

func TestValidationFailsClosedAtALimit(t *testing.T) {
	for _, c := range []struct{ schema, document string }{
		{doubling("anyOf", "{'type':'string'}"), "1"},
		{"{'not':{'allOf':[{'$ref':'#'}]}}", "1"},
		{"{'not':{'pattern':'(?!a)'}}", "'a'"},
		{"{'pattern':'" + strings.Repeat("[ab]{1000}", 50) + "'}", "'" + strings.Repeat("a", 100_000) + "'"},
		{"{'pattern':'(a{99999999999}){99999999999}'}", "'a'"},
		{"{'pattern':'[ab]{50000}'}", "'" + strings.Repeat("a", 49_999) + "'"},
		{"{'multipleOf':7}", strings.Repeat("1", 100_000)},
		{"{}", strings.Repeat("[", 200) + strings.Repeat("]", 200)},
	} {
		if err := mustParse(t, c.schema).Validate([]byte(quote(c.document))); !errors.Is(err, schema.ErrTooComplex) {
			t.Errorf("%.60s: got %v", c.schema, err)
		}
	}
}

func TestPatternsWithManyRepetitions(t *testing.T) {
	for _, c := range []struct{ pattern, good, bad string }{
		{"^.{1,2048}$", strings.Repeat("é", 2048), strings.Repeat("a", 2049)},
		{"^([a-z]{1,63}[.]){1,32}org$", "www.example.org", strings.Repeat("a", 64) + ".org"},
		{"^[{2}]{1001,}?$", strings.Repeat("{", 1001), strings.Repeat("{", 1000)},
	} {
		s := mustParse(t, "{'pattern':'"+c.pattern+"'}")
		good, bad := s.Validate([]byte(`"`+c.good+`"`)), s.Validate([]byte(`"`+c.bad+`"`))
		if good != nil || bad == nil || errors.Is(bad, schema.ErrTooComplex) {
			t.Errorf("%s: got %v and %v", c.pattern, good, bad)
		}
	}
}

func TestLongPatternsMatchAsPackageRegexpDoes(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	join := func(most int, pieces ...string) (text string) {
		for range random.IntN(most + 1) {
			text += pieces[random.IntN(len(pieces))]
		}
		return text
	}
	for range 3000 {
		text := join(6, "a", "b", "é", ".", "[ab]", `\{`, "(a|b)", "(?:ab?)", "|", "^", "$", `\b`, "a{2}", "b{0,2}", "(a{1,2}b){1,}", ".{0}", "a*")
		program, _ := compileLong(text, new(schema.Budget(1000)))
		for range 5 {
			subject := join(5, "a", "b", "é", "{", "\n")
			if got := matchLong(program, subject, func(int) bool { return true }); got != regexp.MustCompile(text).MatchString(subject) {
				t.Fatalf("%s on %q: got %v", text, subject, got)
			}
		}
	}
}

func TestReads(t *testing.T) {
	tree := func(leaf string) string {
		return "{'properties':{'children':{'items':{'$ref':'#'}},'leaf':{'type':'" + leaf + "'}}}"
	}
	nullable := func(properties string) string {
		return "{'oneOf':[{'type':'null'},{'type':'object','properties':{" + properties + "}}]}"
	}
	modern := func(keywords string) string {
		return "{'$schema':'https://json-schema.org/draft/2020-12/schema'," + keywords + "}"
	}
	closed := func(keywords string) string { return modern(keywords + ",'unevaluatedProperties':false") }
	row := func(items string) string { return modern("'prefixItems':[" + items + "],'unevaluatedItems':false") }
	const one, two = "'properties':{'a':{'type':'string'}}", "'properties':{'a':{'type':'string'},'b':{'type':'string'}}"
	for _, c := range []struct {
		reader, writer string
		rules          schema.Rules
		want           []string // the kind, and the start of the description
	}{
		{reader: tree("number"), writer: tree("integer")},
		{reader: doubling("anyOf", "{'type':'integer'}"), writer: doubling("anyOf", "{'type':'number'}")},
		{reader: "{'multipleOf':2,'maximum':5,'format':'a','$id':'a'}", writer: "{'multipleOf':4,'maximum':4,'format':'b'}"},
		{reader: "{'anyOf':[{'type':'number'},{'type':'integer'}]}", writer: "{'anyOf':[{'type':'integer'},{'type':'number'}]}"},
		{reader: "{'enum':[1,2]}", writer: "{'const':1.0}"},
		{reader: "{'properties':{'a':{'type':'string'}}}", writer: "{'properties':{}}", rules: schema.Rules{Lenient: true}},
		{reader: "{'properties':{'a':{}},'required':['a']}", writer: "{'properties':{}}", rules: schema.Rules{Lenient: true}, want: []string{"REQUIRED_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL a: "}},
		{reader: tree("integer"), writer: tree("number"), rules: schema.Rules{ReaderIsOld: true}, want: []string{"TYPE_NARROWED leaf: the type is integer in the old schema and number in the new schema"}},
		{reader: nullable("'a':{'maxLength':1}"), writer: nullable("'a':{'maxLength':2}"), want: []string{`COMBINED_TYPE_SUBSCHEMAS_CHANGED a: "maxLength" is 1 in the new schema and 2 in the old schema`}},
		{reader: "{'allOf':[{'type':'string'},{'type':'string'}]}", writer: "{'allOf':[{'type':'string'}]}"},
		{reader: closed(two), writer: closed(one)},
		{reader: closed(one), writer: closed(two), want: []string{"PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL b: "}},
		{reader: closed(one), writer: closed(two), rules: schema.Rules{Lenient: true}},
		{reader: closed(one), writer: modern(one), want: []string{"UNEVALUATED_PROPERTIES_REMOVED"}},
		{reader: closed("'allOf':[{" + two + "}]"), writer: closed("'allOf':[{" + two + "}]")},
		{reader: closed("'allOf':[{" + one + "}]"), writer: closed("'allOf':[{" + two + "}]"), want: []string{"COMBINED_TYPE_SUBSCHEMAS_CHANGED"}},
		{reader: row("{},{'type':'string'}"), writer: row("{}")},
		{reader: row("{}"), writer: row("{},{'type':'string'}"), want: []string{"ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL [1]: "}},
		{reader: "{" + one + ",'additionalProperties':false}", writer: "{" + two + "}", rules: schema.Rules{Lenient: true}},
		{reader: "{'multipleOf':4}", writer: "{'multipleOf':2}", want: []string{"MULTIPLE_OF_EXPANDED"}},
		{reader: "{'const':1}", writer: "{'const':2}", want: []string{"ENUM_ARRAY_CHANGED top level: 2 is allowed in the old schema but not in the new schema"}},
		{reader: "{'type':['string','null']}", writer: "{'type':['string','null','array']}", want: []string{"SUM_TYPE_NARROWED"}},
		{reader: "{'not':{'type':'number'}}", writer: "{'not':{'type':'integer'}}", want: []string{"NOT_TYPE_EXTENDED"}},
		{reader: "{'type':'object','if':{'required':['a']},'then':{'required':['b']}}", writer: "{'type':'object'}", want: []string{"TYPE_CHANGED"}},
		{reader: "{'type':'object','required':['a']}", writer: "{'type':'object'}", want: []string{"REQUIRED_ATTRIBUTE_ADDED a: "}},
		{reader: "{'dependencies':{'a':['b','c']}}", writer: "{'dependencies':{'a':['b']}}", want: []string{"DEPENDENCY_ARRAY_EXTENDED a: "}},
		{reader: "{'minItems':1,'uniqueItems':true,'items':{'minimum':2}}", writer: "{'items':{'minimum':1}}", want: []string{"MIN_ITEMS_ADDED", "UNIQUE_ITEMS_ADDED", "MINIMUM_INCREASED []: "}},
	} {
		differences, err := mustParse(t, c.reader).Reads(mustParse(t, c.writer), c.rules)
		matches := func(d schema.Difference, want string) bool { return strings.HasPrefix(d.Kind+" "+d.Description, want) }
		if err != nil || !slices.EqualFunc(differences, c.want, matches) {
			t.Errorf("%.200s reads %.200s:\n got %q, %v\nwant %q", c.reader, c.writer, differences, err, c.want)
		}
	}
}

func TestAComparisonSeesChangesInImports(t *testing.T) {
	version := func(typ string) *Schema {
		return mustParse(t, "{'properties':{'a':{'$ref':'a.json'}}}", schema.Import{Name: "a.json", Text: `{"type":"` + typ + `"}`})
	}
	if differences, err := version("string").Reads(version("number"), schema.Rules{}); err != nil || len(differences) != 1 {
		t.Errorf("got %v, %v", differences, err)
	}
}

func TestAComparisonHasABudget(t *testing.T) {
	if testing.Short() {
		t.Skip("uses up the whole budget, which is slow under the race detector")
	}
	constants := func(first int) *Schema {
		var parts []string
		for i := range 1500 {
			parts = append(parts, fmt.Sprintf("{'minimum':%d,'enum':[%[1]d]}", first+i))
		}
		return mustParse(t, "{'oneOf':["+strings.Join(parts, ",")+"]}")
	}
	if differences, err := constants(0).Reads(constants(0), schema.Rules{}); err != nil || differences != nil {
		t.Errorf("the same schema: got %v, %v", differences, err)
	}
	if _, err := constants(5000).Reads(constants(0), schema.Rules{}); !errors.Is(err, schema.ErrTooComplex) {
		t.Errorf("another schema: got %v", err)
	}
}
