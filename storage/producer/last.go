package producer

import "sluice/protocol/record"

// LastRecord says where a producer's last batch of records is.
type LastRecord struct {
	Offset int64 // of its last record, inclusive; record.NoOffset if there is none in the current epoch
	Epoch  record.ProducerEpoch
}

// LastRecords returns each producer's last batch. Compaction keeps these so that sequences survive
// a restart.
func (t *Table) LastRecords() map[record.ProducerID]LastRecord {
	all := make(map[record.ProducerID]LastRecord, len(t.producers))
	for id, e := range t.producers {
		l := LastRecord{Offset: record.NoOffset, Epoch: e.epoch}
		if a, ok := e.window.last(); ok {
			l.Offset = a.lastOffset
		}
		all[id] = l
	}
	return all
}
