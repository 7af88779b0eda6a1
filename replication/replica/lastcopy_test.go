package replica

import (
	"testing"

	"sluice/protocol/logrecord"
	"sluice/replication/internal/withhold"
	"sluice/replication/metadata"
	"sluice/storage/logdir"
	"sluice/storage/vfs"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// The leader that was to send the records again may be gone for good.
func TestTruncated_OutlivesItsRetentionUntilTheReplicaIsRestored(t *testing.T) {
	w, r := formerLeader(t, vfs.NewMem())
	s := &suspect{}
	s.loss.Store(&loss{Doubt: withhold.Short, Reason: "a test"})
	r.suspect.Store(s)
	_, err := r.Truncate(1, 5)
	must(t, err)
	w.nowMs += 2 * truncatedRetentionMs
	w.set.janitor.expireTruncated()
	if kept := storedOffsets(t, w.fs, "-stray"); len(kept) != 15 {
		t.Errorf("kept %v", kept)
	}
	r.suspect.Store(nil)
	w.set.janitor.expireTruncated()
	if kept := storedOffsets(t, w.fs, "-stray"); len(kept) != 0 {
		t.Errorf("kept %v after the replica was restored", kept)
	}
}

// The source of a move is lost, so the future log has the only copy of what it had received.
func TestFutureLog_IsKeptWithoutItsSource(t *testing.T) {
	for name, restart := range map[string]func(*moveWorld){
		"the log is created again": func(m *moveWorld) { m.start() },
		"the metadata lacks the topic": func(m *moveWorld) {
			m.replay(&logrecord.RemoveTopicRecord{TopicID: topicID(1)})
			m.start()
		},
		"the history is discarded": func(m *moveWorld) {
			dirs, err := logdir.OpenAll(m.fs, m.dirs, logdir.Options{NodeID: int32(self)})
			must(m.t, err)
			must(m.t, MarkForeign(m.fs, dirs))
			must(m.t, dirs.Close())
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMoveWorld(t, vfs.NewMem(), withoutAssignments)
			m.write(12)
			from, to := m.r().directory().Path(), m.other()
			m.move(to)
			m.step()
			must(t, m.set.Close())
			must(t, m.fs.RemoveAll(from+"/t-0"))
			restart(m)
			if kept := storedIn(t, m.fs, to, "-stray"); len(kept) == 0 {
				t.Errorf("%s holds %v", to, m.dirNames(to))
			}
		})
	}
}

// A recovered quorum lacks topics that were never deleted.
func TestApply_KeepsWhatASnapshotLacks(t *testing.T) {
	w, _ := formerLeader(t, vfs.NewMem())
	before := w.machine.Image()
	w.machine = metadata.NewMachine(metadata.Settings{ClusterID: "cluster", NodeID: self})
	w.set.Apply(w.machine.PublishOver(before, self))
	if kept := storedOffsets(t, w.fs, "-stray"); len(kept) != 20 {
		t.Errorf("kept %v", kept)
	}
	w.apply(topicRecords("later", topicID(2), 1)...)
	w.append(w.get("later", 0), "x")
	w.apply(&logrecord.RemoveTopicRecord{TopicID: topicID(2)})
	if deleted := storedOffsets(t, w.fs, "-delete"); len(deleted) != 1 {
		t.Errorf("a later deletion has deleted %v", deleted)
	}
}

func TestPeekCopies(t *testing.T) {
	w, r := formerLeader(t, vfs.NewMem())
	index := "/d1/t-0/00000000000000000000.index"
	var stamps []Copy // of each prefix of the log, longest first
	for end := int64(20); end >= 0; end-- {
		_, err := r.Truncate(1, end)
		must(t, err)
		copies := PeekCopies(w.fs, []string{"/missing", "/d1"})
		if len(copies) != 1 || copies[0].Last.EndOffset != end || copies[0].Last.LeaderEpoch != r.Position().LastEpoch || copies[0].TopicID != topicID(1) {
			t.Fatalf("a log that ends at %d shows %+v", end, copies)
		}
		stamps = append(stamps, copies[0])
	}
	w, _ = formerLeader(t, vfs.NewMem())
	must(t, w.set.Close())
	for _, content := range [][]byte{nil, {0, 0, 0, 1, 0, 0, 0, 7, 0, 0, 0, 2, 0x7f, 0, 0, 0}} {
		if content != nil {
			must(t, replaceFile(w.fs, index, content))
		}
		whole := PeekCopies(w.fs, w.dirs)[0]
		for _, prefix := range stamps[:20] {
			other := prefix.Last
			other.CRC++
			if !whole.Holds(w.fs, prefix.Last) || whole.Holds(w.fs, other) {
				t.Errorf("index %v: the batch before offset %d is not recognized", content, prefix.Last.EndOffset)
			}
		}
	}
}
