package journal_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// A stream is written twice only while the disk keeps up. The time is virtual.
func TestRound_FollowsTheSpeedOfTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, _, disk := written()
		n.config.SegmentBytes = 1 << 30
		var syncTakes time.Duration
		frames := 0
		disk.SetInject(func(op errorfs.Op, name string, _ int) error {
			if op == errorfs.OpSync {
				time.Sleep(syncTakes)
			}
			if op == errorfs.OpWrite && inJournal(name) {
				frames++
			}
			return nil
		})
		framed := func(rounds, bytes int, takes time.Duration) bool {
			syncTakes = takes
			for range rounds {
				frames = 0
				n.acknowledge("a", strings.Repeat("x", bytes))
			}
			return frames > 0
		}
		const stream = 200 << 10
		for _, step := range []struct {
			what          string
			rounds, bytes int
			syncTakes     time.Duration
			framed        bool
		}{
			{"a fast disk", 3, stream, 0, true},
			{"one late round", 1, stream, time.Second, true},
			{"the rounds after it", 10, stream, 0, true},
			{"small rounds that only show the latency", 20, 100, 10 * time.Millisecond, true},
			{"the round after them", 1, stream, 0, true},
			{"a slow disk", 10, stream, 10 * time.Millisecond, false},
			{"a small append on it", 1, 100, 3 * time.Second, true},
			{"a disk that is fast again", 1, stream, 0, true},
		} {
			if got := framed(step.rounds, step.bytes, step.syncTakes); got != step.framed {
				t.Errorf("%s: written to the journal is %t", step.what, got)
			}
		}
	})
}

// Other programs read the files, so a buffer must not keep a record for longer than a period of Trim.
func TestTrim_WritesTheBuffers(t *testing.T) {
	mem := vfs.NewMem()
	mem.SetRules(vfs.Rules{Reserves: true})
	n := start(mem, defaultLimits)
	n.create("a", 1)
	size := func() int64 {
		info, err := mem.Stat(segmentA)
		must(err)
		return info.Size()
	}
	n.acknowledge("a", "a1")
	before := size()
	n.acknowledge("a", "a2")
	if size() != before {
		t.Error("the append has written the file")
	}
	must(n.syncer.Trim())
	if want := int64(len(batchOf(0, "a1")) * 2); size() != want {
		t.Errorf("the file has %d bytes, want %d", size(), want)
	}
}
