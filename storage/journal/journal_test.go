package journal_test

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"sluice/storage/checkpoint"
	"sluice/storage/journal"
	"sluice/storage/segment"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

const (
	firstFile  = dataDir + "/" + journal.Folder + "/0"
	secondFile = dataDir + "/" + journal.Folder + "/1"
	segmentA   = dataDir + "/a-0/00000000000000000000.log"
	block      = 4096
)

var powerFailure = vfs.CrashConfig{}

func defaultLimits(o *journal.Options) { o.Limits = journal.DefaultLimits }

// written returns a node on which each value has been acknowledged in a frame of its own, in the topic
// that its first letter names.
func written(values ...string) (*node, *vfs.Mem, *errorfs.FS) {
	mem := vfs.NewMem()
	disk := errorfs.Wrap(mem, nil)
	n := start(disk, defaultLimits)
	for i, topic := range topics {
		n.create(topic, i)
	}
	for _, value := range values {
		n.acknowledge(value[:1], value)
	}
	return n, mem, disk
}

func expectLog(t *testing.T, n *node, topic, want string) {
	t.Helper()
	var got []stored
	if n.logs[topic] != nil {
		got = n.read(topic)
	}
	if fmt.Sprint(got) != want {
		t.Errorf("%s holds %v, want %s", topic, got, want)
	}
}

func edit(mem *vfs.Mem, name string, change func(b []byte)) {
	content, err := checkpoint.ReadFile(mem, name, 1<<30)
	must(err)
	change(content)
	must(checkpoint.WriteFile(mem, name, content))
}

func TestReplay_CreatesWhatWasNeverSynced(t *testing.T) {
	_, mem, _ := written("a1", "b1", "a2")
	crashed := mem.CrashClone(powerFailure)
	if needed, err := journal.Needed(crashed, dataDir); !needed || err != nil {
		t.Errorf("after a power failure, a replay is needed: %t, %v", needed, err)
	}
	if needed, err := journal.Needed(mem.CrashClone(vfs.CrashConfig{ProcessOnly: true}), dataDir); needed || err != nil {
		t.Errorf("after a kill, a replay is needed: %t, %v", needed, err)
	}
	n := start(crashed)
	n.acknowledge("a", "a3")
	n = start(crashed.CrashClone(powerFailure))
	expectLog(t, n, "a", "[0=a1 1=a2 2=a3]")
	expectLog(t, n, "b", "[0=b1]")
}

// A partition that is restored from a backup after a crash must look as short as it is.
func TestReplay_LeavesNoGapBeforeALaterSegment(t *testing.T) {
	n, mem, _ := written("a1", "a2")
	must(n.logs["a"].LeaveJournal())
	must(n.logs["a"].Roll(1<<62, 1000))
	n.acknowledge("a", "a3")
	n.acknowledge("a", "a4")
	expectLog(t, start(mem.CrashClone(powerFailure)), "a", "[0=a1 1=a2 2=a3 3=a4]")

	restored := mem.CrashClone(vfs.CrashConfig{ProcessOnly: true})
	later := path.Join(dataDir, "a-0", segment.FileName(2, segment.LogSuffix))
	must(restored.Remove(later))
	_, err := journal.Replay(restored, dataDir, true)
	must(err)
	if _, err := restored.Stat(later); err == nil {
		t.Error("the replay has created the segment")
	}
}

func TestReplay_Damage(t *testing.T) {
	for name, test := range map[string]struct {
		at      []int
		damaged bool
		a, b    string
	}{
		"one copy of the header":  {[]int{5}, false, "[0=a1 1=a2]", "[0=b1 1=b2]"},
		"both copies":             {[]int{5, block + 5}, true, "[]", "[]"},
		"a frame before others":   {[]int{4*block + 50}, true, "[0=a1]", "[0=b1 1=b2]"},
		"the last frame, as torn": {[]int{5*block + 50}, false, "[0=a1 1=a2]", "[0=b1]"},
	} {
		t.Run(name, func(t *testing.T) {
			_, mem, _ := written("a1", "b1", "a2", "b2")
			crashed := mem.CrashClone(powerFailure)
			edit(crashed, firstFile, func(b []byte) {
				for _, at := range test.at {
					b[at] ^= 1
				}
			})
			n := start(crashed)
			if found := n.dir.Journal(); found.Damaged != test.damaged || found.Synced == test.damaged {
				t.Errorf("found %+v", found)
			}
			expectLog(t, n, "a", test.a)
			expectLog(t, n, "b", test.b)
			if again := start(crashed.CrashClone(powerFailure)).dir.Journal(); again.Synced == test.damaged {
				t.Errorf("after a second power failure, found %+v", again)
			}
		})
	}
}

// Another program may have truncated the logs, and appended other records.
func TestReplay_KeepsAStaleJournalAside(t *testing.T) {
	_, mem, _ := written("a1")
	crashed := mem.CrashClone(vfs.CrashConfig{ProcessOnly: true})
	must(crashed.RemoveAll(dataDir + "/" + journal.Witness))
	must(checkpoint.WriteFile(crashed, segmentA, batchOf(0, "other")))
	n := start(crashed)
	found := n.dir.Journal()
	if found.Synced || !holds(crashed, found.KeptIn+"/0", "a1") {
		t.Errorf("found %+v", found)
	}
	n.acknowledge("a", "new")
	expectLog(t, start(crashed.CrashClone(powerFailure)), "a", "[0=other 1=new]")
	if removed, err := n.dir.RemoveTruncated(math.MaxInt64); !slices.Equal(removed, []string{found.KeptIn}) {
		t.Errorf("it does not expire: %v, %v", removed, err)
	}
}

// `rm -rf data/*` before a restore leaves the marker of the last stop.
func TestReplay_BesideACleanShutdownMarker(t *testing.T) {
	_, mem, _ := written("a1")
	restored := mem.CrashClone(powerFailure)
	must(checkpoint.WriteCleanShutdown(restored, dataDir, 1))
	n := start(restored)
	if n.dir.CleanShutdown() || n.dir.Journal().Synced {
		t.Errorf("the directory is trusted: clean is %t, and the journal %+v", n.dir.CleanShutdown(), n.dir.Journal())
	}
	n.acknowledge("a", "a2")
	expectLog(t, start(restored.CrashClone(powerFailure)), "a", "[0=a1 1=a2]")
}

// A release before 0.10 refuses a directory with two future logs of one partition.
func TestBegin_LeavesTwoFutureLogs(t *testing.T) {
	_, mem, _ := written("a1")
	entries, err := mem.CrashClone(powerFailure).ReadDir(dataDir)
	must(err)
	entries = slices.DeleteFunc(entries, func(e fs.DirEntry) bool {
		return !strings.HasPrefix(e.Name(), "sluice-journal-2147483647.") || !strings.HasSuffix(e.Name(), "-future")
	})
	if len(entries) != 2 {
		t.Errorf("the directory has %d", len(entries))
	}
}

func holds(mem *vfs.Mem, name, text string) bool {
	content, _ := checkpoint.ReadFile(mem, name, 1<<30)
	return strings.Contains(string(content), text)
}

// The kernel forgets a failed write-back with the inode of a closed file, and the next sync succeeds.
func TestRetirement_ChecksASegmentThatWasClosed(t *testing.T) {
	for name, harm := range map[string]func(b []byte) []byte{
		"nothing is lost": nil,
		"the end is lost": func(b []byte) []byte { return b[:len(b)/2] },
		"a page is lost":  func(b []byte) []byte { clear(b[len(b)/2:]); return b },
	} {
		t.Run(name, func(t *testing.T) {
			n, mem, _ := written("a1", "a2")
			n.logs["a"].CloseIdleFiles()
			if harm != nil {
				content, err := checkpoint.ReadFile(mem, segmentA, 1<<30)
				must(err)
				must(checkpoint.WriteFile(mem, segmentA, harm(content)))
			}
			if err := n.logs["a"].LeaveJournal(); vfs.SyncFailed(err) != (harm != nil) {
				t.Errorf("the retirement ends with %v", err)
			}
			n = start(mem.CrashClone(powerFailure))
			n.acknowledge("a", "a3")
			expectLog(t, n, "a", "[0=a1 1=a2 2=a3]")
		})
	}
}

func TestTrim_RemovesDeletedRecords(t *testing.T) {
	for name, later := range map[string]int{"in a valid frame": 0, "in a file that was retired earlier": 3} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			n := start(mem) // A file has three frames.
			for i, topic := range topics {
				n.create(topic, i)
			}
			for _, value := range []string{"b1", "b2", "a-secret", "c1", "c2", "c3"}[:3+later] {
				n.acknowledge(value[:1], value)
			}
			n.remove("a")
			for _, value := range []string{"b3", "b4"} {
				must(n.syncer.Trim())
				n.acknowledge("b", value)
			}
			if holds(mem, firstFile, "secret") || holds(mem, secondFile, "secret") {
				t.Error("the journal has the record")
			}
			expectLog(t, start(mem.CrashClone(powerFailure)), "b", "[0=b1 1=b2 2=b3 3=b4]")
		})
	}
}

func TestTrim_FreesADiskThatIsNearlyFull(t *testing.T) {
	n, mem, _ := written("a1")
	sizeAfterTrims := func() int64 {
		must(errors.Join(n.syncer.Trim(), n.syncer.Trim()))
		stat, err := mem.Stat(firstFile)
		must(err)
		return stat.Size()
	}
	if size := sizeAfterTrims(); size < 64<<10 {
		t.Errorf("with space, and with nothing deleted, the file is cut to %d bytes", size)
	}
	mem.SetFreeBytes(100 << 10)
	if size := sizeAfterTrims(); size != 2*block {
		t.Errorf("without space, the file keeps %d bytes", size)
	}
	n.acknowledge("a", "a2")
	expectLog(t, start(mem.CrashClone(powerFailure)), "a", "[0=a1 1=a2]")
}

func TestBrokerEpoch(t *testing.T) {
	n, mem, disk := written()
	expect := func(when string, want int64) {
		t.Helper()
		if got := start(mem.CrashClone(powerFailure)).dir.Journal().BrokerEpoch; got == nil || *got != want {
			t.Errorf("%s, a crash leaves the epoch %v, want %d", when, got, want)
		}
	}
	must(n.syncer.SetBrokerEpoch(7))
	n.acknowledge("a", "a1")
	expect("after the first frame", 7)

	disk.SetInject(errorfs.FailWhen(func(op errorfs.Op, _ string) bool { return op == errorfs.OpCreate }, syscall.ENOSPC))
	must(n.syncer.SetBrokerEpoch(10))
	expect("on a full disk", 10)

	must(checkpoint.WriteFile(mem, path.Join(dataDir, journal.Folder, "broker-epoch-9"), nil))
	expect("with a backup unpacked over the folder", 9)
	mem = mem.CrashClone(powerFailure)
	must(start(mem).syncer.SetBrokerEpoch(11))
	expect("in the run after that", 11)
}

// Release 0.10 renames the guard, and leaves the epoch's file as it is.
func TestBrokerEpoch_IsNotThatOfARunBeforeTheLast(t *testing.T) {
	n, mem, _ := written("a1")
	must(n.syncer.SetBrokerEpoch(7))
	mem = mem.CrashClone(vfs.CrashConfig{ProcessOnly: true})
	must(mem.RemoveAll(path.Join(dataDir, journal.Guard)))
	full := errorfs.FailWhen(func(op errorfs.Op, _ string) bool { return op == errorfs.OpCreate }, syscall.ENOSPC)
	if _, err := journal.Replay(errorfs.Wrap(mem.CrashClone(vfs.CrashConfig{ProcessOnly: true}), full), dataDir, true); err != nil {
		t.Errorf("on a full disk: %v", err)
	}
	n = start(mem)
	for _, found := range []journal.Found{n.dir.Journal(), start(mem.CrashClone(powerFailure)).dir.Journal()} {
		if !found.Synced || found.BrokerEpoch != nil {
			t.Errorf("found %+v", found)
		}
	}
	must(n.syncer.SetBrokerEpoch(9))
	n.acknowledge("a", "a2")
	n = start(mem.CrashClone(powerFailure))
	if got := n.dir.Journal().BrokerEpoch; got == nil || *got != 9 {
		t.Errorf("the next crash leaves the epoch %v, want 9", got)
	}
	expectLog(t, n, "a", "[0=a1 1=a2]")
}

// After a kill the segments are complete, so a replay needs no space.
func TestReplay_OnAFullDisk(t *testing.T) {
	_, mem, _ := written("a1")
	full := errorfs.FailWhen(func(op errorfs.Op, _ string) bool { return op == errorfs.OpWrite }, syscall.ENOSPC)
	if _, err := journal.Replay(errorfs.Wrap(mem.CrashClone(vfs.CrashConfig{ProcessOnly: true}), full), dataDir, true); err != nil {
		t.Errorf("after a kill: %v", err)
	}
	crashed := mem.CrashClone(powerFailure)
	if _, err := journal.Replay(errorfs.Wrap(crashed, full), dataDir, true); !vfs.OutOfSpace(err) {
		t.Errorf("after a power failure: %v", err)
	}
	expectLog(t, start(crashed), "a", "[0=a1]")
}

func TestStop_LeavesKafkasLayout(t *testing.T) {
	n, mem, _ := written("a1")
	n.stop(topics...)
	entries, err := mem.CrashClone(powerFailure).ReadDir(dataDir)
	must(err)
	if i := slices.IndexFunc(entries, func(e fs.DirEntry) bool { return strings.HasPrefix(e.Name(), journal.Folder) }); i >= 0 {
		t.Errorf("%s is left", entries[i].Name())
	}
}

// The kernel drops the pages of a failed sync, and lets the next one succeed.
func TestFailedSync_IsFinal(t *testing.T) {
	for name, value := range map[string]string{"of a frame": "short", "in place": strings.Repeat("x", 1<<20/2)} {
		t.Run(name, func(t *testing.T) {
			n, mem, disk := written("a1")
			n.config.SegmentBytes = 1 << 30
			disk.SetInject(errorfs.FailWhen(func(op errorfs.Op, _ string) bool { return op == errorfs.OpSync }, syscall.ENOSPC))
			n.append("a", value)
			first := n.logs["a"].AwaitSynced()
			disk.SetInject(nil)
			n.append("b", "b1")
			second := n.logs["b"].AwaitSynced()
			if !vfs.SyncFailed(first) || !vfs.SyncFailed(second) || n.logs["a"].Synced() != 1 || n.logs["b"].Synced() != 0 {
				t.Errorf("the rounds end with %v and %v", first, second)
			}
			if n.logs["a"].Discard(); n.syncer.Close() == nil {
				t.Error("Close allows a clean shutdown, which would remove the journal")
			}
			expectLog(t, start(mem.CrashClone(powerFailure)), "a", "[0=a1]")
		})
	}
}

func TestRound_SyncsInPlaceIfItCannotWriteAFrame(t *testing.T) {
	for name, harm := range map[string]func(*vfs.Mem, *errorfs.FS){
		"little space": func(mem *vfs.Mem, _ *errorfs.FS) { mem.SetFreeBytes(100 << 10) },
		"a failed read": func(_ *vfs.Mem, disk *errorfs.FS) {
			disk.SetInject(errorfs.FailWhen(func(op errorfs.Op, _ string) bool { return op == errorfs.OpRead }, syscall.EIO))
		},
	} {
		t.Run(name, func(t *testing.T) {
			n, mem, disk := written()
			harm(mem, disk)
			n.acknowledge("a", "a1")
			crashed := mem.CrashClone(powerFailure)
			must(journal.Remove(crashed, dataDir))
			expectLog(t, start(crashed), "a", "[0=a1]")
		})
	}
}

func TestRound_WritesALargeAppendOnce(t *testing.T) {
	n, mem, _ := written()
	n.config.SegmentBytes = 1 << 30
	n.acknowledge("a", strings.Repeat("x", journal.DefaultLimits.InPlaceBytes))
	if _, err := mem.Stat(firstFile); err == nil {
		t.Error("the journal has a file")
	}
}

func TestRound_OutlastsALackOfDescriptors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, mem, disk := written()
		n.append("a", "a1")
		until := time.Now().Add(5 * time.Second) // the time is virtual
		disk.SetInject(errorfs.FailWhen(func(op errorfs.Op, _ string) bool {
			return (op == errorfs.OpOpen || op == errorfs.OpCreate) && time.Now().Before(until)
		}, syscall.EMFILE))
		if err := n.logs["a"].LeaveJournal(); !vfs.OutOfDescriptors(err) || vfs.SyncFailed(err) {
			t.Errorf("a caller that can try again gets %v", err)
		}
		must(n.logs["a"].AwaitSynced())
		expectLog(t, start(mem.CrashClone(powerFailure)), "a", "[0=a1]")
	})
}

// Rounds and retirements overlap here, as in a broker.
func TestConcurrentWriters(t *testing.T) {
	mem := vfs.NewMem()
	var background sync.WaitGroup
	n := start(mem, func(o *journal.Options) { o.InOrder, o.Background = false, background.Go })
	var writers sync.WaitGroup
	for i, topic := range topics {
		n.create(topic, i)
	}
	for i, topic := range topics {
		writers.Go(func() {
			random, l := rand.New(rand.NewPCG(uint64(i), 0)), n.logs[topic]
			for step := range 150 {
				n.append(topic, fmt.Sprintf("%-*d", random.IntN(2)*random.IntN(7000), step))
				n.syncer.Start()
				if random.IntN(20) == 0 {
					must(l.TruncateTo(l.LogEndOffset() - 1))
				}
				if random.IntN(10) == 0 {
					must(n.syncer.Trim())
				}
				if random.IntN(2) == 0 {
					must(l.AwaitSynced())
				}
				if step%15 != 0 {
					continue
				}
				want := n.read(topic)[:l.Synced()]
				if len(want) == 0 {
					continue
				}
				if got := start(mem.CrashClone(vfs.CrashConfig{Rand: random})).read(topic); len(got) < len(want) || !slices.Equal(got[:len(want)], want) {
					t.Errorf("%s holds %v after a power failure, want %v", topic, got, want)
				}
			}
		})
	}
	writers.Wait()
	background.Wait()
	n.stop(topics...)
}
