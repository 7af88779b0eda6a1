package coordhost

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"sluice/broker/coordinator/group"
)

func idle(id string, sinceMs int64, partitions int32) (offsets []group.IdleOffset) {
	for p := range partitions {
		offsets = append(offsets, group.IdleOffset{Group: id, Topic: "orders", Partition: p, SinceMs: sinceMs})
	}
	return offsets
}

func TestOldestBeyond(t *testing.T) {
	const one = group.GroupBytes + 1 + group.TopicBytes + 6 + group.OffsetBytes
	offsets := slices.Concat(idle("b", 2, 1), idle("a", 1, 1), idle("x", 9, 1000), idle("c", 3, 1))
	for limit, want := range map[int64]string{1 << 20: "[]", 3 * one: "[x]", 3*one - 1: "[a x]", one: "[a b x]"} {
		if got := fmt.Sprint(slices.Sorted(maps.Keys(oldestBeyond(offsets, limit)))); got != want {
			t.Errorf("with %d bytes, %s expire; want %s", limit, got, want)
		}
	}
}

// The limit is that of the smallest node that the manual recommends, with 256 MiB.
func TestOldestBeyond_TenThousandConsoleGroupsPushOutNobody(t *testing.T) {
	offsets := idle("monthly", 1, 12)
	for i := range 10_000 {
		offsets = append(offsets, idle(fmt.Sprint("console-consumer-", i), 2, 6)...)
	}
	if beyond := oldestBeyond(offsets, 16<<20); len(beyond) > 0 {
		t.Errorf("%d groups expire", len(beyond))
	}
}
