package journal_test

import (
	"bytes"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"sluice/storage/checkpoint"
	"sluice/storage/journal"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// busyNode returns a node whose topic a has its only record in a frame and a buffer, but not in its file.
func busyNode(t *testing.T, changes ...func(*journal.Options)) (*node, *vfs.Mem) {
	mem := vfs.NewMem()
	mem.SetRules(vfs.Rules{Reserves: true})
	n := start(mem, changes...)
	n.create("a", 1)
	n.acknowledge("a", "buffered")
	if inSegment(mem, "buffered") {
		t.Fatal("the append was not buffered")
	}
	return n, mem
}

func inSegment(mem *vfs.Mem, value string) bool {
	content, err := checkpoint.ReadFile(mem, segmentA, 1<<20)
	must(err)
	return bytes.Contains(content, []byte(value))
}

func TestWriteBuffers_ShowsRecordsToOtherPrograms(t *testing.T) {
	n, mem := busyNode(t)
	must(n.syncer.WriteBuffers())
	if !inSegment(mem, "buffered") {
		t.Error("the file lacks the record")
	}
}

// syncedVolume is a volume that its test has just synced.
type syncedVolume struct{ vfs.Volume }

func (syncedVolume) Holds(string) bool { return true }

func TestRetirement_ByTheVolumeIncludesTheBuffers(t *testing.T) {
	var n *node
	n, mem := busyNode(t, func(o *journal.Options) {
		o.SyncVolume = func(int) vfs.Volume {
			must(vfs.SyncFile(n.fs, segmentA))
			must(checkpoint.SyncPartition(n.fs, dataDir+"/a-0"))
			must(n.fs.SyncDir(dataDir))
			return syncedVolume{}
		}
	})
	must(n.logs["a"].LeaveJournal())
	n = start(mem.CrashClone(powerFailure))
	n.acknowledge("a", "next")
	expectLog(t, n, "a", "[0=buffered 1=next]")
}

// turned returns a node whose first file has 1,000 bytes of each topic, and awaits its retirement in the
// background. Each write-back counts in steps, and fails with err.
func turned(steps *int, err error) (*node, *vfs.Mem) {
	mem := vfs.NewMem()
	n := start(errorfs.Wrap(mem, func(op errorfs.Op, _ string, _ int) error {
		if op != errorfs.OpWriteBack {
			return nil
		}
		*steps++
		return err
	}))
	for i, topic := range topics {
		n.create(topic, i)
		n.acknowledge(topic, fmt.Sprintf("%-1000s", topic))
	}
	n.acknowledge("a", "second file")
	return n, mem
}

func TestRetirement_GoesInStepsUnlessItIsNeeded(t *testing.T) {
	for name, c := range map[string]struct {
		before func(*node)
		steps  int
	}{
		"in the background":             {func(*node) {}, len(topics)},
		"a log waits to leave":          {func(n *node) { must(n.logs["b"].LeaveJournal()) }, 0},
		"the other file is nearly full": {func(n *node) { n.acknowledge("a", strings.Repeat("x", block)) }, 0},
	} {
		steps := 0
		n, _ := turned(&steps, nil)
		c.before(n)
		n.runQueued()
		if steps != c.steps {
			t.Errorf("%s: %d steps, want %d", name, steps, c.steps)
		}
	}
}

// The kernel reports a lost write once, so the sync that follows would succeed.
func TestRetirement_FailedStepIsFinal(t *testing.T) {
	n, mem := turned(new(int), syscall.ENOSPC)
	n.runQueued()
	if err := n.logs["b"].LeaveJournal(); !vfs.SyncFailed(err) {
		t.Errorf("the next retirement ends with %v", err)
	}
	n = start(mem.CrashClone(powerFailure))
	n.acknowledge("b", "next")
	expectLog(t, n, "b", "[0=b 1=next]")
}
