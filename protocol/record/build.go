package record

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"

	"sluice/protocol/compress"
)

// BuilderOptions are the header fields of a new batch. Zero is a valid ProducerID, ProducerEpoch,
// BaseSequence and LeaderEpoch: to omit them, use the No… constants or start from Unattributed.
type BuilderOptions struct {
	Codec         compress.Codec
	Level         int // as in compress.Compress; 0 is the codec's default
	TimestampType TimestampType
	ProducerID    ProducerID
	ProducerEpoch ProducerEpoch
	BaseSequence  int32
	Transactional bool
	Control       bool
	LeaderEpoch   LeaderEpoch
	BaseOffset    int64
}

// Unattributed returns the options of a batch without compression, producer id and leader epoch, at offset 0.
func Unattributed() BuilderOptions {
	return BuilderOptions{ProducerID: NoProducerID, ProducerEpoch: NoProducerEpoch, BaseSequence: NoSequence, LeaderEpoch: NoLeaderEpoch}
}

// Builder collects records into a batch.
type Builder struct {
	options       BuilderOptions
	b             []byte // header, zeros until Build, and records
	count         int
	baseTimestamp int64
	maxTimestamp  int64
}

var (
	errNoRecords = errors.New("record batch without records")
	errBatchSize = errors.New("record batch above 2 GiB")
)

// NewBuilder starts a batch.
func NewBuilder(o BuilderOptions) *Builder {
	return &Builder{options: o, b: make([]byte, HeaderBytes, 512), maxTimestamp: NoTimestamp}
}

// Grow reserves room for records of that many bytes.
func (b *Builder) Grow(bytes int) { b.b = slices.Grow(b.b, bytes) }

// Add copies records into the batch and returns the builder. It ignores their Offset and numbers
// them from the base offset. With LogAppendTime, the largest timestamp applies to all records.
func (b *Builder) Add(records ...Record) *Builder {
	for i := range records {
		b.add(&records[i])
	}
	return b
}

func (b *Builder) add(r *Record) {
	if b.count == 0 {
		b.baseTimestamp = r.TimestampMs
	}
	b.maxTimestamp = max(b.maxTimestamp, r.TimestampMs)
	timestampDelta, offsetDelta := r.TimestampMs-b.baseTimestamp, int32(b.count)
	b.count++

	size := 1 + kbin.VarlongLen(timestampDelta) + kbin.VarintLen(offsetDelta) +
		bytesLen(r.Key) + bytesLen(r.Value) + kbin.VarintLen(int32(len(r.Headers)))
	for _, h := range r.Headers {
		size += kbin.VarintLen(int32(len(h.Key))) + len(h.Key) + bytesLen(h.Value)
	}
	b.b = kbin.AppendVarint(b.b, int32(size))
	b.b = append(b.b, 0) // attributes
	b.b = kbin.AppendVarlong(b.b, timestampDelta)
	b.b = kbin.AppendVarint(b.b, offsetDelta)
	b.b = kbin.AppendVarintBytes(b.b, r.Key)
	b.b = kbin.AppendVarintBytes(b.b, r.Value)
	b.b = kbin.AppendVarint(b.b, int32(len(r.Headers)))
	for _, h := range r.Headers {
		b.b = kbin.AppendVarintString(b.b, h.Key)
		b.b = kbin.AppendVarintBytes(b.b, h.Value)
	}
}

func bytesLen(v []byte) int {
	if v == nil {
		return 1
	}
	return kbin.VarintLen(int32(len(v))) + len(v)
}

// Count is the number of records added.
func (b *Builder) Count() int { return b.count }

// SizeBytes is the size of the batch without compression, header included.
func (b *Builder) SizeBytes() int { return len(b.b) }

// Build returns the batch with its CRC. It fails if the batch is empty or too large. The batch may
// share the builder's memory, so the builder must not be used again.
func (b *Builder) Build() (Batch, error) {
	if b.count == 0 {
		return nil, errNoRecords
	}
	if len(b.b) > math.MaxInt32 {
		return nil, errBatchSize
	}
	o := &b.options
	batch := Batch(b.b)
	if o.Codec != compress.None {
		out, err := compress.Compress(make([]byte, HeaderBytes, HeaderBytes+len(b.b)/2), o.Codec, o.Level, b.b[HeaderBytes:])
		if err != nil {
			return nil, fmt.Errorf("compress record batch: %w", err)
		}
		batch = out
	}
	attributes := int16(o.Codec) & codecBits
	if o.TimestampType == LogAppendTime {
		attributes |= logAppendTimeBit
	}
	if o.Transactional {
		attributes |= transactionalBit
	}
	if o.Control {
		attributes |= controlBit
	}
	batch.SetBaseOffset(o.BaseOffset)
	batch.SetLeaderEpoch(o.LeaderEpoch)
	batch[magicAt] = CurrentMagic
	binary.BigEndian.PutUint32(batch[lengthAt:], uint32(len(batch)-prefixBytes))
	binary.BigEndian.PutUint16(batch[attributesAt:], uint16(attributes))
	binary.BigEndian.PutUint32(batch[lastOffsetDeltaAt:], uint32(b.count-1))
	binary.BigEndian.PutUint64(batch[baseTimestampAt:], uint64(b.baseTimestamp))
	binary.BigEndian.PutUint64(batch[maxTimestampAt:], uint64(b.maxTimestamp))
	binary.BigEndian.PutUint64(batch[producerIDAt:], uint64(o.ProducerID))
	binary.BigEndian.PutUint16(batch[producerEpochAt:], uint16(o.ProducerEpoch))
	binary.BigEndian.PutUint32(batch[baseSequenceAt:], uint32(o.BaseSequence))
	binary.BigEndian.PutUint32(batch[countAt:], uint32(b.count))
	batch.stampCRC()
	return batch, nil
}

// Compressed returns a copy of b, which must be uncompressed, with its records compressed by codec.
func (b Batch) Compressed(codec compress.Codec) (Batch, error) {
	out, err := compress.Compress(slices.Clone(b[:HeaderBytes]), codec, 0, b.payload())
	if err != nil {
		return nil, fmt.Errorf("compress record batch: %w", err)
	}
	binary.BigEndian.PutUint32(out[lengthAt:], uint32(len(out)-prefixBytes))
	binary.BigEndian.PutUint16(out[attributesAt:], uint16(b.Attributes()|int16(codec)&codecBits))
	Batch(out).stampCRC()
	return out, nil
}

// EmptyBatch returns a batch without records that covers one offset, as compaction can leave.
func EmptyBatch(offset int64) Batch {
	options := Unattributed()
	options.BaseOffset = offset
	one, _ := NewBuilder(options).Add(Record{TimestampMs: NoTimestamp}).Build() // fails only without records, or to compress
	return one.appendEmpty(nil)
}
