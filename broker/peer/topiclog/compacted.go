package topiclog

import (
	"context"
	"slices"

	"sluice/protocol/record"
)

// Compacted returns the records up to a head that compaction would leave, in their order. They give the
// same state as the whole log.
func Compacted(ctx context.Context, log Log, head Head) ([]Record, error) {
	var records []Record
	last := map[string]int{} // the index of each key's record
	r := replay{lastEpoch: record.NoLeaderEpoch, apply: func(rec record.Record) {
		if i, seen := last[string(rec.Key)]; seen {
			records[i] = Record{}
		}
		last[string(rec.Key)] = len(records)
		records = append(records, Record{Key: slices.Clone(rec.Key), Value: slices.Clone(rec.Value)})
	}}
	if head.End == 0 {
		return nil, nil
	}
	err := r.readTo(ctx, log, head)
	return slices.DeleteFunc(records, func(rec Record) bool { return rec.Key == nil || rec.Value == nil }), err
}

// Since returns the records from an offset up to a head, with the tombstones.
func Since(ctx context.Context, log Log, head Head, offset int64) (records []Record, _ error) {
	if head.End <= offset {
		return nil, nil
	}
	r := replay{lastEpoch: record.NoLeaderEpoch, apply: func(rec record.Record) {
		if rec.Offset >= offset && rec.Key != nil {
			records = append(records, Record{Key: slices.Clone(rec.Key), Value: slices.Clone(rec.Value)})
		}
	}}
	err := r.readTo(ctx, log, head)
	return records, err
}
