package fetch

// The aborted transactions of a read_committed fetch. The slice includes their records, and the consumer
// drops those by this list.

import (
	"sluice/protocol/record"
	"sluice/storage/partlog"
)

// abortedIn lists the aborted transactions that overlap a part. It looks up the slice's end offset
// only if the log has any, which is rare.
func abortedIn(part *fetchPart) ([]partlog.AbortedTransaction, error) {
	if remote := part.slice.Remote(); remote != nil {
		return remote.Aborted, nil
	}
	fetchOffset := part.slice.FetchOffset
	if !part.replica.HasAborted(fetchOffset) {
		return nil, nil
	}
	end, err := part.slice.UpperBound()
	if err != nil {
		return nil, err
	}
	return part.replica.AbortedTransactions(fetchOffset, min(end, part.result.LastStableOffset))
}

// firstFetchWithAnyOrder is the version from which no known consumer depends on the list's order. Those
// do not pay for the read of the slice in orderByAppearance.
const firstFetchWithAnyOrder = 12

// orderByAppearance orders aborted transactions by their first record or marker in s. The protocol leaves
// the order open, but KafkaJS takes at most the list's head at each record. In the order of the markers, it
// delivers aborted records. In that of the first offsets, it also drops committed ones, if s begins
// within several transactions or compaction has left only their markers.
func orderByAppearance(aborted []partlog.AbortedTransaction, s *partlog.Slice) (ordered []partlog.AbortedTransaction) {
	if len(aborted) < 2 {
		return aborted
	}
	unseen := map[record.ProducerID][]partlog.AbortedTransaction{} // each list in the order of the log
	for _, t := range aborted {
		unseen[t.ProducerID] = append(unseen[t.ProducerID], t)
	}
	for b := range headersOf(s) {
		next := unseen[b.ProducerID()]
		if len(next) > 0 && b.BaseOffset() >= next[0].FirstOffset && b.Count() > 0 {
			ordered = append(ordered, next[0])
			unseen[b.ProducerID()] = next[1:]
		}
	}
	for _, t := range aborted { // after a failed read, these may still have records in s
		if rest := unseen[t.ProducerID]; len(rest) > 0 && t.FirstOffset >= rest[0].FirstOffset {
			ordered = append(ordered, t)
		}
	}
	return ordered
}
