package strictjson

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

// shape measures the next value with the standard decoder, and adds it to most.
func shape(t *testing.T, d *json.Decoder, depth int, most *Limits) {
	t.Helper()
	token, err := d.Token()
	if err != nil {
		t.Fatal(err)
	}
	if _, opens := token.(json.Delim); !opens {
		return
	}
	most.Depth = max(most.Depth, depth)
	for length := 1; d.More(); length++ {
		most.Length = max(most.Length, length)
		most.Values++
		if token == json.Delim('{') {
			shape(t, d, depth, most) // the member's name
		}
		shape(t, d, depth+1, most)
	}
	if _, err := d.Token(); err != nil {
		t.Fatal(err)
	}
}

func FuzzLimits(f *testing.F) {
	for _, text := range []string{
		`{"a":[1,2,{"b":null}],"c":"]],,[["}`, `["\"[,", "\\", [ ], { }]`, ` [ [ [ ] ] , -1.5e3 ] `, `"a,b"`, `]],,[`, `[1,,2`, ``,
	} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		read := func(l Limits) error {
			got, err := io.ReadAll(l.Reader(iotest.OneByteReader(bytes.NewReader(data))))
			if !bytes.HasPrefix(data, got) || (err == nil) != (len(got) == len(data)) || (err == nil) != (l.Check(data) == nil) {
				t.Fatalf("%+v: read %q, %v; Check says %v", l, got, err, l.Check(data))
			}
			return err
		}
		_ = read(Limits{Depth: 2, Length: 2, Values: 3})
		if !json.Valid(data) {
			return
		}
		exact := Limits{Bytes: len(data)}
		d := json.NewDecoder(bytes.NewReader(data))
		d.UseNumber()
		shape(t, d, 1, &exact)
		if err := read(exact); err != nil {
			t.Fatalf("%+v: %v", exact, err)
		}
		for _, less := range []Limits{{Bytes: exact.Bytes - 1}, {Depth: exact.Depth - 1}, {Length: exact.Length - 1}, {Values: exact.Values - 1}} {
			if _, refused := errors.AsType[*LimitError](read(less)); !refused && less.Bytes+less.Depth+less.Length+less.Values > 0 {
				t.Fatalf("%+v admits a document of %+v", less, exact)
			}
		}
	})
}

func TestLimits_ReaderStopsEarly(t *testing.T) {
	rest := strings.NewReader("[" + strings.Repeat("{},", 1<<20))
	if _, err := io.ReadAll(Limits{Length: 10}.Reader(rest)); err == nil || rest.Size()-int64(rest.Len()) > 4096 {
		t.Errorf("%v, with %d bytes unread", err, rest.Len())
	}
}
