package logdir

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"

	"sluice/protocol/uuid"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// workload runs every writing operation until the first error, and tracks the states that a crash
// may leave.
type workload struct {
	partitions []string // as show prints them
	points     []int64  // recovery points of orders-0
	clean      []bool
	done       bool
}

func (w *workload) run(fsys vfs.FS, o Options) (*Dir, error) {
	const a, b, torn = "orders-0 current a", "orders-0 current b", "orders-0 current 0"
	w.partitions, w.points, w.clean = []string{""}, []int64{0}, []bool{false}
	d, err := Open(fsys, "data", o)
	if err != nil {
		return nil, err
	}
	step := func(during, after []string, do func() error) {
		if err != nil {
			return
		}
		w.partitions = during
		if err = do(); err == nil {
			w.partitions = after
		}
	}
	step([]string{""}, []string{""}, d.TakeCleanShutdown)
	create := func(id uuid.UUID) func() error {
		return func() error { _, err := d.CreatePartition(orders0, id); return err }
	}
	checkpointAt := func(offset int64) func() error {
		return func() error {
			w.points = append(w.points, offset)
			err := d.WriteRecoveryPoints(map[TopicPartition]int64{orders0: offset})
			if err == nil {
				w.points = []int64{offset}
			}
			return err
		}
	}
	made := []string{"", torn, a}
	step(made, made, create(idA))
	step(made, []string{a}, checkpointAt(5))
	step([]string{a, ""}, []string{a, ""}, func() error { return d.DeletePartition(orders0, 0) })
	made = []string{a, "", torn, b}
	step(made, made, create(idB))
	step(made, []string{b}, d.SyncCreated)
	step([]string{b}, []string{b}, checkpointAt(7))
	step([]string{b}, []string{b}, func() error { _, err := d.RemoveDeleted(0, 0); return err })
	step([]string{b}, []string{b}, func() error {
		w.clean = []bool{false, true}
		err := d.MarkCleanShutdown(3)
		if err == nil {
			w.clean = []bool{true}
		}
		return err
	})
	w.done = err == nil
	return d, err
}

// verify opens the directory after a crash or fault and compares it with the allowed states.
func (w *workload) verify(m vfs.FS, o Options) error {
	d, err := Open(m, "data", o)
	if err != nil {
		return err
	}
	defer d.Close()
	if got := show(d); !slices.Contains(w.partitions, got) {
		return fmt.Errorf("partitions %q, not one of %q", got, w.partitions)
	}
	if got := d.RecoveryPoints()[orders0]; !slices.Contains(w.points, got) {
		return fmt.Errorf("recovery point %d, not one of %v", got, w.points)
	}
	if got := d.CleanShutdown(); !slices.Contains(w.clean, got) {
		return fmt.Errorf("clean shutdown is %v", got)
	}
	for _, warning := range d.Warnings() { // a checkpoint is never torn
		if !strings.Contains(warning.Error(), "topic is unknown") {
			return warning
		}
	}
	return nil
}

func TestOpen_MakesNewParentsDurable(t *testing.T) {
	m := vfs.NewMem()
	d, err := Open(m, "a/b/data", options())
	check(t, err)
	id := d.ID()
	again, err := Open(m.CrashClone(vfs.CrashConfig{}), "a/b/data", Options{NodeID: -1})
	check(t, err)
	if again.ID() != id {
		t.Fatal(again.ID(), id)
	}
}

func TestDir_CrashBeforeEveryOperation(t *testing.T) {
	m := vfs.NewMem()
	check(t, m.MkdirAll("data", 0o755))
	check(t, m.SyncDir("."))
	w := &workload{}
	crash := func(n int) {
		for seed := range uint64(60) {
			cfg := vfs.CrashConfig{Rand: rand.New(rand.NewPCG(seed, uint64(n))), ProcessOnly: seed == 0}
			if err := w.verify(m.CrashClone(cfg), options()); err != nil {
				t.Fatalf("crash before operation %d with seed %d: %v", n, seed, err)
			}
		}
	}
	fsys := errorfs.Wrap(m, func(op errorfs.Op, _ string, n int) error {
		if op.Mutates() {
			crash(n)
		}
		return nil
	})
	d, err := w.run(fsys, options())
	check(t, err)
	fsys.SetInject(nil)
	crash(fsys.Count() + 1)
	check(t, d.Close())
}

func TestDir_EveryOperationFails(t *testing.T) {
	for n := 1; ; n++ {
		m := vfs.NewMem()
		failures := 0
		o := options()
		o.OnFailure = func(*Dir, error) { failures++ }
		w := &workload{}
		fsys := errorfs.Wrap(m, errorfs.FailNth(n, syscall.EIO))
		d, err := w.run(fsys, o)
		if d != nil {
			if (d.Failure() != nil) != (err != nil) || failures != 0 && d.Failure() == nil {
				t.Fatalf("operation %d failed: %v, but the directory says %v", n, err, d.Failure())
			}
			fsys.SetInject(nil)
			check(t, d.Close())
		}
		if w.done {
			if fsys.Count() >= n+1 {
				t.Fatalf("operation %d failed unnoticed", n)
			}
			return
		}
		if !errors.Is(err, syscall.EIO) {
			t.Fatalf("operation %d failed: %v", n, err)
		}
		if err := w.verify(m, options()); err != nil {
			t.Fatalf("operation %d failed; afterwards: %v", n, err)
		}
	}
}
