// Package messageset converts between record batches and the message sets of formats v0 and v1,
// which clients older than Kafka 0.11 use. A message set is a sequence of these entries:
//
//	offset     int64
//	size       int32  of the rest
//	crc        uint32 IEEE, of the rest
//	magic      int8
//	attributes int8   bits 0-2: codec; bit 3, in v1: log append time
//	timestamp  int64  v1 only
//	key        bytes
//	value      bytes
//
// A message with a codec is a wrapper: its value is a compressed message set, and its offset is
// that of the last inner message. Inner offsets are absolute in v0 and relative in v1.
package messageset

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kbin"

	"sluice/protocol/compress"
	"sluice/protocol/record"
)

// Format is a message format, numbered by its magic byte.
type Format int8

// The message formats.
const (
	V0 Format = 0
	V1 Format = 1
)

// MaxDecompressedBytes limits the decompressed size of a wrapper or batch that is converted.
const MaxDecompressedBytes = 32 << 20

const (
	crcAt   = 12
	magicAt = 16

	minEntryBytes = 26 // v0, with a null key and value

	codecBits        = 0x07
	logAppendTimeBit = 0x08
)

type message struct {
	record.Record
	format        Format
	codec         compress.Codec
	timestampType record.TimestampType
}

// Is reports whether b starts with a complete message of format v0 or v1.
func Is(b []byte) bool {
	return len(b) > magicAt && b[magicAt] <= byte(V1) && hasEntry(b)
}

// hasEntry reports whether b holds as many bytes as its first entry declares.
func hasEntry(b []byte) bool { return len(b) >= crcAt && record.SizeOf(b) <= int64(len(b)) }

// decode parses the first entry of b, which must satisfy hasEntry. Key and value alias b.
func decode(b []byte, format Format) (m message, rest []byte, err error) {
	size := record.SizeOf(b)
	if size < minEntryBytes {
		return m, nil, invalid(record.KindCorrupt, "message size %d is below the minimum", size-crcAt)
	}
	r := kbin.Reader{Src: b[magicAt:size]}
	m.format = Format(r.Int8())
	if m.format != format {
		return m, nil, invalid(record.KindInvalidRecord, "message set mixes formats v%d and v%d", format, m.format)
	}
	if binary.BigEndian.Uint32(b[crcAt:]) != crc32.ChecksumIEEE(b[magicAt:size]) {
		return m, nil, invalid(record.KindCorrupt, "message checksum mismatch")
	}
	attributes := r.Int8()
	m.codec, m.TimestampMs = compress.Codec(attributes&codecBits), record.NoTimestamp
	if format == V1 {
		m.TimestampMs = r.Int64()
		if attributes&logAppendTimeBit != 0 {
			m.timestampType = record.LogAppendTime
		}
	}
	m.Key, m.Value = r.NullableBytes(), r.NullableBytes()
	if !r.Ok() {
		return m, nil, invalid(record.KindInvalidRecord, "key or value extends beyond its message")
	}
	return m, b[size:], nil
}

// size is the length of the encoded entry.
func (m *message) size() int {
	size := minEntryBytes + len(m.Key) + len(m.Value)
	if m.format == V1 {
		size += 8
	}
	return size
}

func (m *message) appendTo(dst []byte) []byte {
	start := len(dst)
	attributes := byte(m.codec)
	if m.format == V1 && m.timestampType == record.LogAppendTime {
		attributes |= logAppendTimeBit
	}
	dst = kbin.AppendInt64(dst, m.Offset)
	dst = kbin.AppendInt32(dst, int32(m.size()-crcAt))
	dst = kbin.AppendUint32(dst, 0) // the CRC
	dst = append(dst, byte(m.format), attributes)
	if m.format == V1 {
		dst = kbin.AppendInt64(dst, m.TimestampMs)
	}
	dst = kbin.AppendNullableBytes(dst, m.Key)
	dst = kbin.AppendNullableBytes(dst, m.Value)
	binary.BigEndian.PutUint32(dst[start+crcAt:], crc32.ChecksumIEEE(dst[start+magicAt:]))
	return dst
}

func invalid(kind record.Kind, format string, args ...any) error {
	return &record.Invalid{Kind: kind, Message: fmt.Sprintf(format, args...)}
}
