package losswire

import (
	"cmp"
	"math"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/record"
	"sluice/protocol/uuid"
)

// Position says where a partition's log ended at some moment.
//
// Before transaction version 2, a producer's transactions share an epoch, and no batch or marker says
// which one it belongs to. So the coordinator stores where a transaction began and ended in each log.
type Position struct {
	Topic       uuid.UUID
	Partition   int32
	LeaderEpoch record.LeaderEpoch
	Offset      int64
	// Sequence is the base sequence of the batch that was to be appended there. It is record.NoSequence for a
	// marker and for a group's offsets.
	Sequence int32
}

// Follows reports whether p is later in a producer's work than q, which is in the same partition.
func (p Position) Follows(q Position) bool {
	if p.Sequence != q.Sequence {
		return SequenceFollows(p.Sequence, q.Sequence)
	}
	return cmp.Or(cmp.Compare(p.LeaderEpoch, q.LeaderEpoch), cmp.Compare(p.Offset, q.Offset)) > 0
}

// SequenceFollows reports whether a comes after b. Sequences wrap, so it takes the shorter way between them.
func SequenceFollows(a, b int32) bool {
	distance := (a - b) & math.MaxInt32
	return 0 < distance && distance < 1<<30
}

// PositionsTag is "SLM", the tagged field for a list of positions in a request, a response or a
// transaction's record. Kafka ignores it.
const PositionsTag = 0x534c4d

// maxPositionsBytes has room for over a thousand positions. Without a limit, the record of a very wide
// transaction could be too large to append.
const maxPositionsBytes = 32 << 10

// AppendPositions encodes as many positions as the limit allows.
func AppendPositions(dst []byte, positions ...Position) []byte {
	for _, p := range positions {
		if len(dst) >= maxPositionsBytes {
			break
		}
		dst = kbin.AppendUuid(dst, p.Topic)
		dst = kbin.AppendVarint(dst, p.Partition)
		dst = kbin.AppendVarint(dst, int32(p.LeaderEpoch))
		dst = kbin.AppendVarlong(dst, p.Offset)
		dst = kbin.AppendVarint(dst, p.Sequence)
	}
	return dst
}

// ParsePositions returns nil for a malformed list.
func ParsePositions(src []byte) (positions []Position) {
	r := kbin.Reader{Src: src}
	for r.Ok() && len(r.Src) > 0 {
		positions = append(positions, Position{
			Topic: r.Uuid(), Partition: r.Varint(), LeaderEpoch: record.LeaderEpoch(r.Varint()), Offset: r.Varlong(), Sequence: r.Varint(),
		})
	}
	if !r.Ok() {
		return nil
	}
	return positions
}

// PutPositions sets the tagged field, unless there are no positions.
func PutPositions(tags *kmsg.Tags, positions ...Position) {
	if len(positions) > 0 {
		tags.Set(PositionsTag, AppendPositions(nil, positions...))
	}
}

// PositionsIn is the inverse of PutPositions.
func PositionsIn(tags *kmsg.Tags) (positions []Position) {
	tags.Each(func(tag uint32, value []byte) {
		if tag == PositionsTag {
			positions = ParsePositions(value)
		}
	})
	return positions
}
