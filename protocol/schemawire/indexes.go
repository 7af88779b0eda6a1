package schemawire

import (
	"encoding/binary"
	"errors"
)

// MaxIndexes bounds the message indexes of a payload. Protobuf compilers nest messages no deeper.
const MaxIndexes = 32

// ErrBadIndexes is the error of CutIndexes.
var ErrBadIndexes = errors.New("the payload does not begin with Protobuf message indexes")

// CutIndexes appends the message indexes that begin a Protobuf payload to buffer, and returns them
// and the message. The indexes are the path to the message's type: its place among the file's
// messages, then among the nested ones. They are written as a count and the indexes, all zigzag
// varints; a count of 0 stands for the file's first message.
func CutIndexes(buffer []int, payload []byte) (indexes []int, message []byte, err error) {
	count, size := binary.Varint(payload)
	if size <= 0 || count < 0 || count > MaxIndexes {
		return nil, nil, ErrBadIndexes
	}
	payload = payload[size:]
	if count == 0 {
		return append(buffer, 0), payload, nil
	}
	for range count {
		index, size := binary.Varint(payload)
		if size <= 0 || index < 0 || index != int64(int32(index)) {
			return nil, nil, ErrBadIndexes
		}
		buffer = append(buffer, int(index))
		payload = payload[size:]
	}
	return buffer, payload, nil
}

// AppendIndexes appends message indexes as CutIndexes reads them.
func AppendIndexes(out []byte, indexes []int) []byte {
	if len(indexes) == 1 && indexes[0] == 0 {
		return append(out, 0)
	}
	out = binary.AppendVarint(out, int64(len(indexes)))
	for _, index := range indexes {
		out = binary.AppendVarint(out, int64(index))
	}
	return out
}
