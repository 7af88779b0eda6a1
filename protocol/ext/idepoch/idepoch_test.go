package idepoch

import (
	"math"
	"testing"

	"pgregory.net/rapid"
)

func TestNextProducerID(t *testing.T) {
	for highest, want := range map[int64]int64{-1: 1e12, 0: 1e12, 1e9 + 5: 1e12, 1e12: 2e12, 3e12 + 7: 4e12, math.MaxInt64 - 1: math.MaxInt64 - 1} {
		if got := NextProducerID(highest); got != want {
			t.Errorf("after %d: %d, want %d", highest, got, want)
		}
	}
	if Issued(-1) || !Issued(0) || Issued(1<<60) {
		t.Error("Issued is wrong for none, the first or a made-up ID")
	}
}

func TestNextSchemaID(t *testing.T) {
	for _, c := range []struct {
		highest       int32
		last, current Epoch
		want          int32
	}{
		{0, 0, 0, 1}, {1_000_007, 1, 1, 1_000_008}, {1_000_007, 1, 0, 1_000_008},
		{0, 0, 1, 1_000_001}, {5_000_000, 0, 1, 6_000_001}, {0, 0, 3, 3_000_001}, {3_000_001, 3, 1, 4_000_002},
		{math.MaxInt32 - 100, 0, 1, math.MaxInt32 - 49}, {math.MaxInt32 - 1, 0, 1, math.MaxInt32},
	} {
		if got := NextSchemaID(c.highest, c.last, c.current); got != c.want {
			t.Errorf("%+v: %d", c, got)
		}
	}
}

// The log loses any end, up to all of it, and each loss begins an epoch.
func TestSchemaIDs_AreNeverReused(t *testing.T) {
	type entry struct {
		id    int32
		epoch Epoch
	}
	rapid.Check(t, func(t *rapid.T) {
		log, issued, nextProducerID := []entry{{}}, map[int32]bool{}, int64(-1)
		t.Repeat(map[string]func(*rapid.T){
			"register": func(t *rapid.T) {
				last := log[len(log)-1]
				id := NextSchemaID(last.id, last.epoch, Of(nextProducerID))
				if issued[id] {
					t.Fatalf("%d is issued again", id)
				}
				issued[id] = true
				log = append(log, entry{id, Of(nextProducerID)})
			},
			"lose": func(t *rapid.T) {
				log = log[:rapid.IntRange(1, len(log)).Draw(t, "kept")]
				nextProducerID = NextProducerID(nextProducerID)
			},
		})
	})
}
