package replica

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"sluice/protocol/logrecord"
	"sluice/protocol/record"
	"sluice/storage/checkpoint"
	"sluice/storage/journal"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// formerLeader returns a follower in epoch 1 with 20 committed records in several segments.
func formerLeader(t *testing.T, fs vfs.FS) (*world, *Replica) {
	w := newWorld(t, fs)
	w.configs["t"] = moving()
	p := partitionRecord(topicID(1), 0, 1, 2)
	p.ISR = []int32{1}
	w.apply(&logrecord.TopicRecord{Name: "t", TopicID: topicID(1)}, p)
	r := w.get("t", 0)
	for i := range 20 {
		w.append(r, fmt.Sprint(i))
	}
	c := logrecord.NewPartitionChangeRecord()
	c.TopicID, c.PartitionID, c.Leader, c.ISR = topicID(1), 0, 2, []int32{2}
	w.apply(c)
	return w, r
}

// storedOffsets returns the distinct offsets in the partition directories whose names end in suffix.
func storedOffsets(t *testing.T, fs vfs.FS, suffix string) []int64 {
	return storedIn(t, fs, "/d1", suffix)
}

func storedIn(t *testing.T, fs vfs.FS, logDir, suffix string) (offsets []int64) {
	dirs, err := fs.ReadDir(logDir)
	if err != nil {
		t.Fatal(err)
	}
	for _, dir := range dirs {
		files, _ := fs.ReadDir(logDir + "/" + dir.Name())
		for _, f := range files {
			if !strings.HasSuffix(dir.Name(), suffix) || !strings.HasSuffix(f.Name(), ".log") {
				continue
			}
			content, _ := checkpoint.ReadFile(fs, logDir+"/"+dir.Name()+"/"+f.Name(), 1<<20)
			for b, rest, err := record.Split(content); err == nil; b, rest, err = record.Split(rest) {
				offsets = append(offsets, b.BaseOffset())
			}
		}
	}
	slices.Sort(offsets)
	return slices.Compact(offsets)
}

func TestTruncate_BelowHighWatermark_KeepsRecords(t *testing.T) {
	for to := range int64(21) {
		w, r := formerLeader(t, vfs.NewMem())
		if _, err := r.Truncate(1, to); err != nil {
			t.Fatal(err)
		}
		if got, want := w.set.Losses().Truncations, min(20-to, 1); got != want {
			t.Errorf("to %d: counted %d truncations, want %d", to, got, want)
		}
		w.restart()
		w.nowMs += truncatedRetentionMs - 1
		w.set.janitor.expireTruncated()
		if kept := storedOffsets(t, w.fs, "-stray"); len(kept) != int(20-to) || to < 20 && kept[0] != to {
			t.Errorf("to %d: kept %v", to, kept)
		}
		w.nowMs++
		w.set.janitor.expireTruncated()
		if left := storedOffsets(t, w.fs, ""); len(left) != int(to) {
			t.Errorf("to %d: %v are left after the retention time", to, left)
		}
	}
}

func TestTruncate_BelowHighWatermark_CrashAnywhere(t *testing.T) {
	mem := vfs.NewMem()
	fs := errorfs.Wrap(mem, nil)
	_, r := formerLeader(t, fs)
	fs.SetInject(func(op errorfs.Op, path string, _ int) error {
		crashed := mem.CrashClone(powerFailure)
		_, err := journal.Replay(crashed, "/d1", true)
		must(t, err)
		if left := storedOffsets(t, crashed, ""); len(left) != 20 {
			t.Errorf("a power failure before %v of %s leaves %v", op, path, left)
		}
		return nil
	})
	if at, err := r.Truncate(1, 3); err != nil || at.LogEndOffset != 3 {
		t.Fatal(at, err)
	}
}

func TestOpen_RecoveryBelowHighWatermark_IsCounted(t *testing.T) {
	mem := vfs.NewMem()
	w, r := formerLeader(t, mem)
	must(t, r.log().LeaveJournal()) // or the replay would mend the damage
	w.set.checkpointer.writeAll(highWatermarks)
	w.fs = mem.CrashClone(vfs.CrashConfig{ProcessOnly: true})
	const name = "/d1/t-0/00000000000000000000.log"
	content, err := checkpoint.ReadFile(w.fs, name, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	content[len(content)-1] ^= 1
	if err := checkpoint.WriteFile(w.fs, name, content); err != nil {
		t.Fatal(err)
	}
	w.start()
	if got := w.set.Losses().Truncations; got != 1 {
		t.Errorf("counted %d truncations, want 1", got)
	}
}
