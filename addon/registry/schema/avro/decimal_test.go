package avro

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"sluice/addon/registry/schema"
)

const (
	price      = "{'type':'bytes','logicalType':'decimal','precision':18,'scale':2}"
	smallPrice = "{'type':'bytes','logicalType':'decimal','precision':5,'scale':2}"
	fixedPrice = "{'type':'fixed','name':'F','size':4,'logicalType':'decimal','precision':9,'scale':2}"
)

func TestValuesReadBackOrAreRefused(t *testing.T) {
	const optional = "['null'," + price + "]"
	withDefault := func(text string) string { return record("{'name':'p','type':" + price + ",'default':" + text + "}") }
	for _, c := range []struct{ schema, document, want, refusal string }{
		{price, "'12.50'", "12.50", ""},
		{price, "'-0.5'", "-0.50", ""},
		{smallPrice, "'100'", "100.00", ""},
		{fixedPrice, "'100'", "100.00", ""},
		{price, "'0.125'", "", "does not fit"},
		{price, "'100'", "", "which is 32236.00"},
		{price, "'2'", "", "which is 0.50"},
		{optional, "'100'", "", "without quotes"},
		{price, "'n/a'", "", "without quotes"},
		{price, `'N\/A'`, "", "without quotes"},
		{price, `'\u00a35'`, "", "without quotes"},
		{price, "'1,5'", "", "without quotes"},
		{price, "'1e3'", "", "without quotes"},
		{price, "'-'", "", "without quotes"},
		{price, `'¥100'`, "", "without quotes"},
		{price, `'¥5'`, "", "without quotes"},
		{price, `'(5)'`, "", "without quotes"},
		{price, `'na'`, "", "without quotes"},
		{price, `'?'`, "", "without quotes"},
		{price, `'<0.01'`, "", "without quotes"},
		{price, `'12.50\r'`, "", "without quotes"},
		{price, `'1\u0027000.5'`, "", "without quotes"},
		{price, `'1\u00a0000,5'`, "", "without quotes"},
		{smallPrice, "'100 EUR'", "", "expected a decimal"},

		// Avro's own JSON encoding.
		{price, `'\u0004â'`, "12.50", ""},
		{price, "'d'", "1.00", ""},
		{price, `'\r5'`, "33.81", ""},
		{price, "'(5'", "102.93", ""},
		{price, `'1\u0027'`, "125.83", ""},
		{price, "'N '", "200.00", ""},
		{price, "'LK@'", "50000.00", ""},
		{price, `'\u006E\u002f\u0061'`, "72210.89", ""},
		{optional, "{'bytes':'2'}", "0.50", ""},
		{optional, "{'bytes':'12.50'}", "", "without quotes"},
		{"{'type':'array','items':" + optional + "}", "[{'bytes':'2'},'2']", "", "without quotes"},
		{withDefault("'2'"), "{}", "{'p':0.50}", ""},
		{withDefault("'0.00'"), "{}", "", "give the field a value"},

		// A bare value prefers a branch that keeps it.
		{"[" + price + ",'string']", "'12.50'", "{'string':'12.50'}", ""},
		{"[" + price + ",'string']", "'ok'", "{'string':'ok'}", ""},
		{"[" + price + ",'string']", `'\u0001'`, "{'bytes':0.01}", ""},
		{"['float','double']", "1.50e-1", "{'float':0.15}", ""},
		{"['float','double']", "3.14159265358979323846", "{'double':3.141592653589793}", ""},
		{"['double','long']", "9007199254740993", "{'long':9007199254740993}", ""},
		{"['float','string']", "16777217", "{'float':16777216}", ""},
		{record("{'name':'p','type':['float','int'],'default':16777217}"), "{}", "{'p':{'float':16777216}}", ""},
	} {
		s := mustParse(t, c.schema)
		payload, err := s.Encode([]byte(quote(c.document)), "")
		if err != nil {
			if c.refusal == "" || !strings.Contains(err.Error(), c.refusal) {
				t.Errorf("%+v: %v", c, err)
			}
			continue
		}
		if got, err := s.Decode(payload); err != nil || string(got) != quote(c.want) {
			t.Errorf("%+v: got %s, %v", c, got, err)
		}
	}
}

func TestInputDecidesWhatStringsMean(t *testing.T) {
	const optional = "['null'," + price + "]"
	pair := func(name, first, second string) string {
		return "{'type':'record','name':'" + name + "','fields':[{'name':'a','type':" + first + "},{'name':'b','type':" + second + "}]}"
	}
	// Each result is a document as it reads back, or "refused". A "!" precedes it for each warning.
	for name, c := range map[string]struct{ schema, documents, want string }{
		"Avro's JSON":           {price, `'8¢' '\u0004\u00e2' '8¢' '12' 'd'`, "refused 12.50 144.98 125.94 1.00"},
		"with wrappers":         {optional, `{'bytes':'d'} {'bytes':'5.'} {'bytes':'\u0001'} {'bytes':'5.'}`, "1.00 refused 0.01 136.14"},
		"placeholders":          {optional, `'5k' '<NA>' '100'`, "!136.75 10117614.70 refused"},
		"an empty string":       {price, `'\u0001' ''`, "0.01 !''"},
		"escaped text":          {price, `'\u0032' '2'`, "0.50 refused"},
		"controls of text":      {price, `'\t5' '\u00805' '2'`, "!23.57 -327.15 refused"},
		"the output of Decode":  {smallPrice, `'\u0010\u0000\u0000' '2'`, `'\u0010\u0000\u0000' refused`},
		"too long for bytes":    {smallPrice, `'\u0001' '100' '12.50' 'n/a'`, "0.01 100.00 12.50 refused"},
		"an amount by hand":     {price, `'d' '\u0001' '12.50' '9.99'`, "!1.00 0.01 !12.50 9.99"},
		"bytes with a point":    {price, `'\u0001' '1.5' '12.50'`, "0.01 !32230.93 !12.50"},
		"amounts after bytes":   {price, `'\u0004a' '12.50' '9.5'`, "11.21 !12.50 9.50"},
		"amounts around bytes":  {price, `'1.5' '\u0001' '1.5'`, "1.50 0.01 !1.50"},
		"a default":             {record("{'name':'p','type':" + price + `,'default':'\u0000'}`), "{} {'p':'2'}", "{'p':0.00} refused"},
		"a document that fails": {pair("A", price, "'int'"), `{'a':'\u0001'} {'a':'d'} {'a':'2','b':1}`, "refused refused refused"},
		"a branch that fails": {
			"[" + pair("A", price, "'int'") + "," + pair("B", "'string'", "'null'") + "]",
			`{'a':'d','b':null} {'a':'\u0001','b':null} {'a':'2','b':1}`, `{'B':{'a':'d','b':null}} {'B':{'a':'\u0001','b':null}} refused`,
		},
	} {
		s, got := mustParse(t, c.schema), ""
		input := &Input{Warn: func(string) { got += "!" }}
		for document := range strings.FieldsSeq(quote(c.documents)) {
			result := []byte("refused")
			if payload, err := s.EncodeNext(input, []byte(document)); err == nil {
				result, _ = s.Decode(payload)
			}
			got += string(result) + " "
		}
		if got != quote(c.want)+" " {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestAvroJSONLoadsUnchanged(t *testing.T) {
	s := mustParse(t, price)
	input := &Input{Warn: func(text string) { t.Error(text) }}
	for cents := 256; cents < 1<<16; cents++ {
		document, _ := json.Marshal(string([]rune{rune(cents >> 8), rune(cents & 0xff)}))
		if got, err := s.EncodeNext(input, document); err != nil || !bytes.Equal(got, []byte{4, byte(cents >> 8), byte(cents)}) {
			t.Fatalf("%s gives %x, %v", document, got, err)
		}
	}
}

// Bytes beyond the precision are printed as a string, which must not be taken for a number or a word.
func TestPrintedDecimalsEncodeToTheSameBytes(t *testing.T) {
	for typ, branch := range map[string]string{smallPrice: "", "['null'," + smallPrice + "]": "\x02", "['string'," + smallPrice + "]": "\x02"} {
		s := mustParse(t, typ)
		rapid.Check(t, func(t *rapid.T) {
			data := rapid.SliceOfN(rapid.SampledFrom([]byte("1.05-en/\"\x01\xa3")), 0, 6).Draw(t, "data")
			payload := append(binary.AppendVarint([]byte(branch), int64(len(data))), data...)
			document, err := s.Decode(payload)
			if err != nil {
				t.Fatal(err)
			}
			if again, err := s.Encode(document, ""); err != nil || !bytes.Equal(again, payload) {
				t.Fatalf("%s: %x is printed as %s, which gives %x, %v", typ, payload, document, again, err)
			}
		})
	}
}

func TestReads_AnotherScaleOnlyIfLenient(t *testing.T) {
	for _, old := range []string{price, fixedPrice, "['null'," + price + "]"} {
		reader, writer := mustParse(t, strings.Replace(old, "'scale':2", "'scale':4", 1)), mustParse(t, old)
		if differences, err := reader.Reads(writer, schema.Rules{}); err != nil || !strings.Contains(fmt.Sprint(differences), "the scale 4 in the new schema and 2") {
			t.Errorf("%s: %v, %v", old, differences, err)
		}
		if differences, err := reader.Reads(writer, schema.Rules{Lenient: true}); err != nil || len(differences) > 0 {
			t.Errorf("%s, lenient: %v, %v", old, differences, err)
		}
	}
}
