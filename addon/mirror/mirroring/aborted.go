package mirroring

// The transactions that a forced stop has aborted, when the mirror goes back. An intact log has them
// open where the copy has stopped, and gets the stop's markers. A backup keeps a committed one as plain
// records, which no marker aborts, so a restored log shares only the offsets before them.

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/mirror/plan"
	"sluice/addon/mirror/status"
	"sluice/protocol/logread"
	"sluice/protocol/record"
)

// firstUnabortable returns the first offset of kept at which this cluster has a plain record that the
// stop of the source's copy has aborted.
func firstUnabortable(ctx context.Context, theirs, ours *logReader, copied status.Partition, kept status.Range) (first int64, found bool, _ error) {
	if copied.Aborted == 0 || kept.From >= kept.To {
		return 0, false, nil
	}
	intact, err := ours.hasProducerAt(ctx, kept.To-1) // spares an intact log the requests to the source
	if err != nil || intact {
		return 0, false, err
	}
	aborted, err := theirs.abortedAcross(ctx, copied.End)
	if err != nil {
		return 0, false, atSource(err)
	}
	first = kept.To
	for _, t := range aborted {
		span := status.Range{From: max(t.FirstOffset, kept.From, theirs.start), To: first}
		if offset, plain := plan.FirstPlain(t.ProducerID, theirs.records(ctx, span), ours.records(ctx, span)); plain {
			first = offset
		}
	}
	return first, first < kept.To, cmp.Or(atSource(theirs.err), ours.err)
}

// hasProducerAt reports whether the batch at an offset has a producer ID, which a backup drops.
func (r *logReader) hasProducerAt(ctx context.Context, offset int64) (bool, error) {
	fetched, err := r.batchAt(ctx, logread.Fetch{Offset: offset})
	if err != nil || len(fetched.RecordBatches) == 0 {
		return false, err
	}
	b, _, err := record.Split(fetched.RecordBatches)
	return err == nil && b.BaseOffset() <= offset && b.ProducerID() != record.NoProducerID, err
}

// abortedAcross returns at least the aborted transactions that were open at an offset. It sets start.
func (r *logReader) abortedAcross(ctx context.Context, offset int64) ([]kmsg.FetchResponseTopicPartitionAbortedTransaction, error) {
	fetched, err := r.batchAt(ctx, logread.Fetch{Offset: offset, Committed: true})
	if errors.Is(err, kerr.OffsetOutOfRange) { // the cursor names that gap or divergence
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if len(fetched.RecordBatches) == 0 && offset < fetched.HighWatermark {
		return nil, errUnanswered // or a slow read would pass for one without transactions
	}
	r.start = fetched.LogStartOffset
	return fetched.AbortedTransactions, nil
}

func (r *logReader) batchAt(ctx context.Context, f logread.Fetch) (*kmsg.FetchResponseTopicPartition, error) {
	f.MaxBytes = 1
	f.Wait = longWait // for tiered storage
	var fetched *kmsg.FetchResponseTopicPartition
	leader, err := r.address(ctx, &f)
	if err == nil {
		fetched, err = f.Read(ctx, leader)
	}
	if err != nil {
		return nil, fmt.Errorf("read offset %d of %s: %w", f.Offset, r.at, err)
	}
	return fetched, nil
}
