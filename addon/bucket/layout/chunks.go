package layout

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"sluice/addon/bucket/objstore"
	"sluice/protocol/compress"
)

const (
	fixedChunks = "fixed"
	// chunkBytes is what Aiven's plugin reads at a time from a segment that Sluice wrote.
	chunkBytes = 4 << 20
	// maxChunkBytes and maxSizesBytes limit what a manifest can make a broker allocate.
	maxChunkBytes = 256 << 20
	maxSizesBytes = 10 << 20
)

// chunkIndex says how the .log object holds the segment: as it is, or as one zstd frame for each chunk.
type chunkIndex struct {
	Type       string `json:"type"`
	ChunkBytes int32  `json:"originalChunkSize"`
	FileBytes  int32  `json:"originalFileSize"`
	// The stored sizes of a fixed index.
	StoredBytes     int32 `json:"transformedChunkSize"`
	LastStoredBytes int32 `json:"finalTransformedChunkSize"`
	// Sizes holds those of a variable index; see decodeSizes.
	Sizes []byte `json:"transformedChunks,omitempty"`
}

func plainChunks(size int32) chunkIndex {
	return chunkIndex{Type: fixedChunks, ChunkBytes: chunkBytes, FileBytes: size, StoredBytes: chunkBytes, LastStoredBytes: (size-1)%chunkBytes + 1}
}

// logObject reads ranges of the original segment from a .log object.
type logObject struct {
	key        string
	chunkBytes int64
	// positions has the start of each compressed chunk, and the end of the last. It is nil if the
	// object is not compressed.
	positions []int64
}

func newLogObject(key string, m *manifest) (logObject, error) {
	c := m.Chunks
	o := logObject{key: key, chunkBytes: int64(c.ChunkBytes)}
	if !m.Compression {
		return o, nil
	}
	if c.Type == fixedChunks || o.chunkBytes <= 0 || o.chunkBytes > maxChunkBytes {
		return o, fmt.Errorf("%w: compressed chunks of %d bytes with a %.20q index", ErrUnsupported, o.chunkBytes, c.Type)
	}
	sizes, err := decodeSizes(c.Sizes)
	if err != nil {
		return o, err
	}
	if int64(len(sizes))*o.chunkBytes < int64(c.FileBytes) {
		return o, damagedf("%d chunks cannot hold %d bytes", len(sizes), c.FileBytes)
	}
	o.positions = make([]int64, len(sizes)+1)
	for i, size := range sizes {
		if size > 2*o.chunkBytes+1<<10 {
			return o, damagedf("a compressed chunk has %d bytes", size)
		}
		o.positions[i+1] = o.positions[i] + size
	}
	return o, nil
}

// decodeSizes reads a zstd frame that holds a count, then for more than one value a base, a width and
// all but the last value as differences from the base, and then the last value in full.
func decodeSizes(frame []byte) ([]int64, error) {
	invalid := damagedf("the chunk sizes are invalid")
	b, err := compress.Decompress(nil, compress.Zstd, frame, maxSizesBytes)
	if err != nil || len(b) < 4 {
		return nil, invalid
	}
	count := int64(binary.BigEndian.Uint32(b))
	switch {
	case count == 0:
		return nil, nil
	case count == 1 && len(b) == 8:
		return []int64{int64(binary.BigEndian.Uint32(b[4:]))}, nil
	case len(b) < 13 || b[8] < 1 || b[8] > 4 || int64(len(b)) != 13+(count-1)*int64(b[8]):
		return nil, invalid
	}
	base, width := int64(binary.BigEndian.Uint32(b[4:])), int(b[8])
	sizes := make([]int64, 0, count)
	for b = b[9:]; len(b) > 4; b = b[width:] {
		var padded [4]byte
		copy(padded[4-width:], b)
		sizes = append(sizes, base+int64(binary.BigEndian.Uint32(padded[:])))
	}
	return append(sizes, int64(binary.BigEndian.Uint32(b))), nil
}

// read returns the segment's bytes from one position up to another.
func (o logObject) read(ctx context.Context, store objstore.Store, from, to int64) ([]byte, error) {
	if o.positions == nil {
		return readRange(ctx, store, o.key, from, to)
	}
	first, last := from/o.chunkBytes, (to-1)/o.chunkBytes
	stored, err := readRange(ctx, store, o.key, o.positions[first], o.positions[last+1])
	if err != nil {
		return nil, err
	}
	original := make([]byte, 0, to-from)
	var chunk []byte
	for i := first; i <= last; i++ {
		frame := stored[o.positions[i]-o.positions[first] : o.positions[i+1]-o.positions[first]]
		chunk, err = compress.Decompress(chunk[:0], compress.Zstd, frame, int(o.chunkBytes))
		start := i * o.chunkBytes
		wanted := min(to-start, o.chunkBytes)
		if err != nil || int64(len(chunk)) < wanted {
			return nil, damagedf("chunk %d does not decompress to its size", i)
		}
		original = append(original, chunk[max(from-start, 0):wanted]...)
	}
	return original, nil
}

func readRange(ctx context.Context, store objstore.Store, key string, from, to int64) ([]byte, error) {
	if from == to {
		return nil, nil
	}
	r, err := store.Get(ctx, key, from, to-from)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	b := make([]byte, to-from)
	for n := 0; n < len(b); {
		read, err := r.Read(b[n:])
		n += read
		switch {
		case n == len(b):
		case errors.Is(err, io.EOF): // a broken connection gives another error
			return nil, damagedf("it ends before position %d", to)
		case err != nil:
			return nil, err
		}
	}
	return b, nil
}
