package layout

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/objstore"
	"sluice/protocol/record"
	"sluice/storage/checkpoint"
	"sluice/storage/segment"
)

const (
	// BlockBytes is the size from which a block, the unit of downloads, takes no further batch.
	BlockBytes = 2 << 20
	// indexIntervalBytes is coarser than a local index's, because a reader downloads the indexes first.
	indexIntervalBytes = 64 << 10
	readBufferBytes    = 256 << 10
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Source is a range of a local log.
type Source struct {
	Batches                io.ReaderAt
	Bytes                  int64
	StartOffset, EndOffset int64 // the end is exclusive
	Aborted                []segment.AbortedTxn
	State                  // at EndOffset
}

// State is what a replica needs to continue a log after a segment.
type State struct {
	History   []catalog.Epoch // the leader epochs from the log's start on
	Producers []byte          // a producer snapshot
}

// Upload is a verified source with its indexes.
type Upload struct {
	// Segment has the fields that follow from the source. The caller sets the others before PutData.
	Segment catalog.Segment

	source         Source
	offsets, times []byte
	blocks         []block
	sum            uint32 // CRC-32C of all batches
}

// Prepare reads the source, verifies its batches and indexes them. Damage is a *record.Corrupt.
func Prepare(ctx context.Context, source Source) (*Upload, error) {
	u := &Upload{source: source, Segment: catalog.Segment{
		StartOffset: source.StartOffset, EndOffset: source.EndOffset, Bytes: int32(source.Bytes),
		MaxTimestampMs: record.NoTimestamp, Epochs: epochsFrom(source.History, source.StartOffset), HasAborted: len(source.Aborted) > 0,
	}}
	r := bufio.NewReaderSize(io.NewSectionReader(source.Batches, 0, source.Bytes), int(min(readBufferBytes, source.Bytes+record.HeaderBytes)))
	x := indexer{upload: u, largest: timeEntry{timestampMs: record.NoTimestamp}, indexedMs: record.NoTimestamp}
	var b record.Batch
	for position, next := int64(0), source.StartOffset; position < source.Bytes; position += int64(len(b)) {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		var err error
		b, err = readBatch(r, b, source.Bytes-position)
		if err != nil {
			return nil, err
		}
		if problem := checkBatch(b, next, source.EndOffset); problem != "" {
			return nil, &record.Corrupt{Reason: problem, Position: int(position)}
		}
		x.add(b, position)
		next = b.NextOffset()
	}
	x.addTime()
	u.Segment.MaxTimestampMs = x.largest.timestampMs
	return u, nil
}

// epochsFrom returns the epochs of the offsets from start on.
func epochsFrom(history []catalog.Epoch, start int64) []catalog.Epoch {
	for len(history) > 1 && history[1].StartOffset <= start {
		history = history[1:]
	}
	epochs := slices.Clone(history)
	if len(epochs) > 0 {
		epochs[0].StartOffset = start
	}
	return epochs
}

// readBatch reads the next batch, of at most left bytes, into buffer.
func readBatch(r *bufio.Reader, buffer []byte, left int64) (record.Batch, error) {
	header, err := r.Peek(int(min(record.HeaderBytes, left)))
	if err != nil {
		return nil, err
	}
	if left < record.HeaderBytes || record.SizeOf(header) < record.HeaderBytes || record.SizeOf(header) > left {
		return nil, &record.Corrupt{Reason: "incomplete batch"}
	}
	size := int(record.SizeOf(header))
	buffer = slices.Grow(buffer[:0], size)[:size]
	if _, err := io.ReadFull(r, buffer); err != nil {
		return nil, err
	}
	b, _, err := record.Split(buffer)
	return b, err
}

// checkBatch describes why a batch cannot be the next among the offsets from next to end, or returns "".
func checkBatch(b record.Batch, next, end int64) string {
	switch {
	case !b.ValidCRC():
		return "checksum does not match"
	case b.BaseOffset() < next || b.BaseOffset() >= end || b.LastOffsetDelta() < 0 || b.NextOffset() > end:
		return fmt.Sprintf("batch at offset %d is out of order", b.BaseOffset())
	}
	return ""
}

// indexer builds the indexes and blocks of an upload, batch by batch.
type indexer struct {
	upload    *Upload
	largest   timeEntry // the largest timestamp so far, and the last offset of its first batch
	indexedMs int64     // of the last time index entry
	indexedAt int64     // position of the last offset index entry
}

func (x *indexer) add(b record.Batch, position int64) {
	u := x.upload
	if b.MaxTimestamp() > x.largest.timestampMs {
		x.largest = timeEntry{b.MaxTimestamp(), b.LastOffset()}
	}
	if position-x.indexedAt >= indexIntervalBytes {
		u.offsets = binary.BigEndian.AppendUint32(u.offsets, uint32(b.LastOffset()-u.source.StartOffset))
		u.offsets = binary.BigEndian.AppendUint32(u.offsets, uint32(position))
		x.indexedAt = position
		x.addTime()
	}
	if len(u.blocks) == 0 || position-u.blocks[len(u.blocks)-1].position >= BlockBytes {
		u.blocks = append(u.blocks, block{offset: b.BaseOffset(), position: position})
	}
	last := &u.blocks[len(u.blocks)-1]
	last.sum = crc32.Update(last.sum, castagnoli, b)
	u.sum = crc32.Update(u.sum, castagnoli, b)
}

func (x *indexer) addTime() {
	if u := x.upload; x.largest.timestampMs > x.indexedMs {
		u.times = binary.BigEndian.AppendUint64(u.times, uint64(x.largest.timestampMs))
		u.times = binary.BigEndian.AppendUint32(u.times, uint32(x.largest.offset-u.source.StartOffset))
		x.indexedMs = x.largest.timestampMs
	}
}

// PutData writes the batches and the indexes. Once it succeeds, the store has returned the bytes that
// Prepare verified, and the manifest can complete the segment.
func (u *Upload) PutData(ctx context.Context, store objstore.Store) (*Manifest, error) {
	s := u.Segment // a copy, or the result would keep the source open
	indexes, ranges := u.encodeIndexes()
	content, err := json.Marshal(manifest{Version: manifestVersion, Chunks: plainChunks(s.Bytes), Indexes: ranges, Metadata: describe(&s)})
	if err != nil {
		return nil, err
	}
	if err := putVerified(ctx, store, ObjectKey(&s, LogSuffix), u.source.Batches, u.source.Bytes, u.sum); err != nil {
		return nil, err
	}
	if err := putBytes(ctx, store, ObjectKey(&s, IndexesSuffix), indexes); err != nil {
		return nil, err
	}
	return &Manifest{Segment: &s, content: content}, nil
}

// Manifest is the last object of a segment whose other objects are in the store.
type Manifest struct {
	Segment *catalog.Segment
	content []byte
}

// Put completes the segment. It may have done so even if it fails, and it can be repeated.
func (m *Manifest) Put(ctx context.Context, store objstore.Store) error {
	return putBytes(ctx, store, ObjectKey(m.Segment, ManifestSuffix), m.content)
}

func putBytes(ctx context.Context, store objstore.Store, key string, content []byte) error {
	return putVerified(ctx, store, key, bytes.NewReader(content), int64(len(content)), crc32.Checksum(content, castagnoli))
}

// putVerified writes an object and reads it back.
func putVerified(ctx context.Context, store objstore.Store, key string, content io.ReaderAt, size int64, sum uint32) error {
	err := store.Put(ctx, key, content, size)
	if err == nil {
		err = readBack(ctx, store, key, size, sum)
	}
	return objectError(store, key, err)
}

func readBack(ctx context.Context, store objstore.Store, key string, size int64, sum uint32) error {
	r, err := store.Get(ctx, key, 0, objstore.ToEnd)
	if err != nil {
		return err
	}
	defer r.Close()
	hash := crc32.New(castagnoli)
	n, err := io.CopyBuffer(hash, io.LimitReader(r, size+1), make([]byte, min(readBufferBytes, size+1)))
	if err == nil && (n != size || hash.Sum32() != sum) {
		return damagedf("the store returns other bytes than were uploaded")
	}
	return err
}

func (u *Upload) encodeIndexes() (indexes []byte, ranges indexRanges) {
	add := func(part []byte) byteRange {
		at := byteRange{Position: int32(len(indexes)), Size: int32(len(part))}
		indexes = append(indexes, part...)
		return at
	}
	history := u.source.History
	ranges.Offset = add(u.offsets)
	ranges.Timestamp = add(u.times)
	ranges.ProducerSnapshot = add(u.source.Producers)
	ranges.LeaderEpoch = add(checkpoint.AppendEntries(nil, len(history), func(dst []byte, i int) []byte {
		return fmt.Appendf(dst, "%d %d", history[i].Epoch, history[i].StartOffset)
	}))
	if len(u.source.Aborted) > 0 {
		ranges.Transaction = new(add(segment.AppendTxnIndex(nil, u.source.Aborted)))
	}
	return appendTrailer(indexes, u.blocks), ranges
}
