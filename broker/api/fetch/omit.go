package fetch

// kafka-go panics at the second of two empty batches in a row, and aiokafka and kafka-python crash on an
// empty control batch. Their responses leave those batches out, as if compaction had removed them. Ending
// the response there instead would cost a round trip for each short-lived producer of a compacted topic.

import (
	"sluice/broker/server"
	"sluice/protocol/record"
)

// maxOmissions bounds the memory of one response. Beyond it, a slice ends before its next omission.
const maxOmissions = 16_384

// An omission is the bytes [from, to) of a slice, which a response leaves out.
type omission struct{ from, to int64 }

// sentBytes returns the size of the part's slice without its omissions.
func (part *fetchPart) sentBytes() int64 {
	bytes := part.slice.Bytes
	for _, o := range part.omitted {
		bytes -= o.to - o.from
	}
	return bytes
}

// omitEmptyRuns finds the omissions of a slice that begins with records.
func (f *fetchCall) omitEmptyRuns(part *fetchPart) {
	if !part.slice.MayHaveEmptyRuns() {
		return
	}
	position, afterEmpty := int64(0), false
	for b := range headersOf(&part.slice) {
		end := position + record.SizeOf(b)
		if end > part.slice.Bytes {
			break
		}
		empty := isEmpty(b)
		if empty && (afterEmpty || b.IsControl()) {
			if omitted := f.omit(part, position, end); !omitted {
				part.slice.Bytes = position
				break
			}
		}
		position, afterEmpty = end, empty
	}
	if len(part.omitted) > 0 {
		position = part.omitted[0].from
	}
	part.slice.NoteNoEmptyRuns(position)
}

// omit reports false if the response has too many omissions.
func (f *fetchCall) omit(part *fetchPart, from, to int64) bool {
	if last := len(part.omitted) - 1; last >= 0 && part.omitted[last].to == from {
		part.omitted[last].to = to
		return true
	}
	if f.omissions == maxOmissions {
		return false
	}
	f.omissions++
	part.omitted = append(part.omitted, omission{from, to})
	return true
}

// appendSegments appends the parts of a response that send the ranges between the cut's omissions.
func (c *cut) appendSegments(segments []server.Segment) []server.Segment {
	from := int64(0)
	for _, o := range c.omitted {
		segments = append(segments, segmentOfRange(&c.slice, from, o.from))
		from = o.to
	}
	return append(segments, segmentOfRange(&c.slice, from, c.slice.Bytes))
}
