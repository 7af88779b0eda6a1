package partlog

import (
	"slices"

	"sluice/protocol/record"
	"sluice/storage/segment"
)

// AbortedTransaction is a transaction whose records a read_committed consumer skips.
type AbortedTransaction struct {
	ProducerID  record.ProducerID
	FirstOffset int64
}

// AbortedTransactions lists the aborted transactions with records in [from, upTo), in marker order.
func (l *Log) AbortedTransactions(from, upTo int64) ([]AbortedTransaction, error) {
	for {
		truncations := l.truncations.Load()
		entries, err := l.aborted(from, upTo)
		if err == nil {
			var aborted []AbortedTransaction
			for _, t := range entries {
				aborted = append(aborted, AbortedTransaction{t.ProducerID, t.FirstOffset})
			}
			return aborted, nil
		}
		if err = l.readFailed("read aborted transactions", err, truncations, from); err != nil {
			return nil, err
		}
	}
}

// HasAborted reports whether the segment of an offset, or a later one, has an abort marker. It
// reads no file.
func (l *Log) HasAborted(from int64) bool {
	segments := l.list()
	return slices.ContainsFunc(segments[max(floor(segments, from), 0):], (*segment.Segment).HasAborted)
}

// aborted reads the transaction indexes.
func (l *Log) aborted(from, upTo int64) ([]segment.AbortedTxn, error) {
	var aborted []segment.AbortedTxn
	segments := l.list()
	for i := max(floor(segments, from), 0); i < len(segments); i++ {
		done := false
		err := segments[i].Aborted(func(t segment.AbortedTxn) bool {
			if t.LastOffset >= from && t.FirstOffset < upTo {
				aborted = append(aborted, t)
			}
			done = t.LastStableOffset >= upTo
			return !done
		})
		if err != nil || done {
			return aborted, err
		}
	}
	return aborted, nil
}
