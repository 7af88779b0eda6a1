package offsets

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Whatever gaps a log has, and wherever the reads end, the result is that of a plain search.
func TestFirstAtTimeFindsARecord(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		var log []*kgo.Record
		for offset := range int64(60) {
			if random.IntN(3) == 0 {
				log = append(log, &kgo.Record{Offset: offset, Timestamp: time.UnixMilli(offset + random.Int64N(5))})
			}
		}
		r := Range{random.Int64N(10), 10 + random.Int64N(50)}
		at := random.Int64N(70)
		want := r.End
		for _, record := range log {
			if record.Offset >= r.Start && record.Timestamp.UnixMilli() >= at {
				want = min(want, record.Offset)
			}
		}
		got, err := FirstAtTime(r, at, func(window Range) ([]*kgo.Record, int64, error) {
			next := window.Start + 1 + random.Int64N(9)
			return slices.DeleteFunc(slices.Clone(log), func(r *kgo.Record) bool { return r.Offset < window.Start || r.Offset >= next }), next, nil
		})
		if got != want || err != nil {
			t.Fatalf("the time %d in %v is at %d (%v), want %d", at, r, got, err, want)
		}
	}
}

func TestFirstAtTimeFailsWithoutProgress(t *testing.T) {
	_, err := FirstAtTime(Range{0, 5}, 1, func(window Range) ([]*kgo.Record, int64, error) { return nil, window.Start, nil })
	if !errors.Is(err, errNoRecords) {
		t.Fatal(err)
	}
}
