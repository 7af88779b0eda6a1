package batchscan

import (
	"fmt"
	"strings"
)

// GivenUpFile lists, in a partition's directory, the offsets whose records `sluice repair` has removed from this
// replica. Kafka ignores it. See docs/reference/formats/log.md.
const GivenUpFile = "sluice-given-up"

// Offsets is a range of offsets. End is exclusive.
type Offsets struct{ First, End int64 }

// AppendGivenUp appends a range to the content of GivenUpFile.
func AppendGivenUp(content []byte, o Offsets) []byte {
	return fmt.Appendf(content, "%d %d\n", o.First, o.End)
}

// ParseGivenUp returns the ranges in the content of GivenUpFile. It skips invalid lines and empty ranges.
func ParseGivenUp(content []byte) (ranges []Offsets) {
	for line := range strings.Lines(string(content)) {
		var o Offsets
		if _, err := fmt.Sscan(line, &o.First, &o.End); err == nil && o.First < o.End {
			ranges = append(ranges, o)
		}
	}
	return ranges
}
