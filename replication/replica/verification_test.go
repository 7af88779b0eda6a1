package replica

import (
	"errors"
	"testing"

	"sluice/protocol/logrecord"
	"sluice/protocol/record"
	"sluice/replication/partition"
	"sluice/storage/partlog"
	"sluice/storage/vfs"
)

// During a verification, another broker led with a shorter log and ended the transaction. The stale
// verification must not reopen it, because no marker would ever end it.
func TestAppend_VerifiedBeforeAnotherLed(t *testing.T) {
	w := newWorld(t, vfs.NewMem())
	w.apply(&logrecord.TopicRecord{Name: "t", TopicID: topicID(1)}, partitionRecord(topicID(1), 0, int32(self), 2))
	r := w.get("t", 0)
	leads := func(id int32) {
		change := logrecord.NewPartitionChangeRecord()
		change.TopicID, change.PartitionID, change.Leader = topicID(1), 0, id
		w.apply(change)
	}
	if _, err := r.Append(batch(t, "a", "b", "c"), partition.AppendQuery{LeaderEpoch: record.NoLeaderEpoch}, partlog.Client, w.nowMs); err != nil {
		t.Fatal(err)
	}
	open, asOf, in, err := r.OpenTransaction(7, 0, 0)
	if open || err != nil {
		t.Fatal(open, err)
	}

	leads(2)
	if _, err := r.Truncate(1, 0); err != nil {
		t.Fatal(err)
	}
	marker, err := record.EndTxnBatch(7, 0, record.EndTxnMarker{}, w.nowMs)
	if err != nil {
		t.Fatal(err)
	}
	marker.SetLeaderEpoch(1)
	if _, err := r.AppendFetched(partition.Fetched{LeaderEpoch: 1, Batches: marker, HighWatermark: 1}, w.nowMs); err != nil {
		t.Fatal(err)
	}
	leads(int32(self))

	b, err := record.NewBuilder(record.BuilderOptions{ProducerID: 7, Transactional: true}).Add(record.Record{TimestampMs: w.nowMs, Value: []byte("v")}).Build()
	if err != nil {
		t.Fatal(err)
	}
	q := partition.AppendQuery{LeaderEpoch: record.NoLeaderEpoch, Verification: record.Verification{Required: true, AsOf: asOf, LeaderEpoch: in}}
	var notLeader *partition.NotLeader
	if _, err := r.Append(b, q, partlog.Client, w.nowMs); !errors.As(err, &notLeader) {
		t.Errorf("%v, want the client to try again", err)
	}
}
