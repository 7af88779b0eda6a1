package mirroring

// A forced stop aborts the transactions that are open in the copy. When the mirror later goes back, the
// copy's cluster is the source, and this cluster has the original log. Readers here must not see those
// transactions either. There are two cases:
//
//   - The original log is intact. Cut at the stop, it has the same transactions open, and the abort markers
//     arrive with the next records that are copied. Nothing more is needed.
//   - The log was restored from a backup, which keeps a committed transaction as plain records. No marker can
//     abort those, so the log must be cut before the first of them, and copied again from there.
//
// This file finds that offset.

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

// firstUnabortable returns the first offset in kept at which ours, the original log, has a plain record of a
// transaction that theirs, the stopped copy, has aborted. copied describes theirs, and kept is the range that
// both would otherwise share.
func firstUnabortable(ctx context.Context, theirs, ours *logReader, copied status.Partition, kept status.Range) (first int64, found bool, _ error) {
	if copied.Aborted == 0 || kept.From >= kept.To {
		return 0, false, nil
	}
	// A backup drops producer IDs. So a log that has one in its last batch is intact, and needs no more requests.
	intact, err := ours.hasProducerAt(ctx, kept.To-1)
	if err != nil || intact {
		return 0, false, err
	}
	aborted, err := theirs.abortedAcross(ctx, copied.End)
	if err != nil {
		return 0, false, atSource(err)
	}
	first = kept.To
	for _, t := range aborted {
		// Only a record before the best result so far can improve it.
		span := status.Range{From: max(t.FirstOffset, kept.From, theirs.start), To: first}
		if offset, plain := plan.FirstPlain(t.ProducerID, theirs.records(ctx, span), ours.records(ctx, span)); plain {
			first = offset
		}
	}
	return first, first < kept.To, cmp.Or(atSource(theirs.err), ours.err)
}

// hasProducerAt reports whether the batch at an offset has a producer ID.
func (r *logReader) hasProducerAt(ctx context.Context, offset int64) (bool, error) {
	fetched, err := r.batchAt(ctx, logread.Fetch{Offset: offset})
	if err != nil || len(fetched.RecordBatches) == 0 {
		return false, err
	}
	b, _, err := record.Split(fetched.RecordBatches)
	return err == nil && b.BaseOffset() <= offset && b.ProducerID() != record.NoProducerID, err
}

// abortedAcross returns the aborted transactions that were open at an offset, and perhaps later ones: a
// read_committed Fetch lists them. It also sets r.start to the log's start offset.
func (r *logReader) abortedAcross(ctx context.Context, offset int64) ([]kmsg.FetchResponseTopicPartitionAbortedTransaction, error) {
	fetched, err := r.batchAt(ctx, logread.Fetch{Offset: offset, Committed: true})
	if errors.Is(err, kerr.OffsetOutOfRange) { // a gap or a divergence, which the cursor reports later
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

// batchAt fetches only the batch that contains f.Offset.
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
