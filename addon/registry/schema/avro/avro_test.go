package avro

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"sluice/addon/registry/schema"
)

// quote lets the tables write JSON with single quotes.
func quote(text string) string { return strings.ReplaceAll(text, "'", `"`) }

func mustParse(t testing.TB, text string, imports ...schema.Import) *Schema {
	t.Helper()
	s, err := Parse(schema.Source{Text: quote(text), Imports: imports})
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return s
}

func record(fields string) string { return "{'type':'record','name':'R','fields':[" + fields + "]}" }

func TestCanonicalText(t *testing.T) {
	for _, c := range []struct{ text, canonical, normalized string }{
		{text: "{ 'type': 'string' } // a comment", canonical: "'string'"},
		{
			text:      "{'fields':[{'type':{'type':'fixed','size':1,'name':'F','namespace':'a'},'name':'x','order':'ascending'},{'name':'y','type':'a.F'}],'name':'a.R','type':'record'}",
			canonical: "{'type':'record','name':'R','namespace':'a','fields':[{'name':'x','type':{'type':'fixed','name':'F','size':1}},{'name':'y','type':'F'}]}",
		},
		{
			text:       "{'z':1.50,'aliases':['Y','X'],'b':1e10,'doc':'d\\u001f/é','type':'record','name':'R','fields':[{'q':1,'p':2,'aliases':['c','b'],'default':'1','doc':'','name':'a','type':'double'}]}",
			canonical:  "{'type':'record','name':'R','doc':'d\\u001F/é','fields':[{'name':'a','type':'double','doc':'','default':1.0,'aliases':['c','b'],'q':1,'p':2}],'z':1.5,'b':1.0E10,'aliases':['Y','X']}",
			normalized: "{'type':'record','name':'R','doc':'d\\u001F/é','fields':[{'name':'a','type':'double','doc':'','default':1.0,'aliases':['b','c'],'p':2,'q':1}],'b':1.0E10,'z':1.5,'aliases':['X','Y']}",
		},
		{
			text:      record("{'name':'a','type':'E'},{'name':'b','type':{'type':'enum','name':'E','symbols':['A']}}"),
			canonical: record("{'name':'a','type':{'type':'enum','name':'E','symbols':['A']}},{'name':'b','type':'E'}"),
		},
		{
			text:      record("{'name':'a','type':['string','null'],'default':null}"),
			canonical: record("{'name':'a','type':['string','null'],'default':null}"),
		},
	} {
		s := mustParse(t, c.text)
		if c.normalized == "" {
			c.normalized = c.canonical
		}
		if got := s.Canonical(); got != quote(c.canonical) {
			t.Errorf("canonical text\n got %s\nwant %s", got, quote(c.canonical))
		}
		if got := s.Normalized(); got != quote(c.normalized) {
			t.Errorf("normalized text\n got %s\nwant %s", got, quote(c.normalized))
		}
	}
}

func TestImportedTypesAreOnlyNamed(t *testing.T) {
	money := schema.Import{Name: "pay.Money", Text: quote("{'type':'record','name':'pay.Money','fields':[{'name':'cents','type':'int'}]}")}
	text := record("{'name':'price','type':'pay.Money'}")
	s := mustParse(t, text, money)
	if s.Canonical() != quote(text) {
		t.Errorf("canonical text is %s", s.Canonical())
	}
	inlined := record("{'name':'price','type':{'type':'record','name':'Money','namespace':'pay','fields':[{'name':'cents','type':'int'}]}}")
	if s.Inlined() != quote(inlined) {
		t.Errorf("inlined text is %s", s.Inlined())
	}
	if got, err := s.Decode([]byte{4}); err != nil || string(got) != `{"price":{"cents":2}}` {
		t.Errorf("Decode = %s, %v", got, err)
	}
}

func TestParseErrors(t *testing.T) {
	for text, want := range map[string]string{
		"":                          "line 1, column 1: invalid JSON",
		"{\n 'type': 'record',,\n}": "line 2, column 19: invalid JSON",
		"'int' 'int'":               "after top-level value",
		"7":                         "a type is a string",
		"{'type':{'type':'int'}}":   `"type" must be a JSON string`,
		"['int','int']":             "contains int twice",
		"[['int']]":                 "cannot contain a union",
		"{'type':'array'}":          `no "items"`,

		"{'type':'fixed','name':'a-b','size':1}":                   `"a-b" is not a valid name`,
		"{'type':'fixed','name':'a','namespace':'x-y','size':1}":   `"x-y" is not a valid name`,
		"{'type':'fixed','name':'int','size':1}":                   "name of a primitive",
		"{'type':'fixed','name':'a','size':-1}":                    "whole number of bytes",
		"{'type':'enum','name':'E','symbols':['A'],'default':'B'}": "not a symbol",

		record("\n{'name':'a','type':'Nope'}"):                                               `line 2, column 20: "Nope" is neither`,
		record("{'name':'a','type':'int','default':'x'}"):                                    `default of field a is "x", which is not a valid int`,
		record("{'name':'a','type':'int','default':3000000000}"):                             "not a valid int",
		record("{'name':'a','type':'R','default':{}}"):                                       "not a valid record R",
		record("{'name':'a','type':'int'},{'name':'a','type':'int'}"):                        "two fields named a",
		record("{'name':'a','type':" + record("") + "}"):                                     "R is defined twice",
		strings.Repeat("{'type':'array','items':", 300) + "'int'" + strings.Repeat("}", 300): "nested deeper",
	} {
		if _, err := Parse(schema.Source{Text: quote(text)}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.80s: got %v, want %q", text, err, want)
		}
	}
}

func TestStoredTextSkipsTheChecksOfNamesAndDefaults(t *testing.T) {
	text := quote(record("{'name':'a-b','type':'int','default':'x'}"))
	if _, err := Parse(schema.Source{Text: text, Stored: true}); err != nil {
		t.Fatal(err)
	}
}

func TestReads(t *testing.T) {
	list := func(item string) string {
		return record("{'name':'next','type':['null','R']},{'name':'item','type':'" + item + "'}")
	}
	for _, c := range []struct {
		reader, writer string
		want           []string
	}{
		{"'double'", "['int','long','float']", nil},
		{"'bytes'", "'string'", nil},
		{list("long"), list("int"), nil},
		{"{'type':'bytes','logicalType':'decimal','precision':4,'scale':2}", "{'type':'bytes','logicalType':'decimal','precision':9,'scale':2}", nil},
		{price, "'bytes'", nil},
		{"{'type':'fixed','name':'a.F','size':1}", "{'type':'fixed','name':'b.F','size':1}", nil},
		{record("{'name':'b','aliases':['a'],'type':'int'}"), record("{'name':'a','type':'int'}"), nil},
		{"{'type':'enum','name':'E','symbols':['A'],'default':'A'}", "{'type':'enum','name':'E','symbols':['A','B']}", nil},
		{record("{'name':'b','aliases':['a'],'type':'int'}"), record("{'name':'a','type':'int'},{'name':'b','type':'int'}"), []string{"NAME_MISMATCH b: the field and its aliases in the new schema match both b and a in the old schema"}},
		{list("int"), list("long"), []string{"TYPE_MISMATCH item: the type int in the new schema cannot read the type long in the old schema"}},
		{record("{'name':'a','type':'int'}"), record(""), []string{"READER_FIELD_MISSING_DEFAULT_VALUE a: the field has no default in the new schema and is missing from the old schema"}},
		{"{'type':'enum','name':'E','symbols':['A']}", "{'type':'enum','name':'E','symbols':['C','B']}", []string{"MISSING_ENUM_SYMBOLS top level: enum E in the new schema has no default and lacks B, C, which the old schema has"}},
		{"{'type':'fixed','name':'F','size':1}", "{'type':'fixed','name':'G','size':2}", []string{
			"NAME_MISMATCH top level: fixed F in the new schema has neither the name of fixed G in the old schema nor an alias for it",
			"FIXED_SIZE_MISMATCH top level: fixed F has 1 bytes in the new schema and 2 in the old schema",
		}},
		{"['null',{'type':'array','items':" + record("{'name':'a','type':'int'}") + "}]", "{'type':'array','items':" + record("") + "}", []string{
			"MISSING_UNION_BRANCH top level: no branch of the union in the new schema can read the type array in the old schema",
			"READER_FIELD_MISSING_DEFAULT_VALUE [].a: the field has no default in the new schema and is missing from the old schema",
		}},
	} {
		differences, err := mustParse(t, c.reader).Reads(mustParse(t, c.writer), schema.Rules{})
		var got []string
		for _, d := range differences {
			got = append(got, d.Kind+" "+d.Description)
		}
		if err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%s reads %s:\n got %q, %v\nwant %q", c.reader, c.writer, got, err, c.want)
		}
	}
}

func TestEncodeAndDecode(t *testing.T) {
	logicalOf := func(typ, name string) string { return "{'type':'" + typ + "','logicalType':'" + name + "'}" }
	const decimal = "{'type':'bytes','logicalType':'decimal','precision':5,'scale':2}"
	for _, c := range []struct{ schema, document, payload, decoded string }{
		// The first three are the examples of the specification.
		{schema: record("{'name':'a','type':'long'},{'name':'b','type':'string'}"), document: "{'a':27,'b':'foo'}", payload: "3606666f6f"},
		{schema: "{'type':'array','items':'long'}", document: "[3,27]", payload: "04063600"},
		{schema: "['null','string']", document: "{'string':'a'}", payload: "020261", decoded: "'a'"},
		{schema: "['null','string']", document: "null", payload: "00"},
		{schema: "['int','long','string']", document: "4000000000", payload: "0280a0d9e61d", decoded: "{'long':4000000000}"},
		{schema: "['int','long']", document: "{'long':1}", payload: "0202"},
		{schema: "['null',{'type':'map','values':'int'}]", document: "{'map':1}", payload: "0202066d61700200"},
		{schema: record("{'name':'a','type':['null','int'],'default':null}"), document: "{}", payload: "00", decoded: "{'a':null}"},
		{schema: "'bytes'", document: `'a\u00ff'`, payload: "0461ff"},
		{schema: "'float'", document: "0.1", payload: "cdcccc3d"},
		{schema: "'double'", document: "'-Infinity'", payload: "000000000000f0ff"},
		{schema: "'double'", document: "'NaN'", payload: "000000000000f87f"},
		{schema: decimal, document: "-1.28", payload: "0280"},
		{schema: decimal, document: "1.28", payload: "040080"},
		{schema: "{'type':'fixed','name':'F','size':3,'logicalType':'decimal','precision':5}", document: "-2", payload: "fffffe"},
		{schema: logicalOf("int", "date"), document: "'1969-12-31'", payload: "01"},
		{schema: logicalOf("int", "time-millis"), document: "'00:00:00.001'", payload: "02"},
		{schema: logicalOf("int", "time-millis"), document: "-1", payload: "01"},
		{schema: logicalOf("long", "timestamp-millis"), document: "-1", payload: "01", decoded: "'1969-12-31T23:59:59.999Z'"},
		{schema: logicalOf("long", "timestamp-micros"), document: "'1970-01-01T01:00:00+01:00'", payload: "00", decoded: "'1970-01-01T00:00:00Z'"},
		{schema: "{'type':'fixed','name':'U','size':16,'logicalType':'uuid'}", document: "'00010203-0405-0607-0809-0a0b0c0d0e0f'", payload: "000102030405060708090a0b0c0d0e0f"},
	} {
		s := mustParse(t, c.schema)
		payload, err := s.Encode([]byte(quote(c.document)), "")
		if err != nil || hex.EncodeToString(payload) != c.payload {
			t.Errorf("%s: Encode(%s) = %x, %v; want %s", c.schema, c.document, payload, err, c.payload)
			continue
		}
		if c.decoded == "" {
			c.decoded = c.document
		}
		if got, err := s.Decode(payload); err != nil || string(got) != quote(c.decoded) {
			t.Errorf("%s: Decode(%x) = %s, %v; want %s", c.schema, payload, got, err, c.decoded)
		}
	}
}

func TestEncodeErrorsNameTheField(t *testing.T) {
	s := mustParse(t, record("{'name':'items','type':{'type':'array','items':['null',{'type':'record','name':'I','fields':["+
		"{'name':'n','type':'int'},{'name':'p','default':'\\u0000','type':{'type':'bytes','logicalType':'decimal','precision':3,'scale':1}}]}]}}"))
	for document, want := range map[string]string{
		"{'items':[null,{'n':'1'}]}":      `field items[1].n: expected int, got "1"`,
		"{'items':[{'I':{'n':1.5}}]}":     "field items[0].n: expected a whole number of 32 bits, got 1.5",
		"{'items':[{}]}":                  "field items[0].n: the field is missing and has no default",
		"{'items':[],'itmes':1}":          "field itmes: record R has no such field",
		"{'items':[{'n':1,'p':0.25}]}":    "field items[0].p: 0.25 does not fit a decimal of precision 3 and scale 1",
		"{'items':[{'n':1,'p':1e99999}]}": "field items[0].p: 1e99999 does not fit a decimal of precision 3 and scale 1",
		"{'items':[{'n':1,'p':'2,5'}]}":   `field items[0].p: expected a decimal, such as 12.5 without quotes, got "2,5"`,
	} {
		if _, err := s.Encode([]byte(quote(document)), ""); err == nil || err.Error() != want {
			t.Errorf("%s: got %v, want %s", document, err, want)
		}
	}
}

func TestValidateRefusesDamage(t *testing.T) {
	for _, c := range []struct{ schema, payload, want string }{
		{"'int'", "0200", "bytes left: 1"},
		{"'int'", "8080808010", "too large"},
		{"'int'", "808080808000", "too large"},
		{"'boolean'", "02", "0 or 1"},
		{"'string'", "02ff", "UTF-8"},
		{"'string'", "01", "negative"},
		{"'bytes'", "feffffffffffffff7f", "ends before"},
		{"['null','int']", "04", "index is 2"},
		{"{'type':'array','items':'int'}", "01040200", "size of a block"},
		{record("{'name':'a','type':'double'}"), "00", "field a: the payload ends"},
	} {
		payload, _ := hex.DecodeString(c.payload)
		if err := mustParse(t, c.schema).Validate(payload); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s, %s: got %v, want %q", c.schema, c.payload, err, c.want)
		}
	}
}

func TestSmallPayloadsCannotCauseMuchWork(t *testing.T) {
	doubling := "{'type':'record','name':'L0','fields':[]}"
	for i := 1; i < 50; i++ {
		doubling = fmt.Sprintf("{'type':'record','name':'L%d','fields':[{'name':'a','type':%s},{'name':'b','type':'L%d'}]}", i, doubling, i-1)
	}
	for text, payload := range map[string][]byte{
		"{'type':'array','items':'null'}": append(binary.AppendVarint(nil, 1<<60), 0),
		record("{'name':'a','type':'R'}"): nil,
		doubling:                          nil,
	} {
		s := mustParse(t, text)
		_, err := s.Decode(payload)
		if !errors.Is(err, schema.ErrTooComplex) || !errors.Is(s.Validate(payload), schema.ErrTooComplex) {
			t.Errorf("%.60s: got %v", text, err)
		}
	}
}

func TestSkippingAcceptsOnlyWhatTheDecoderDoes(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	types := []string{
		`"null"`, `"boolean"`, `"int"`, `"long"`, `"float"`, `"string"`, `"bytes"`, `["null","R","double"]`, `{"type":"fixed","name":"F","size":2}`,
		`{"type":"enum","name":"E","symbols":["A","B"]}`, `{"type":"array","items":"float"}`, `{"type":"array","items":"null"}`, `{"type":"map","values":"int"}`,
	}
	for _, typ := range types {
		s, err := Parse(schema.Source{Text: `{"type":"record","name":"R","fields":[{"name":"a","type":` + typ + `}]}`})
		if err != nil {
			t.Fatal(err)
		}
		accepted := 0
		for range 20_000 {
			payload := make([]byte, random.IntN(12))
			for i := range payload {
				payload[i] = "\x00\x00\x01\x02\x02\x04\x0f\x10\x7e\x80\x80\xfe\xff"[random.IntN(13)]
			}
			if isPlainlyValid(s.root, payload) {
				accepted++
				if _, err := s.Decode(payload); err != nil {
					t.Fatalf("%s: %x: %v", typ, payload, err)
				}
			}
		}
		if accepted == 0 {
			t.Errorf("%s: no payload is accepted", typ)
		}
	}
}

// A string is checked by words, which may reach into the bytes before it. No valid one needs the decoder.
func TestSkippingChecksEveryByteOfAString(t *testing.T) {
	for before := range 10 {
		s := mustParse(t, record(fmt.Sprintf("{'name':'a','type':{'type':'fixed','name':'F','size':%d}},{'name':'b','type':'string'}", before)))
		for size := range 26 {
			for _, middle := range []string{"", "é", "\x80"} {
				for at := range size + 1 {
					text := strings.Repeat("a", at) + middle + strings.Repeat("a", size-at)
					payload := append(binary.AppendVarint(slices.Repeat([]byte{0xff}, before), int64(len(text))), text...)
					if got := isPlainlyValid(s.root, payload); got != (middle != "\x80") {
						t.Fatalf("%x: got %t", payload, got)
					}
				}
			}
		}
	}
}

func TestValidateAllocatesNothing(t *testing.T) {
	s := mustParse(t, record("{'name':'a','type':{'type':'map','values':['null','string','double']}}"))
	payload, err := s.Encode([]byte(`{"a":{"x":"y","z":1.5}}`), "")
	if err != nil {
		t.Fatal(err)
	}
	if allocations := testing.AllocsPerRun(10, func() { err = s.Validate(payload) }); allocations != 0 || err != nil {
		t.Errorf("%v allocations, error %v", allocations, err)
	}
}
