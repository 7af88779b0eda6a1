package topiclog

import (
	"context"
	"errors"
	"fmt"

	"sluice/protocol/record"
)

// maxBatchBytes limits a batch after decompression.
const maxBatchBytes = 512 << 20

// errGap means that compaction has removed records that this node had not read. They may have been
// tombstones, so the node cannot tell what its state should have lost.
var errGap = errors.New("compaction has removed unread records")

// A replay passes the records of a range of the log to apply.
type replay struct {
	apply     func(record.Record)
	next      int64              // the offset after everything applied
	lastEpoch record.LeaderEpoch // of the last batch applied
	gapless   bool               // it continues a state, so a missing offset is errGap
}

// readTo reads to at least head.End. It asks once even at that end, because a new leader's log may have
// other records there.
func (r *replay) readTo(ctx context.Context, log Log, head Head) error {
	for asked := false; !asked || r.next < head.End; asked = true {
		before := r.next
		batches, err := log.Read(ctx, head, r.next, r.lastEpoch)
		if err == nil {
			err = r.batches(batches)
		}
		if err == nil && r.next == before { // compaction has left nothing before the end
			err = r.skipTo(head.End)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *replay) batches(data []byte) error {
	for first := true; len(data) > 0; first = false {
		batch, rest, err := record.Split(data)
		if corrupt, ok := errors.AsType[*record.Corrupt](err); ok && corrupt.Incomplete && !first {
			return nil // the next read returns it whole
		}
		if err == nil && !batch.ValidCRC() {
			err = errors.New("the checksum does not match")
		}
		if err == nil {
			err = r.batch(batch)
		}
		if err != nil {
			return fmt.Errorf("the batch at offset %d: %w", r.next, err)
		}
		data = rest
	}
	return nil
}

func (r *replay) batch(b record.Batch) error {
	for rec, err := range b.Records(maxBatchBytes) {
		if err != nil {
			return err
		}
		if rec.Offset < r.next {
			continue
		}
		if err := r.skipTo(rec.Offset); err != nil {
			return err
		}
		if !b.IsControl() {
			r.apply(rec)
		}
		r.next = rec.Offset + 1
	}
	r.lastEpoch = b.LeaderEpoch()
	return r.skipTo(b.NextOffset())
}

func (r *replay) skipTo(offset int64) error {
	if offset > r.next && r.gapless {
		return errGap
	}
	r.next = max(r.next, offset)
	return nil
}
