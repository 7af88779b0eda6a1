package journal_test

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"

	"sluice/storage/journal"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// discardDamaged cuts the power during the replay of a damaged journal. No later start may miss the
// loss, and once Replay has returned, the frames must not come back.
func discardDamaged(seed uint64, wrap func(vfs.FS) vfs.FS) (violation error) {
	_, mem, _ := written("a1", "b1")
	mem = mem.CrashClone(powerFailure)
	edit(mem, firstFile, func(b []byte) { b[2*block+50] ^= 1 })
	random := rand.New(rand.NewPCG(seed, 0))
	_, err := journal.Replay(wrap(errorfs.Wrap(mem, func(errorfs.Op, string, int) error {
		for range 10 {
			if found, err := journal.Replay(mem.CrashClone(vfs.CrashConfig{Rand: random}), dataDir, true); err != nil || found.Synced {
				violation = fmt.Errorf("seed %d: the next start finds %+v: %w", seed, found, err)
			}
		}
		return nil
	})), dataDir, true)
	must(err)
	if _, err := mem.CrashClone(powerFailure).Stat(firstFile); err == nil {
		return errors.New("the journal comes back")
	}
	return violation
}

func TestCrashWhileDiscardingADamagedJournal(t *testing.T) {
	if err := discardDamaged(0, func(fs vfs.FS) vfs.FS { return fs }); err != nil {
		t.Error(err)
	}
}

// forgetful skips the syncs that skip selects by their site: the calls in this package that lead to them.
type forgetful struct {
	vfs.FS
	skip func(site string) bool
}

type forgetfulFile struct {
	vfs.File
	skip func(site string) bool
}

func (f forgetful) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	file, err := f.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return forgetfulFile{file, f.skip}, nil
}

func (f forgetful) SyncDir(dir string) error {
	if f.skip(site("SyncDir")) {
		return nil
	}
	return f.FS.SyncDir(dir)
}

func (f forgetfulFile) Sync() error {
	if f.skip(site("Sync")) {
		return nil
	}
	return f.File.Sync()
}

// site names the innermost call in package journal, or is empty.
func site(op string) string {
	var callers [16]uintptr
	for frames := runtime.CallersFrames(callers[:runtime.Callers(2, callers[:])]); ; {
		frame, more := frames.Next()
		name, inPackage := strings.CutPrefix(frame.Function, "sluice/storage/journal.")
		if inPackage && !strings.HasSuffix(name, "writeDurably") {
			return fmt.Sprintf("%s in %s, line %d", op, name, frame.Line)
		}
		if !more {
			return ""
		}
	}
}

// replayIntact cuts the power after a replay. The logs may have changed since, so no frame may return.
func replayIntact(wrap func(vfs.FS) vfs.FS) error {
	_, mem, _ := written("a1", "b1")
	mem = mem.CrashClone(powerFailure)
	_, err := journal.Replay(wrap(mem), dataDir, true)
	must(err)
	if _, err := mem.CrashClone(powerFailure).Stat(firstFile); err == nil {
		return errors.New("the journal comes back")
	}
	return nil
}

func playAll(seed uint64, wrap func(vfs.FS) vfs.FS) error {
	return cmp.Or(play(seed, wrap), discardDamaged(seed, wrap), replayIntact(wrap))
}

// Without any one of the package's syncs, the model finds a violation.
func TestEverySyncIsNeeded(t *testing.T) {
	sites := map[string]bool{}
	for seed := range uint64(5) {
		must(playAll(seed, func(fs vfs.FS) vfs.FS {
			return forgetful{fs, func(site string) bool { sites[site] = true; return false }}
		}))
	}
	delete(sites, "")
	for _, skipped := range slices.Sorted(maps.Keys(sites)) {
		without := func(fs vfs.FS) vfs.FS { return forgetful{fs, func(site string) bool { return site == skipped }} }
		seed := uint64(0)
		for ; playAll(seed, without) == nil; seed++ {
			if seed == 60 {
				t.Errorf("no seed misses the %s", skipped)
				break
			}
		}
	}
}
