package avro

import (
	"bytes"
	"encoding/binary"
	"strings"
	"testing"

	"pgregory.net/rapid"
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
		{price, "'100'", "", `"\u0031\u0030\u0030" for the bytes of 32236.00`},
		{price, "'2'", "", "bytes of 0.50"},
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
		{withDefault("'0.00'"), "{}", "", "without quotes"},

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
