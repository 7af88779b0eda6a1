package afterloss

import (
	"sluice/internal/broker/backend"
	"sluice/protocol/record"
	"sluice/replication/partition"
	"sluice/storage/producer"
)

// hasBatch implements entry.wroteBetween. A batch that cannot be read proves nothing.
func (t term) hasBatch(replica backend.Replica, p producer.State, from, upTo int64) bool {
	for offset := from; offset < upTo; {
		b := t.headerAt(replica, offset)
		if b == nil || b.BaseOffset() >= upTo {
			return false
		}
		if b.ProducerID() == p.ProducerID && b.ProducerEpoch() == p.ProducerEpoch && b.IsTransactional() && !b.IsControl() {
			return true
		}
		offset = max(offset+1, b.NextOffset())
	}
	return false
}

// headerAt returns the header of the first batch that ends beyond an offset, or nil.
func (t term) headerAt(replica backend.Replica, offset int64) record.Batch {
	_, slice, err := replica.Read(partition.ReadQuery{
		Offset: offset, MaxBytes: record.HeaderBytes, AtLeastOne: true, Isolation: partition.ReadLogEnd,
		LeaderEpoch: t.leaderEpoch, LastFetchedEpoch: record.NoLeaderEpoch,
	})
	if err != nil || slice.Bytes == 0 {
		return nil
	}
	defer slice.Close()
	header := make(record.Batch, record.HeaderBytes)
	if n, _ := slice.File.ReadAt(header, slice.Position); n < len(header) {
		slice.ReadFailed()
		return nil
	}
	return header
}
