package backup

import (
	"cmp"
	"context"
	"math"
	"slices"

	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/grace"
	"sluice/addon/bucket/layout"
	"sluice/addon/bucket/logcopy"
	"sluice/addon/bucket/objstore"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/record"
	"sluice/protocol/topicpartition"
	"sluice/storage/partlog"
	"sluice/storage/producer"
)

// firstPrivateProducerID is above every ID that a cluster allocates. Some tools make up such IDs.
const firstPrivateProducerID = 1 << 60

// Head is the log of one partition, as far as the store has it.
type Head struct {
	Topic *Recoverable
	Index int32
	// Head has an EndOffset of 0 if no segment is usable. Its producers are only those of Open: a new
	// cluster's producers may have got the IDs of the others, and would be taken for their retries.
	partlog.Head
	Segments []*catalog.Segment // oldest first, including those of a history that an election replaced; none if the log is empty
	// Copy has the records of a partition that is not tiered. It is nil if there are none.
	Copy *logcopy.Copy
	// Open lists the transactions whose markers were not uploaded.
	Open              []producer.State
	HighestProducerID record.ProducerID
	Bytes, Missing    int64 // of the records that are there, and the offsets in holes
	OldestMs          int64 // the lowest MaxTimestampMs of a segment
	OldestWriteMs     int64 // the earliest time by which a remote segment was both stamped and uploaded; 0 if there is none
	NewestMs          int64

	losses       []Loss             // as in Survey
	unusable     []string           // as in Survey
	grace        grace.Record       // zero unless the store has one of this history
	deletionLoss Loss               // see DeletionLoss
	retired      []*catalog.Segment // the segments of an empty log
}

// Loss returns the loss of some of the partition's records.
func (h *Head) Loss(format string, args ...any) Loss {
	return LossIn(h.Topic.Name, h.Index, format, args...)
}

func (h *Head) lose(format string, args ...any) {
	h.losses = append(h.losses, h.Loss(format, args...))
}

func (h *Head) harm(format string, args ...any) {
	h.losses = append(h.losses, h.Loss(format, args...).AsDamage())
}

// find chooses the history of the last leader, which after an unclean election need not be the longest.
func (h *Head) find(ctx context.Context, store objstore.Store, cut mirror.Cut) error {
	if err := h.dropReplaced(ctx, store); err != nil {
		return err
	}
	byRecency := slices.Clone(h.Segments)
	slices.SortStableFunc(byRecency, func(a, b *catalog.Segment) int {
		return cmp.Or(cmp.Compare(b.LastEpoch(), a.LastEpoch()), cmp.Compare(b.EndOffset, a.EndOffset))
	})
	for _, last := range byRecency {
		_, state, err := layout.Load(ctx, store, last)
		switch {
		case err != nil:
		case cut.Shortens(last.EndOffset, last.LastEpoch()):
			err = h.continueAt(ctx, store, cut.Offset, last, state.History)
		default:
			err = h.continueAfter(last, state)
		}
		if !permanent(err) {
			return err
		}
		h.lose("the last segment is skipped: %v", err)
		h.unusable = append(h.unusable, layout.ObjectKey(last, ""))
		h.Segments = slices.DeleteFunc(h.Segments, func(c *catalog.Segment) bool { return c == last })
	}
	return nil
}

func (h *Head) continueAfter(last *catalog.Segment, state layout.State) error {
	producers, err := layout.ProducersAfter(last, state)
	if err != nil {
		return err
	}
	h.setEnd(last.EndOffset, state.History, producers)
	return h.measure(last)
}

func (h *Head) setEnd(end int64, history []catalog.Epoch, producers *producer.Table) {
	for _, p := range producers.Active() {
		if p.ProducerID < firstPrivateProducerID {
			h.HighestProducerID = max(h.HighestProducerID, p.ProducerID)
		}
	}
	producers.Expire(math.MaxInt64/2, 0)
	h.Open = producers.Active()
	h.Head = partlog.Head{EndOffset: end, Epochs: history, Producers: producers.Append(nil)}
}

// lineage returns the segments as a log with that history sees them.
func (h *Head) lineage(history []catalog.Epoch, end int64) (catalog.Lineage, error) {
	var copies catalog.Catalog
	for i, c := range h.Segments {
		if err := cmp.Or(copies.Apply(int64(i), c.Announcement()), copies.Apply(int64(i), c.Transition(catalog.Copied, c.BrokerID, c.StartedMs))); err != nil {
			return catalog.Lineage{}, err
		}
	}
	lineage := catalog.Lineage{History: history, LogEndOffset: end}
	copies.Publish(func(_ topicpartition.Key, p *catalog.Partition) { lineage.Remote = p })
	return lineage, nil
}

// measure finds the log's start and its holes.
func (h *Head) measure(last *catalog.Segment) error {
	lineage, err := h.lineage(h.Epochs, h.EndOffset)
	if err != nil {
		return err
	}
	h.applyGrace(lineage)
	h.StartOffset, h.OldestMs = h.EndOffset, math.MaxInt64
	for span := range lineage.Spans(max(h.Topic.StartOffsets[h.Index], h.grace.LogStartOffset), h.EndOffset) {
		switch {
		case span.Segment != nil && h.StartOffset == h.EndOffset:
			h.StartOffset = span.From
			// The history begins at the log start offset, which DeleteRecords may have moved into the segment.
			if start := h.Epochs[0].StartOffset; start < span.To {
				h.StartOffset = max(span.From, start)
			}
		case span.Segment == nil && h.StartOffset < h.EndOffset:
			h.Missing += span.To - span.From
			h.harm("offsets %d to %d have no segment; consumers stop there until you seek past them or delete the records before %d", span.From, span.To-1, span.To)
		}
		if span.Segment != nil {
			h.Bytes += int64(span.Bytes)
			h.OldestMs, h.NewestMs = min(h.OldestMs, span.MaxTimestampMs), max(h.NewestMs, span.MaxTimestampMs)
			h.OldestWriteMs = min(cmp.Or(h.OldestWriteMs, math.MaxInt64), max(span.MaxTimestampMs, span.StartedMs))
		}
	}
	h.reportMissingStart()
	if h.EndOffset == last.EndOffset { // what a mirror has discarded is no loss
		h.reportLeftOut(last, lineage)
	}
	if len(h.Open) > 0 {
		h.losses = append(h.losses, h.AbortLoss())
	}
	return nil
}

// AbortLoss returns the entry of Losses that a head with Open transactions has.
func (h *Head) AbortLoss() Loss {
	return h.Loss("transactions that end after the last uploaded record count as aborted, although they may have been committed: %d", len(h.Open))
}

// reportMissingStart compares the log's start with those that the state, the last upload and the start mark
// have recorded. Earlier releases and lifecycle rules delete without a mark, so the rest of the gap counts as
// damage only in a topic that deletes nothing by itself.
func (h *Head) reportMissingStart() {
	recorded := max(h.Topic.StartOffsets[h.Index], h.Epochs[0].StartOffset)
	if deleted := min(max(h.Topic.deletedBefore[h.Index], h.grace.LogStartOffset), h.StartOffset); deleted > recorded {
		h.loseDeleted(recorded, deleted)
		recorded = deleted
	}
	switch {
	case h.StartOffset <= recorded:
	case h.Topic.expires():
		h.lose("offsets %d to %d have no segment, probably because they have expired since the state", recorded, h.StartOffset-1)
	default:
		h.harm("offsets %d to %d have no segment, although the topic keeps its records for ever", recorded, h.StartOffset-1)
	}
}
