package replica

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"sluice/protocol/logrecord"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
	"sluice/replication/partition"
	"sluice/storage/checkpoint"
	"sluice/storage/journal"
	"sluice/storage/logdir"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// dirNames lists a log directory, without the random part of names.
func (w *world) dirNames(dir string) (names []string) {
	w.t.Helper()
	entries, err := w.fs.ReadDir(dir)
	if err != nil {
		w.t.Fatal(err)
	}
	for _, e := range entries {
		if e.IsDir() && !strings.HasPrefix(e.Name(), journal.Folder) {
			name := e.Name()
			if dot := strings.IndexByte(name, '.'); dot >= 0 {
				name = name[:dot] + name[strings.LastIndexByte(name, '-'):]
			}
			names = append(names, name)
		}
	}
	return names
}

func TestApply_CreateDeleteCreateAgain(t *testing.T) {
	w := newWorld(t, vfs.NewMem())
	w.apply(topicRecords("t", topicID(1), 2)...)
	old := w.get("t", 1)
	w.append(old, "old")
	if got, err := w.set.GetByID(topicID(1), 1); got != old || err != nil {
		t.Errorf("by id: %v %v", got, err)
	}
	for _, index := range []int32{2, -1} {
		_, err := w.set.Get("t", index)
		wantErr[*partition.Unknown](t, err)
	}
	before := w.changed.of(old)
	w.apply(&logrecord.RemoveTopicRecord{TopicID: topicID(1)})
	_, err := w.set.Get("t", 1)
	wantErr[*partition.Unknown](t, err)
	_, err = w.set.GetByID(topicID(1), 1)
	wantErr[*partition.Unknown](t, err)
	_, _, err = old.Read(partition.ReadQuery{Offset: 0, MaxBytes: 10, LeaderEpoch: -1, LastFetchedEpoch: -1})
	wantErr[*partition.Unknown](t, err)
	_, err = old.Append(batch(t, "late"), anyone, record.Client, w.nowMs)
	wantErr[*partition.Unknown](t, err)
	if w.changed.of(old) == before {
		t.Error("nobody was told that the replica is gone")
	}
	w.apply(topicRecords("t", topicID(2), 1)...)
	fresh := w.get("t", 0)
	if fresh.Serial() == old.Serial() || fresh.TopicID() != topicID(2) || fresh.LogEndOffset() != 0 {
		t.Errorf("the new topic has serial %d, id %v, end %d", fresh.Serial(), fresh.TopicID(), fresh.LogEndOffset())
	}
	w.append(fresh, "new")
	if got := w.dirNames("/d1"); !slices.Equal(got, []string{"t-0", "t-0-delete", "t-1-delete"}) {
		t.Errorf("directories %v", got)
	}
	w.set.janitor.reclaimSpace()
	if got := w.dirNames("/d1"); !slices.Equal(got, []string{"t-0"}) {
		t.Errorf("directories after removal %v", got)
	}
	w.apply(partitionRecord(topicID(2), 1, 1))
	w.append(w.get("t", 1), "more")
	if w.get("t", 0) != fresh {
		t.Error("adding a partition has replaced the others")
	}
}

func TestApply_PartitionOfOthers(t *testing.T) {
	w := newWorld(t, vfs.NewMem())
	id := topicID(1)
	w.apply(&logrecord.TopicRecord{Name: "t", TopicID: id}, partitionRecord(id, 0, 2, 3), partitionRecord(id, 1, 2, 1))
	_, err := w.set.Get("t", 0)
	if e := wantErr[*partition.NotLeader](t, err); e.LeaderID != 2 {
		t.Errorf("%+v", e)
	}
	_, err = w.get("t", 1).Append(batch(t, "x"), anyone, record.Client, w.nowMs)
	if e := wantErr[*partition.NotLeader](t, err); e.LeaderID != 2 {
		t.Errorf("%+v", e)
	}
	if got := w.dirNames("/d1"); !slices.Equal(got, []string{"t-1"}) {
		t.Errorf("directories %v", got)
	}
	// The replica here is moved to broker 3.
	change := logrecord.NewPartitionChangeRecord()
	change.PartitionID, change.TopicID, change.Replicas, change.ISR = 1, id, []int32{2, 3}, []int32{2, 3}
	change.Directories = []uuid.UUID{metadata.DirectoryUnassigned, metadata.DirectoryUnassigned}
	w.apply(change)
	_, err = w.set.Get("t", 1)
	wantErr[*partition.NotLeader](t, err)
	if got := w.dirNames("/d1"); !slices.Equal(got, []string{"t-1-delete"}) {
		t.Errorf("directories %v", got)
	}
}

func TestRestart_KeepsEverything(t *testing.T) {
	w := newWorld(t, vfs.NewMem())
	id := topicID(1)
	w.apply(topicRecords("alone", id, 1)...)
	w.apply(&logrecord.TopicRecord{Name: "three", TopicID: topicID(2)}, partitionRecord(topicID(2), 0, 1, 2, 3))
	w.append(w.get("alone", 0), "a", "b", "c")
	three := w.get("three", 0)
	w.append(three, "x", "y", "z")
	for broker, offset := range map[partition.BrokerID]int64{2: 2, 3: 3} {
		_, slice, err := three.Read(partition.ReadQuery{Offset: offset, MaxBytes: 1, LeaderEpoch: -1, LastFetchedEpoch: -1, Isolation: partition.ReadLogEnd,
			Follower: &partition.FollowerFetch{Broker: broker, BrokerEpoch: partition.AnyBrokerEpoch, FetchOffset: offset, NowMs: w.nowMs}})
		if err != nil {
			t.Fatal(err)
		}
		slice.Close()
	}
	w.restart()
	if got := w.read(w.get("alone", 0), 0); !slices.Equal(got, []string{"a", "b", "c"}) {
		t.Errorf("alone: %v", got)
	}
	// A restart restores the high watermark, but not the followers' positions.
	if got := w.get("three", 0); got.HighWatermark() != 2 || got.LogEndOffset() != 3 {
		t.Errorf("three: high watermark %d, end %d; want 2 and 3", got.HighWatermark(), got.LogEndOffset())
	}
	if got := w.append(w.get("alone", 0), "d"); got.BaseOffset != 3 {
		t.Errorf("append at %d, want 3", got.BaseOffset)
	}
}

// After a kill, everything in the page cache is recovered, flushed or not.
func TestCrash_OfTheProcess(t *testing.T) {
	mem := vfs.NewMem()
	w := newWorld(t, mem)
	w.apply(topicRecords("t", topicID(1), 1)...)
	w.append(w.get("t", 0), "a")
	w.set.checkpointer.writeAll(recoveryPoints)
	w.set.checkpointer.writeAll(highWatermarks)
	w.append(w.get("t", 0), "b", "c")
	w.fs = mem.CrashClone(vfs.CrashConfig{ProcessOnly: true})
	w.start()
	if got := w.read(w.get("t", 0), 0); !slices.Equal(got, []string{"a", "b", "c"}) {
		t.Errorf("read %v", got)
	}
	if got := w.append(w.get("t", 0), "d"); got.BaseOffset != 3 || got.HighWatermark != 4 {
		t.Errorf("%+v", got)
	}
}

// A recreated topic does not inherit the deleted topic's checkpoint entries.
func TestCrash_AfterTopicRecreation(t *testing.T) {
	for _, written := range []string{"before the topic was deleted", "before and after a restart"} {
		t.Run(written, func(t *testing.T) {
			mem := vfs.NewMem()
			w := newWorld(t, mem)
			w.apply(topicRecords("t", topicID(1), 1)...)
			old := w.get("t", 0)
			for i := range 7 {
				w.append(old, fmt.Sprint(i))
			}
			if _, _, err := old.DeleteRecords(4); err != nil {
				t.Fatal(err)
			}
			if err := old.flushTo(7); err != nil {
				t.Fatal(err)
			}
			w.set.checkpointer.writeAll(recoveryPoints)
			w.set.checkpointer.writeAll(logStartOffsets)
			w.set.checkpointer.writeAll(highWatermarks)
			if written == "before and after a restart" {
				w.restart()
			}
			w.apply(&logrecord.RemoveTopicRecord{TopicID: topicID(1)})
			w.apply(topicRecords("t", topicID(2), 1)...)
			w.append(w.get("t", 0), "a", "b")
			for name, offsets := range map[string]string{"recovery point": checkpoint.RecoveryPointFile, "log start": checkpoint.LogStartOffsetFile, "high watermark": checkpoint.HighWatermarkFile} {
				read, err := checkpoint.ReadOffsets(w.fs, "/d1/"+offsets)
				if at := read[checkpoint.TopicPartition{Topic: "t"}]; at != 0 || err != nil {
					t.Errorf("%s %d of the deleted topic (%v)", name, at, err)
				}
			}
			w.fs = mem.CrashClone(vfs.CrashConfig{ProcessOnly: true})
			w.start()
			r := w.get("t", 0)
			if got := w.read(r, 0); !slices.Equal(got, []string{"a", "b"}) || r.LogStartOffset() != 0 {
				t.Errorf("from %d read %v", r.LogStartOffset(), got)
			}
		})
	}
}

// A start that aborts leaves the directory unchanged. A clean shutdown marker would make the next
// start trust logs that were never recovered.
func TestClose_BeforeTheLogsWereOpened(t *testing.T) {
	mem := vfs.NewMem()
	w := newWorld(t, mem)
	w.apply(topicRecords("t", topicID(1), 1)...)
	w.append(w.get("t", 0), "a", "b")
	giveUp := func(fs *vfs.Mem) (clean bool, highWatermark int64) {
		open := func() *logdir.Dir {
			d, err := logdir.Open(fs, "/d1", logdir.Options{ClusterID: "cluster", NodeID: int32(self)})
			if err != nil {
				t.Fatal(err)
			}
			return d
		}
		options := w.set.options
		options.Dirs = []*logdir.Dir{open()}
		if err := NewSet(options).Close(); err != nil {
			t.Fatal(err)
		}
		after := open()
		defer after.Close()
		return after.CleanShutdown(), after.HighWatermarks()[logdir.TopicPartition{Topic: "t"}]
	}
	if clean, _ := giveUp(mem.CrashClone(vfs.CrashConfig{ProcessOnly: true})); clean {
		t.Error("marked as left cleanly after a crash")
	}
	if err := w.set.Close(); err != nil {
		t.Fatal(err)
	}
	if clean, highWatermark := giveUp(mem.CrashClone(vfs.CrashConfig{})); !clean || highWatermark != 2 {
		t.Errorf("after a clean stop: clean %v, high watermark %d", clean, highWatermark)
	}
}

// After a crash, Progress is called for each log and each unflushed segment.
func TestStart_ReportsProgress(t *testing.T) {
	mem := vfs.NewMem()
	w := newWorld(t, mem, "/d1", "/d2")
	w.apply(topicRecords("t", topicID(1), 5)...)
	for i := range int32(3) {
		w.append(w.get("t", i), "a")
	}
	w.fs = mem.CrashClone(vfs.CrashConfig{ProcessOnly: true})
	w.opening.told = nil
	w.start()
	told := w.opening.told
	if len(told) != 8 {
		t.Fatalf("told %d times: %v", len(told), told)
	}
	most := Opening{}
	for _, o := range told {
		most = Opening{max(most.Opened, o.Opened), max(most.Logs, o.Logs), max(most.SegmentsScanned, o.SegmentsScanned)}
	}
	if want := (Opening{Opened: 5, Logs: 5, SegmentsScanned: 3}); most != want {
		t.Errorf("%+v, want %+v", most, want)
	}
	w.opening.told = nil
	w.apply(topicRecords("later", topicID(2), 2)...)
	if len(w.opening.told) > 0 {
		t.Errorf("a topic that is created later is told of as a start: %v", w.opening.told)
	}
}

// Once the log start offsets are checkpointed, deleted records stay deleted even if the log was not
// flushed.
func TestPowerFailure_DeletedRecordsStayDeleted(t *testing.T) {
	mem := vfs.NewMem()
	w := newWorld(t, mem)
	w.apply(topicRecords("t", topicID(1), 1)...)
	r := w.get("t", 0)
	for i := range 7 {
		w.append(r, fmt.Sprint(i))
	}
	if _, _, err := r.DeleteRecords(4); err != nil {
		t.Fatal(err)
	}
	w.set.SaveLogStartOffsets()
	for seed := range uint64(20) {
		after := &world{t: t, fs: mem.CrashClone(vfs.CrashConfig{Rand: rand.New(rand.NewPCG(seed, 0))}), dirs: w.dirs, machine: w.machine, configs: w.configs, nowMs: w.nowMs}
		after.start()
		if r := after.get("t", 0); r.LogStartOffset() != 4 || r.LogEndOffset() < 4 {
			t.Fatalf("the log is from %d to %d, want it to start at 4", r.LogStartOffset(), r.LogEndOffset())
		}
	}
}

func TestStart_MarksStrays(t *testing.T) {
	mem := vfs.NewMem()
	w := newWorld(t, mem)
	w.apply(topicRecords("kept", topicID(1), 1)...)
	w.apply(topicRecords("lost", topicID(2), 1)...)
	w.append(w.get("kept", 0), "a")
	w.append(w.get("lost", 0), "b")
	if err := w.set.Close(); err != nil {
		t.Fatal(err)
	}
	// While this broker is away, one topic is deleted and created again.
	w.replay(&logrecord.RemoveTopicRecord{TopicID: topicID(2)})
	w.replay(topicRecords("lost", topicID(3), 1)...)
	w.start()
	if got := w.dirNames("/d1"); !slices.Equal(got, []string{"kept-0", "lost-0", "lost-0-stray"}) {
		t.Errorf("directories %v", got)
	}
	if got := w.get("lost", 0); got.LogEndOffset() != 0 || got.TopicID() != topicID(3) {
		t.Errorf("the new topic ends at %d", got.LogEndOffset())
	}
	if got := w.read(w.get("kept", 0), 0); !slices.Equal(got, []string{"a"}) {
		t.Errorf("kept: %v", got)
	}
}

// A topic was recreated while a directory was offline. When that returns, both directories have a
// log of the same name.
func TestStart_MarksOldLogOfRecreatedTopicAsStray(t *testing.T) {
	w := newWorld(t, vfs.NewMem(), "/d1")
	w.apply(topicRecords("t", topicID(1), 1)...)
	w.append(w.get("t", 0), "old")
	if err := w.set.Close(); err != nil {
		t.Fatal(err)
	}
	w.dirs = []string{"/d2"}
	w.replay(&logrecord.RemoveTopicRecord{TopicID: topicID(1)})
	w.replay(topicRecords("t", topicID(2), 1)...)
	w.start()
	w.append(w.get("t", 0), "new")
	if err := w.set.Close(); err != nil {
		t.Fatal(err)
	}
	w.dirs = []string{"/d1", "/d2"}
	w.start()
	if got := w.read(w.get("t", 0), 0); !slices.Equal(got, []string{"new"}) {
		t.Errorf("the topic has %v", got)
	}
	if one, two := w.dirNames("/d1"), w.dirNames("/d2"); !slices.Equal(one, []string{"t-0-stray"}) || !slices.Equal(two, []string{"t-0"}) {
		t.Errorf("directories %v and %v", one, two)
	}
}

func TestDirectoryFails_AndTakesOnlyItsPartitions(t *testing.T) {
	fs := errorfs.Wrap(vfs.NewMem(), nil)
	w := newWorld(t, fs, "/d1", "/d2")
	w.apply(topicRecords("t", topicID(1), 4)...)
	if one, two := len(w.dirNames("/d1")), len(w.dirNames("/d2")); one != 2 || two != 2 {
		t.Fatalf("%d and %d partitions, want two in each directory", one, two)
	}
	for i := range int32(4) {
		w.append(w.get("t", i), "a")
	}
	fs.SetInject(errorfs.FailWhen(func(op errorfs.Op, path string) bool { return op.Mutates() && strings.HasPrefix(path, "/d2") }, syscall.EIO))
	offline := 0
	for i := range int32(4) {
		r := w.get("t", i)
		inSecond := r.directory().Path() == "/d2"
		_, err := r.Append(batch(t, "b"), anyone, record.Client, w.nowMs)
		if !inSecond && err != nil {
			t.Errorf("partition %d in the good directory: %v", i, err)
		}
		if inSecond {
			offline++
			if e := wantErr[*partition.StorageOffline](t, err); e.Dir != "/d2" || !errors.Is(e, syscall.EIO) {
				t.Errorf("partition %d: %v", i, e)
			}
			break // the other partition fails with the directory
		}
	}
	for i := range int32(4) {
		if _, err := w.set.Get("t", i); err != nil {
			wantErr[*partition.StorageOffline](t, err)
			offline++
		}
	}
	if offline != 3 { // the append, and then both partitions
		t.Errorf("%d errors, want 3", offline)
	}
	if !slices.Equal(w.failed, []string{"/d2: 1 left"}) {
		t.Errorf("told %v", w.failed)
	}
	dirs := w.set.LogDirs()
	if len(dirs) != 2 || dirs[0].Err != nil || len(dirs[0].Replicas) != 2 || dirs[1].Err == nil || len(dirs[1].Replicas) != 0 {
		t.Errorf("log directories %+v", dirs)
	}
	w.apply(topicRecords("later", topicID(2), 2)...)
	for i := range int32(2) {
		w.append(w.get("later", i), "x")
	}
	if err := w.set.Close(); err != nil {
		t.Error(err)
	}
}

func TestMinInSyncReplicas(t *testing.T) {
	w := newWorld(t, vfs.NewMem())
	strict := w.config("t")
	strict.MinInSyncReplicas = 2
	w.configs["t"], w.configs["alone"] = strict, strict
	id := topicID(1)
	p := partitionRecord(id, 0, 1, 2, 3)
	p.ISR = []int32{1}
	w.apply(&logrecord.TopicRecord{Name: "t", TopicID: id}, p)
	r := w.get("t", 0)
	_, err := r.Append(batch(t, "x"), anyone, record.Client, w.nowMs)
	if e := wantErr[*partition.NotEnoughReplicas](t, err); e.Appended || e.InSync != 1 || e.Minimum != 2 {
		t.Errorf("%+v", e)
	}
	wantErr[*partition.NotEnoughReplicas](t, r.Writable(anyone, w.nowMs))
	result, err := r.Append(batch(t, "y"), partition.AppendQuery{RequiredAcks: 1, LeaderEpoch: -1}, record.Client, w.nowMs)
	if err != nil || result.HighWatermark != 0 {
		t.Errorf("acks=1: %+v %v; want it appended and not committed", result, err)
	}
	// With one replica the minimum of 2 counts as 1.
	w.apply(topicRecords("alone", topicID(2), 1)...)
	if result := w.append(w.get("alone", 0), "z"); result.HighWatermark != 1 {
		t.Errorf("one replica: %+v", result)
	}
	// A lower minimum lets the high watermark advance.
	relaxed := *strict
	relaxed.MinInSyncReplicas = 1
	w.configs["t"] = &relaxed
	w.nowMs += 60_000 // the followers have long been out of sync
	w.set.Reconfigure()
	if got := r.HighWatermark(); got != 1 {
		t.Errorf("high watermark %d, want 1", got)
	}
}

// Concurrent appends to one partition do not interfere, with or without syncing.
func TestAppend_Concurrent(t *testing.T) {
	for _, syncs := range []bool{true, false} {
		w := newWorld(t, vfs.NewMem())
		if !syncs {
			w.optOut("t")
		}
		w.set.options.Changed = func(uint64) {}
		w.apply(topicRecords("t", topicID(1), 1)...)
		r := w.get("t", 0)
		var told []int64
		r.OnCommit(0, func(highWatermark int64) { told = append(told, highWatermark) })
		const writers, each = 8, 100
		var wait sync.WaitGroup
		offsets := make([][]int64, writers)
		for n := range writers {
			wait.Go(func() {
				for range each {
					result, err := r.Append(batch(t, "v"), anyone, record.Client, w.nowMs)
					if err != nil {
						t.Error(err)
						return
					}
					offsets[n] = append(offsets[n], result.BaseOffset)
				}
			})
		}
		wait.Wait()
		all := slices.Concat(offsets...)
		slices.Sort(all)
		for i, offset := range all {
			if offset != int64(i) {
				t.Fatalf("offset %d in place %d", offset, i)
			}
		}
		if !slices.IsSorted(told) || told[len(told)-1] != writers*each {
			t.Errorf("commits told out of order, or not to the end: %d", told[len(told)-1])
		}
	}
}
