package replica

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"sluice/storage/partlog"
	"sluice/storage/vfs"
)

// After a power failure, a log that does not sync holds at least what its flush settings promise, and nothing torn.
func TestPowerFailure_ByFlushSetting(t *testing.T) {
	for _, test := range []struct {
		name      string
		configure func(*partlog.Config)
		then      func(w *world)
		least     int64 // of seven records
	}{
		{"page cache", func(*partlog.Config) {}, func(*world) {}, 0},
		{"flush.messages=3", func(c *partlog.Config) { c.FlushMessages = 3 }, func(*world) {}, 6},
		{"flush.ms, before it has passed", func(c *partlog.Config) { c.FlushMs = 1000 }, func(w *world) { w.nowMs += 999; w.set.janitor.flushDue() }, 0},
		{"flush.ms, after it has passed", func(c *partlog.Config) { c.FlushMs = 1000 }, func(w *world) { w.nowMs += 1001; w.set.janitor.flushDue() }, 7},
		{"a clean stop", func(*partlog.Config) {}, func(w *world) {
			if err := w.set.Close(); err != nil {
				t.Error(err)
			}
		}, 7},
	} {
		t.Run(test.name, func(t *testing.T) {
			mem := vfs.NewMem()
			w := newWorld(t, mem)
			test.configure(&w.optOut("t").Log)
			w.apply(topicRecords("t", topicID(1), 1)...)
			for i := range 7 {
				w.append(w.get("t", 0), fmt.Sprint(i))
			}
			test.then(w)
			for seed := range uint64(20) {
				after := w.afterCrash(mem, vfs.CrashConfig{Rand: rand.New(rand.NewPCG(seed, 0))})
				r := after.get("t", 0)
				end := r.LogEndOffset()
				if end < test.least || end > 7 {
					t.Fatalf("the log ends at %d, want %d at least", end, test.least)
				}
				if got, all := after.read(r, 0), []string{"0", "1", "2", "3", "4", "5", "6"}; !slices.Equal(got, all[:end]) {
					t.Fatalf("read %v of a log that ends at %d", got, end)
				}
				if got := after.append(r, "next"); got.BaseOffset != end {
					t.Fatalf("appended at %d, want %d", got.BaseOffset, end)
				}
			}
		})
	}
}
