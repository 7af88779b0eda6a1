package snapshot

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"strings"
	"sync"
	"syscall"
	"testing"

	"sluice/storage/checkpoint"
	"sluice/storage/journal"
	"sluice/storage/journal/journaltest"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func twoNodes(fsys vfs.FS) Store { return Store{{fsys, "/n1"}, {fsys, "/n2"}} }

// contents lists every file outside the store.
func contents(fsys vfs.FS, dir string) (text string) {
	entries, _ := fsys.ReadDir(dir)
	for _, e := range entries {
		if name := path.Join(dir, e.Name()); e.Name() != storeDir && e.Name() != ".lock" {
			content, _ := checkpoint.ReadFile(fsys, name, 1<<20)
			text += fmt.Sprintf("%s=%s\n%s", name, content, contents(fsys, name))
		}
	}
	return text
}

func write(t *testing.T, fsys vfs.FS, content string, names ...string) {
	for _, d := range twoNodes(fsys) {
		for _, name := range names {
			check(t, fsys.MkdirAll(path.Dir(d.join(name)), 0o755))
			check(t, checkpoint.WriteFile(fsys, d.join(name), []byte(content+d.Path)))
		}
		check(t, errors.Join(fsys.SyncDir(d.Path), fsys.SyncDir("/")))
	}
}

// diverged returns a disk that has changed since the snapshot "s".
func diverged(t *testing.T) (disk *vfs.Mem, saved, current string) {
	disk = vfs.NewMem()
	write(t, disk, "saved", "kept-0/0.log", "deleted-0/0.log", "__cluster_metadata-0/0.log", checkpoint.HighWatermarkFile)
	_, err := twoNodes(disk).Save(Snapshot{Name: "s"})
	check(t, err)
	write(t, disk, "foreign", "notes.txt", "node1/file", "nested-1/meta.properties")
	saved = contents(disk, "/")
	check(t, disk.RemoveAll("/n1/deleted-0"))
	write(t, disk, "later", "kept-0/0.log", "kept-0/9.log", "added-0/0.log", "__cluster_metadata-0/0.log", checkpoint.CleanerOffsetFile)
	return disk, saved, contents(disk, "/")
}

// crashes returns what a kill or a power failure could leave before each write of f.
func crashes(t *testing.T, disk *vfs.Mem, f func(Store) error) (clones []*vfs.Mem) {
	var mu sync.Mutex
	random := rand.New(rand.NewPCG(1, 2))
	check(t, f(twoNodes(errorfs.Wrap(disk, func(op errorfs.Op, _ string, _ int) error {
		mu.Lock()
		defer mu.Unlock()
		if op.Mutates() {
			for _, c := range []vfs.CrashConfig{{}, {ProcessOnly: true}, {Rand: random}, {Rand: random}} {
				clones = append(clones, disk.CrashClone(c))
			}
		}
		return nil
	}))))
	return clones
}

func TestRestore_CrashLeavesOldOrNewState(t *testing.T) {
	disk, saved, current := diverged(t)
	outcomes := map[string]int{}
	for i, crashed := range crashes(t, disk, func(s Store) error { return s.Restore("s") }) {
		disks := []*vfs.Mem{crashed}
		if i%13 == 0 {
			disks = append(disks, crashes(t, crashed, Store.Recover)...) // a second crash, during recovery
		}
		for _, d := range disks {
			check(t, twoNodes(d).Recover())
			outcomes[contents(d, "/")]++
		}
		check(t, twoNodes(crashed).Restore("s"))
		if got := contents(crashed, "/"); got != saved {
			t.Fatalf("a restore after crash %d gives\n%s", i, got)
		}
	}
	if len(outcomes) != 2 || outcomes[saved] == 0 || outcomes[current] == 0 {
		t.Errorf("states after a crash: %v", outcomes)
	}
	if got := contents(disk.CrashClone(vfs.CrashConfig{}), "/"); got != saved {
		t.Errorf("a completed restore is not durable:\n%s", got)
	}
}

func TestSave_CrashLeavesOldOrNewSnapshot(t *testing.T) {
	disk, saved, current := diverged(t)
	for i, crashed := range crashes(t, disk, func(s Store) error { _, err := s.Save(Snapshot{Name: "s"}); return err }) {
		check(t, twoNodes(crashed).Restore("s"))
		if got := contents(crashed, "/"); got != saved && got != current {
			t.Fatalf("crash %d:\n%s", i, got)
		}
	}
}

func TestRestore_ErrorLeavesOldOrNewState(t *testing.T) {
	original, saved, current := diverged(t)
	for n, done := 1, false; !done; n++ {
		disk := original.CrashClone(vfs.CrashConfig{ProcessOnly: true})
		failing := errorfs.Wrap(disk, errorfs.FailNth(n, syscall.EIO))
		err := twoNodes(failing).Restore("s")
		done = failing.Count() < n
		check(t, twoNodes(disk).Recover())
		if got := contents(disk, "/"); got != saved && (err == nil || got != current) {
			t.Fatalf("operation %d, error %v:\n%s", n, err, got)
		}
	}
}

func TestNamesAndDeletion(t *testing.T) {
	disk, _, _ := diverged(t)
	s := twoNodes(disk)
	for _, name := range []string{"", "..", "a/b", "a b", "a\n", strings.Repeat("a", 101)} {
		if err := s.CanSave(name); !errors.Is(err, ErrName) {
			t.Errorf("%q: %v", name, err)
		}
	}
	if err := s[:1].Restore("s"); !errors.Is(err, ErrLayout) {
		t.Errorf("with one node missing: %v", err)
	}
	check(t, s.Delete("s"))
	if err, left := s.Restore("s"), contents(disk, s[1].join(savedDir)); !errors.Is(err, ErrNotFound) || left != "" {
		t.Errorf("after Delete: %v\n%s", err, left)
	}
}

func TestDelete_FreesAFullDisk(t *testing.T) {
	disk, _, current := diverged(t)
	disk.SetFreeBytes(0)
	check(t, twoNodes(disk).Delete("s"))
	list, err := twoNodes(disk).List()
	if _, free, _ := disk.Usage("/"); err != nil || len(list) != 0 || free == 0 || contents(disk, "/") != current {
		t.Errorf("snapshots %v, %v; %d bytes are free", list, err, free)
	}
}

func TestSave_HasTheRecordsOfTheJournal(t *testing.T) {
	disk, batch := journaltest.PowerFailure(t)
	store := Store{{disk, journaltest.Dir}}
	_, err := store.Save(Snapshot{Name: "s"})
	check(t, err)
	check(t, disk.RemoveAll(path.Dir(journaltest.Segment)))
	check(t, store.Restore("s"))
	if got, _ := checkpoint.ReadFile(disk, journaltest.Segment, 1<<20); string(got) != string(batch) {
		t.Errorf("the segment has %d bytes, want %d", len(got), len(batch))
	}
}

func TestRestore_LeavesNoJournalOfLaterRecords(t *testing.T) {
	disk, _ := journaltest.PowerFailure(t)
	store, aside := Store{{disk, journaltest.Dir}}, "/aside"
	check(t, disk.Rename(path.Join(journaltest.Dir, journal.Folder), aside))
	_, err := store.Save(Snapshot{Name: "s"})
	check(t, err)
	check(t, disk.Rename(aside, path.Join(journaltest.Dir, journal.Folder)))
	check(t, disk.MkdirAll(path.Join(journaltest.Dir, journal.Witness), 0o755))
	check(t, store.Restore("s"))
	if needed, err := journal.Needed(disk, journaltest.Dir); needed || err != nil {
		t.Errorf("a start would bring a later record back: %v", err)
	}
}
