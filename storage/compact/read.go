package compact

import (
	"errors"
	"math"

	"sluice/protocol/record"
	"sluice/storage/partlog"
	"sluice/storage/segment"
	"sluice/storage/vfs"
)

// read adds the aborted transactions of a segment, which ends before next, to txns, and then calls f
// for each batch. The indexer and the rewriter must agree on which batches were aborted, because the
// rewriter removes a record that a spill file lacks. So both read in this way.
func (c *Cleaner) read(run *partlog.Cleaning, s *segment.Segment, next int64, txns *transactions, bytes *int64, f func(record.Batch) error) error {
	aborted, err := run.Aborted(s.BaseOffset(), next)
	if err != nil {
		return failed(run, nil, err)
	}
	txns.add(aborted)
	if err := c.batches(run, s, bytes, f); err != nil {
		return failed(run, s, err)
	}
	return nil
}

// baseAfter returns the base offset of the segment after the i-th, or end for the last.
func baseAfter(segments []*segment.Segment, i int, end int64) int64 {
	if i+1 < len(segments) {
		return segments[i+1].BaseOffset()
	}
	return end
}

// batches calls f for each complete, checksum-verified batch of a segment, and adds their bytes to
// read. f returns a *badBatch for an invalid one.
func (c *Cleaner) batches(run *partlog.Cleaning, s *segment.Segment, read *int64, f func(record.Batch) error) error {
	size := s.Size()
	if size == 0 {
		return nil
	}
	file, err := s.AcquireLog()
	if err != nil {
		return run.Fault(err)
	}
	defer s.ReleaseLog()
	next := s.BaseOffset()
	for position := int64(0); position < size; {
		chunk := c.in[:min(int64(len(c.in)), size-position)]
		if err := vfs.ReadFull(file, chunk, position); err != nil {
			return run.Fault(err)
		}
		used := 0
		for {
			b, _, err := record.Split(chunk[used:])
			if corrupt, ok := errors.AsType[*record.Corrupt](err); ok && corrupt.Incomplete {
				break
			}
			if err == nil {
				err = validateBatch(b, next, s.BaseOffset())
			}
			if err != nil {
				return &badBatch{position + int64(used), err}
			}
			next = b.NextOffset()
			if err := f(b); err != nil {
				if bad, ok := errors.AsType[*badBatch](err); ok {
					bad.position = position + int64(used)
				}
				return err
			}
			used += len(b)
		}
		if used == 0 {
			if err := c.grow(chunk, size-position); err != nil {
				return &badBatch{position, err}
			}
			continue
		}
		position += int64(used)
		*read += int64(used)
		if err := c.Pace(used); err != nil {
			return err
		}
	}
	return nil
}

// badBatch is an error in the log's contents, as opposed to an I/O error.
type badBatch struct {
	position int64 // in the segment's file
	err      error
}

func (b *badBatch) Error() string { return b.err.Error() }
func (b *badBatch) Unwrap() error { return b.err }

// validateBatch validates a batch before it is rewritten, so that a corrupt one never gets a new checksum.
func validateBatch(b record.Batch, next, segmentBase int64) error {
	switch {
	case b.LastOffsetDelta() < 0 || b.BaseOffset() < next:
		return &record.Corrupt{Reason: "offsets are out of order"}
	case b.LastOffset()-segmentBase > math.MaxInt32:
		return &record.Corrupt{Reason: "offset does not fit the segment"}
	case !b.ValidCRC():
		return &record.Corrupt{Reason: "checksum does not match"}
	}
	return nil
}

// grow enlarges the read buffer for the batch at the start of chunk. left bytes remain in the file.
func (c *Cleaner) grow(chunk []byte, left int64) error {
	if int64(len(chunk)) == left {
		return &record.Corrupt{Reason: "batch is truncated"}
	}
	need := record.SizeOf(chunk)
	if need > left {
		return &record.Corrupt{Reason: "batch extends past the end of the segment"}
	}
	c.in = make([]byte, need)
	return nil
}
