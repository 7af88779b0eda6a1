package record

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kbin"
)

// renumbered returns a copy of an uncompressed batch with consecutive offset deltas.
func renumbered(b Batch) Batch {
	out := append(make(Batch, 0, len(b)), b[:HeaderBytes]...)
	out = append(out, renumber(b.payload())...)
	binary.BigEndian.PutUint32(out[lengthAt:], uint32(len(out)-prefixBytes))
	out.stampCRC()
	return out
}

// renumber rewrites validated records with offset deltas counting from 0.
func renumber(payload []byte) []byte {
	out := make([]byte, 0, len(payload))
	for at, index := 0, int32(0); at < len(payload); index++ {
		length, start := varint(payload, at)
		_, offset := varlong(payload, start+1) // after the attributes
		_, rest := varint(payload, offset)
		at = start + int(length)
		out = kbin.AppendVarint(out, int32(offset-start+kbin.VarintLen(index)+at-rest))
		out = append(out, payload[start:offset]...)
		out = kbin.AppendVarint(out, index)
		out = append(out, payload[rest:at]...)
	}
	return out
}
