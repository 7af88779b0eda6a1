// Package frame encodes and parses Kafka's framing: the length prefix, request headers v0 to v2 and
// response headers v0 and v1. It has no state and does no I/O.
package frame

import (
	"encoding/binary"
	"fmt"
)

// LengthBytes is the size of a frame's big-endian length prefix. The length excludes the prefix.
const LengthBytes = 4

// BadLength reports a negative or oversized frame length.
type BadLength struct {
	Length int32
	Max    int // inclusive
}

func (b *BadLength) Error() string {
	return fmt.Sprintf("frame of length %d: must be between 0 and %d", b.Length, b.Max)
}

// Length reads the length prefix from b, which holds at least LengthBytes bytes. It returns a
// *BadLength if the length is negative or above max.
func Length(b []byte, max int) (int, error) {
	length := int32(binary.BigEndian.Uint32(b))
	if length < 0 || int(length) > max {
		return 0, &BadLength{Length: length, Max: max}
	}
	return int(length), nil
}

// PutLength fills in the first LengthBytes bytes of b, a whole frame that is at most 2 GiB long,
// and returns b.
func PutLength(b []byte) []byte {
	binary.BigEndian.PutUint32(b, uint32(len(b)-LengthBytes))
	return b
}

// Complete reports whether b starts with a whole frame.
func Complete(b []byte) bool {
	if len(b) < LengthBytes {
		return false
	}
	length := int32(binary.BigEndian.Uint32(b))
	return length >= 0 && len(b)-LengthBytes >= int(length)
}
