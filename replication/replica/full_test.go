package replica

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"sluice/protocol/logrecord"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
	"sluice/replication/partition"
	"sluice/storage/segment"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// A replica on a full disk leaves the ISR unless it is the last member, and rejoins once there is space.
func TestFullDisk_ReplicaLeavesTheISR(t *testing.T) {
	fs := errorfs.Wrap(vfs.NewMem(), nil)
	w := newWorld(t, fs)
	if err := w.set.Close(); err != nil {
		t.Fatal(err)
	}
	w.assign = true
	w.replay(&logrecord.FeatureLevelRecord{Name: metadata.FeatureMetadataVersion, FeatureLevel: metadata.LatestMetadataVersion})
	w.start()
	here := w.set.dirs[0].dir.ID()
	in := func(own uuid.UUID) []uuid.UUID {
		return []uuid.UUID{own, metadata.DirectoryUnassigned, metadata.DirectoryUnassigned}
	}
	p := partitionRecord(topicID(1), 0, 1, 2, 3)
	p.Directories = in(here)
	w.apply(&logrecord.TopicRecord{Name: "t", TopicID: topicID(1)}, p)
	change := func(leader int32, isr []int32, own uuid.UUID) {
		t.Helper()
		c := logrecord.NewPartitionChangeRecord()
		c.TopicID, c.PartitionID, c.Leader, c.ISR, c.Directories = topicID(1), 0, leader, isr, in(own)
		w.apply(c)
	}
	expect := func(what string, want ...uuid.UUID) {
		t.Helper()
		var told []uuid.UUID
		if request := w.set.NextAssignment(); request != nil {
			for _, d := range request.Directories {
				told = append(told, d.ID)
			}
		}
		if len(told) != len(want) || len(want) > 0 && told[0] != want[0] {
			t.Errorf("%s: the controller is told of %v, want %v", what, told, want)
		}
	}
	r := w.get("t", 0)
	expect("with room")

	fs.SetInject(errorfs.FailWhen(func(op errorfs.Op, path string) bool { return op == errorfs.OpWrite && strings.HasSuffix(path, ".log") }, syscall.ENOSPC))
	_, err := r.Append(batch(t, "lost"), anyone, record.Client, w.nowMs)
	wantErr[*partition.StorageFull](t, err)
	expect("the leader's disk is full", metadata.DirectoryLost)
	change(2, []int32{2, 3}, metadata.DirectoryLost)
	expect("another leads")
	w.nowMs += 2 * reopenIntervalMs
	if err := r.Ready(w.nowMs); err == nil { // reopening needs no write, so the next append fails
		_, err = r.AppendFetched(partition.Fetched{LeaderEpoch: 1, Batches: batch(t, "x")}, w.nowMs)
		wantErr[*partition.StorageFull](t, err)
	}
	expect("and still does")

	change(logrecord.NoLeaderChange, []int32{1}, metadata.DirectoryLost)
	expect("the last one in sync", here)
	change(logrecord.NoLeaderChange, []int32{2, 3}, metadata.DirectoryLost)

	fs.SetInject(nil)
	w.nowMs += 2 * reopenIntervalMs
	if err := r.Ready(w.nowMs); err != nil {
		t.Fatalf("with room again: %v", err)
	}
	expect("with room again", here)
}

// A leader whose log cannot be created hands over, unless it is the only replica. Such a follower
// leaves the ISR a little later.
func TestFullDisk_LeaderWithoutLogHandsOver(t *testing.T) {
	fs := errorfs.Wrap(vfs.NewMem(), nil)
	w := newWorld(t, fs)
	if err := w.set.Close(); err != nil {
		t.Fatal(err)
	}
	w.assign = true
	w.replay(&logrecord.FeatureLevelRecord{Name: metadata.FeatureMetadataVersion, FeatureLevel: metadata.LatestMetadataVersion})
	w.start()
	expect := func(what, want string) {
		t.Helper()
		told := ""
		if request := w.set.NextAssignment(); request != nil {
			for _, d := range request.Directories {
				for _, topic := range d.Topics {
					told += fmt.Sprint(uuid.UUID(d.ID), " ", uuid.UUID(topic.TopicID) == topicID(1), len(topic.Partitions), "\n")
				}
			}
		}
		if told != want {
			t.Errorf("%s: the controller is told %q, want %q", what, told, want)
		}
	}
	here := w.set.dirs[0].dir.ID()
	alone := partitionRecord(topicID(2), 0, 1)
	alone.Directories = []uuid.UUID{here}
	follows := partitionRecord(topicID(3), 0, 2, 1)
	fs.SetInject(errorfs.FailWhen(func(_ errorfs.Op, path string) bool {
		return strings.HasPrefix(path, "/d1/") && strings.HasSuffix(path, "-0")
	}, syscall.ENOSPC))
	w.apply(&logrecord.TopicRecord{Name: "t", TopicID: topicID(1)}, partitionRecord(topicID(1), 0, 1, 2), &logrecord.TopicRecord{Name: "alone", TopicID: topicID(2)}, alone,
		&logrecord.TopicRecord{Name: "follows", TopicID: topicID(3)}, follows)
	_, err := w.set.Get("t", 0)
	wantErr[*partition.StorageFull](t, err)
	expect("no room", fmt.Sprint(metadata.DirectoryLost, " true 1\n"))
	c := logrecord.NewPartitionChangeRecord()
	c.TopicID, c.PartitionID, c.Leader, c.ISR, c.Directories = topicID(1), 0, 2, []int32{2}, []uuid.UUID{metadata.DirectoryLost, metadata.DirectoryUnassigned}
	w.apply(c)
	expect("another leads", "")
	fs.SetInject(nil)
	w.set.janitor.reclaimSpace()
	w.get("t", 0)
	w.get("alone", 0)
	expect("with room", fmt.Sprint(here, " false 1\n", here, " true 1\n"))
}

// A follower's log is created once there is space, even if another directory is offline.
func TestFullDisk_WithAnOfflineDirectory(t *testing.T) {
	fs := errorfs.Wrap(vfs.NewMem(), nil)
	w := newWorld(t, fs, "/d1", "/d2")
	w.set.fail(w.set.dirs[0], syscall.EIO)
	fs.SetInject(errorfs.FailWhen(func(_ errorfs.Op, path string) bool { return strings.HasPrefix(path, "/d2/t-0") }, syscall.ENOSPC))
	w.apply(&logrecord.TopicRecord{Name: "t", TopicID: topicID(1)}, partitionRecord(topicID(1), 0, 1, 2))
	_, err := w.set.Get("t", 0)
	wantErr[*partition.StorageFull](t, err)
	c := logrecord.NewPartitionChangeRecord()
	c.TopicID, c.PartitionID, c.Leader, c.ISR, c.Directories = topicID(1), 0, 2, []int32{2}, []uuid.UUID{metadata.DirectoryLost, metadata.DirectoryUnassigned}
	w.apply(c)
	fs.SetInject(nil)
	w.set.janitor.reclaimSpace()
	w.get("t", 0)
}

// On a full disk or without file descriptors, writes fail and reads continue. Writes resume afterwards.
func TestFullDisk(t *testing.T) {
	for _, full := range []error{syscall.ENOSPC, &errorfs.Short{Err: syscall.ENOSPC}, syscall.EMFILE} {
		fs := errorfs.Wrap(vfs.NewMem(), nil)
		w := newWorld(t, fs)
		core, logged := observer.New(zap.ErrorLevel)
		w.set.options.Log = zap.New(core)
		w.apply(topicRecords("t", topicID(1), 1)...)
		r := w.get("t", 0)
		w.append(r, "a", "b")
		fs.SetInject(errorfs.FailWhen(func(op errorfs.Op, path string) bool { return op == errorfs.OpWrite && strings.HasSuffix(path, ".log") }, full))
		for range 3 {
			_, err := r.Append(batch(t, "lost"), anyone, record.Client, w.nowMs)
			wantErr[*partition.StorageFull](t, err)
			wantErr[*partition.StorageFull](t, r.Writable(anyone, w.nowMs))
			w.nowMs += 2 * reopenIntervalMs
			if got := w.read(r, 0); !slices.Equal(got, []string{"a", "b"}) {
				t.Errorf("read %v while the disk is full", got)
			}
		}
		if got := logged.FilterMessageSnippet("is full").Len(); got != 1 {
			t.Errorf("the log says %d times in a few seconds that the disk is full, want once", got)
		}
		fs.SetInject(nil)
		w.nowMs += 2 * reopenIntervalMs
		if err := r.Writable(anyone, w.nowMs); err != nil {
			t.Errorf("with space again: %v", err)
		}
		if got := w.append(r, "c"); got.BaseOffset != 2 || got.HighWatermark != 3 {
			t.Errorf("with space again: %+v", got)
		}
		if got := w.read(r, 0); !slices.Equal(got, []string{"a", "b", "c"}) {
			t.Errorf("read %v", got)
		}
		if w.failed != nil {
			t.Errorf("a directory went offline: %v", w.failed)
		}
		w.restart()
		if got := w.read(w.get("t", 0), 0); !slices.Equal(got, []string{"a", "b", "c"}) {
			t.Errorf("after a restart: %v", got)
		}
	}
}

// A stop soon after a full disk is not an error. The next start repairs the torn tail.
func TestFullDisk_AtTheEnd(t *testing.T) {
	fs := errorfs.Wrap(vfs.NewMem(), nil)
	w := newWorld(t, fs)
	w.apply(topicRecords("t", topicID(1), 1)...)
	r := w.get("t", 0)
	w.append(r, "a", "b")
	fs.SetInject(errorfs.FailWhen(func(op errorfs.Op, path string) bool { return op == errorfs.OpWrite && strings.HasSuffix(path, ".log") }, &errorfs.Short{Err: syscall.ENOSPC}))
	_, err := r.Append(batch(t, "lost"), anyone, record.Client, w.nowMs)
	wantErr[*partition.StorageFull](t, err)
	fs.SetInject(nil)
	w.restart() // fails the test when Close does
	if w.set.dirs[0].dir.CleanShutdown() {
		t.Error("the next start takes the stop for a clean one")
	}
	if got := w.read(w.get("t", 0), 0); !slices.Equal(got, []string{"a", "b"}) {
		t.Errorf("read %v", got)
	}
}

// sizedFS reports a given amount of free space.
type sizedFS struct {
	vfs.FS
	free int64
}

func (s *sizedFS) Usage(string) (total, free int64, err error) { return 1 << 30, s.free, nil }

// A topic created on a full disk becomes writable once there is space.
func TestFullDisk_CreatesLater(t *testing.T) {
	fs := &sizedFS{FS: vfs.NewMem(), free: 1 << 29}
	w := newWorld(t, fs)
	w.apply(topicRecords("old", topicID(1), 1)...)
	fs.free = 1000
	w.apply(topicRecords("new", topicID(2), 2)...)
	_, err := w.set.Get("new", 1)
	wantErr[*partition.StorageFull](t, err)
	w.set.janitor.reclaimSpace()
	_, err = w.set.Get("new", 1)
	wantErr[*partition.StorageFull](t, err)
	w.append(w.get("old", 0), "a")
	fs.free = 1 << 29
	w.set.janitor.reclaimSpace()
	if got := w.append(w.get("new", 1), "b"); got.HighWatermark != 1 {
		t.Errorf("%+v", got)
	}
	w.set.janitor.reclaimSpace()
	if got := fmt.Sprint(w.openedLater); got != "[new[0 1]]" {
		t.Errorf("told of %s", got)
	}
	if w.failed != nil {
		t.Errorf("a directory went offline: %v", w.failed)
	}
}

// Operations that need another descriptor fail until one is free. The directory stays online.
func TestTooManyOpenFiles(t *testing.T) {
	fs := errorfs.Wrap(vfs.NewMem(), nil)
	w := newWorld(t, fs)
	config := w.config("t")
	config.Log.SegmentBytes = 100
	w.configs["t"] = config
	w.apply(topicRecords("t", topicID(1), 1)...)
	r := w.get("t", 0)
	w.append(r, "a")
	fs.SetInject(errorfs.FailWhen(func(op errorfs.Op, _ string) bool {
		return op == errorfs.OpOpen || op == errorfs.OpCreate || op == errorfs.OpSyncDir || op == errorfs.OpReadDir || op == errorfs.OpRemoveAll
	}, syscall.EMFILE))
	_, err := r.Append(batch(t, "lost"), anyone, record.Client, w.nowMs) // needs a new segment
	wantErr[*partition.StorageFull](t, err)
	w.apply(topicRecords("new", topicID(2), 1)...)
	_, err = w.set.Get("new", 0)
	wantErr[*partition.StorageFull](t, err)
	for name := range checkpointed {
		w.set.checkpointer.writeAll(name)
	}
	w.nowMs += 2 * reopenIntervalMs
	w.set.janitor.reclaimSpace()
	fs.SetInject(nil)
	w.set.janitor.reclaimSpace()
	w.append(r, "b")
	w.append(w.get("new", 0), "c")
	if got := w.read(r, 0); !slices.Equal(got, []string{"a"}) || w.failed != nil { // up to the end of the segment
		t.Errorf("read %v; failed: %v", got, w.failed)
	}
	w.restart()
	if got := w.read(w.get("t", 0), 1); !slices.Equal(got, []string{"b"}) {
		t.Errorf("after a restart: %v", got)
	}
}

// A batch is appended once, even if the disk fills between it and a later write.
func TestFullDisk_AppendsOnce(t *testing.T) {
	fs := errorfs.Wrap(vfs.NewMem(), nil)
	w := newWorld(t, fs)
	config := w.config("t")
	config.Log.IndexIntervalBytes = 1
	w.configs["t"] = config
	w.apply(topicRecords("t", topicID(1), 1)...)
	r := w.get("t", 0)
	failed := false
	fs.SetInject(func(_ errorfs.Op, path string, _ int) error {
		if failed || !strings.HasSuffix(path, segment.OffsetSuffix) {
			return nil
		}
		failed = true
		return syscall.ENOSPC
	})
	var want []string
	for !failed {
		want = append(want, fmt.Sprint(len(want)))
		if result, err := r.Append(batch(t, want[len(want)-1]), anyone, record.Client, w.nowMs); err != nil || result.BaseOffset != int64(len(want)-1) {
			t.Errorf("%+v, %v", result, err)
		}
	}
	if got := w.read(r, 0); !slices.Equal(got, want) {
		t.Errorf("read %v, want %v", got, want)
	}
}

// A failed sync takes the directory offline even on ENOSPC, which a network file system may report
// only then. The kernel may have dropped the data, and the next sync would succeed without it.
func TestFailedSync_TakesTheDirectoryOffline(t *testing.T) {
	fs := errorfs.Wrap(vfs.NewMem(), nil)
	w := newWorld(t, fs)
	w.apply(topicRecords("t", topicID(1), 1)...)
	r := w.get("t", 0)
	fs.SetInject(errorfs.FailWhen(func(op errorfs.Op, path string) bool {
		return op == errorfs.OpSync
	}, syscall.ENOSPC))
	_, err := r.Committed(w.append(r, "a"))
	wantErr[*partition.StorageOffline](t, err)
	fs.SetInject(nil)
	w.nowMs += 2 * reopenIntervalMs
	_, err = r.Append(batch(t, "a"), anyone, record.Client, w.nowMs)
	wantErr[*partition.StorageOffline](t, err)
}

// A batch that failed with a full disk may be in the log anyway. The next batch is not mistaken for it.
func TestFullDisk_KeepsUnacknowledgedBatch(t *testing.T) {
	fs := errorfs.Wrap(vfs.NewMem(), nil)
	w := newWorld(t, fs)
	config := w.config("t")
	config.Log.IndexIntervalBytes = 1
	w.configs["t"] = config
	w.apply(topicRecords("t", topicID(1), 1)...)
	r := w.get("t", 0)
	fs.SetInject(errorfs.FailWhen(func(_ errorfs.Op, path string) bool { return strings.HasSuffix(path, segment.OffsetSuffix) }, syscall.ENOSPC))
	var want []string
	for err := error(nil); err == nil; {
		want = append(want, fmt.Sprint(len(want)))
		_, err = r.Append(batch(t, want[len(want)-1]), anyone, record.Client, w.nowMs)
	}
	fs.SetInject(nil)
	w.nowMs += 2 * reopenIntervalMs
	want = append(want, "next")
	if got := w.append(r, "next"); got.BaseOffset != int64(len(want)-1) {
		t.Errorf("%+v", got)
	}
	if got := w.read(r, 0); !slices.Equal(got, want) {
		t.Errorf("read %v, want %v", got, want)
	}
}

// A reopened log keeps the start of the leader epoch even if it has no records yet. Otherwise a
// follower with records of the previous epoch would not learn where it diverges.
func TestFullDisk_KeepsTheEpoch(t *testing.T) {
	fs := errorfs.Wrap(vfs.NewMem(), nil)
	w := newWorld(t, fs)
	w.apply(topicRecords("t", topicID(1), 1)...)
	r := w.get("t", 0)
	w.append(r, "a")
	again := logrecord.NewPartitionChangeRecord()
	again.TopicID, again.PartitionID, again.Leader = topicID(1), 0, int32(self)
	w.apply(again, again)
	fs.SetInject(errorfs.FailWhen(func(op errorfs.Op, path string) bool { return op == errorfs.OpWrite && strings.HasSuffix(path, ".log") }, syscall.ENOSPC))
	_, err := r.Append(batch(t, "lost"), anyone, record.Client, w.nowMs)
	wantErr[*partition.StorageFull](t, err)
	fs.SetInject(nil)
	w.nowMs += 2 * reopenIntervalMs
	if err := r.Ready(w.nowMs); err != nil {
		t.Fatal(err)
	}
	for epoch, want := range map[record.LeaderEpoch]partition.EpochEnd{1: {LeaderEpoch: 0, EndOffset: 1}, 2: {LeaderEpoch: 2, EndOffset: 1}} {
		if got, err := r.EndOffsetForEpoch(2, epoch); got != want || err != nil {
			t.Errorf("epoch %d ends at %+v (%v), want %+v", epoch, got, err, want)
		}
	}
}

// A follower's next fetch acknowledges all earlier records as synced. That
// must hold for a batch written just before the disk filled.
func TestFullDisk_FlushesOnReopen(t *testing.T) {
	fs := errorfs.Wrap(vfs.NewMem(), nil)
	w := newWorld(t, fs)
	config := w.config("t")
	config.Log.IndexIntervalBytes = 1
	w.configs["t"] = config
	w.apply(&logrecord.TopicRecord{Name: "t", TopicID: topicID(1)}, partitionRecord(topicID(1), 0, 2, 1))
	r := w.get("t", 0)
	fs.SetInject(errorfs.FailWhen(func(_ errorfs.Op, path string) bool { return strings.HasSuffix(path, segment.OffsetSuffix) }, syscall.ENOSPC))
	var err error
	for n := int64(0); err == nil; n++ {
		b := batch(t, "a")
		b.SetBaseOffset(n)
		_, err = r.AppendFetched(partition.Fetched{FetchOffset: n, Batches: b}, w.nowMs)
	}
	wantErr[*partition.StorageFull](t, err)
	fs.SetInject(nil)
	w.nowMs += 2 * reopenIntervalMs
	if err, flushed := r.Ready(w.nowMs), r.log().Synced(); err != nil || flushed == 0 || flushed < r.LogEndOffset() {
		t.Errorf("ready: %v; flushed up to %d, asks for %d", err, flushed, r.LogEndOffset())
	}
}
