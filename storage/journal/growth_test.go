package journal_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sluice/internal/memory"
	"sluice/storage/journal"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// A crowd is a node whose logs each have a record in a frame and a buffer, and no open file.
type crowd struct {
	*node
	mem   *vfs.Mem
	names []string
	calls map[errorfs.Op]int // on the segments' logs
}

func newCrowd(logs int, limits journal.Limits) *crowd {
	c := &crowd{mem: vfs.NewMem(), calls: map[errorfs.Op]int{}}
	c.mem.SetRules(vfs.Rules{Reserves: true})
	c.node = start(c.counting(c.mem), func(o *journal.Options) { o.Limits, o.Buffers.Memory = limits, memory.NewPool(1<<20) })
	for i := range logs {
		c.names = append(c.names, fmt.Sprint("t", i))
		c.create(c.names[i], i+1)
	}
	c.writeToAll("first")
	for _, l := range c.logs {
		l.CloseIdleFiles()
	}
	clear(c.calls)
	return c
}

func (c *crowd) counting(mem *vfs.Mem) vfs.FS {
	return errorfs.Wrap(mem, func(op errorfs.Op, name string, _ int) error {
		if strings.HasSuffix(name, ".log") {
			c.calls[op]++
		}
		return nil
	})
}

func (c *crowd) writeToAll(value string) {
	for _, name := range c.names {
		c.append(name, value)
	}
	must(c.logs[c.names[0]].AwaitSynced())
}

func TestBufferedRecords_AreWrittenAndReadWithoutAFile(t *testing.T) {
	c := newCrowd(3, journal.DefaultLimits)
	c.writeToAll("second")
	expectLog(t, c.node, "t1", "[0=first 1=second]")
	if len(c.calls) > 0 {
		t.Errorf("calls: %v", c.calls)
	}
	expectLog(t, start(c.mem.CrashClone(powerFailure)), "t2", "[0=first 1=second]")
}

func TestWriteBuffers_GoesThroughManyLogsInTurn(t *testing.T) {
	limits := journal.DefaultLimits
	limits.BuffersAtOnce = 2
	c := newCrowd(5, limits)
	for _, want := range []int{2, 4, 5} {
		must(c.syncer.WriteBuffers())
		if got := c.calls[errorfs.OpWrite]; got != want {
			t.Fatalf("%d buffers are written, want %d", got, want)
		}
	}
}

func TestWriteBuffers_TakesAllLogsIfMemoryIsShort(t *testing.T) {
	limits := journal.DefaultLimits
	limits.BuffersAtOnce = 2
	c := newCrowd(5, limits)
	pool := c.syncer.Buffers().Memory
	pool.SetLimit(pool.Used() - 1)
	must(c.syncer.WriteBuffers())
	if used := pool.Used(); used != 0 {
		t.Errorf("%d bytes are in use", used)
	}
}

// Each retirement writes every log, so a file of a fixed size would cost ten times the logs ten times the writes.
func TestFile_GrowsWithItsLogs(t *testing.T) {
	limits := journal.DefaultLimits
	limits.LargeFileBytes, limits.LeastBytesPerLog = 4*block, block
	for logs, wantFrames := range map[int]int{2: 4, 10: 10} {
		c, frames := newCrowd(logs, limits), 0
		for ; frames < 100 && !holds(c.mem, secondFile, "more"); frames++ {
			c.writeToAll("more")
		}
		if frames != wantFrames {
			t.Errorf("with %d logs, a file takes %d frames, want %d", logs, frames, wantFrames)
		}
	}
}

func TestReplay_WritesEachSegmentOnce(t *testing.T) {
	c := newCrowd(3, journal.DefaultLimits)
	c.writeToAll("second")
	c.writeToAll("third")
	crashed := c.mem.CrashClone(powerFailure)
	_, err := journal.Replay(c.counting(crashed), dataDir, true)
	must(err)
	if got := c.calls[errorfs.OpWrite]; got != len(c.names) {
		t.Errorf("%d writes", got)
	}
	n := start(crashed)
	n.acknowledge("t1", "next")
	expectLog(t, n, "t1", "[0=first 1=second 2=third 3=next]")
}

// stream acknowledges records of that size on a disk whose syncs take the given virtual time, and returns how
// many of them went through a frame. All must survive a power failure.
func stream(t *testing.T, records, size int, ofLog, ofFrame time.Duration) (framed int) {
	mem := vfs.NewMem()
	inPlace := false
	n := start(errorfs.Wrap(mem, func(op errorfs.Op, name string, _ int) error {
		switch {
		case op == errorfs.OpSync && strings.HasSuffix(name, ".log"):
			inPlace = true
			time.Sleep(ofLog)
		case op == errorfs.OpSync:
			time.Sleep(ofFrame)
		}
		return nil
	}), func(o *journal.Options) {
		o.Limits = journal.DefaultLimits
		o.Limits.InPlaceBytes, o.Limits.RaisedInPlaceBytes, o.Limits.PeriodBytes = 1000, 3000, 10_000
	})
	n.config.SegmentBytes = 1 << 30
	n.create("a", 0)
	for range records {
		inPlace = false
		n.acknowledge("a", strings.Repeat("x", size))
		if !inPlace {
			framed++
		}
	}
	if kept := len(start(mem.CrashClone(powerFailure)).read("a")); kept != records {
		t.Errorf("%d of %d records have survived", kept, records)
	}
	return framed
}

func TestStream_IsSyncedInTheFasterWay(t *testing.T) {
	const records = 300
	for name, c := range map[string]struct {
		size           int
		ofLog, ofFrame time.Duration
		least, most    int
	}{
		"frames are faster":     {2000, 3 * time.Millisecond, time.Millisecond, 250, records},
		"frames are slower":     {2000, time.Millisecond, 2 * time.Millisecond, 1, 30},
		"the appends are large": {4000, 3 * time.Millisecond, time.Millisecond, 0, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			if framed := stream(t, records, c.size, c.ofLog, c.ofFrame); framed < c.least || framed > c.most {
				t.Errorf("%s: %d records were framed, want %d to %d", name, framed, c.least, c.most)
			}
		})
	}
}
