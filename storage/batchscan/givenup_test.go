package batchscan

import (
	"slices"
	"testing"
)

func FuzzParseGivenUp(f *testing.F) {
	f.Add([]byte("3 5\n7 7\nnot a range\n"), int64(9))
	f.Fuzz(func(t *testing.T, content []byte, first int64) {
		last := Offsets{first / 2, first/2 + 1}
		ranges := ParseGivenUp(AppendGivenUp(append(content, '\n'), last))
		if ranges[len(ranges)-1] != last || slices.ContainsFunc(ranges, func(o Offsets) bool { return o.First >= o.End }) {
			t.Fatalf("%q and %v give %v", content, last, ranges)
		}
	})
}
