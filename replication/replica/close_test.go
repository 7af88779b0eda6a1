package replica

import (
	"errors"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"sluice/protocol/logrecord"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

const manyPartitions = 260

// volumeFS is an in-memory disk that can be synced as a whole. It does not hold the directory foreign.
type volumeFS struct {
	*errorfs.FS
	mem             *vfs.Mem
	foreign         string
	syncs, failFrom int
}

func (v *volumeFS) OpenVolume(string) vfs.Volume { return v }
func (v *volumeFS) Holds(dir string) bool        { return dir != v.foreign }
func (v *volumeFS) Close() error                 { return nil }

func (v *volumeFS) Sync() error {
	if v.syncs++; v.failFrom > 0 && v.syncs >= v.failFrom {
		return syscall.EIO
	}
	return v.syncTree("/")
}

func (v *volumeFS) syncTree(dir string) error {
	if !v.Holds(dir) {
		return nil
	}
	entries, err := v.mem.ReadDir(dir)
	for _, entry := range entries {
		name := path.Join(dir, entry.Name())
		if entry.IsDir() {
			err = errors.Join(err, v.syncTree(name))
			continue
		}
		f, openErr := v.mem.OpenFile(name, os.O_RDWR, 0)
		if openErr != nil {
			return openErr
		}
		err = errors.Join(err, f.Sync(), f.Close())
	}
	return errors.Join(err, v.mem.SyncDir(dir))
}

func newWrittenWorld(t *testing.T) (*world, *volumeFS) {
	mem := vfs.NewMem()
	disk := &volumeFS{FS: errorfs.Wrap(mem, nil), mem: mem, foreign: "/d1/t-7"}
	w := newWorld(t, disk)
	w.apply(topicRecords("t", topicID(1), manyPartitions)...)
	for i := range int32(manyPartitions) {
		w.append(w.get("t", i), "a")
	}
	return w, disk
}

// startOn starts on a crashed disk. Every partition must hold the flushed values and, after a clean
// shutdown, all values.
func (w *world) startOn(disk *vfs.Mem, flushed int, all ...string) (clean bool) {
	w.t.Helper()
	w.fs = disk
	w.start()
	if clean = w.set.dirs[0].dir.CleanShutdown(); clean {
		flushed = len(all)
	}
	for i := range int32(manyPartitions) {
		if got := w.read(w.get("t", i), 0); len(got) < flushed || !slices.Equal(got, all[:len(got)]) {
			w.t.Fatalf("partition %d holds %q, want at least %q", i, got, all[:flushed])
		}
	}
	return clean
}

func TestClose_ManyPartitions_ShareTheirSyncs(t *testing.T) {
	w, disk := newWrittenWorld(t)
	var fileSyncs atomic.Int64
	disk.SetInject(func(op errorfs.Op, _ string, _ int) error {
		if op == errorfs.OpSync || op == errorfs.OpSyncDir {
			fileSyncs.Add(1)
		}
		return nil
	})
	if err := w.set.Close(); err != nil {
		t.Fatal(err)
	}
	if disk.syncs > 5 || fileSyncs.Load() > 25 {
		t.Errorf("%d syncs of the volume and %d of files", disk.syncs, fileSyncs.Load())
	}
	crashed := disk.mem.CrashClone(vfs.CrashConfig{})
	for _, name := range []string{"leader-epoch-checkpoint", "sluice-manifest", "00000000000000000000.timeindex"} {
		if info, err := crashed.Stat("/d1/t-0/" + name); err != nil || info.Size() == 0 {
			t.Errorf("%s is not durable: %v", name, err)
		}
	}
	if !w.startOn(crashed, 1, "a") || w.get("t", 0).log().RecoveryPoint() != 1 {
		t.Error("the shutdown was not clean")
	}
}

func TestClose_ManyPartitions_PowerFailure(t *testing.T) {
	w, disk := newWrittenWorld(t)
	w.restart()
	for i := range int32(manyPartitions) {
		election := logrecord.NewPartitionChangeRecord()
		election.PartitionID, election.TopicID, election.Leader = i, topicID(1), int32(self)
		w.apply(election)
		w.append(w.get("t", i), "b")
	}
	var mu sync.Mutex
	var crashes []*vfs.Mem
	disk.SetInject(func(op errorfs.Op, name string, n int) error {
		if n%400 == 0 || op == errorfs.OpSyncDir && name == "/d1" {
			mu.Lock()
			defer mu.Unlock()
			crashes = append(crashes, disk.mem.CrashClone(vfs.CrashConfig{Rand: rand.New(rand.NewPCG(uint64(n), 0))}))
		}
		return nil
	})
	if err := w.set.Close(); err != nil || len(crashes) < 8 {
		t.Fatalf("%d crash points: %v", len(crashes), err)
	}
	for _, crashed := range crashes {
		w.startOn(crashed, 2, "a", "b")
	}
}

func TestClose_ManyPartitions_FailedVolumeSync(t *testing.T) {
	// The first and the last sync can fall back to syncing each file.
	for failFrom, wantClean := range map[int]bool{1: true, 2: false, 3: false, 4: false, 5: true} {
		w, disk := newWrittenWorld(t)
		disk.failFrom = failFrom
		err := w.set.Close()
		if clean := w.startOn(disk.mem.CrashClone(vfs.CrashConfig{}), 1, "a"); clean != wantClean || clean != (err == nil) {
			t.Errorf("sync %d fails: clean shutdown %v, failed %v", failFrom, clean, err != nil)
		}
	}
}
