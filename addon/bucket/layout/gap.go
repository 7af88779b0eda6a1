package layout

import (
	"bytes"
	"fmt"
	"math"

	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/logcopy"
	"sluice/protocol/record"
	"sluice/storage/producer"
	"sluice/storage/segment"
)

// GapSource returns a segment without records, which lets readers pass the offsets from one to another. It
// aborts the transactions that are open before it, because their markers were among those offsets.
func GapSource(from, to int64, before State, timestampMs int64) (Source, error) {
	var producers producer.Table
	if err := producers.Load(before.Producers, from, 0, math.MaxInt64); err != nil || len(catalog.EpochsBetween(before.History, from, from+1)) == 0 {
		return Source{}, damagedf("the segment before offset %d has no valid producers or leader epochs", from)
	}
	source := Source{StartOffset: from, EndOffset: to, History: before.History, Producers: new(producer.Table).Append(nil)}
	var batches []byte
	next := from
	for _, p := range producers.Active() {
		if p.CurrentTxnFirstOffset < 0 {
			continue
		}
		if next == to {
			return Source{}, fmt.Errorf("the offsets %d to %d are too few to abort the transactions that are open before them", from, to-1)
		}
		marker, err := record.EndTxnBatch(p.ProducerID, p.ProducerEpoch, record.EndTxnMarker{CoordinatorEpoch: max(p.CoordinatorEpoch, 0)}, timestampMs)
		if err != nil {
			return Source{}, err
		}
		marker.SetBaseOffset(next)
		marker.SetLeaderEpoch(catalog.EpochsBetween(before.History, next, to)[0].Epoch)
		batches = append(batches, marker...)
		source.Aborted = append(source.Aborted, segment.AbortedTxn{ProducerID: p.ProducerID, FirstOffset: p.CurrentTxnFirstOffset, LastOffset: next})
		next++
	}
	// A consumer whose position had another epoch than the log reports would take that for a truncation.
	epochs := catalog.EpochsBetween(before.History, next, to)
	for i, e := range epochs {
		empty := logcopy.Part{EndOffset: to, LeaderEpoch: e.Epoch, MaxTimestampMs: timestampMs}
		if i+1 < len(epochs) {
			empty.EndOffset = epochs[i+1].StartOffset
		}
		batches = append(batches, empty.Placeholder(e.StartOffset)...)
	}
	source.Batches = bytes.NewReader(batches)
	source.Bytes = int64(len(batches))
	return source, nil
}
