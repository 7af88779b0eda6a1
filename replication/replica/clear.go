package replica

import "sluice/replication/partition"

// Clear advances the log start offset to offset, for the test controls. Unlike DeleteRecords, it also
// acts on a follower and on a compacted log. It returns *partition.OffsetOutOfRange until the high
// watermark has reached the offset.
func (r *Replica) Clear(offset int64) error {
	if r.LogStartOffset() >= offset {
		return nil
	}
	if err := r.clear(offset); err != nil {
		return r.check(err)
	}
	r.changed()
	return nil
}

func (r *Replica) clear(offset int64) error {
	r.writer.Lock()
	defer r.writer.Unlock()
	if err := r.Gone(); err != nil {
		return err
	}
	// Above the high watermark, a follower may have records that it must still truncate.
	if highWatermark := r.writer.state.HighWatermark(); offset > highWatermark {
		return &partition.OffsetOutOfRange{Requested: offset, LogStartOffset: r.log().LogStartOffset(), UpTo: highWatermark}
	}
	return r.log().AdvanceLogStartOffset(offset)
}
