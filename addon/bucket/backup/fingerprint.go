package backup

// A comparison of one batch in a replica's log with the store's.

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"sluice/addon/bucket/logcopy"
	"sluice/addon/bucket/objstore"
	"sluice/protocol/record"
)

// Fingerprint identifies a batch. Nodes of different releases exchange its JSON.
type Fingerprint struct {
	BaseOffset  int64              `json:"baseOffset"`
	NextOffset  int64              `json:"nextOffset"`
	LeaderEpoch record.LeaderEpoch `json:"leaderEpoch"`
	// CRC covers the records and their time, but not the producer, which a copy leaves out. It is nil if
	// compaction has changed the batch, which it does differently on each replica.
	CRC *uint32 `json:"crc,omitempty"`
}

// FingerprintOf returns nil for no batch.
func FingerprintOf(b record.Batch) *Fingerprint {
	if b == nil {
		return nil
	}
	f := &Fingerprint{BaseOffset: b.BaseOffset(), NextOffset: b.NextOffset(), LeaderEpoch: b.LeaderEpoch()}
	if b.Count() > b.LastOffsetDelta() && !b.HasDeleteHorizon() && !b.IsControl() {
		f.CRC = new(crc32.ChecksumIEEE(binary.BigEndian.AppendUint64(slices.Clone(b[record.HeaderBytes:]), uint64(b.MaxTimestamp()))))
	}
	return f
}

// contradicts reports whether two batches cannot be from one log.
func (f *Fingerprint) contradicts(other *Fingerprint) bool {
	if other == nil || other.NextOffset <= f.BaseOffset || f.NextOffset <= other.BaseOffset {
		return false
	}
	if f.CRC == nil || other.CRC == nil { // an empty batch may also stand for several that are gone
		return false
	}
	return f.BaseOffset != other.BaseOffset || f.LeaderEpoch != other.LeaderEpoch || *f.CRC != *other.CRC
}

// Name returns TOPIC-INDEX.
func (h *Head) Name() string { return fmt.Sprintf("%s-%d", h.Topic.Name, h.Index) }

// Contradicts reports whether the head has another batch at the offsets of one, which may be nil. An object
// that is missing or damaged proves nothing.
func (h *Head) Contradicts(ctx context.Context, store objstore.Store, f *Fingerprint) (bool, error) {
	if f == nil {
		return false, nil
	}
	stored, err := h.batchAt(ctx, store, f.NextOffset-1, f.LeaderEpoch)
	if permanent(err) || errors.Is(err, logcopy.ErrDamaged) {
		return false, nil
	}
	return err == nil && f.contradicts(FingerprintOf(stored)), err
}

// batchAt returns the first batch that has an offset or a later one, or nil. The epoch selects among the
// segments of several leaders.
func (h *Head) batchAt(ctx context.Context, store objstore.Store, offset int64, e record.LeaderEpoch) (record.Batch, error) {
	for _, c := range h.Segments {
		if c.StartOffset <= offset && offset < c.EndOffset && epochAt(c, offset) == e {
			return BatchAt(ctx, store, c, offset)
		}
	}
	if h.Copy == nil {
		return nil, nil
	}
	for _, p := range h.Copy.Parts {
		if offset >= p.EndOffset {
			continue
		}
		batches, err := p.Read(ctx, store)
		for err == nil && len(batches) > 0 {
			var b record.Batch
			b, batches, err = record.Split(batches)
			if err == nil && b.NextOffset() > offset {
				return b, nil
			}
		}
		return nil, err
	}
	return nil, nil
}
