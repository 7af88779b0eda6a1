package plan

import (
	"encoding/binary"

	"sluice/addon/mirror/status"
)

// maxRanges limits what a source can make a supervisor keep for one share partition. The records of further
// ranges are delivered again.
const maxRanges = 10_000

// Ranges is a list of offset ranges. It is a string so that a Position stays comparable.
type Ranges string

// NewRanges leaves out empty ranges.
func NewRanges(list []status.Range) Ranges {
	var text []byte
	for _, r := range list[:min(len(list), maxRanges)] {
		if r.From < r.To {
			text = binary.AppendVarint(binary.AppendVarint(text, r.From), r.To)
		}
	}
	return Ranges(text)
}

// List is the inverse of NewRanges.
func (r Ranges) List() (list []status.Range) {
	for text := []byte(r); len(text) > 0; {
		from, first := binary.Varint(text)
		to, second := binary.Varint(text[first:])
		list = append(list, status.Range{From: from, To: to})
		text = text[first+second:]
	}
	return list
}

// within returns the parts from from, inclusive, to to, exclusive.
func (r Ranges) within(from, to int64) Ranges {
	list := r.List()
	for i := range list {
		list[i] = status.Range{From: max(list[i].From, from), To: min(list[i].To, to)}
	}
	return NewRanges(list)
}
