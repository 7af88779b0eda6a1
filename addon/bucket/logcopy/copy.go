// Package logcopy keeps copies of partitions that are not tiered, such as those of compacted topics, in
// an object store (docs/operate/restore.md).
//
// A Copy holds what a read_committed consumer reads, as a list of immutable objects. It has no manifest
// of its own: the cluster's state names it, and is written after the objects have been read back. The
// next copy of a partition shares the objects of the last one for as long as that is correct.
//
// The functions are safe for concurrent use, and Copy values are never changed in place.
package logcopy

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"slices"

	"sluice/addon/bucket/objstore"
	"sluice/protocol/record"
)

const (
	// partBytes is the largest size of a part that has more than one batch.
	partBytes = 8 << 20
	// maxPartBytes has room for the largest batch that a call between nodes can carry.
	maxPartBytes = 99 << 20
	partSuffix   = ".batches"
)

// ErrDamaged is wrapped by the error of a part that is missing, or is not what its copy says.
var ErrDamaged = errors.New("missing or damaged")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Copy is a partition's committed records between two offsets.
type Copy struct {
	StartOffset int64 `json:"startOffset"`
	EndOffset   int64 `json:"endOffset"` // exclusive
	// Parts are in order. Each ends above StartOffset, and the last at EndOffset. An empty log has none.
	Parts []Part `json:"parts,omitempty"`
	// Behind is set if the copy could not be brought up to date for the state that names it.
	Behind bool `json:"behind,omitempty"`
	// Writable is set if the topic was no mirror's in that state. Release 0.5 does not store it.
	Writable bool `json:"writable,omitempty"`
	// CheckedEpoch is the partition's leader epoch when the copy was last up to date. Release 0.5 does not store it.
	CheckedEpoch record.LeaderEpoch `json:"checkedEpoch,omitempty"`
}

// Part is an object with whole batches.
type Part struct {
	Key            string             `json:"key"`
	EndOffset      int64              `json:"endOffset"`   // exclusive, of the last batch
	LeaderEpoch    record.LeaderEpoch `json:"leaderEpoch"` // of the last batch
	MaxTimestampMs int64              `json:"maxTimestampMs"`
	Bytes          int64              `json:"bytes"`
	CRC            uint32             `json:"crc32c"`

	// whole is the stored part of which Copy.Before has kept only the first batches, or nil. Bytes and CRC
	// stay those of the object.
	whole *Part
}

// Bytes returns the size of the parts.
func (c Copy) Bytes() (bytes int64) {
	for _, p := range c.Parts {
		bytes += p.Bytes
	}
	return bytes
}

// LeaderEpoch returns that of the last batch. With EndOffset, it identifies the history that was copied.
func (c Copy) LeaderEpoch() record.LeaderEpoch {
	if len(c.Parts) == 0 {
		return record.NoLeaderEpoch
	}
	return c.Parts[len(c.Parts)-1].LeaderEpoch
}

// Valid reports whether a copy that was read from a store keeps the invariants of its fields.
func (c Copy) Valid() bool {
	end := c.StartOffset
	for _, p := range c.Parts {
		if p.EndOffset <= end || p.Bytes <= 0 || p.Bytes > maxPartBytes {
			return false
		}
		end = p.EndOffset
	}
	return c.StartOffset >= 0 && c.EndOffset == end
}

func (c Copy) same(other Copy) bool {
	return c.StartOffset == other.StartOffset && slices.Equal(c.Parts, other.Parts)
}

// trim gives up the records that the log has deleted.
func (c *Copy) trim(logStartOffset int64) {
	c.StartOffset = max(c.StartOffset, min(logStartOffset, c.EndOffset))
	for len(c.Parts) > 0 && c.Parts[0].EndOffset <= c.StartOffset {
		c.Parts = c.Parts[1:]
	}
}

// Listing has the sizes of objects, by key. That of an archived one is 0, which no part has.
type Listing map[string]int64

// List returns the objects below a prefix.
func List(ctx context.Context, store objstore.Store, prefix string) (Listing, error) {
	listing := Listing{}
	for o, err := range store.List(ctx, prefix) {
		if err != nil {
			return nil, fmt.Errorf("list %s: %w", store.URL(prefix), err)
		}
		readable, err := objstore.Readable(ctx, store, o)
		if err != nil {
			return nil, err
		}
		listing[o.Key] = o.Bytes
		if !readable {
			listing[o.Key] = 0
		}
	}
	return listing, nil
}

// Lacks reports whether a part is missing, is archived or has the wrong size.
func (l Listing) Lacks(p Part) bool { return l[p.Key] != p.Bytes }

// Read returns a part's batches, after it has verified them.
func (p Part) Read(ctx context.Context, store objstore.Store) ([]byte, error) {
	if p.whole != nil {
		batches, err := p.whole.Read(ctx, store)
		return batchesBefore(batches, p.EndOffset), err
	}
	batches, err := objstore.ReadAll(ctx, store, p.Key, p.Bytes)
	if err != nil && !errors.Is(err, objstore.ErrNotFound) && !errors.Is(err, objstore.ErrTooLarge) && !errors.Is(err, objstore.ErrArchived) {
		return nil, fmt.Errorf("%s: %w", store.URL(p.Key), err)
	}
	var found Part
	if err == nil {
		found, err = describe(p.Key, batches)
	}
	if err == nil && found != p {
		err = errors.New("its checksum, size or offsets are not those in the state")
	}
	if err != nil {
		return nil, fmt.Errorf("%s is %w: %w", store.URL(p.Key), ErrDamaged, err)
	}
	return batches, nil
}

// describe verifies batches, and returns them as a part.
func describe(key string, batches []byte) (Part, error) {
	p := Part{Key: key, MaxTimestampMs: record.NoTimestamp, Bytes: int64(len(batches)), CRC: crc32.Checksum(batches, castagnoli)}
	for len(batches) > 0 {
		b, rest, err := record.Split(batches)
		if err == nil {
			err = check(b, p.EndOffset)
		}
		if err != nil {
			return Part{}, err
		}
		p.EndOffset, p.LeaderEpoch, p.MaxTimestampMs = b.NextOffset(), b.LeaderEpoch(), max(p.MaxTimestampMs, b.MaxTimestamp())
		batches = rest
	}
	return p, nil
}

// check verifies a batch that must not begin below an offset.
func check(b record.Batch, from int64) error {
	switch {
	case !b.ValidCRC():
		return fmt.Errorf("the batch at offset %d has a wrong checksum", b.BaseOffset())
	case b.BaseOffset() < from || b.BaseOffset() >= math.MaxInt64-math.MaxInt32 || b.LastOffsetDelta() < 0:
		return fmt.Errorf("the batch at offset %d is out of order", b.BaseOffset())
	}
	return nil
}

// put stores batches under a new key, and reads them back. No two uploaders ever share a key.
func put(ctx context.Context, store objstore.Store, prefix string, batches []byte) (Part, error) {
	p, err := describe("", batches)
	if err != nil {
		return Part{}, err
	}
	p.Key = fmt.Sprintf("%s%020d-%s%s", prefix, p.EndOffset, rand.Text(), partSuffix)
	if err := objstore.PutBytes(ctx, store, p.Key, batches); err != nil {
		return Part{}, fmt.Errorf("%s: %w", store.URL(p.Key), err)
	}
	_, err = p.Read(ctx, store)
	return p, err
}
