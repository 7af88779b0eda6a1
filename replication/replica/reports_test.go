package replica

import (
	"errors"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"

	"sluice/protocol/logrecord"
	"sluice/protocol/record"
	"sluice/replication/partition"
	"sluice/storage/checkpoint"
	"sluice/storage/partlog"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// A leader epoch without records is in no batch that a move copies. A follower may still name it in
// its fetches (KAFKA-20961).
func TestMove_KeepsALeaderEpochWithoutRecords(t *testing.T) {
	m := newMoveWorld(t, vfs.NewMem(), withoutAssignments)
	m.write(3)
	for range 2 {
		change := logrecord.NewPartitionChangeRecord()
		change.TopicID, change.PartitionID, change.Leader = m.r().topicID, 0, int32(self)
		m.apply(change)
	}
	m.move(m.other())
	end := m.r().LogEndOffset()
	for _, epoch := range []record.LeaderEpoch{0, 2} {
		result, slice, err := m.r().Read(partition.ReadQuery{Offset: end, MaxBytes: 100, LeaderEpoch: 2, LastFetchedEpoch: epoch})
		slice.Close()
		if err != nil || result.Diverging != nil {
			t.Errorf("a fetch after epoch %d: diverging %v, %v", epoch, result.Diverging, err)
		}
	}
}

// followerWith returns a follower whose log has n flushed batches and nothing committed.
func followerWith(w *world, n int64) *Replica {
	w.t.Helper()
	w.apply(&logrecord.TopicRecord{Name: "t", TopicID: topicID(1)}, partitionRecord(topicID(1), 0, 2, int32(self)))
	r := w.get("t", 0)
	for offset := range n {
		b := batch(w.t, "a")
		b.SetBaseOffset(offset)
		b.SetLeaderEpoch(0)
		if _, err := r.AppendFetched(partition.Fetched{FetchOffset: offset, Batches: b}, w.nowMs); err != nil {
			w.t.Fatal(err)
		}
	}
	if err := r.log().Flush(); err != nil {
		w.t.Fatal(err)
	}
	return r
}

// A checkpoint that was collected before a truncation must not be the last one written, or recovery
// would trust unflushed records (KAFKA-21367).
func TestCheckpoint_RacesWithATruncation(t *testing.T) {
	const name = "/d1/recovery-point-offset-checkpoint"
	fs := errorfs.Wrap(vfs.NewMem(), nil)
	w := newWorld(t, fs)
	r := followerWith(w, 6)
	var truncation sync.WaitGroup
	var once sync.Once
	fs.SetInject(func(_ errorfs.Op, path string, _ int) error {
		if !strings.HasPrefix(path, name) {
			return nil
		}
		once.Do(func() { // the checkpoint has collected the offset 6
			truncation.Go(func() {
				if _, err := r.Truncate(0, 2); err != nil {
					t.Error(err)
				}
			})
			for r.log().RecoveryPoint() > 2 {
				runtime.Gosched()
			}
		})
		return nil
	})
	w.set.checkpointer.writeAll(recoveryPoints)
	truncation.Wait()
	content, err := checkpoint.ReadFile(fs, name, checkpoint.MaxBytes)
	if err != nil || !strings.HasSuffix(string(content), "t 0 2\n") {
		t.Errorf("the checkpoint is %q, %v", content, err)
	}
}

// Otherwise the controller would keep a leader that has no log (KAFKA-13468).
func TestApply_FailureToOpenANewLogTakesTheDirectoryOffline(t *testing.T) {
	fs := errorfs.Wrap(vfs.NewMem(), nil)
	w := newWorld(t, fs)
	fs.SetInject(errorfs.FailWhen(func(_ errorfs.Op, path string) bool { return strings.HasPrefix(path, "/d1/t-0/") }, syscall.EIO))
	w.apply(topicRecords("t", topicID(1), 1)...)
	if len(w.failed) != 1 {
		t.Errorf("failed directories: %v", w.failed)
	}
}

// unreachableStore is a Remote that cannot download the state of a remote segment.
type unreachableStore struct{ Remote }

func (unreachableStore) Head(Tiered, partition.TieredOffsets) (partlog.Head, error) {
	return partlog.Head{}, &partition.RemoteFailure{Err: errors.New("no response")}
}

// KAFKA-17249.
func TestStartAfterTiered_KeepsTheLogUntilItHasTheRemoteState(t *testing.T) {
	w := newWorld(t, vfs.NewMem())
	r := followerWith(w, 3)
	AttachRemote(w.set, unreachableStore{})
	_, err := r.StartAfterTiered(0, partition.TieredOffsets{LocalLogStartOffset: 50, LastOffset: 49})
	wantErr[*partition.RemoteFailure](t, err)
	if start, end := r.LogStartOffset(), r.LogEndOffset(); start != 0 || end != 3 {
		t.Errorf("the log has the offsets from %d to %d", start, end)
	}
}

// The config's validation accepts numbers of any length (KAFKA-12986).
func TestParseThrottled_SkipsWhatNamesNoReplica(t *testing.T) {
	throttled := ParseThrottled([]string{"0:4294967297", "", "1:2"})
	if throttled.Has(0, 1) || !throttled.Has(1, 2) {
		t.Errorf("%+v", throttled)
	}
}
