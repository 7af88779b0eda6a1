package record

import (
	"math/rand/v2"
	"reflect"
	"testing"
)

func TestSkim_AgreesWithRecords(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	data := func() []byte { return [][]byte{nil, {}, {1}, make([]byte, 70), make([]byte, 9000)}[random.IntN(5)] }
	for range 3000 {
		builder := NewBuilder(Unattributed())
		for range 1 + random.IntN(3) {
			r := Record{TimestampMs: random.Int64N(1 << random.IntN(30)), Key: data(), Value: data()}
			if random.IntN(10) == 0 {
				r.Headers = []Header{{Key: "h"}}
			}
			builder.Add(r)
		}
		batch, err := builder.Build()
		if err != nil {
			t.Fatal(err)
		}
		if payload := batch.payload(); random.IntN(2) == 0 {
			payload[random.IntN(min(len(payload), 16))] = byte(random.Uint32())
		}
		var got, want [][]byte
		plain := true
		for r, err := range batch.Records(0) {
			plain = plain && err == nil && r.Headers == nil
			want = append(want, r.Key, r.Value)
		}
		skimmed := batch.Skim(func(key, value []byte) bool {
			got = append(got, key, value)
			return true
		})
		if skimmed != plain || skimmed && !reflect.DeepEqual(got, want) {
			t.Fatalf("%.100x: Skim returns %v after %d fields", []byte(batch), skimmed, len(got))
		}
	}
}
