package logcopy

import (
	"context"
	"errors"

	"sluice/addon/bucket/objstore"
	"sluice/protocol/record"
)

// Before returns the copy without its batches from an offset on. The result is only for reading: no
// state may name it, because its last part may end inside an object.
func (c Copy) Before(ctx context.Context, store objstore.Store, offset int64) (Copy, error) {
	parts := c.Parts
	c.Parts = nil
	c.EndOffset = c.StartOffset
	for _, p := range parts {
		if c.EndOffset >= offset {
			break
		}
		kept, err := p.before(ctx, store, offset)
		if err != nil || kept.EndOffset <= c.EndOffset {
			return c, err
		}
		c.Parts = append(c.Parts, kept)
		c.EndOffset = kept.EndOffset
	}
	return c, nil
}

// before returns a part with an EndOffset of 0 if no batch is left.
func (p Part) before(ctx context.Context, store objstore.Store, offset int64) (Part, error) {
	if p.EndOffset <= offset {
		return p, nil
	}
	kept := p
	kept.whole = &p
	kept.EndOffset = offset
	batches, err := kept.Read(ctx, store)
	if errors.Is(err, ErrDamaged) { // the restore meets that too, and reports it
		return kept, nil
	}
	if err != nil {
		return Part{}, err
	}
	found, err := describe(p.Key, batches)
	kept.EndOffset = found.EndOffset
	kept.LeaderEpoch = found.LeaderEpoch
	return kept, err
}

// batchesBefore returns those of some verified batches that end by an offset.
func batchesBefore(batches []byte, offset int64) []byte {
	for rest := batches; ; {
		b, after, err := record.Split(rest)
		if err != nil || b.NextOffset() > offset {
			return batches[:len(batches)-len(rest)]
		}
		rest = after
	}
}
