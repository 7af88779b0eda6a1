package vfs

import (
	"errors"
	"math/rand/v2"
	"os"
	"slices"
	"syscall"
	"testing"
)

// After every random operation, the space in use is that of the files that have a name or a handle,
// and a write fails exactly when it does not fit.
func TestBounded_Accounting(t *testing.T) {
	const capacity = 16 * pageBytes
	names := []string{"a", "b", "c", "exempt"}
	refused := 0
	for seed := range uint64(50) {
		random := rand.New(rand.NewPCG(seed, 0))
		m := NewBounded(capacity, func(name string) bool { return name == "exempt" })
		name := func() string { return names[random.IntN(len(names))] }
		var open []*memFile
		var used int64
		for range 300 {
			i := random.IntN(max(1, len(open)))
			switch op := random.IntN(8); {
			case op == 0 || len(open) == 0:
				f, err := m.openFile(name(), os.O_RDWR|os.O_CREATE|random.IntN(2)*os.O_TRUNC, 0o644)
				if err != nil {
					t.Fatal(err)
				}
				open = append(open, f)
			case op == 1:
				_ = m.Remove(name())
			case op == 2:
				_ = m.Rename(name(), name())
			case op == 3:
				_ = open[i].Close()
				open = slices.Delete(open, i, i+1)
			case op == 4:
				_ = open[i].Truncate(random.Int64N(capacity / 2))
			default:
				size, n := open[i].node.content.size, random.Int64N(3*pageBytes)
				growth := occupied(size+n) - occupied(size)
				var want error
				if growth > 0 && used+growth > capacity && open[i].name != "exempt" {
					want = syscall.ENOSPC
					refused++
				}
				if _, err := open[i].WriteAt(make([]byte, n), size); !errors.Is(err, want) {
					t.Fatalf("seed %d: write: %v, want %v", seed, err, want)
				}
			}
			live := map[*node]bool{}
			for _, f := range open {
				live[f.node] = true
			}
			for _, n := range m.root.entries {
				live[n] = true
			}
			used = 0
			for n := range live {
				if used += occupied(n.content.size); n.content.names+n.content.handles < 1 {
					t.Fatalf("seed %d: a live file was freed", seed)
				}
			}
			if total, free, _ := m.Usage("/"); total != capacity || free != max(0, capacity-used) {
				t.Fatalf("seed %d: %d of %d bytes free with %d in use", seed, free, total, used)
			}
		}
	}
	if refused == 0 {
		t.Error("the file system never filled up")
	}
}
