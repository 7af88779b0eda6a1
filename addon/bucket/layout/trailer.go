package layout

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
)

// Kafka's indexes have no checksums, and a batch's does not cover its offset. Sluice therefore ends the
// .indexes object with a trailer, which the manifest does not mention:
//
//	for each block: first offset 8, position 4, CRC-32C 4
//	CRC-32C of the object so far 4, trailerMagic
const (
	trailerMagic    = "SLUICE01"
	blockEntryBytes = 16
)

// block is a run of whole batches.
type block struct {
	// offset is an offset of its first batch: the first if a trailer lists the block, else the last.
	offset   int64
	position int64
	sum      uint32 // only from a trailer
}

func appendTrailer(indexes []byte, blocks []block) []byte {
	for _, b := range blocks {
		indexes = binary.BigEndian.AppendUint64(indexes, uint64(b.offset))
		indexes = binary.BigEndian.AppendUint32(indexes, uint32(b.position))
		indexes = binary.BigEndian.AppendUint32(indexes, b.sum)
	}
	indexes = binary.BigEndian.AppendUint32(indexes, crc32.Checksum(indexes, castagnoli))
	return append(indexes, trailerMagic...)
}

// parseTrailer verifies an object whose trailer starts at a position, and returns its blocks.
func parseTrailer(object []byte, position int) ([]block, error) {
	rest, marked := bytes.CutSuffix(object, []byte(trailerMagic))
	end := len(rest) - 4
	if !marked || end < position || (end-position)%blockEntryBytes != 0 || binary.BigEndian.Uint32(rest[end:]) != crc32.Checksum(rest[:end], castagnoli) {
		return nil, damagedf("checksum does not match")
	}
	var blocks []block
	for b := rest[position:end]; len(b) > 0; b = b[blockEntryBytes:] {
		blocks = append(blocks, block{int64(binary.BigEndian.Uint64(b)), int64(binary.BigEndian.Uint32(b[8:])), binary.BigEndian.Uint32(b[12:])})
	}
	return blocks, nil
}
