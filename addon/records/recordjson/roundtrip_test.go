package recordjson

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/records/recordfilter"
	"sluice/addon/registry/schema"
	"sluice/addon/registry/schemas"
)

// A record that is printed and parsed is the same record, decoded or not. Filters see its numbers.
func TestRoundTrip(t *testing.T) {
	local, err := schemas.NewLocal(schema.Source{Type: schema.Protobuf, Text: `syntax = "proto3"; message A {} message B { int64 n = 1; string s = 2; }`}, "B")
	if err != nil {
		t.Fatal(err)
	}
	codec := schemas.NewCodec(nil)
	codec.Use(schemas.Value, local)
	positive, err := recordfilter.Compile(".value.n > 0")
	if err != nil {
		t.Fatal(err)
	}
	random := rand.New(rand.NewPCG(1, 2))
	texts := []string{"", "a", "<&>", "\u2028", "😀", `\ud83d`, "\x00", "\ufeff", "\r\n"}
	text := func() string { return texts[random.IntN(len(texts))] + texts[random.IntN(len(texts))] }
	data := func() []byte { return [][]byte{nil, {}, {0xff}, []byte(text())}[random.IntN(4)] }
	for range 2000 {
		n, s := int64(random.Uint64())>>random.IntN(64), text()
		value := append(append(binary.AppendUvarint([]byte{8}, uint64(n)), 18, byte(len(s))), s...)
		if random.IntN(3) == 0 {
			value = append(value, 24, 1) // a field that the schema lacks
		}
		r := &kgo.Record{Key: data(), Value: value, Timestamp: time.UnixMilli(random.Int64N(1 << 42)), Headers: []kgo.RecordHeader{{Key: string(data()), Value: data()}}}
		decoded, fault, err := Decode(t.Context(), codec, r, schemas.Value)
		if fault != nil || err != nil {
			t.Fatal(fault, err)
		}
		if matches, err := positive.Match(t.Context(), decoded.ForFilter()); err != nil || matches != (n > 0) {
			t.Fatalf("%d > 0 is %v (%v)", n, matches, err)
		}
		for _, printed := range []Decoded{{Record: r}, decoded} {
			line, err := AppendDecoded(nil, printed)
			if err != nil {
				t.Fatal(err)
			}
			back, err := Parse(line, InputOptions{})
			if err == nil && back.ValueSchema != nil {
				err = local.Encoder().Apply(new(schemas.Input), back.Record, schemas.Value, back.ValueSchema)
			}
			if err != nil || !bytes.Equal(back.Value, r.Value) || !reflect.DeepEqual(back.Key, r.Key) ||
				!reflect.DeepEqual(back.Headers, r.Headers) || !back.Timestamp.Equal(r.Timestamp) {
				t.Fatalf("%s became %+v (%v)", line, back.Record, err)
			}
		}
	}
}

func TestHalfOfACharacterIsRefused(t *testing.T) {
	for line, valid := range map[string]bool{`{"value":"\ud83d"}`: false, `{"key":"\ude00a"}`: false, `{"value":"\ud83d\ude00"}`: true, `{"value":"\\ud83d"}`: true} {
		if _, err := Parse([]byte(line), InputOptions{}); (err == nil) != valid {
			t.Errorf("%s: %v", line, err)
		}
	}
}

func TestBytesThatAreNoTextGetAdvice(t *testing.T) {
	for _, line := range []string{`{"value":"X"}`, `{"key":{"a":"X"}}`, `{"headers":{"X":""}}`, `{"headers":{"a":"X"}}`, `{"headers":[{"key":"X"}]}`, `{"topic":"X"}`} {
		for _, bad := range []string{"\xe9", `\ud83d`} {
			if _, err := Parse([]byte(strings.Replace(line, "X", bad, 1)), InputOptions{}); err == nil || !strings.Contains(err.Error(), "valueBase64") {
				t.Errorf("%s with %q: %v", line, bad, err)
			}
		}
	}
}

func TestNothingOfALineIsDroppedOrInvented(t *testing.T) {
	for line, valid := range map[string]bool{
		` null `: true, `{"value":"a","value":"b"}`: false, `{"value":"a","key":"k","Value":"b"}`: false, `{"headers":{"h":"1","h":"2"}}`: false,
		`{"value":null}`: true, `{"key":"value","value":{"a":1,"a":2}}`: true, `{"headers":{"h":"1","H":"2"}}`: true, `{"headers":null}`: true,
		`{"headers":[{"key":"h"},{"key":"h"}]}`: true,
	} {
		if _, err := Parse([]byte(line), InputOptions{}); (err == nil) != valid {
			t.Errorf("%s: %v", line, err)
		}
	}
}

func TestHeadersOfAnObject(t *testing.T) {
	got, err := ParseHeaders([]byte(`{"b":null, "\u0061":"x\n", "c":{"n":1,"n":2}}`))
	want := []kgo.RecordHeader{{Key: "a", Value: []byte("x\n")}, {Key: "b"}, {Key: "c", Value: []byte(`{"n":1,"n":2}`)}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %q (%v), want %q", got, err, want)
	}
	for _, bad := range []string{`{"a":1,"b":2,"\u0061":3}`, `{"a":1`, `{"a"}`, `{"a":1} x`, `{"a":"\ud83d"}`, `[{"key":"a","key":"b"}]`} {
		if got, err := ParseHeaders([]byte(bad)); err == nil {
			t.Errorf("%s became %q", bad, got)
		}
	}
}
