package pipeline

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/records/recordfilter"
	"sluice/addon/records/recordjson"
	"sluice/addon/registry/schema"
	"sluice/addon/registry/schemas"
)

// The first two rows are where kcat puts the keys in 7 partitions, with librdkafka's murmur2 and default
// partitioners. The third is Sarama's formula: the absolute remainder of FNV-1a as an int32.
func TestPartitionersAgreeWithTheirClients(t *testing.T) {
	for p, want := range map[Partitioner]string{Java: "03151654204021440341", Librdkafka: "62416543124240216405", Sarama: "05426431201346023561"} {
		var got strings.Builder
		for i := range 20 {
			fmt.Fprint(&got, p.Of(fmt.Append(nil, "sku", i), 7))
		}
		if got.String() != want {
			t.Errorf("%s: got %s, want %s", p, got.String(), want)
		}
	}
}

func TestSelectorCountsEveryFailure(t *testing.T) {
	filter, err := recordfilter.Compile(`.value.email | endswith(".test") | not`)
	if err != nil {
		t.Fatal(err)
	}
	reports := 0
	s := Selector{Filter: filter, Report: func(*Failure) { reports++ }}
	for range maxReports {
		for value, want := range map[string]string{`{"email":"a.com"}`: "true false", `{"email":"a.test"}`: "false false", `{}`: "true false", `{"email":1}`: "false true", `x`: "false true"} {
			c, err := s.Select(t.Context(), &kgo.Record{Value: []byte(value)})
			if got := fmt.Sprint(c.Chosen, c.Failure != nil); got != want || err != nil {
				t.Fatalf("%s: chosen and failed are %s (%v), want %s", value, got, err, want)
			}
		}
	}
	if got := fmt.Sprint(s.Err()); got != "the filter failed on 20 records" || reports != maxReports {
		t.Errorf("%s, with %d reports", got, reports)
	}
}

func local(t *testing.T, kind schema.Type, text string) *schemas.Local {
	l, err := schemas.NewLocal(schema.Source{Type: kind, Text: text}, "")
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func TestEncodeAttached(t *testing.T) {
	long, order := local(t, schema.Avro, `"long"`), local(t, schema.Protobuf, `syntax = "proto3"; message Order { int64 id = 1; }`)
	object := local(t, schema.JSON, `{"type":"object"}`)
	for _, test := range []struct {
		attached   *schemas.Local
		isJSON     bool
		data, want string
	}{
		{order, false, `{"id":1}`, "\x08\x01"},
		{order, false, "\x08\x01", "\x08\x01"},
		{order, false, "\x00\x00\x00\x00\x07\x00\x08\x01", "\x00\x00\x00\x00\x07\x00\x08\x01"},
		{order, false, `{"name":1}`, "unfit"},
		{order, false, "hello", "unfit"},
		{long, false, "2", "ambiguous"},
		{long, true, "2", "\x04"},
		{long, false, "20", "("},
		{object, false, `{ "a": 1 }`, `{ "a": 1 }`},
		{object, false, `[]`, "unfit"},
	} {
		r := recordjson.Decoded{Record: &kgo.Record{Value: []byte(test.data)}}
		err := EncodeAttached(new(schemas.Input), test.attached, r, schemas.Value, test.isJSON)
		got := string(r.Value)
		if err != nil && got != test.data {
			t.Errorf("%q does not fit, but became %q", test.data, got)
		}
		if errors.Is(err, ErrJSONOrEncoded) {
			got = "ambiguous"
		} else if err != nil {
			got = "unfit"
		}
		if got != test.want {
			t.Errorf("%q for %s: got %q (%v), want %q", test.data, test.attached.Type(), got, err, test.want)
		}
	}
}

// However the partitions of a grown topic are interleaved, Latest gives what replaying the history into a
// map gives, and Tail the end of the history.
func TestLatestAndTailAgreeWithTheHistory(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 9))
	for range 300 {
		logs, want := make([][]*kgo.Record, 3), map[string]string{}
		var history [][]byte
		for age := range random.IntN(50) {
			key := fmt.Append(nil, random.IntN(8))
			p := Java.Of(key, 2+age/25)
			r := &kgo.Record{Key: key, Partition: p, Offset: int64(len(logs[p])), Timestamp: time.UnixMilli(int64(age))}
			delete(want, string(key))
			if random.IntN(4) > 0 {
				r.Value = fmt.Append(nil, age)
				want[string(key)] = string(r.Value)
			}
			logs[p] = append(logs[p], r)
			history = append(history, fmt.Append(nil, age))
		}
		var latest Latest
		tail := Tail{Count: 1 + random.IntN(10)}
		for _, p := range random.Perm(3) {
			for _, r := range logs[p] {
				if err := errors.Join(latest.Add(r), tail.Add(r, fmt.Append(nil, r.Timestamp.UnixMilli()))); err != nil {
					t.Fatal(err)
				}
			}
		}
		got, records := map[string]string{}, latest.Records()
		for _, r := range records {
			got[string(r.Key)] = string(r.Value)
		}
		if !maps.Equal(got, want) || len(records) != len(want) {
			t.Fatalf("the latest are %v, want %v", got, want)
		}
		if got, want := tail.Outputs(), history[max(len(history)-tail.Count, 0):]; !slices.EqualFunc(got, want, bytes.Equal) {
			t.Fatalf("the tail is %s, want %s", got, want)
		}
	}
}
