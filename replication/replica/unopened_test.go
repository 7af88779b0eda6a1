package replica

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"sluice/protocol/logrecord"
	"sluice/replication/partition"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// holed creates a topic whose log has compaction gaps and deleted records, and returns its contents.
func (w *world) holed(topic string) (values []string, start int64) {
	w.t.Helper()
	w.compacted(topic)
	w.configs[topic].Log.Delete, w.configs[topic].Log.RetentionMs = true, -1
	w.apply(topicRecords(topic, topicID(1), 1)...)
	r := w.get(topic, 0)
	for i := range 40 {
		w.put(r, 1, fmt.Sprint("key", i), "again")
	}
	stop := w.run()
	time.Sleep(1500 * time.Millisecond)
	synctest.Wait()
	stop()
	if _, _, err := r.DeleteRecords(9); err != nil {
		w.t.Fatal(err)
	}
	w.set.SaveLogStartOffsets()
	return w.scan(r), r.LogStartOffset()
}

// withoutSpace fails every operation that can need space in a directory. Opening a segment stands for
// the writes of a recovery, because that of an intact log has none.
func withoutSpace(directory string) errorfs.Inject {
	return errorfs.FailWhen(func(op errorfs.Op, path string) bool {
		recovers := op == errorfs.OpOpen && strings.HasSuffix(path, ".log")
		return (op == errorfs.OpCreate || op == errorfs.OpWrite || recovers) && strings.HasPrefix(path, directory+"/")
	}, syscall.ENOSPC)
}

// A log that cannot be recovered on a full disk keeps its checkpoint entries, and is recovered from
// them later.
func TestFullDisk_AtTheStart(t *testing.T) {
	for name, goOn := range map[string]func(w *world, disk *vfs.Mem){
		"space comes back": func(w *world, _ *vfs.Mem) { w.set.janitor.reclaimSpace() },
		"a delta comes": func(w *world, _ *vfs.Mem) {
			change := logrecord.NewPartitionChangeRecord()
			change.PartitionID, change.TopicID, change.Leader = 0, topicID(1), int32(self)
			w.apply(change)
		},
		"another crash": func(w *world, disk *vfs.Mem) {
			w.fs = disk.CrashClone(vfs.CrashConfig{})
			w.start()
		},
		"a stop": func(w *world, _ *vfs.Mem) { w.restart() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				before := vfs.NewMem()
				w := newWorld(t, before)
				values, start := w.holed("t")
				disk := before.CrashClone(vfs.CrashConfig{ProcessOnly: true})
				fs := errorfs.Wrap(disk, withoutSpace("/d1/t-0"))
				w.fs = fs
				w.start()
				_, err := w.set.Get("t", 0)
				wantErr[*partition.StorageFull](t, err)
				w.apply(topicRecords("other", topicID(2), 1)...)
				w.append(w.get("other", 0), "a")
				for name := range checkpointed {
					w.set.checkpointer.writeAll(name)
				}
				fs.SetInject(nil)
				goOn(w, disk)
				r := w.get("t", 0)
				if got := w.scan(r); !slices.Equal(got, values) || r.LogStartOffset() != start || r.cleanedTo.Load() <= 0 {
					t.Errorf("from %d, compacted to %d: %v\nwant from %d: %v", r.LogStartOffset(), r.cleanedTo.Load(), got, start, values)
				}
				if w.failed != nil {
					t.Errorf("a directory went offline: %v", w.failed)
				}
			})
		})
	}
}

// Deleting an unopened log removes its directory, so that the topic can be recreated.
func TestFullDisk_TopicIsDeletedUnopened(t *testing.T) {
	for name, crashed := range map[string]bool{"found at the start": true, "never opened": false} {
		t.Run(name, func(t *testing.T) {
			disk := vfs.NewMem()
			fs := errorfs.Wrap(disk, nil)
			w := newWorld(t, fs)
			if crashed {
				w.apply(topicRecords("t", topicID(1), 1)...)
				w.append(w.get("t", 0), "old")
				must(t, w.get("t", 0).log().LeaveJournal()) // a replay would meet the error first
				fs = errorfs.Wrap(disk.CrashClone(vfs.CrashConfig{ProcessOnly: true}), withoutSpace("/d1/t-0"))
				w.fs = fs
				w.start()
			} else {
				fs.SetInject(errorfs.FailWhen(func(op errorfs.Op, path string) bool { return op == errorfs.OpReadDir && path == "/d1/t-0" }, syscall.ENOSPC))
				w.apply(topicRecords("t", topicID(1), 1)...)
			}
			_, err := w.set.Get("t", 0)
			wantErr[*partition.StorageFull](t, err)
			fs.SetInject(nil)
			w.apply(&logrecord.RemoveTopicRecord{TopicID: topicID(1)})
			w.apply(topicRecords("t", topicID(2), 1)...)
			if got := w.append(w.get("t", 0), "new"); got.BaseOffset != 0 || w.failed != nil {
				t.Errorf("appended at %d; failed: %v", got.BaseOffset, w.failed)
			}
			if got := w.dirNames("/d1"); !slices.Equal(got, []string{"t-0", "t-0-delete"}) {
				t.Errorf("directories %v", got)
			}
		})
	}
}
