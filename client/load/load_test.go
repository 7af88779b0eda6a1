package load

import (
	"bytes"
	"context"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestQuantile_IsCloseToThatOfASortedList(t *testing.T) {
	var h Histogram
	if got := h.Quantile(0.5); got != 0 {
		t.Errorf("the median of nothing is %v", got)
	}
	random := rand.New(rand.NewPCG(3, 4))
	var all []time.Duration
	for range 10_000 {
		d := time.Duration(random.ExpFloat64() * float64(3*time.Millisecond))
		h.Add(d)
		all = append(all, d)
	}
	slices.Sort(all)
	for _, q := range []float64{0, 0.01, 0.5, 0.95, 0.99, 0.999} {
		exact, got := all[int(q*float64(len(all)))], h.Quantile(q)
		if got < exact || got > exact+exact/subBuckets {
			t.Errorf("quantile %g is %v, exactly %v", q, got, exact)
		}
	}
	if got, want := h.Quantile(1), all[len(all)-1]; got != want || h.Count() != uint64(len(all)) {
		t.Errorf("the longest of %d is %v, want %v of %d", h.Count(), got, want, len(all))
	}
}

func TestBuckets_CoverEveryDuration(t *testing.T) {
	for bucket := range buckets - 1 {
		bound := upperBound(bucket)
		if bucketOf(bound) != bucket || bucketOf(bound+1) != bucket+1 {
			t.Fatalf("the bound of bucket %d is in bucket %d, and the next duration in %d", bucket, bucketOf(bound), bucketOf(bound+1))
		}
	}
	if first, last := bucketOf(-1), bucketOf(math.MaxInt64); first != 0 || last != buckets-1 {
		t.Errorf("the extremes are in buckets %d and %d", first, last)
	}
}

func TestSchedule(t *testing.T) {
	const ms = time.Millisecond
	wakesEarly := func(d time.Duration) { time.Sleep(min(d, 3*ms)) }
	for name, c := range map[string]struct {
		schedule       Schedule
		stall, timeout time.Duration // the stall follows the first record
		due, sent      []time.Duration
	}{
		"no rate":     {Schedule{Records: 2}, 0, time.Hour, []time.Duration{0, 0}, []time.Duration{0, 0}},
		"catches up":  {Schedule{Records: 4, PerSecond: 8}, 300 * ms, time.Hour, []time.Duration{0, 125 * ms, 250 * ms, 375 * ms}, []time.Duration{0, 300 * ms, 300 * ms, 375 * ms}},
		"early sleep": {Schedule{Records: 2, PerSecond: 8, Sleep: wakesEarly}, 0, time.Hour, []time.Duration{0, 125 * ms}, []time.Duration{0, 125 * ms}},
		"cancelled":   {Schedule{Records: 9, PerSecond: 8}, 0, 130 * ms, []time.Duration{0, 125 * ms}, []time.Duration{0, 125 * ms}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
				defer cancel()
				start := time.Now()
				var due, sent []time.Duration
				for i, at := range c.schedule.Run(ctx) {
					due = append(due, at.Sub(start))
					sent = append(sent, time.Since(start))
					if i == 0 {
						time.Sleep(c.stall)
					}
				}
				if !slices.Equal(due, c.due) || !slices.Equal(sent, c.sent) || time.Since(start) > c.timeout {
					t.Errorf("due at %v, sent at %v, ended at %v", due, sent, time.Since(start))
				}
			})
		})
	}
}

func TestValues_DifferAndAreTheSameInEachRun(t *testing.T) {
	letters := func(size, count int) (values [][]byte) {
		next := Letters(size)
		for range count {
			values = append(values, next())
		}
		return values
	}
	for name, generate := range map[string]func(size, count int) [][]byte{"letters": letters, "random": RandomValues, "text": TextValues} {
		values := generate(100, 2)
		if len(values) != 2 || len(values[0]) != 100 || len(values[1]) != 100 || bytes.Equal(values[0], values[1]) {
			t.Errorf("%s: %q", name, values)
		}
		if !slices.EqualFunc(values, generate(100, 2), bytes.Equal) {
			t.Errorf("%s: a second run has other values", name)
		}
	}
}
