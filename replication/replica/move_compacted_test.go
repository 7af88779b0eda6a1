package replica

import (
	"slices"
	"strings"
	"testing"

	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// The target of a move is away while the log is compacted.
func TestMove_OutdatedCopyOfACompactedLog(t *testing.T) {
	w := newRemovalWorld(t, vfs.NewMem(), int32(self))
	w.deleteKey()
	w.must(w.set.MoveReplica("t", 0, "/d2"))
	w.step()
	w.must(w.set.Close())
	w.dirs = []string{"/d1"}
	w.start()
	w.configure()
	w.expireTombstone()
	w.dirs = []string{"/d1", "/d2"}
	w.restart()
	for w.step() {
	}
	if values := w.scan(w.r()); w.other() != "/d1" || slices.Contains(values, "deleted0") {
		t.Errorf("moved from %s: %v", w.other(), values)
	}
}

func TestMove_WaitsForARunningCompaction(t *testing.T) {
	faults := errorfs.Wrap(vfs.NewMem(), nil)
	w := newRemovalWorld(t, faults, int32(self))
	w.deleteKey()
	copiedTo := int64(-1)
	faults.SetInject(func(_ errorfs.Op, name string, _ int) error {
		if strings.HasSuffix(name, ".cleaned") {
			faults.SetInject(nil)
			w.must(w.set.MoveReplica("t", 0, "/d2"))
			w.step()
			copiedTo = w.r().move.Load().log.LogEndOffset()
		}
		return nil
	})
	w.compactAfter(0)
	if copiedTo != 0 {
		t.Errorf("the move has copied up to offset %d during the compaction", copiedTo)
	}
}
