package mirroring

// The batch that a cursor compares with the source. A tiered log may have it only in the bucket. The leader
// reads it from there only if a restore may have brought back other records than the source's, because
// otherwise a bucket that is down would stop the copy of every idle partition.

import (
	"fmt"

	"sluice/addon/mirror/status"
	"sluice/protocol/record"
)

// logEnd identifies a log's history by its end offset and the leader epoch of its last batch.
type logEnd struct {
	Offset      int64              `json:"offset"`
	LeaderEpoch record.LeaderEpoch `json:"leaderEpoch"`
}

// doubtfulEnd returns the log's end, or zero if the stored entry shows that the source has had it.
func (c *partitionCopy) doubtfulEnd() logEnd {
	log := c.replica.Tiered().Log
	end := logEnd{log.LogEndOffset(), log.EpochForOffset(log.LogEndOffset() - 1)}
	if end.Offset == log.LogStartOffset() || end.LeaderEpoch >= c.stored.CopiedSince || end == c.stored.Compared {
		return logEnd{}
	}
	return end
}

// compared returns the value for storedPartition.Compared. The copy must have a cursor.
func (c *partitionCopy) compared() logEnd {
	if c.doubted != (logEnd{}) && c.cursor.Condition.State == status.Running {
		return c.doubted
	}
	return c.stored.Compared
}

// lastBatch returns cursor.Log.Last. It fails while a download is running, so that no other copy waits.
func (c *partitionCopy) lastBatch() (record.Batch, error) {
	last, err := c.replica.LastBatch()
	if err != nil || last != nil || c.doubted == (logEnd{}) {
		return last, err
	}
	log := c.replica.Tiered().Log
	for offset := log.LocalLogStartOffset() - 1; offset >= log.LogStartOffset(); {
		batches, err := c.replica.ReadCopied(offset, 1)
		if err != nil {
			return nil, fmt.Errorf("read the copy's last batch from tiered storage: %w", err)
		}
		if len(batches) == 0 {
			break
		}
		b, _, err := record.Split(batches)
		if err != nil || b.Count() > 0 {
			return b, err
		}
		if b.BaseOffset() > offset { // a hole, as in Replica.LastBatch
			break
		}
		offset = b.BaseOffset() - 1
	}
	return nil, nil
}
