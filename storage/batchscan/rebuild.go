package batchscan

import (
	"encoding/binary"
	"hash/crc32"

	"sluice/protocol/record"
)

// RestoreHeader rewrites the fields outside the CRC in b, the bytes of d. It reports whether that
// restored the batch: the CRC matches and the batch fills d's offset range exactly.
func RestoreHeader(b record.Batch, d Damage, epoch record.LeaderEpoch) bool {
	if len(b) < record.HeaderBytes {
		return false
	}
	setFraming(b, d.FirstOffset, epoch)
	return b.ValidCRC() && (b.NextOffset() == d.EndOffset || d.EndOffset == UnknownEnd)
}

// Placeholder returns a batch without records at offset, like those that compaction leaves. At the
// end of a segment it shows that the gap before it is deliberate.
func Placeholder(offset int64, epoch record.LeaderEpoch) record.Batch {
	return Spanning(offset, 0, epoch)
}

// Spanning returns a Placeholder that stands for the offsets from base to base+lastOffsetDelta.
func Spanning(base int64, lastOffsetDelta int32, epoch record.LeaderEpoch) record.Batch {
	// Both timestamps, the producer id, its epoch and the sequence are -1.
	const lastOffsetDeltaAt, baseTimestampAt, countAt = 23, 27, 57
	b := make(record.Batch, record.HeaderBytes)
	for i := baseTimestampAt; i < countAt; i++ {
		b[i] = 0xff
	}
	binary.BigEndian.PutUint32(b[lastOffsetDeltaAt:], uint32(lastOffsetDelta))
	setFraming(b, base, epoch)
	setCRC(b)
	return b
}

// ClearTransactional detaches a data batch from its transaction.
func ClearTransactional(b record.Batch) {
	const transactionalBit = 0x10
	b[attributesAt+1] &^= transactionalBit
	setCRC(b)
}

func setCRC(b record.Batch) {
	binary.BigEndian.PutUint32(b[crcAt:], crc32.Checksum(b[attributesAt:], castagnoli))
}

func setFraming(b record.Batch, baseOffset int64, epoch record.LeaderEpoch) {
	b.SetBaseOffset(baseOffset)
	binary.BigEndian.PutUint32(b[lengthAt:], uint32(len(b)-epochAt))
	b.SetLeaderEpoch(epoch)
	b[magicAt] = record.CurrentMagic
}
