package recordcsv

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"pgregory.net/rapid"

	"sluice/addon/records/recordjson"
	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/avro"
	"sluice/internal/textfile"
)

// A record that is written and read is the same record. No cell is a formula, whichever delimiter a
// spreadsheet expects.
func TestRoundTrip(t *testing.T) {
	pieces := rapid.SampledFrom([]string{"=", "+", "-", "@", "＝", "'", `"`, " ", ";", ",", "\t", "\r", "\n", "\x00", "\xff", "\ufeff", "1", "0", ".", "true", "a", "😀"})
	data := rapid.OneOf(rapid.Just([]byte(nil)), rapid.Map(rapid.SliceOfN(pieces, 0, 5), func(s []string) []byte { return []byte(strings.Join(s, "")) }))
	formula := regexp.MustCompile(`^ *[=+\-@＝]`)
	rapid.Check(t, func(t *rapid.T) {
		r := &kgo.Record{Topic: "-t", Partition: 3, Key: data.Draw(t, "key"), Value: data.Draw(t, "value"), Timestamp: time.UnixMilli(1767225600123).UTC()}
		for range rapid.IntRange(0, 2).Draw(t, "headers") {
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: string(data.Draw(t, "name")), Value: data.Draw(t, "header")})
		}
		w := Writer{Spreadsheet: rapid.Bool().Draw(t, "spreadsheet")}
		file, _ := w.AppendHeader(nil, "-.value.n", ".key")
		file, err := w.Append(file, recordjson.Decoded{Record: r}, "=1+1", string(data.Draw(t, "column")))
		if err != nil {
			t.Fatal(err)
		}
		back, err := NewReader(textfile.NewReader(bytes.NewReader(file)), Options{KeepPartition: true}).Read()
		r.Topic = ""
		if err != nil || !reflect.DeepEqual(back.Record, r) {
			t.Fatalf("%q became %+v (%v)", file, back.Record, err)
		}
		for _, delimiter := range ",;\t" {
			sheet := csv.NewReader(bytes.NewReader(file))
			sheet.Comma, sheet.LazyQuotes, sheet.FieldsPerRecord = delimiter, true, -1
			rows, _ := sheet.ReadAll()
			for _, row := range rows {
				for _, cell := range row {
					if formula.MatchString(cell) && !plainNumber.MatchString(cell) {
						t.Fatalf("with %q, %q has the cell %q", delimiter, file, cell)
					}
				}
			}
		}
	})
}

func readAll(file string, o Options) string {
	var lines []string
	for reader := NewReader(strings.NewReader(file), o); ; {
		r, err := reader.Read()
		switch {
		case errors.Is(err, io.EOF):
			return strings.Join(lines, " ")
		case err != nil:
			return err.Error()
		}
		lines = append(lines, fmt.Sprintf("%s:%s", r.Key, r.Value))
	}
}

func TestRead(t *testing.T) {
	order, err := avro.Parse(schema.Source{Text: `{"type":"record","name":"O","fields":[{"name":"zip","type":"string"},{"name":"n","type":["null","int"]},
		{"name":"ok","type":"boolean"},{"name":"at","type":{"type":"int","logicalType":"date"}}]}`})
	if err != nil {
		t.Fatal(err)
	}
	outline, _ := order.Outline("")
	typed := Options{ValueSchema: &outline, KeySchema: &schema.Outline{Kind: schema.KindString}, KeyColumn: "zip"}
	for _, test := range []struct {
		file    string
		options Options
		want    string
	}{
		{"", Options{}, ""},
		{"\n;;\n Key ;VALUE;\na,b;'=1;\n;;\n;2;", Options{}, "a,b:'=1 :2"},
		{"key, value\na, \"b, c\"", Options{}, "a:b, c"},
		{"key,value\na, b", Options{}, "a: b"},
		{"sep=|\nkey|value\na|1,2", Options{}, "a:1,2"},
		{"id\t\"a,b,c\"\n007\t1", Options{KeyColumn: "id"}, `007:{"id":"007","a,b,c":"1"}`},
		{"a,b,c\n1,,TRUE", Options{JSONColumns: []string{"a", "b", "c"}}, `:{"a":1,"b":null,"c":true}`},
		{"zip,N,ok,at\n01,,,2026-01-31\n2, 5 ,False,20000", typed, `"01":{"zip":"01","n":null,"at":"2026-01-31"} "2":{"zip":"2","n":5,"ok":false,"at":"20000"}`},
		{"zip;n\n1;1,5", typed, `line 2: column "n": "1,5" is not JSON, such as 1234.5, true or [1]`},
		{"id\n1", typed, `line 1: no column is called "zip"; the first row has "id"`},
		{"# Orders\n# of May\nid,n\n1,2", Options{}, "line 2 and the first row begin with #: if those are comments, remove them"},
		{"\nOrders\nid,n\n1,2", Options{}, "line 3 has 2 cells, but the first row has one: if that is a title, remove it; if it names the only column, give --delimiter ';'"},
		{"price\n3,5", Options{Delimiter: ';'}, `:{"price":"3,5"}`},
		{"price\n3;5", Options{Delimiter: ';'}, "line 2 has 2 cells, but the first row has one: if that is a title, remove it"},
		{"user\nauth0|1\nauth0|2", Options{KeyColumn: "user"}, `auth0|1:{"user":"auth0|1"} auth0|2:{"user":"auth0|2"}`},
		{"Orders, May\nid;n\n1;2", Options{}, "line 2 has 1 cells, but the first row names 2 columns" + titleAdvice},
		{"Orders\nid;\"n\"", Options{}, `line 2: bare " in non-quoted-field; put a cell that has quotes inside quotes, and double its own` + titleAdvice},
		{"Orders\n\"id\";\"n\"", Options{}, `line 2: extraneous or missing " in quoted-field; put a cell that has quotes inside quotes, and double its own` + titleAdvice},
		{"Orders\nid;n\n1;2", Options{}, "line 3 and the row before have cells separated by ';', but the first row has one: if that is a title, remove it; otherwise give --delimiter ,"},
		{"tags\na;b\nc;d", Options{Delimiter: ','}, `:{"tags":"a;b"} :{"tags":"c;d"}`},
		{"tags\na;b\nc", Options{}, `:{"tags":"a;b"} :{"tags":"c"}`},
		{"name\n\"a, b\"\n\"c, d\"", Options{}, `:{"name":"a, b"} :{"name":"c, d"}`},
		{"value\na;b\nc;d", Options{}, ":a;b :c;d"},
		{"n\n" + strings.Repeat("a\n", titleRows) + "a;b\nc;d", Options{}, strings.Repeat(`:{"n":"a"} `, titleRows) + `:{"n":"a;b"} :{"n":"c;d"}`},
		{"n\n" + strings.Repeat("a\n", titleRows-1) + "a;b\nc;d", Options{}, strings.Repeat(`:{"n":"a"} `, titleRows-1) + `:{"n":"a;b"} :{"n":"c;d"}`},
		{"a,b\n1,2\n1,2,3", Options{}, "line 3 has 3 cells, but the first row names 2 columns"},
		{"a,b\n1,2\n1", Options{}, "line 3 has 1 cells, but the first row names 2 columns"},
		{"1,tea\n2,coffee", Options{}, `line 1: the first row must name the columns, but cell 1 is "1"`},
		{"a,a\n1,2", Options{}, `line 1: two columns are called "a"`},
		{"key,value,note\n", Options{}, `line 1: a record has no "note": give --rows records to ignore that column, or --rows objects to write whole rows as JSON`},
		{"key,value,note\na,1,x", Options{Rows: Records}, "a:1"},
		{"Topic,Value\nhall,19", Options{}, ":19"},
		{"offset,timestamp,value\n0,2026-01-31T15:04:05Z,a", Options{}, ":a"},
		{"Topic,Value\nhall,19", Options{Rows: Objects}, `:{"Topic":"hall","Value":"19"}`},
		{"Topic,Value\nhall,19", Options{Rows: Records}, ":19"},
		{"topic,offset,key,value\nt,0,a,1", Options{}, "a:1"},
		{"Item;Price, net\nTea;1,50", Options{}, `line 1: both ',' and ';' could separate the cells: give --delimiter`},
		{"Item;Price, net\nTea;1,50", Options{Delimiter: ';'}, `:{"Item":"Tea","Price, net":"1,50"}`},
		{"Item;Price, net\nTea;1,50\nIce;2", Options{}, `:{"Item":"Tea","Price, net":"1,50"} :{"Item":"Ice","Price, net":"2"}`},
		{"a,b|c\n1,2", Options{}, `:{"a":"1","b|c":"2"}`},
		{"value\nZo\xeb", Options{}, "line 2 is not text in UTF-8: save the file as CSV UTF-8"},
		{"value\nx\n\"a\nb", Options{}, `line 3: extraneous or missing " in quoted-field; put a cell that has quotes inside quotes, and double its own`},
		{"value,valueFormat\na,null", Options{}, `line 2: valueFormat "null": the cell must be empty`},
		{"ID,N\r7,\"a\rb\"\r\r8,c\r", Options{KeyColumn: "id"}, `7:{"ID":"7","N":"a\nb"} 8:{"ID":"8","N":"c"}`},
		{"a,b\r\n1,\"x\ry\"\r\n2", Options{}, "line 3 has 1 cells, but the first row names 2 columns"},
		{"a,b\r\n1,\"x\ry\"\r\n", Options{JSONColumns: []string{"A"}}, `:{"a":1,"b":"x\ry"}`},
		{"id,ID\n1,2", Options{KeyColumn: "ID"}, `2:{"id":"1","ID":"2"}`},
		{",key,value\n0,a,1", Options{}, "a:1"},
		{",,a\n0,1,2", Options{}, `line 1: the first row must name the columns, but cell 2 is ""`},
		{"a,b\n" + strings.Repeat(",", 2*maxCells) + "\n1,2", Options{}, errTooManyCells.Error()},
	} {
		if got := readAll(test.file, test.options); got != test.want {
			t.Errorf("%.80q:\ngot  %s\nwant %s", test.file, got, test.want)
		}
	}
}

func TestSpreadsheetMarksWhatItWouldConvert(t *testing.T) {
	for want, cells := range map[bool]string{
		true:  "00123 1234567890123456789 1.50 1,5 1e5 1-2 12:30 2026-01-31 SEPT2 TRUE 50% $5 .5 (5) -0 １２ ١٢٣",
		false: `0 -7 12345678901 user1 a {"n":1} [1] "1" =1+1`,
	} {
		for cell := range strings.FieldsSeq(cells) {
			if marked, _ := mark(cell, ""); (marked != cell) != want {
				t.Errorf("%s is written as %s", cell, marked)
			}
		}
	}
}

func TestReadWarnsOfWhatItIgnores(t *testing.T) {
	for file, want := range map[string]string{
		"key,value,valueFormat,.value.n\na,1,,2": "nothing from the columns .value.n",
		",id\n0,7":                               "first column has no name",
		"\"land\"\nNA\nNA":                       "NA stays text",
		"Topic,Value\nhall,19":                   "columns Topic: --rows objects",
		"topic,key,value\nt,a,1":                 "nothing from the columns topic",
		"key,value,valueFormat\n1.23456789012346E+018,1,\n1.2E+18,2,": "rounded keys",
	} {
		var warnings []string
		readAll(file, Options{Warn: func(text string) { warnings = append(warnings, text) }})
		if len(warnings) != 1 || !strings.Contains(warnings[0], want) {
			t.Errorf("%q: %q, want %q", file, warnings, want)
		}
	}
}

func FuzzRead(f *testing.F) {
	f.Add("key,value,headers,valueFormat\na,YQ==,{},base64\n")
	f.Add("sep=;\nid;n\n1;2")
	f.Fuzz(func(t *testing.T, file string) {
		readAll(file, Options{})
		if back := unguard(guard(file)); back != file {
			t.Fatalf("%q became %q", file, back)
		}
	})
}

func TestTimestampCells(t *testing.T) {
	const timestamp = `{"type":"long","logicalType":"timestamp-micros"}`
	for _, c := range []struct{ typ, cell, want string }{
		{timestamp, "1767225600250", `"2026-01-01T00:00:00.25Z"`},
		{`["null",` + timestamp + `]`, "1767225600000", `"2026-01-01T00:00:00Z"`},
		{timestamp, "202601311000", `"202601311000"`},
		{timestamp, "20260131100000", `"20260131100000"`},
		{timestamp, "1767225600", `"1767225600"`}, // seconds, which the encoder refuses
		{timestamp, "46023", `"46023"`},           // likewise a spreadsheet's days
		{`["string",` + timestamp + `]`, "1767225600250", `"1767225600250"`},
	} {
		s, err := avro.Parse(schema.Source{Text: c.typ})
		if err != nil {
			t.Fatal(err)
		}
		outline, err := s.Outline("")
		if err != nil {
			t.Fatal(err)
		}
		if got, err := typeOf(outline).toJSON(c.cell); err != nil || string(got) != c.want {
			t.Errorf("%+v: got %s, %v", c, got, err)
		}
	}
}

func TestExportsGiveTheRecordsOfACleanFile(t *testing.T) {
	order, err := avro.Parse(schema.Source{Text: `{"type":"record","name":"O","fields":[{"name":"id","type":"long"},{"name":"paid","type":"boolean"},
		{"name":"at","type":{"type":"long","logicalType":"timestamp-millis"}},{"name":"local","type":{"type":"long","logicalType":"local-timestamp-millis"}},
		{"name":"items","type":["null","int"]},{"name":"state","type":{"type":"enum","name":"S","symbols":["NEW","SENT"]},"default":"NEW"}]}`})
	if err != nil {
		t.Fatal(err)
	}
	outline, _ := order.Outline("")
	const want = `:{"id":100000,"paid":true,"at":"2026-01-31T10:00:00+00:00","local":"2026-01-31T11:00:00.5","items":3,"state":"SENT"} ` +
		`:{"id":2,"paid":false,"at":"2026-01-31T10:00:00+05:30","local":"2026-01-31T11:00:00","items":null}`
	for writer, file := range map[string]string{
		"pandas": `,id,paid,at,local,items,state
0,100000,True,2026-01-31 10:00:00+00:00,2026-01-31 11:00:00.5,3.0,SENT
1,2,False,2026-01-31 10:00:00+05:30,2026-01-31 11:00:00,,`,
		"R": `"","id","paid","at","local","items","state"
"1",1e+05,TRUE,"2026-01-31 10:00:00+0000",2026-01-31 11:00:00.5,3,"SENT"
"2",2,FALSE,"2026-01-31 10:00:00+0530",2026-01-31 11:00:00,NA,NA`,
		"PostgreSQL": `id,paid,at,local,items,state
100000,t,2026-01-31 10:00:00+00,2026-01-31 11:00:00.5,3,SENT
2,f,2026-01-31 10:00:00+05:30,2026-01-31 11:00:00,,`,
	} {
		if got := readAll(file, Options{ValueSchema: &outline}); got != want {
			t.Errorf("%s:\ngot  %s\nwant %s", writer, got, want)
		}
	}
}

// The encoder refuses these cells, because they may not be the number that was meant.
func TestDoubtfulIntegersStayAsTheyAre(t *testing.T) {
	for cell := range strings.FieldsSeq("3.000 3.5 1.23457E+11 9007199254740992.0 1.25e+01") {
		if got, err := (cellType{integer: true}).toJSON(cell); err != nil || string(got) != cell {
			t.Errorf("%s became %s, %v", cell, got, err)
		}
	}
}

func TestRead_TablesOfOtherPrograms(t *testing.T) {
	order, err := avro.Parse(schema.Source{Text: `{"type":"record","name":"O","fields":[{"name":"id","type":["null","long"]},
		{"name":"b","type":["null","bytes"]},{"name":"x2","type":"double"},
		{"name":"s","type":["null","string"]},{"name":"at","type":{"type":"long","logicalType":"timestamp-micros"}}]}`})
	if err != nil {
		t.Fatal(err)
	}
	outline, _ := order.Outline("")
	typed, keyed := Options{ValueSchema: &outline}, Options{ValueSchema: &outline, KeyColumn: "id"}
	base64Field := schema.Outline{Fields: []schema.Field{{Name: "b", Outline: func() schema.Outline { return schema.Outline{Kind: schema.KindString, Format: "base64"} }}}}
	for _, test := range []struct {
		file    string
		options Options
		want    string
	}{
		{"id\n1e+05\n3.0\nNA", keyed, `100000:{"id":100000} 3:{"id":3} :{"id":null}`},
		{"id\n3.0", Options{ValueSchema: &outline, KeyColumn: "id", KeySchema: &schema.Outline{Kind: schema.KindString}}, `"3":{"id":3}`},
		{"s\n3.0\nNA", Options{ValueSchema: &outline, KeyColumn: "s"}, `3.0:{"s":"3.0"} NA:{"s":"NA"}`},
		{"id,s\r\n7,\"\"\r\n\r\n8,\r\n", typed, `:{"id":7,"s":""} :{"id":8,"s":null}`},
		{"x, s, id\n\"a\n\"\"\", \"\", \"\"\n\n\"\"\"\", , 1", typed, `:{"x":"a\n\"","s":"","id":null} :{"x":"\"","s":null,"id":1}`},
		{",s,id\n0,\"\",1", typed, `:{"s":"","id":1}`},
		{"\"id\",\"s\"\n\"8\",\"\"", typed, `:{"id":8,"s":null}`},
		{"id,n\n1e+05,1.0\n100000.0,1\n1.5,1", Options{KeyColumn: "id", JSONColumns: []string{"id", "n"}},
			`100000:{"id":100000,"n":1.0} 100000:{"id":100000,"n":1} 1.5:{"id":1.5,"n":1}`},
		{"x2\n1e+05\n100000.0", Options{ValueSchema: &outline, KeyColumn: "x2"}, `100000:{"x2":100000} 100000:{"x2":100000}`},
		{"s\na\n\"\"\n\n \nb", Options{}, `:{"s":"a"} :{"s":""} :{"s":"b"}`},
		{"\"s\"\n\"\"\n\"b\"", Options{}, `:{"s":""} :{"s":"b"}`},
		{"id,s\n,\"\"\n,\n1,a", typed, `:{"id":null,"s":""} :{"id":1,"s":"a"}`},
		{"\"id\",\"s\"\n\"\",\"\"\n\"1\",\"a\"", typed, `:{"id":1,"s":"a"}`},
		{"b,s\n\\x41ff,\\x41\n\\x,\n\\xyz,", typed, `:{"b":"Aÿ","s":"\\x41"} :{"b":"","s":null} :{"b":"\\xyz","s":null}`},
		{"b\n\\x41ff", Options{ValueSchema: &base64Field}, `:{"b":"Qf8="}`},
		{"paid\nt\nf", Options{JSONColumns: []string{"paid"}}, `:{"paid":true} :{"paid":false}`},
		{"at\n2026-01-31 10:00:00", typed, `line 2: column "at": "2026-01-31 10:00:00" has no time zone`},
		{"timestamp,value\n2026-01-31 10:00:00,a", Options{}, `line 2: timestamp "2026-01-31 10:00:00" has no time zone`},
	} {
		if got := readAll(test.file, test.options); !strings.HasPrefix(got, test.want) {
			t.Errorf("%q:\ngot  %s\nwant %s", test.file, got, test.want)
		}
	}
}

func TestRead_TakesCellsThatOnlyBeginLikeComments(t *testing.T) {
	for _, text := range []string{"#tag\n#go\n#kafka", "# of items\n1\n#2"} {
		r := NewReader(strings.NewReader(text), Options{})
		for range 2 {
			if _, err := r.Read(); err != nil {
				t.Errorf("%q: %v", text, err)
			}
		}
	}
}
