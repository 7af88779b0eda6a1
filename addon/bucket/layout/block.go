package layout

import (
	"context"
	"hash/crc32"
	"sort"

	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/objstore"
	"sluice/protocol/record"
)

// Block is a run of verified batches of a remote segment. It is immutable.
type Block struct {
	batches []byte
	starts  []int32 // the position of each batch
}

// ReadBlock downloads and verifies a block.
func (x *Index) ReadBlock(ctx context.Context, store objstore.Store, i int) (*Block, error) {
	from := x.blocks[i].position
	batches, err := x.log.read(ctx, store, from, from+x.BlockBytes(i))
	if err != nil {
		return nil, objectError(store, x.log.key, err)
	}
	b, err := x.verify(i, batches)
	return b, objectError(store, x.log.key, err)
}

// verify checks a block against its checksum. Without one, it checks each batch.
func (x *Index) verify(i int, batches []byte) (*Block, error) {
	at := x.blocks[i]
	if x.summed && crc32.Checksum(batches, castagnoli) != at.sum {
		return nil, damagedf("the checksum of the %d bytes at position %d does not match", len(batches), at.position)
	}
	next, end := x.Segment.StartOffset, x.Segment.EndOffset
	if i+1 < len(x.blocks) {
		end = x.blocks[i+1].offset
	}
	b := &Block{batches: batches}
	for rest := batches; len(rest) > 0; {
		position := len(batches) - len(rest)
		batch, after, err := record.Split(rest)
		problem := ""
		if err != nil {
			problem = err.Error()
		} else if !x.summed {
			problem = checkBatch(batch, next, end)
		}
		if problem != "" {
			return nil, damagedf("at position %d: %s", at.position+int64(position), problem)
		}
		b.starts = append(b.starts, int32(position))
		next = batch.NextOffset()
		rest = after
	}
	return b, nil
}

// MemoryBytes returns the memory that the block holds.
func (b *Block) MemoryBytes() int64 { return int64(cap(b.batches) + 4*cap(b.starts)) }

// Len returns the number of batches.
func (b *Block) Len() int { return len(b.starts) }

// Find returns the first batch that has an offset or a later one, or Len.
func (b *Block) Find(offset int64) int {
	return sort.Search(b.Len(), func(i int) bool { return b.Batch(i).NextOffset() > offset })
}

// Batch returns one batch.
func (b *Block) Batch(i int) record.Batch { return b.Batches(i, i+1) }

// Batches returns the bytes of the batches from one index up to another.
func (b *Block) Batches(from, to int) []byte {
	if to == b.Len() {
		return b.batches[b.starts[from]:]
	}
	return b.batches[b.starts[from]:b.starts[to]]
}

// Probe checks that a segment can be read, without downloading its records: its manifest and indexes
// are valid, and its last byte is there.
func Probe(ctx context.Context, store objstore.Store, s *catalog.Segment) error {
	x, _, err := Load(ctx, store, s)
	if err != nil || s.Bytes == 0 {
		return err
	}
	_, err = x.log.read(ctx, store, int64(s.Bytes)-1, int64(s.Bytes))
	return objectError(store, x.log.key, err)
}
