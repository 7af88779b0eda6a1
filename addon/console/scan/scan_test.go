package scan

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"pgregory.net/rapid"
)

func TestPage_ReturnsEveryMatchOnceInOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		logs := make([][]*kgo.Record, 3)
		ranges := []Range{{Partition: 0}, {Partition: 1}, {Partition: 2}}
		every := rapid.Int64Range(1, 9).Draw(t, "every")
		var want, got []int64
		for ms := range rapid.Int64Range(0, 300).Draw(t, "records") {
			p := rapid.IntRange(0, 2).Draw(t, "partition")
			ranges[p].End += rapid.SampledFrom([]int64{1, 1, 1, 1, 40}).Draw(t, "gap")
			logs[p] = append(logs[p], &kgo.Record{Offset: ranges[p].End - 1, Timestamp: time.UnixMilli(ms)})
			if ms%every == 0 {
				want = append(want, ms)
			}
		}
		s := Scan[int64]{
			NewestFirst: rapid.Bool().Draw(t, "newest"), Limit: rapid.IntRange(1, 20).Draw(t, "limit"),
			Match:   func(r *kgo.Record) bool { return r.Timestamp.UnixMilli()%every == 0 },
			Convert: func(r *kgo.Record) int64 { return r.Timestamp.UnixMilli() },
			Expired: func() bool { return rapid.Bool().Draw(t, "expired") },
			Fetch: func(_ context.Context, r Range) ([]*kgo.Record, int64, error) {
				log := logs[r.Partition]
				log = log[slices.IndexFunc(log, func(x *kgo.Record) bool { return x.Offset >= r.Start }):]
				log = log[:min(len(log), 5)]
				return log, log[len(log)-1].Offset + 1, nil
			},
		}
		for slices.ContainsFunc(ranges, func(r Range) bool { return r.Start < r.End }) {
			page, left, err := s.Page(context.Background(), ranges)
			if err != nil || len(page) > s.Limit || slices.Equal(left, ranges) {
				t.Fatalf("page %v of %v leaves %v: %v", page, ranges, left, err)
			}
			got, ranges = append(got, page...), left
		}
		if s.NewestFirst {
			slices.Reverse(want)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("got %v, want %v", got, want)
		}
	})
}
