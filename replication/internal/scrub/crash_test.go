package scrub

import (
	"math/rand/v2"
	"testing"
	"time"

	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

func TestScrub_CrashAnywhereLosesNothing(t *testing.T) {
	for name, c := range map[string]struct {
		change func([]byte) []byte
		intact int
	}{"patch": {flip(316), 24}, "rewrite": {cut(650), 21}} {
		t.Run(name, func(t *testing.T) {
			a, b := pair(t)
			mem := a.fs.(*vfs.Mem)
			faults := errorfs.Wrap(mem, nil)
			a.restart(func() {
				a.edit(logFile(10), c.change)
				// Recovery needs this snapshot, which the log leaves to the system's write-back.
				a.edit("/t-0/00000000000000000020.snapshot", flip())
				a.fs = faults
			})
			random := rand.New(rand.NewPCG(1, 2))
			var crashes []*vfs.Mem
			faults.SetInject(func(op errorfs.Op, _ string, _ int) error {
				for i := 0; i < 4 && op.Mutates(); i++ {
					crashes = append(crashes, mem.CrashClone(vfs.CrashConfig{Rand: random, ProcessOnly: i == 0}))
				}
				return nil
			})
			a.run(time.Minute)
			a.wantHealthy(batches(t, 25, 32))
			for i, disk := range crashes {
				a.fs, b.down = disk, true
				a.open(false)
				a.run(time.Minute)
				if content, _ := a.served(); len(content) < c.intact {
					t.Fatalf("crash %d left %d batches", i, len(content))
				}
				b.down = false
				a.run(2 * time.Minute)
				a.wantHealthy(batches(t, 25, 32))
			}
		})
	}
}
