// Package schemawire reads and writes the framing that ties a record's key or value to a schema, and
// derives subject names. It is stateless, and knows nothing of the formats.
//
// A framed key or value is byte 0, a big-endian schema id of four bytes, and the payload.
// Alternatively a record header holds byte 0 and the id, or byte 1 and the schema's guid, and the
// key or value is the bare payload. For Protobuf, message indexes follow the id or guid.
package schemawire

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// The record headers that can name a schema.
const (
	KeyHeader   = "__key_schema_id"
	ValueHeader = "__value_schema_id"
)

const (
	magicID   = 0
	magicGUID = 1

	// IDFrameBytes is the size of the frame before a payload: byte 0 and the id.
	IDFrameBytes   = 1 + 4
	guIDFrameBytes = 1 + 16
)

// Errors of Split.
var (
	ErrNotFramed = errors.New("the data does not begin with byte 0 and a schema id")
	ErrBadHeader = errors.New("the schema id header is neither byte 0 and an id nor byte 1 and a guid")
)

// Ref names a schema by its guid if HasGUID is set, and otherwise by its id. The other field is zero.
type Ref struct {
	ID      int32
	GUID    [16]byte
	HasGUID bool
}

// Split returns the schema that a key or value names, and its payload. header is the value of the
// record's last KeyHeader or ValueHeader, or nil if it has none.
//
// The payload is a part of data and Split allocates nothing, with one exception. A Protobuf
// serializer that uses the header puts the message indexes there. Split then returns a copy of the
// indexes and data, so that a Protobuf payload always begins with its indexes.
func Split(data, header []byte) (ref Ref, payload []byte, err error) {
	if header == nil {
		ref, payload, ok := cutRef(data)
		if !ok || ref.HasGUID {
			return Ref{}, nil, ErrNotFramed
		}
		return ref, payload, nil
	}
	ref, indexes, ok := cutRef(header)
	if !ok {
		return Ref{}, nil, ErrBadHeader
	}
	if len(indexes) == 0 {
		return ref, data, nil
	}
	// Only indexes may follow. Anything else would be checked as payload, but never read as such.
	var buffer [MaxIndexes]int
	if _, rest, err := CutIndexes(buffer[:0], indexes); err != nil || len(rest) > 0 {
		return Ref{}, nil, ErrBadHeader
	}
	return ref, slices.Concat(indexes, data), nil
}

func cutRef(frame []byte) (ref Ref, rest []byte, ok bool) {
	switch {
	case len(frame) >= IDFrameBytes && frame[0] == magicID:
		return Ref{ID: int32(binary.BigEndian.Uint32(frame[1:]))}, frame[IDFrameBytes:], true
	case len(frame) >= guIDFrameBytes && frame[0] == magicGUID:
		return Ref{GUID: [16]byte(frame[1:]), HasGUID: true}, frame[guIDFrameBytes:], true
	default:
		return Ref{}, nil, false
	}
}

// Append appends the reference as it begins a header or, if it is an id, a key or value.
func (r Ref) Append(out []byte) []byte {
	if r.HasGUID {
		return append(append(out, magicGUID), r.GUID[:]...)
	}
	return binary.BigEndian.AppendUint32(append(out, magicID), uint32(r.ID))
}

// String returns "id 7", or "guid" and the guid.
func (r Ref) String() string {
	if r.HasGUID {
		return "guid " + FormatGUID(r.GUID)
	}
	return "id " + strconv.Itoa(int(r.ID))
}

// FormatGUID returns a guid in the form of a UUID.
func FormatGUID(guid [16]byte) string {
	return fmt.Sprintf("%x-%x-%x-%x-%x", guid[:4], guid[4:6], guid[6:8], guid[8:10], guid[10:])
}

// ParseGUID is the reverse of FormatGUID.
func ParseGUID(text string) ([16]byte, error) {
	data, err := hex.DecodeString(strings.ReplaceAll(text, "-", ""))
	if err != nil || len(data) != 16 || !strings.EqualFold(FormatGUID([16]byte(data)), text) {
		return [16]byte{}, fmt.Errorf("%.50q is not a guid", text)
	}
	return [16]byte(data), nil
}
