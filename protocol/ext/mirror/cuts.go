package mirror

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"sluice/protocol/record"
)

// A Cut says where a rewind has ended a partition's earlier history. The bucket follows a rewind only
// with a later upload, so a restore needs it to leave the discarded records out.
type Cut struct {
	// Offset is the last stable offset after the rewind. From there on, a backup may also show the
	// outcome of a transaction whose marker was discarded.
	Offset int64
	// LeaderEpoch is above that of every discarded record, and not above that of any later one.
	LeaderEpoch record.LeaderEpoch
}

// Shortens reports whether a log with that exclusive end and last epoch continues the earlier history
// beyond the cut. The zero Cut shortens none.
func (c Cut) Shortens(endOffset int64, lastEpoch record.LeaderEpoch) bool {
	return endOffset > c.Offset && 0 <= lastEpoch && lastEpoch < c.LeaderEpoch
}

// Cuts has the last Cut of each partition, as words of the form "INDEX:OFFSET:EPOCH".
type Cuts string

const (
	cutFormat = "%d:%d:%d"
	// maxCutsBytes leaves room for the rest of a mark in the 32,767 bytes of a config's value.
	maxCutsBytes = 30_000
)

// CutsOf encodes as many partitions as fit in a mark, the lowest first.
func CutsOf(byIndex map[int32]Cut) Cuts {
	var text strings.Builder
	for _, index := range slices.Sorted(maps.Keys(byIndex)) {
		word := fmt.Sprintf(cutFormat+" ", index, byIndex[index].Offset, byIndex[index].LeaderEpoch)
		if text.Len()+len(word) > maxCutsBytes {
			break
		}
		text.WriteString(word)
	}
	return Cuts(strings.TrimSpace(text.String()))
}

// ByIndex returns the cuts in a new map.
func (c Cuts) ByIndex() map[int32]Cut {
	byIndex := map[int32]Cut{}
	for word := range strings.FieldsSeq(string(c)) {
		var index int32
		var cut Cut
		if _, err := fmt.Sscanf(word, cutFormat, &index, &cut.Offset, &cut.LeaderEpoch); err == nil {
			byIndex[index] = cut
		}
	}
	return byIndex
}
