package schema

import (
	"testing"

	"sluice/internal/memory"
)

func TestRecent_IsBoundedAndKeepsWhatIsInUse(t *testing.T) {
	r := Recent[int, string]{Memory: memory.NewPool(8 << 20)}
	r.Put(0, "in use", 0)
	for key := range 100 {
		r.Put(1+key, "", 1<<20/MemoryPerTextByte)
		if _, found := r.Get(0); !found || len(r.recent)+len(r.old) > 10 {
			t.Fatalf("found: %v, with %d entries", found, len(r.recent)+len(r.old))
		}
	}
	held := r.Memory.Used()
	r.Memory.SetLimit(2 << 20)
	r.Shrink()
	if held < 3<<20 || r.Memory.Used() > 2<<20 {
		t.Errorf("%d bytes shrank to %d", held, r.Memory.Used())
	}
}
