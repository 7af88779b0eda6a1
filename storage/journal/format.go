package journal

import (
	"encoding/binary"
	"hash/crc32"

	"sluice/protocol/uuid"
	"sluice/storage/vfs"
)

// A file is a header and a run of frames, each padded with zeros to whole blocks. All numbers are
// big-endian.
//
//	header  two equal blocks of: CRC-32C(4) of the next 16 bytes, magic(8), salt(8)
//	frame   CRC-32C(4) of the rest, length(4), salt(8), round(8), confirmed(4), entries
//	entry   name length(1), partition directory, topic ID(16), flags(1), segment base offset(8),
//	        position(8), length(4), bytes
const (
	blockBytes       = 4096
	headerBytes      = 2 * blockBytes // without a second copy, one bad sector would lose every frame
	frameHeaderBytes = 28
	entryFixedBytes  = 1 + 16 + 1 + 8 + 8 + 4
	// maxFrameBytes bounds the memory of a round and of a replay.
	maxFrameBytes = 4 << 20

	magic = "SLUICEJ1"

	flagBeginsLog = 1
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func wholeBlocks(n int) int { return (n + blockBytes - 1) &^ (blockBytes - 1) }

func encodeHeader(salt uint64) []byte {
	b := vfs.Aligned(headerBytes)
	copy(b[4:], magic)
	binary.BigEndian.PutUint64(b[12:], salt)
	binary.BigEndian.PutUint32(b, crc32.Checksum(b[4:20], castagnoli))
	copy(b[blockBytes:], b[:blockBytes])
	return b
}

// parseHeader returns the salt of the first intact copy. The copies differ only if a retirement was
// interrupted after its syncs, and then either salt is right.
func parseHeader(b []byte) (salt uint64, ok bool) {
	for ; len(b) >= blockBytes; b = b[blockBytes:] {
		if string(b[4:12]) == magic && binary.BigEndian.Uint32(b) == crc32.Checksum(b[4:20], castagnoli) {
			return binary.BigEndian.Uint64(b[12:]), true
		}
	}
	return 0, false
}

// frameHeader describes a frame.
type frameHeader struct {
	length int // with this header, and without the padding
	salt   uint64
	round  uint64 // orders the two files
	// confirmed counts the frames of this file that were durable before this one was written. A crash
	// can tear only later ones, so a replay that finds fewer has found damage.
	confirmed int
}

// seal writes the header of a frame whose entries are in b.
func (h frameHeader) seal(b []byte) {
	binary.BigEndian.PutUint32(b[4:], uint32(h.length))
	binary.BigEndian.PutUint64(b[8:], h.salt)
	binary.BigEndian.PutUint64(b[16:], h.round)
	binary.BigEndian.PutUint32(b[24:], uint32(h.confirmed))
	binary.BigEndian.PutUint32(b, crc32.Checksum(b[4:h.length], castagnoli))
}

func parseFrameHeader(b []byte) frameHeader {
	return frameHeader{
		length: int(binary.BigEndian.Uint32(b[4:])), salt: binary.BigEndian.Uint64(b[8:]),
		round: binary.BigEndian.Uint64(b[16:]), confirmed: int(binary.BigEndian.Uint32(b[24:])),
	}
}

func intact(frame []byte) bool {
	return binary.BigEndian.Uint32(frame) == crc32.Checksum(frame[4:], castagnoli)
}

// entry is a range of bytes of one segment.
type entry struct {
	partition string // the name of its directory
	topicID   uuid.UUID
	// beginsLog marks the first bytes of a log, whose directory may not be durable yet.
	beginsLog  bool
	baseOffset int64
	position   int64
	bytes      []byte
}

// appendEntry appends all of an entry but its bytes, of which length follow.
func appendEntry(b []byte, e entry, length int) []byte {
	b = append(b, byte(len(e.partition)))
	b = append(b, e.partition...)
	b = append(b, e.topicID[:]...)
	flags := byte(0)
	if e.beginsLog {
		flags = flagBeginsLog
	}
	b = append(b, flags)
	b = binary.BigEndian.AppendUint64(b, uint64(e.baseOffset))
	b = binary.BigEndian.AppendUint64(b, uint64(e.position))
	return binary.BigEndian.AppendUint32(b, uint32(length))
}

// parseEntry returns the first entry of b, whose bytes it shares. b must not be empty.
func parseEntry(b []byte) (e entry, rest []byte, ok bool) {
	nameBytes := int(b[0])
	if len(b) < entryFixedBytes+nameBytes {
		return entry{}, nil, false
	}
	e.partition = string(b[1 : 1+nameBytes])
	b = b[1+nameBytes:]
	e.topicID = uuid.UUID(b[:16])
	e.beginsLog = b[16]&flagBeginsLog != 0
	e.baseOffset = int64(binary.BigEndian.Uint64(b[17:]))
	e.position = int64(binary.BigEndian.Uint64(b[25:]))
	length := int64(binary.BigEndian.Uint32(b[33:]))
	b = b[37:]
	if length > int64(len(b)) || e.baseOffset < 0 || e.position < 0 {
		return entry{}, nil, false
	}
	e.bytes = b[:length]
	return e, b[length:], true
}
