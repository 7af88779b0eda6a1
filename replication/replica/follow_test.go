package replica

import (
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"

	"sluice/protocol/logrecord"
	"sluice/protocol/record"
	"sluice/replication/partition"
	"sluice/storage/partlog"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// A follower without consumers still prunes its completed transactions.
func TestFollower_ForgetsEndedTransactions(t *testing.T) {
	w := newWorld(t, vfs.NewMem())
	w.apply(&logrecord.TopicRecord{Name: "t", TopicID: topicID(1)}, partitionRecord(topicID(1), 0, 2, int32(self)))
	r := w.get("t", 0)
	const transactions = 1000
	for i := range int64(transactions) {
		o := record.BuilderOptions{ProducerID: 7, BaseSequence: int32(i), BaseOffset: 2 * i, Transactional: true}
		data, err := record.NewBuilder(o).Add(record.Record{TimestampMs: w.nowMs, Value: []byte("v")}).Build()
		if err != nil {
			t.Fatal(err)
		}
		marker, err := record.EndTxnBatch(7, 0, record.EndTxnMarker{Commit: true}, w.nowMs)
		if err != nil {
			t.Fatal(err)
		}
		marker.SetBaseOffset(2*i + 1)
		for _, b := range []record.Batch{data, marker} {
			b.SetLeaderEpoch(0)
		}
		if _, err := r.AppendFetched(partition.Fetched{FetchOffset: 2 * i, Batches: slices.Concat(data, marker), HighWatermark: 2*i + 2}, w.nowMs); err != nil {
			t.Fatal(err)
		}
	}
	// The list is private to the log, so inspect it by reflection.
	if n := reflect.ValueOf(r.log()).Elem().FieldByName("producers").FieldByName("txns").FieldByName("ended").Len(); n > transactions/5 {
		t.Errorf("%d of %d ended transactions are remembered", n, transactions)
	}
}

// The leader's log starts inside a batch, at the offset where the truncated follower's ends. The
// follower drops its earlier records, which the leader has deleted, and appends the whole batch.
func TestFollower_LeaderStartsInsideABatch(t *testing.T) {
	w := newWorld(t, vfs.NewMem())
	w.apply(&logrecord.TopicRecord{Name: "t", TopicID: topicID(1)}, partitionRecord(topicID(1), 0, 2, int32(self)))
	r := w.get("t", 0)
	fetched := func(offset, logStartOffset int64, b record.Batch) (partition.Position, error) {
		b.SetLeaderEpoch(0)
		return r.AppendFetched(partition.Fetched{FetchOffset: offset, Batches: b, HighWatermark: logStartOffset, LogStartOffset: logStartOffset}, w.nowMs)
	}
	if _, err := fetched(0, 0, batch(t, "of", "another", "leader")); err != nil {
		t.Fatal(err)
	}
	if _, err := r.Truncate(0, 2); err != nil {
		t.Fatal(err)
	}
	if p, err := fetched(2, 1, batch(t, "a", "b", "c")); err == nil {
		t.Errorf("a batch was taken that begins before records which the leader has: %+v", p)
	}
	if p, err := fetched(2, 2, batch(t, "a", "b", "c")); err != nil || p.LogStartOffset != 2 || p.LogEndOffset != 3 {
		t.Errorf("%+v %v", p, err)
	}
}

// After a partly failed truncation, the high watermark stays within the log, and no checkpoint
// counts later appends as flushed.
func TestFollower_TruncationFails(t *testing.T) {
	for name, test := range map[string]struct {
		fails    string // the file whose write fails
		truncate func(*Replica) (partition.Position, error)
		end      int64 // of the reopened log
	}{
		"to an offset": {"", func(r *Replica) (partition.Position, error) { return r.Truncate(0, 1) }, 3},
		"fully":        {"", func(r *Replica) (partition.Position, error) { return r.StartAt(0, 50) }, 50},
		"nearly":       {"leader-epoch-checkpoint", func(r *Replica) (partition.Position, error) { return r.StartAt(0, 1) }, 1},
	} {
		t.Run(name, func(t *testing.T) {
			fs := errorfs.Wrap(vfs.NewMem(), nil)
			w := newWorld(t, fs)
			w.apply(&logrecord.TopicRecord{Name: "t", TopicID: topicID(1)}, partitionRecord(topicID(1), 0, 2, int32(self)))
			r := w.get("t", 0)
			fetched := func(offset int64, values ...string) error {
				b := batch(t, values...)
				b.SetBaseOffset(offset)
				b.SetLeaderEpoch(0)
				_, err := r.AppendFetched(partition.Fetched{FetchOffset: offset, Batches: b, HighWatermark: offset + int64(len(values))}, w.nowMs)
				return err
			}
			if err := fetched(0, "a", "b", "c"); err != nil {
				t.Fatal(err)
			}
			if err := r.flushTo(3); err != nil || !w.set.checkpointer.writeAll(recoveryPoints) {
				t.Fatal(err)
			}
			fs.SetInject(errorfs.FailWhen(func(op errorfs.Op, path string) bool {
				return op.Mutates() && op != errorfs.OpSync && op != errorfs.OpSyncDir && strings.Contains(path, test.fails)
			}, syscall.ENOSPC))
			if _, err := test.truncate(r); err == nil {
				t.Error("truncated on a full disk")
			}
			if p := r.Position(); p.LogStartOffset > p.HighWatermark || p.HighWatermark > p.LogEndOffset {
				t.Errorf("the high watermark is outside of the log: %+v", p)
			}
			fs.SetInject(nil)
			w.nowMs += 2 * reopenIntervalMs
			if err := fetched(r.LogEndOffset(), "d"); err != nil { // the follower must reread its log end offset
				wantErr[*partition.Diverged](t, err)
			}
			at := r.directory().written[recoveryPoints][r.partition()]
			if end := r.LogEndOffset(); at > test.end || end < test.end || end > test.end+1 {
				t.Errorf("the log ends at %d, and up to %d it counts as flushed", end, at)
			}
		})
	}
}

// A replica that copies a log again meets the batches from before segment.bytes was lowered.
func TestBatchAboveSegmentBytes(t *testing.T) {
	w := newRemovalWorld(t, vfs.NewMem(), 2)
	w.configs["t"].Mirrored = true
	value := strings.Repeat("v", 2*w.configs["t"].Log.SegmentBytes)
	for offset := range int64(3) {
		b := batch(t, value)
		b.SetBaseOffset(offset)
		b.SetLeaderEpoch(0)
		_, err := w.r().AppendFetched(partition.Fetched{FetchOffset: offset, Batches: b, HighWatermark: 3}, w.nowMs)
		w.must(err)
	}
	w.restart()
	w.configs["t"].Mirrored = true
	w.set.Reconfigure()
	w.elect(int32(self), int32(self))
	if values := w.scan(w.r()); len(values) != 3 || w.r().log().Segments() != 3 {
		t.Errorf("%d records in %d segments", len(values), w.r().log().Segments())
	}
	b := batch(t, value)
	b.SetBaseOffset(3)
	wantErr[*partlog.TooLarge](t, w.r().AppendCopied(b, 1, w.nowMs)) // a leader still refuses one
}
