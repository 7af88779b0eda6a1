package backup

// Two histories that no fork separates. An earlier release let two copies of a cluster write to one store,
// and an upload that began before a take-over can finish after it.

import (
	"bytes"
	"context"
	"slices"

	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/layout"
	"sluice/addon/bucket/objstore"
	"sluice/protocol/record"
)

// dropReplaced finds segments that have different batches at one offset and leader epoch, which no
// election can cause. It keeps the history that was uploaded last. Segments rarely overlap, so this
// reads little.
func (h *Head) dropReplaced(ctx context.Context, store objstore.Store) error {
	var end int64 // of the earlier segments
	for i := 0; i < len(h.Segments); i++ {
		later := h.Segments[i]
		overlaps := later.StartOffset < end
		end = max(end, later.EndOffset)
		if !overlaps {
			continue
		}
		differs, err := contradicts(ctx, store, later, h.Segments[:i])
		if err != nil {
			return err
		}
		if !differs {
			continue
		}
		h.harm("two copies of the cluster have uploaded different records from offset %d on; those before %s are left out",
			later.StartOffset, layout.ObjectKey(later, ""))
		kept := slices.DeleteFunc(slices.Clone(h.Segments[:i]), func(c *catalog.Segment) bool { return c.EndOffset > later.StartOffset })
		h.Segments = append(kept, h.Segments[i:]...)
		i = len(kept)
	}
	return nil
}

// contradicts compares a segment's first batch with the earlier segments that claim the same epoch there.
// It passes over those that it cannot read.
func contradicts(ctx context.Context, store objstore.Store, later *catalog.Segment, earlier []*catalog.Segment) (bool, error) {
	at := later.StartOffset
	for _, c := range earlier {
		if at < c.StartOffset || at >= c.EndOffset || epochAt(c, at) != epochAt(later, at) {
			continue
		}
		one, err := BatchAt(ctx, store, c, at)
		var other record.Batch
		if err == nil {
			other, err = BatchAt(ctx, store, later, at)
		}
		switch {
		case err == nil && one != nil && one.Count() == 0, err == nil && other != nil && other.Count() == 0: // see layout.GapSource
		case err == nil && !bytes.Equal(one, other):
			return true, nil
		case err != nil && !permanent(err):
			return false, err
		}
	}
	return false, nil
}

func epochAt(c *catalog.Segment, offset int64) record.LeaderEpoch {
	epoch := record.NoLeaderEpoch
	for _, e := range c.Epochs {
		if e.StartOffset <= offset {
			epoch = e.Epoch
		}
	}
	return epoch
}

// BatchAt returns the first batch that has an offset or a later one, or nil.
func BatchAt(ctx context.Context, store objstore.Store, c *catalog.Segment, offset int64) (record.Batch, error) {
	x, _, err := layout.Load(ctx, store, c)
	if err != nil {
		return nil, err
	}
	for i := x.BlockOf(offset); i < x.Blocks(); i++ {
		b, err := x.ReadBlock(ctx, store, i)
		if err != nil {
			return nil, err
		}
		if found := b.Find(offset); found < b.Len() {
			return b.Batch(found), nil
		}
	}
	return nil, nil
}

// reportLeftOut names a segment that is not part of the head's log. After an unclean election that is an
// older one. One that is newer than the log's last has come from a second writer.
func (h *Head) reportLeftOut(last *catalog.Segment, lineage catalog.Lineage) {
	foreign := func(c *catalog.Segment) bool { return lineage.ValidTo(c) < c.EndOffset }
	newer := func(c *catalog.Segment) bool { return foreign(c) && c.StartedMs > last.StartedMs }
	if i := slices.IndexFunc(h.Segments, newer); i >= 0 {
		h.harm("two clusters have uploaded different records, and %s is left out although it is the newer. To restore it instead, "+
			"move away the objects of the segments with leader epoch %d, such as %s", layout.ObjectKey(h.Segments[i], ""), last.LastEpoch(), layout.ObjectKey(last, ""))
	} else if i := slices.IndexFunc(h.Segments, func(c *catalog.Segment) bool { return c.EndOffset > h.EndOffset }); i >= 0 {
		h.lose("the segment %s is left out from offset %d on, because a later leader has cut the log there",
			layout.ObjectKey(h.Segments[i], ""), lineage.ValidTo(h.Segments[i]))
	}
}
